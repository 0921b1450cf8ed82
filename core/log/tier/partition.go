package tier

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
)

// Replica is the local replica that leads a Partition. Its effects go to the buffer of the current step.
type Replica interface {
	// Prepare restarts the log if it is Diverged, and reports whether it is ready for the other methods.
	Prepare(out *event.Buf) bool
	// Local describes the log as it is now.
	Local() Local
	// Read calls then, now or later, with up to bytes of the batches in [from, to), but at least one, and with their
	// aborted transactions. The batches are valid during the call. They are nil if the read failed.
	Read(from, to, bytes int64, then func(batches [][]byte, aborted producer.Aborted), out *event.Buf)
	// Trim advances the local log start offset. It returns false if the caller must try again.
	Trim(start int64, out *event.Buf) bool
	// OnRemoteData reports that a Probe may have a different result.
	OnRemoteData()
}

// Local is the state of a leader's log.
type Local struct {
	Log          *log.Log
	Producers    *producer.Table
	Start        int64 // the local log start offset, once all trims are durable
	Committed    int64 // records below it are committed and flushed
	Stable       int64 // the last stable offset, at most Committed
	DeleteBefore int64 // the highest offset of a waiting DeleteRecords request, or 0
	DamageEnd    int64 // end of the first damaged range, or 0
	// Unreadable is the first damaged offset that is not uploaded. It is valid if HasUnreadable is set.
	Unreadable    int64
	HasUnreadable bool
}

// readableEnd returns the offset at which uploads must stop: the start of the first segment with damage that is not
// uploaded, or else the log end offset. An upload of that segment would fail at the damage, and each attempt would
// first write, and then delete, all that precedes it.
func (l *Local) readableEnd() int64 {
	if mutant.Enabled(mutant.TierUploadsIntoDamage) {
		return l.Log.End()
	}
	if !l.HasUnreadable {
		return l.Log.End()
	}
	return l.Log.Segments()[l.Log.Find(l.Unreadable)].Base
}

// Partition is tiered storage for one partition during one leader epoch.
type Partition struct {
	manager *Manager
	replica Replica
	tp      event.TP
	remote  event.TP // names its objects
	epoch   int32
	closed  bool

	name       string
	limits     event.TopicLimits
	partitions int32
	configs    []event.ConfigEntry
	state      event.TierState // committed
	proposal   *proposal       // nil unless the next state is undecided

	manifest      *Manifest  // the one that state names; nil unless it is loaded
	summary       *summary   // of that manifest; nil until it has been loaded once
	manifestBytes int64      // p's part of cache.manifests
	awaited       bool       // a reader has asked for the manifest, and has had no result yet
	readUntil     event.Time // the manifest stays loaded for its readers until this time
	reloadAt      event.Time // after a failed load, readers get Failed until this time
	sequence      int64      // last ObjectID.Sequence used

	busy       bool    // a task is running: an upload, a page of a sweep, or the load of the manifest
	backingOff bool    // a task has failed since the last pass
	tookActive bool    // an upload has included the active segment since the last pass
	uploaded   *upload // finished, and waiting to become the proposal
	sweep      sweep
	readers    readers
	producers  *producer.Table // loaded for a restart of the log, until that is complete

	due, waiting, polled bool   // listed in the Manager's field of that name
	taskProblem          string // why the last upload, or load of the manifest, failed
	missedObject         bool   // an upload has not found an object that it had written
	reported             contribution
}

// contribution is a partition's part of the Manager's gauges.
type contribution struct {
	remote, pending int64
	problem         string
}

