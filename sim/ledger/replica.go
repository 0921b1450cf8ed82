package ledger

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
)

// State is the state of a replica. The zero value means that the node has no replica.
type State struct {
	Progress
	Tier   event.TierState
	Limits event.TopicLimits
	Path   Path // what the log holds or has deleted; nil unless Known
	// Known reports whether a leader appended the log's last batch. sim/check/reference fails the run if an undamaged
	// log lacks that, so other checkers may skip such a replica.
	Known bool
}

// Progress is the part of a State that any step may change.
type Progress struct {
	Log                     *log.Log
	Start, HW, Flushed, End int64
	Visible                 int64 // the log start offset for clients; below Start if records are remote
	Generation, ActiveBase  int64
	Rewritten               int64 // batches below this offset may be compacted
	PageCursor              int64 // the next page of producer state to inherit; 0 if none is missing
	Producers               int
	Epoch, PartitionEpoch   int32
	Role                    replica.Role
	Damaged, Rebuilding     bool
	Stopping                bool // the store accepts no more writes
	Deleted                 bool // the topic is in the trash
	Recovering              bool // its assignment shows an unclean election that some replica has yet to follow
	HasManifest             bool // the leader knows the epochs of its remote records
	Unconfirmed             bool // no other replica has shown that the log has all committed records
	Comparing               bool // the leader serves only its followers
}

// Replica is a partition on one node. Only the ledger may modify it.
type Replica struct {
	State
	Partition *Partition
	Node      event.NodeID
	Truncated []*Batch // what its log has held and then lost from its end, in any incarnation

	last          Path   // latest known path, in any incarnation
	assignmentSeq uint64 // of the last view
	segments      int    // in the last view; cheaper to compare than ActiveBase
	touched       bool
}

// Change is a new state of a replica. It is valid during the call of the Listener.
type Change struct {
	Replica *Replica
	View    *shard.ReplicaView // nil if the replica was removed
	Commits bool               // it has extended the committed path of its branch
	NewLog  bool               // its log has just been created, recovered or reset
}

// countCurrent returns the number of leading replicas in list that match those in hosted, and in which observe would
// find no change. It is many times faster than observe, which matters because it covers every replica after every step
// of its shard. Builds with expensive invariants check that the two agree.
func countCurrent(list []*Replica, hosted []*shard.HostedReplica, stopping bool) int {
	hosted = hosted[:min(len(list), len(hosted))]
	for i, p := range hosted {
		r, stored := list[i], p.Stored()
		local, producers := stored.Log(), stored.Derived().(*producer.Table)
		if r.Log != local || r.assignmentSeq != p.AssignmentSeq() ||
			r.Start != local.Start() || r.Flushed != local.Flushed() || r.End != local.End() ||
			r.Generation != local.Generation() || r.segments != len(local.Segments()) ||
			r.Rewritten != local.Rewritten() ||
			r.HW != p.Replica().HighWatermark() || r.Role != p.Replica().Role() ||
			r.PageCursor != producers.Missing() || r.Producers != producers.Len() ||
			r.Damaged != (len(stored.Damaged()) > 0) || r.Rebuilding != stored.Rebuilding() || r.Stopping != stopping ||
			r.HasManifest != p.HasManifest() ||
			r.Unconfirmed != p.Replica().IsUnconfirmed() || r.Comparing != p.Replica().IsComparing() {
			return i
		}
	}
	return len(hosted)
}

// observe records the state of r, and reports whether it has changed.
func (l *Ledger) observe(r *Replica, view *shard.ReplicaView, stopping bool) (changed bool) {
	r.assignmentSeq = view.AssignmentSeq
	r.segments = len(view.Log.Segments())
	a, local, producers := view.Replica.Assignment(), view.Log, view.Producers()
	now := Progress{
		Log: local, Start: local.Start(), HW: view.Replica.HighWatermark(), Flushed: local.Flushed(), End: local.End(),
		Visible: view.LogStart(), Generation: local.Generation(), ActiveBase: local.Active().Base,
		Rewritten: local.Compaction().Rewritten, PageCursor: producers.Missing(), Producers: producers.Len(),
		Epoch: a.LeaderEpoch, PartitionEpoch: a.PartitionEpoch, Role: view.Replica.Role(),
		Damaged: len(view.Damage) > 0, Rebuilding: view.Rebuilding, Stopping: stopping, HasManifest: view.HasManifest,
		Deleted: view.Deleted, Recovering: a.Recovering,
		Unconfirmed: view.Replica.IsUnconfirmed(), Comparing: view.Replica.IsComparing(),
	}
	if now == r.Progress && *view.Tier == r.Tier && a.Limits == r.Limits {
		return false
	}
	p, prev := r.Partition, r.Progress
	r.Progress, r.Tier, r.Limits = now, *view.Tier, a.Limits
	p.Rewritten = max(p.Rewritten, r.Rewritten)
	p.Visible = max(p.Visible, r.Visible)
	p.Compacted = p.Compacted || r.Limits.Compacted
	r.Path, r.Known = r.findPath(&prev)
	if r.Known {
		if !r.Path.HasPrefix(r.last) {
			r.Truncated = append(r.Truncated, r.last[len(r.last.Common(r.Path)):]...)
		}
		r.last = r.Path
	}
	if r.Role == replica.Leader {
		// A partition with one replica is never recovering. If that replica was empty, its log has restarted at the end
		// of remote storage, with all of the uploaded records but none of their producer state. This only
		// identifies the election as unclean: the Listener decides whether a fault permits one.
		restarted := len(a.Replicas) == 1 && r.Tier.End > 0 && r.Start == r.Tier.End && r.End == r.Tier.End
		l.observeLeader(r, &prev, a.Recovering || restarted)
		branch := p.BranchAt(r.Epoch)
		branch.Start = max(branch.Start, r.Visible)
	}
	if !r.touched {
		r.touched = true
		l.touched = append(l.touched, r)
	}
	l.view = *view
	l.listener.Changed(Change{Replica: r, View: &l.view, Commits: r.commit(&prev), NewLog: prev.Log != r.Log})
	return true
}

