package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// Owner serves the clients of one partition. A Set calls it synchronously, in the step that causes each change. During
// a call, the owner may read the partition but must not change it.
type Owner interface {
	// OnAssigned reports that the replica has applied a, which is valid only during the call. deposed is set unless the
	// replica still leads in the same epoch, and then has the meaning of OnDeposed.
	OnAssigned(a *event.Assignment, deposed bool, out *event.Buf)
	// OnProgress reports that the flushed end, the high watermark or the log start offset may have changed.
	OnProgress(out *event.Buf)
	// OnDeposed reports that the replica no longer leads the log to which it has appended, so the outcome of its
	// uncommitted appends and trims is unknown.
	OnDeposed(out *event.Buf)
	// OnCutOff reports that commits wait for a follower, and that the controller does not respond to the request to
	// remove it. The leader has probably been replaced without learning of it, but its appends may still commit.
	OnCutOff(out *event.Buf)
	// OnDamageForgotten reports that damage below the log start offset may no longer keep the log from being read.
	OnDamageForgotten()

	// IsSuspended reports whether the leader must not serve its log, because the owner has yet to complete a Restart.
	IsSuspended() bool
	// AwaitsLowWatermark reports whether the owner needs OnProgress for the followers' log start offsets too.
	AwaitsLowWatermark() bool
	// IsCounted reports whether Stats counts the replica's role. The result may change only during OnAssigned.
	IsCounted() bool
}

// Partition is one replica in a Set, together with its log. Its methods only read. The Set can replace the replica and
// the log, so the caller must not take the results of Replica, Stored, Log and Producers for current in a later step.
type Partition struct {
	set           *Set // nil once the partition is removed
	owner         Owner
	tp            event.TP
	name          string
	stored        *store.Partition
	replica       *replica.Replica
	throttled     bool // see event.Assignment.Throttled
	truncation    truncationState
	verification  *store.Verification // nil unless listed in Set.removals
	counted       countedRole
	appendedBytes int64
	recency       flow.Recency

	// The leader's side.
	positions   []followerPosition // where the next response to each follower begins
	updated     bool               // listed in Set.updated
	uncommitted uncommitted
	purgeAt     event.Time // see MayPurgeTombstones

	// The follower's side.
	followerState
	catchUp     bool  // it uses the catch-up fetcher
	sourceEpoch int32 // leader epoch of the last fetched records plus one, or 0
	// listedAsDiverged is from the latest assignment, which a stopped replica ignores.
	listedAsDiverged bool
}

// TP identifies the partition.
func (p *Partition) TP() event.TP { return p.tp }

// Name returns the topic's name in the latest assignment.
func (p *Partition) Name() string { return p.name }

// Replica returns the replica's role, assignment and high watermark.
func (p *Partition) Replica() replica.View { return p.replica }

// Stored returns the store's partition, for reads and for compaction.
func (p *Partition) Stored() *store.Partition { return p.stored }

// Log returns the offsets, epochs and segments of the log.
func (p *Partition) Log() *log.Log { return p.stored.Log() }

// Producers returns the state of the log's idempotent and transactional producers.
func (p *Partition) Producers() *producer.Table { return p.stored.Derived().(*producer.Table) }

// AppendedBytes returns the bytes appended since Add, as a leader or a follower. It omits those of catch-up fetches,
// which say nothing about the rate of the producers.
func (p *Partition) AppendedBytes() int64 { return p.appendedBytes }

// MayPurgeTombstones reports whether compaction may remove expired tombstones. They stay while a follower copies the
// clean part of the log.
func (p *Partition) MayPurgeTombstones(now event.Time) bool { return now >= p.purgeAt }

// IsHistory reports whether the record at offset was committed more than a second or two ago.
func (p *Partition) IsHistory(offset int64) bool { return offset < p.recency.HistoryEnd(p.set.now) }