// Lead starts tiered storage for a partition that replica leads. previous is its closed Partition of the preceding
// leader epoch, or nil.
func (m *Manager) Lead(a *event.Assignment, replica Replica, previous *Partition) *Partition {
	i, found := m.position(a.TP)
	if found {
		invariant.Violated("TS-11: %s is led in epoch %d while epoch %d is still open",
			a.TP, a.LeaderEpoch, m.partitions[i].epoch)
	}

	p := &Partition{manager: m, replica: replica, tp: a.TP, epoch: a.LeaderEpoch, state: a.Tier.State}
	p.remote = event.TP{Topic: cmp.Or(a.Copy.RemoteID, a.TP.Topic), Partition: a.TP.Partition}
	if p.state.Manifest == (event.ObjectRef{}) {
		p.setManifest(emptyManifest())
	} else if previous != nil && previous.state.Manifest == p.state.Manifest {
		p.manifest = previous.manifest
		p.summary = previous.summary
		p.countManifests()
	}
	m.partitions = slices.Insert(m.partitions, i, p)
	p.Assign(a)
	return p
}

// Epoch returns the leader epoch of p.
func (p *Partition) Epoch() int32 { return p.epoch }

// Close ends p, because its replica no longer leads. Requests in flight complete without further effects.
func (p *Partition) Close() {
	m := p.manager
	i, found := m.position(p.tp)
	if !found || m.partitions[i] != p {
		invariant.Violated("TS-11: leader epoch %d of %s is closed twice", p.epoch, p.tp)
	}
	p.closed = true
	m.partitions = slices.Delete(m.partitions, i, i+1)

	p.endProposal()
	p.notifyReaders()
	p.countManifests()
	p.report(contribution{})
}

// Assign applies a later assignment of the same leader epoch.
func (p *Partition) Assign(a *event.Assignment) {
	p.name = a.Name
	p.limits = a.Limits
	p.partitions = a.Tier.Partitions
	p.configs = restoreConfigs(a)

	old := p.state
	proposed := p.proposal
	p.state = a.Tier.State
	if p.state.Version != old.Version {
		p.endProposal()
	}

	if p.state.Manifest != old.Manifest {
		var next *Manifest // stays nil if it must be loaded from the store
		if !p.state.Active {
			next = emptyManifest()
		} else if proposed != nil && proposed.state.Manifest == p.state.Manifest {
			next = proposed.manifest
		}
		p.sweep.onReplaced(p, old.Manifest, next)
		p.setManifest(next)
	}
	p.Wake()
}

// restoreConfigs returns the configs for a manifest: the topic's overrides, and the retention that it inherits. Without
// that, a cluster with shorter defaults would delete the history as soon as it restored the topic.
func restoreConfigs(a *event.Assignment) []event.ConfigEntry {
	configs := slices.Clone(a.Tier.Configs)
	inherit := func(key string, limit int64) {
		if !a.Limits.Deleted || limit < 0 {
			limit = -1
		}
		if !slices.ContainsFunc(configs, func(c event.ConfigEntry) bool { return c.Key == key }) {
			configs = append(configs, event.ConfigEntry{Key: key, Value: strconv.FormatInt(limit, 10)})
			configs = listImplicit(configs, key)
		}
	}
	inherit("retention.bytes", a.Limits.RetentionBytes)
	inherit("retention.ms", a.Limits.RetentionMs)
	return configs
}

// listImplicit adds key to the topic config that lists the configs that no user has set. It modifies configs.
func listImplicit(configs []event.ConfigEntry, key string) []event.ConfigEntry {
	const list = "implicit.configs"
	i := slices.IndexFunc(configs, func(c event.ConfigEntry) bool { return c.Key == list })
	if i < 0 {
		return append(configs, event.ConfigEntry{Key: list, Value: key})
	}
	configs[i].Value += "," + key
	return configs
}

// Wake makes the next Run plan p.
func (p *Partition) Wake() {
	if !p.due && !p.closed {
		p.due = true
		p.manager.due = append(p.manager.due, p)
	}
}

// poll makes p try again after pollInterval.
func (p *Partition) poll() {
	if p.polled || p.closed {
		return
	}
	m := p.manager
	if len(m.polled) == 0 {
		m.nextPoll = m.now + pollInterval
	}
	p.polled = true
	m.polled = append(m.polled, p)
}