// findPath returns the batches that the log claims to have. The last batch of an empty log is a deleted one, which
// must be found without its epoch.
func (r *Replica) findPath(prev *Progress) (_ Path, known bool) {
	p := r.Partition
	if r.Start < r.End {
		if b := p.Batch(log.EpochAt(r.Log.Epochs(), r.End-1), r.End); b != nil {
			return b.Path, true
		}
		return nil, false
	}
	reset := prev.Log != nil && (prev.Log != r.Log || prev.Generation != r.Generation)
	if own := r.last.Below(r.End); !reset && own.End() == r.End && p.BranchWith(own) != nil {
		return own, true
	}
	hasRemote := r.Tier.Start < r.Tier.End // Otherwise End may have moved on from the batch of LastEpoch.
	if uploaded := p.Batch(r.Tier.LastEpoch, r.End); uploaded != nil && hasRemote && r.End == r.Tier.End {
		return uploaded.Path, true
	}
	committed := p.BranchAt(r.Epoch).Committed // Its leader may have been deposed since.
	followed := committed.Below(r.End)
	if r.End <= committed.End() {
		return followed, true // The log may start inside a batch, where one of another branch ends.
	}
	for _, b := range slices.Backward(p.Branches) {
		if path := b.Committed.Below(r.End); path.End() == r.End {
			return path, true
		}
	}
	return followed, true
}

// observeLeader records an election, and opens a branch if the leader may not continue the committed path. A
// leader that has all committed records needs one too after an unclean election, since its predecessor may commit more.
func (l *Ledger) observeLeader(r *Replica, prev *Progress, recovering bool) {
	p := r.Partition
	elected := prev.Role != replica.Leader || prev.Epoch != r.Epoch
	if elected {
		p.Elections = append(p.Elections, Election{r.Node, r.Epoch, l.event})
		p.LeaderEpoch = max(p.LeaderEpoch, r.Epoch)
	}
	if r.Start == r.Tier.End {
		p.Trimmed = max(p.Trimmed, r.Start) // It may have restarted a log that diverged from remote storage.
	}
	if !r.Known || r.Epoch < p.LeaderEpoch && (!elected || !recovering || p.continuesAfter(r.Epoch)) {
		return
	}
	old, held := p.BranchAt(r.Epoch), r.Path.Below(r.Flushed)
	if held.HasPrefix(old.Committed) && (!elected || !recovering) {
		return
	}
	shared := held.Common(old.Committed)
	if !l.listener.Branching(p, shared.End()) {
		return
	}
	b := &Branch{Epoch: r.Epoch, Offset: shared.End(), Committed: shared, Opened: l.event, Settled: math.MaxUint64}
	at := slices.Index(p.Branches, old) + 1
	if at < len(p.Branches) { // The leader has learned of its election only after its successor took over.
		b.Opened = p.Branches[at].Opened
	}
	p.Branches = slices.Insert(p.Branches, at, b)
}

// commit extends the committed path to a leader's high watermark, and reports whether that changed it.
func (r *Replica) commit(prev *Progress) bool {
	epoch := r.Epoch
	if r.Role != replica.Leader {
		if prev.Role != replica.Leader || r.Damaged {
			return false
		}
		epoch = prev.Epoch // A leader may commit and hand over in one step.
	}
	b, below := r.Partition.BranchAt(epoch), r.Path.Below(r.HW)
	if len(below) <= len(b.Committed) || !below.HasPrefix(b.Committed) {
		return false
	}
	b.Committed = below
	return true
}
