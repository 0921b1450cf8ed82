package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker/metastore"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// A broker reopens its stores after an error that may have passed:
//
//	the store is read-only   it serves reads, and tests its disk with backoff
//	a test write succeeds    the broker shuts down, once it has run for as long as its backoff (K-22)
//	the caller starts a new broker as Restart says, which recovers from the disk as after a crash
//
// An I/O error that halts the broker, such as one during recovery, skips the first two steps. The broker never gives
// up.

// Reopens counts the consecutive times that a broker has reopened its stores, as far as that raises the backoff.
type Reopens int

const (
	// quickReopens limits the backoff of a broker that serves nothing, to 4 s.
	quickReopens Reopens = 5
	// slowReopens limits that of a broker whose restart interrupts its working stores, to 1,024 s.
	slowReopens Reopens = 13
	// reopenWindow is how long a broker must run for the count to start again.
	reopenWindow = 3600 * event.Second
	// recheckAfter is store.Config.RecheckAfter.
	recheckAfter = 250 * event.Millisecond
)

// backoff returns the wait before attempt r.
func (r Reopens) backoff() event.Time { return 125 * event.Millisecond << min(r, slowReopens) }

// KeepsFailing reports whether a broker with several disks should start without the shards that it cannot open.
func (r Reopens) KeepsFailing() bool { return r >= quickReopens }

// Restart tells the caller of a halted broker how to start the next one.
type Restart struct {
	Reopens Reopens    // for Config.Reopens
	Delay   event.Time // the wait before the start
	// DiscardMetadata makes the caller apply metastore.Discard, and RetryMetadata is for metastore.Options.
	DiscardMetadata, RetryMetadata bool
	// DiscardShards lists the shards that the caller must set aside (rebuild.go).
	DiscardShards []int
	// SaveLogs lists the logs that the caller must copy out of their shards, and then pass as Config.SavedLogs.
	SaveLogs []UnknownLog
}

// Again returns the Restart that follows r if the start fails.
func (r Restart) Again() Restart {
	next := min(r.Reopens+1, quickReopens)
	return Restart{Reopens: max(r.Reopens, next), Delay: next.backoff(), RetryMetadata: r.RetryMetadata}
}

// ReopenStatus describes a broker's response to write errors.
type ReopenStatus struct {
	Count Reopens
	// Refusal is why the broker leaves a store read-only although its disk works again, or "".
	Refusal string
}

// storeFailures tracks the failures of a broker's stores.
type storeFailures struct {
	metadata    MetadataFault
	replacement metastore.Replacement
	status      ReopenStatus
	startedAt   event.Time
	// These are set once the disk of a read-only or offline store may work again.
	shardWritable, metadataWritable bool
	// retryAt is when the broker stops waiting for a quorum, and tries the metadata store that it has set aside; 0 for
	// never.
	retryAt   event.Time
	reopening bool // the broker is shutting down to reopen its stores

	// These are Config.SavesUnknownLogs, Config.SavedLogs, and the logs for which the broker is shutting down.
	savesUnknownLogs       bool
	savedLogs, unknownLogs []UnknownLog
}

func newStoreFailures(cfg *Config) storeFailures {
	return storeFailures{
		status: ReopenStatus{Count: cfg.Reopens}, replacement: cfg.Replacement,
		savesUnknownLogs: cfg.SavesUnknownLogs, savedLogs: cfg.SavedLogs,
	}
}

// maybeReopen begins the shutdown after which the stores are reopened, if that is due.
func (mm *metadataManager) maybeReopen(out *event.Buf) {
	f := &mm.failures
	if mm.now >= f.startedAt+reopenWindow {
		f.status.Count = 0
	}
	f.metadataWritable = f.metadataWritable || mm.store.TakeWritable()
	f.status.Refusal = ""
	if mm.wantsReopen() && mm.standalone() && mm.isLogDamaged() {
		f.status.Refusal = "the metadata log is damaged, so the broker may not start again: copy its records first"
	}
	if mm.phase == serving { // The quorum has confirmed the store.
		f.replacement, f.retryAt = metastore.Replacement{}, 0
	}
	if f.replacement.CanRetry && mm.phase != stopping {
		mm.scheduleMetadataRetry()
	}
	if mm.now < mm.reopenDeadline() {
		return
	}
	if ran := mm.now - f.startedAt; mm.phase == serving && ran < f.status.Count.backoff() {
		invariant.Violated("K-22: the broker reopens its stores %d ns after attempt %d", ran, f.status.Count)
	}
	out.Hit("broker/reopening")
	f.reopening = true
	mm.beginShutdown(out)
}