// plan takes the next step: it proposes a state, trims the local log and, if it is p's turn, starts a task.
func (p *Partition) plan(hasTurn bool) {
	if p.closed {
		return
	}
	m := p.manager
	ready := p.replica.Prepare(m.out)
	if !ready {
		p.report(contribution{remote: p.remoteBytes(), problem: p.taskProblem})
		p.poll()
		return
	}
	p.producers = nil
	local := p.replica.Local()

	if p.proposal == nil {
		p.proposeNext(&local)
	}

	start := min(p.localStart(&local), local.Committed)
	if start > local.Start {
		trimmed := p.replica.Trim(start, m.out)
		if !trimmed {
			p.poll()
		}
	}

	task := p.nextTask(&local)
	if task != nil && hasTurn && m.tasks < maxTasks {
		p.beginTask()
		task()
	} else if task != nil && !p.waiting {
		p.waiting = true
		m.waiting = append(m.waiting, p)
	}

	p.report(contribution{remote: p.remoteBytes(), pending: p.pendingBytes(&local), problem: p.problem(&local)})
}

// proposeNext proposes the next state, if it differs from the committed one.
func (p *Partition) proposeNext(local *Local) {
	if !p.state.Active {
		if p.limits.Tier.Enabled {
			p.propose(event.TierState{
				Active: true, Start: local.Start, End: local.Start, LastEpoch: -1, Activated: local.Log.End(),
			}, nil)
		}
		return
	}
	if !p.limits.Tier.Enabled && !p.busy {
		p.manager.out.Hit("tier/disabled")
		p.uploaded = nil
		p.sweep.restart()
		p.propose(event.TierState{}, nil)
		return
	}

	next := p.state
	var manifest *Manifest
	if p.uploaded != nil {
		manifest = p.uploaded.manifest
		next.Manifest = p.uploaded.ref
		next.End = max(next.End, manifest.End())
		next.LastEpoch = manifest.LastEpoch()
		p.uploaded = nil
	}
	next.Start = max(next.Start, LogStart(&p.state, local.Start), local.DeleteBefore)
	if retained := p.retentionStart(local); retained > next.Start {
		next.Start = retained
		if observer := p.manager.out.Observer; observer != nil {
			observer.Expiring(p.tp, retained)
		}
	}
	next.End = max(next.End, next.Start)
	if next != p.state {
		p.propose(next, manifest)
	}
}

// localStart returns where the local log should start. The log is not trimmed if it already starts later.
func (p *Partition) localStart(local *Local) int64 {
	if !p.state.Active {
		if p.limits.Tier.Enabled || p.proposal != nil {
			return 0 // tiering is about to begin, at the current start
		}
		return local.DeleteBefore // this DeleteRecords request was accepted while tiering was on
	}

	end := p.state.End
	if mutant.Enabled(mutant.TierTrimsUncommitted) {
		if p.proposal != nil {
			end = p.proposal.state.End
		}
	}
	// Local records are the only good copy if the store is no longer the one that they were uploaded to.
	if !p.manager.owned || p.summary == nil || !p.limits.Tier.Enabled {
		return p.state.Start
	}

	bound := min(end, local.Committed)
	expired, _ := local.Log.RetentionStart(p.localRetention(), bound, p.manager.reached, p.manager.now)
	if local.DamageEnd <= end { // the damaged records can be served from the store instead
		expired = max(expired, local.DamageEnd)
	}
	if expired > max(end, local.Start) {
		invariant.Violated("TS-2: local retention of %s reaches offset %d, but uploads end at %d", p.tp, expired, end)
	}
	return max(p.state.Start, expired)
}

func (p *Partition) localRetention() log.Retention {
	return log.Retention{Bytes: p.limits.Tier.LocalBytes, Ms: p.limits.Tier.LocalMs}
}