func (mm *metadataManager) isLogDamaged() bool {
	return mm.log != nil && len(mm.log.Partition().Damaged()) > 0
}

// wantsReopen reports whether a store is out of service for a reason that may have passed.
func (mm *metadataManager) wantsReopen() bool {
	if mutant.Enabled(mutant.NeverReopens) {
		return false
	}
	switch {
	case mm.store.State() == store.ReadOnly: // The broker cannot start without this store.
		return mm.failures.metadataWritable
	case mm.readOnly && !mm.isLogDamaged():
		return true
	case len(mm.rebuild.damaged) > 0 && mm.rebuild.checked == nil && !mm.failures.replacement.Unconfirmed:
		return false // The broker may be about to stop for a rebuild.
	}
	return mm.failures.shardWritable
}

// scheduleMetadataRetry limits how long a replacement of the metadata store waits for a quorum. If the other voters
// have met the same error, there is none until they return to their own stores.
func (mm *metadataManager) scheduleMetadataRetry() {
	f := &mm.failures
	hasLeader := mm.log != nil && mm.log.Leader().Node != event.NoNode
	// A crash can leave the mark on a store that has been given a vote.
	isVoter := mm.log != nil &&
		slices.ContainsFunc(mm.log.Voters(), func(v event.Voter) bool { return v.VoterID == mm.self().VoterID })
	switch {
	case hasLeader || isVoter || slices.Contains(mm.ready, nil):
		f.retryAt = 0
	case f.retryAt == 0:
		f.retryAt = mm.now + 3*mm.times.election
	}
}

// reopenDeadline returns when the broker begins to shut down in order to reopen its stores, or event.Never.
func (mm *metadataManager) reopenDeadline() event.Time {
	f := &mm.failures
	switch {
	case mm.phase == stopping || mm.shutdownDeadline != 0 || f.status.Refusal != "":
	case mm.wantsReopen() && mm.phase == serving:
		return max(mm.now, f.startedAt+(f.status.Count+1).backoff())
	case mm.wantsReopen() && !slices.Contains(mm.ready, nil):
		// A broker that cannot join may need the store that is offline. One that can must first get the time to do so.
		if mm.log == nil || mm.log.Leader().Node == event.NoNode {
			return max(mm.now, f.startedAt+max(3*mm.times.election, min(f.status.Count+1, quickReopens).backoff()))
		}
	case f.retryAt != 0:
		return f.retryAt
	}
	return event.Never
}

// Restart reports whether and how a broker that has halted with code is to be started again, unless its operator has
// stopped it. Call it once all workers have stopped.
func (b *Broker) Restart(code event.HaltCode) (r Restart, ok bool) {
	mm := b.manager
	f := &mm.failures
	r = Restart{Reopens: f.status.Count}.Again()
	canFetch := mm.recoveryEpoch == 0 &&
		slices.ContainsFunc(mm.quorum, func(v event.Voter) bool { return v.Node != mm.node })
	switch {
	case code == event.HaltClean && len(f.unknownLogs) > 0:
		r = Restart{Reopens: f.status.Count, SaveLogs: f.unknownLogs}
	case canFetch && code == event.HaltClean && len(mm.rebuild.replaceable) > 0:
		r.DiscardShards, r.Delay = mm.rebuild.replaceable, 0
	case canFetch && f.metadata == MetadataDamaged:
		r.DiscardMetadata = true
	case f.reopening && (code == event.HaltClean || code == event.HaltDisk):
		r.RetryMetadata, r.Delay = f.retryAt != 0, 0 // The broker has waited already.
		if mm.publisher.image != nil {
			r.Reopens = min(f.status.Count+1, slowReopens)
		}
	default:
		return r, code == event.HaltDisk || f.status.Count > 0 && b.hasUnreadableStore()
	}
	return r, true
}

// hasUnreadableStore reports whether a store was refused after reads had failed.
func (b *Broker) hasUnreadableStore() bool {
	for i := range b.workers {
		if b.Shard(i).Store().Refusal().Unreadable {
			return true
		}
	}
	return b.manager.store.Refusal().Unreadable
}