// retentionStart returns the log start offset that retention.bytes and retention.ms require. They apply to remote
// and local records together.
func (p *Partition) retentionStart(local *Local) int64 {
	start := p.state.Start
	limits := log.Retention{Bytes: p.limits.RetentionBytes, Ms: p.limits.RetentionMs}
	unlimited := !p.limits.Deleted || limits.Bytes < 0 && limits.Ms < 0
	hasRemote := p.state.Start < p.state.End
	remoteUnknown := hasRemote && p.summary == nil
	if unlimited || remoteUnknown || p.hasGap(local) {
		return start
	}

	if hasRemote {
		excess := p.excessBytes(local)
		segments := cmp.Or(p.manifest, &p.summary.head).Segments
		for i := range segments {
			s := &segments[i]
			withinLimits := s.Size > excess && !s.expired(limits.Ms, p.manager.reached)
			if s.End > start && withinLimits {
				return start
			}
			start = max(start, s.End)
			excess -= s.Size
		}
		if p.manifest == nil {
			// The summary has only the oldest segment. Committing the new start makes the manifest stale, so it is
			// loaded for an upload, and a later plan sees the other segments.
			return start
		}
	}

	expired, _ := local.Log.RetentionStart(limits, local.Committed, p.manager.reached, p.manager.now)
	return max(start, expired)
}

// excessBytes returns by how much the log exceeds retention.bytes, or a negative number if it does not. Records that
// are both remote and local count once.
func (p *Partition) excessBytes(local *Local) int64 {
	if p.limits.RetentionBytes < 0 {
		return -1
	}
	size := p.remoteBytes() + local.Log.BytesBetween(p.state.End, local.Log.End())
	if mutant.Enabled(mutant.TierCountsTwice) {
		size += local.Log.BytesBetween(local.Start, p.state.End)
	}
	return size - p.limits.RetentionBytes
}

// expired reports whether s is older than ms. If its timestamps are missing or more than ms ahead, it ages from its
// upload. A nearer timestamp is awaited, because the clock may have been wrong at the upload.
func (s *Segment) expired(ms, wall int64) bool {
	since := s.MaxTimestamp
	if since < 0 || since > wall && since-wall > ms {
		since = s.Uploaded
	}
	return ms >= 0 && wall-since > ms
}

// nextTask returns the task that p should run, or nil. An upload or a sweep starts only while no other task runs and
// nothing is undecided, so a sweep knows the fate of every object that this leader has written (TS-3).
func (p *Partition) nextTask(local *Local) func() {
	if p.busy || p.backingOff {
		return nil
	}
	if p.summary == nil {
		return p.loadManifest
	}

	undecided := p.proposal != nil || p.uploaded != nil
	if mutant.Enabled(mutant.TierSweepsUndecided) {
		if undecided && p.manager.owned && p.manifest != nil && p.state.Version > 0 && !p.sweep.ranLast {
			return p.sweepPage
		}
	}
	neverTiered := p.state.Version == 0
	if undecided || neverTiered || !p.manager.owned || p.hasGap(local) {
		return nil
	}

	end := p.uploadEnd(local)
	if readable := local.readableEnd(); readable < end {
		p.manager.out.Hit("tier/upload-awaits-repair")
		end = readable
	}
	if !p.needsUpload(end) {
		p.taskProblem = "" // the task that failed is no longer needed
	}
	// Once per pass is enough for the active segment. Otherwise each write to it could add a segment to the manifest.
	activeBase := local.Log.Active().Base
	if p.tookActive {
		end = min(end, activeBase)
	}
	uploadDue := p.needsUpload(end)

	// An unreadable manifest is replaced before its objects are deleted, or a restore would find them missing.
	unreadable := p.summary.head.Start < 0 && p.state.Manifest != event.ObjectRef{}
	sweepDue := p.sweep.isDue(p.manager.now) && !unreadable

	switch {
	case p.manifest == nil && (uploadDue || sweepDue):
		return p.loadManifest
	case sweepDue && (!uploadDue || !p.sweep.ranLast): // if both are due, they alternate
		return p.sweepPage
	case uploadDue:
		return func() {
			if end > max(activeBase, p.state.End) {
				p.tookActive = true
			}
			p.sweep.ranLast = false
			p.beginUpload(end)
		}
	}
	return nil
}

// needsUpload reports whether an upload of the records below end would change the manifest.
func (p *Partition) needsUpload(end int64) bool {
	return p.state.Active && p.limits.Tier.Enabled && (end > p.state.End || p.manifestIsStale())
}

// manifestIsStale reports whether a restore would now bring back deleted records or old configuration.
func (p *Partition) manifestIsStale() bool {
	stored := &p.summary.head
	return stored.Start != p.state.Start || stored.Topic != p.name || stored.Partitions != p.partitions ||
		!slices.Equal(stored.Configs, p.configs)
}

// beginTask precedes the start of a task, which must call endTask exactly once.
func (p *Partition) beginTask() {
	if p.busy || p.closed {
		invariant.Violated("TS-7: %s starts a task (another is running %t, closed %t)", p.tp, p.busy, p.closed)
	}
	p.busy = true
	p.sweep.running = false
	p.manager.tasks++
}

// endTask ends the running task. problem is why it failed, or "". Sweeps and uploads alternate, so each keeps its own
// problem, which the success of the other does not hide.
func (p *Partition) endTask(problem string) {
	if !p.busy {
		invariant.Violated("TS-7: %s ends a task, but none is running", p.tp)
	}
	p.busy = false
	p.manager.tasks--

	if p.sweep.running {
		p.sweep.problem = problem
	} else {
		p.taskProblem = problem
	}
	p.backingOff = problem != ""
	if p.backingOff {
		p.manager.retrySoon()
	}
	p.Wake()
}

// hasGap reports whether records between the remote and the local log are unaccounted for. The store may
// still hold them, so nothing is deleted until an operator decides.
func (p *Partition) hasGap(local *Local) bool {
	return p.state.Active && local.Start > p.state.End && LogStart(&p.state, local.Start) < local.Start
}

// problem returns what an operator should know about p, or "".
func (p *Partition) problem(local *Local) string {
	if p.hasGap(local) {
		return fmt.Sprintf("offsets [%d, %d) are neither local nor in the committed manifest, as after a loss of "+
			"metadata: restore the topic under another name, or give up the older records with DeleteRecords",
			p.state.End, local.Start)
	}
	if local.HasUnreadable && local.readableEnd() < p.uploadEnd(local) {
		return fmt.Sprintf("uploads have stopped, because offset %d of the local log is damaged: bring back a replica "+
			"that can repair it, or give up the damaged records with DeleteRecords", local.Unreadable)
	}
	return cmp.Or(p.readers.problem(p), p.taskProblem, p.sweep.problem)
}

// report replaces p's part of the Manager's gauges.
func (p *Partition) report(next contribution) {
	stats := &p.manager.stats
	stats.RemoteBytes += next.remote - p.reported.remote
	stats.PendingBytes += next.pending - p.reported.pending
	if p.reported.problem != "" {
		stats.Problems--
	}
	if next.problem != "" {
		stats.Problems++
		stats.LastProblem = fmt.Sprintf("%s-%d: %s", p.name, p.tp.Partition, next.problem)
	}
	p.reported = next
}

// Status describes p for operators.
func (p *Partition) Status() *event.TierStatus {
	local := p.replica.Local()
	s := &event.TierStatus{
		State: p.state, LogStart: LogStart(&p.state, local.Log.Start()), LocalStart: local.Log.Start(),
		HighWatermark: local.Committed, RemoteBytes: p.remoteBytes(), PendingBytes: p.pendingBytes(&local),
		Problem: cmp.Or(p.manager.StoreProblem(), p.problem(&local)), RemoteID: p.remote.Topic,
	}
	if p.summary == nil {
		s.RemoteBytes = -1
	}
	return s
}
