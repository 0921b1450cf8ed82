package check

import (
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// replicaChecker checks the state of replicated partitions before each produce response and after a sample of steps.
//
// A mark is a position in a segment where the log knows the running checksum of all earlier batches (ADR 0018), so
// two logs can be compared there in constant time. Whenever a high watermark passes a mark, the checksum must equal
// that of the first replica to commit it (replica-agreement). Replicas roll segments the same way and so share most
// marks. convergenceChecker covers the data after the last marks.
type replicaChecker struct {
	leaders     map[epochKey]world.Process // never iterated
	marks       map[mark]committed         // never iterated
	views       [][]view                   // by node, in the broker's iteration order
	convergence convergenceChecker
	steps       int
}

// One in stepSampleRate steps is checked. Replica state changes more slowly than that.
const stepSampleRate = 8

// epochKey identifies one leader epoch of one partition.
type epochKey struct {
	tp    event.TP
	epoch int32
}

// mark is an offset in the segment that begins at base.
type mark struct {
	tp           event.TP
	base, offset int64
}

// committed is the running checksum at a mark, and the first process whose high watermark passed it.
type committed struct {
	checksum uint64
	process  world.Process
}

// view is a process's state for one partition at the last check.
type view struct {
	process world.Process
	tp      event.TP
	epoch   int32
	leads   bool
	hw      int64
	replica *replica.Replica
}

// onStepped is called after each step of a node.
func (r *replicaChecker) onStepped(w *world.World, node int) violation {
	r.steps++
	if r.steps%stepSampleRate != 0 {
		return violation{}
	}
	return r.checkNode(w, node)
}

// checkNode checks the current state of all replicas on a node.
func (r *replicaChecker) checkNode(w *world.World, node int) violation {
	if r.views == nil {
		r.views = make([][]view, w.Plan().Header.NodeCount())
		r.leaders, r.marks = map[epochKey]world.Process{}, map[mark]committed{}
	}
	by, at := w.Process(node), 0
	for _, u := range w.Mismatches(node) {
		return violated(property.ReplicaAgreement,
			"leader %s found different batches on follower %d at offsets [%d, %d) of partition %s-%d, expected "+
				"identical logs", by, u.Node, u.From, u.To, u.TP.Topic, u.TP.Partition)
	}
	for held := range w.Replicas(node) {
		prev := r.find(by, at, held.TP)
		at++
		got := view{by, held.TP, held.Replica.Epoch(), held.Replica.Role() == replica.Leader,
			held.Replica.HighWatermark(), held.Replica}
		if *prev == got {
			continue
		}
		if got.replica != prev.replica && got.hw < prev.hw &&
			(mayBeReassigned(w, held.TP) || w.WasCorrupted(node, held.TP) || w.DamagedAt(node, held.TP) ||
				prev.hw < w.Rewritten(held.TP)) {
			*prev = view{process: by, tp: held.TP, epoch: prev.epoch} // reassigned, damaged or behind compaction
		}
		if w.UncleanElected(held.TP) {
			prev.hw = got.hw // an unclean election reuses offsets
		}
		if f := r.checkTransition(prev, &got, &held); f != (violation{}) {
			return f
		}
		*prev = got
	}
	return violation{}
}

// find returns the process's last view of tp, creating it if needed. at is its index unless partitions were added or
// removed.
func (r *replicaChecker) find(by world.Process, at int, tp event.TP) *view {
	row := r.views[by.Node]
	if len(row) > 0 && row[0].process != by {
		row = nil // from an earlier incarnation
	}
	if at >= len(row) || row[at].tp != tp {
		old := slices.IndexFunc(row, func(v view) bool { return v.tp == tp })
		switch {
		case old > at: // earlier partitions were removed
			row = slices.Delete(row, at, old)
		default:
			row = slices.Insert(row, min(at, len(row)), view{process: by, tp: tp, epoch: -1})
		}
	}
	r.views[by.Node] = row
	return &row[at]
}

func (r *replicaChecker) checkTransition(prev, got *view, held *shard.ReplicaView) violation {
	switch {
	case got.epoch < prev.epoch:
		return violated(property.SingleLeader,
			"leader epoch decreased: %s has epoch %d for partition %s-%d, expected at least %d", got.process, got.epoch,
			got.tp.Topic, got.tp.Partition, prev.epoch)
	case got.hw < prev.hw:
		return violated(property.HighWatermarkOrder,
			"high watermark decreased: %s has %d for partition %s-%d, expected at least %d", got.process, got.hw,
			got.tp.Topic, got.tp.Partition, prev.hw)
	}
	if got.leads {
		at := epochKey{got.tp, got.epoch}
		if first, known := r.leaders[at]; known && first != got.process {
			return violated(property.SingleLeader,
				"%s and %s both lead epoch %d of partition %s-%d, expected one leader per epoch", first, got.process,
				got.epoch, got.tp.Topic, got.tp.Partition)
		}
		r.leaders[at] = got.process
	}
	if got.hw > prev.hw && !held.Rebuilding {
		return r.checkPassedMarks(got, held, prev.hw)
	}
	return violation{}
}

// checkPassedMarks checks every mark after offset from, up to the new high watermark.
func (r *replicaChecker) checkPassedMarks(got *view, held *shard.ReplicaView, from int64) violation {
	segments := held.Log.Segments()
	for i := held.Log.Find(from); i < len(segments) && segments[i].Base < got.hw; i++ {
		s := &segments[i]
		if slices.ContainsFunc(held.Damage, func(d store.Damage) bool {
			return d.Kept && d.From < s.End && s.Base < d.To
		}) {
			continue // the running checksum omits the damaged range
		}
		if s.Base < held.Log.Compaction().Rewritten {
			continue // replicas compact independently; see compactionChecker
		}
		marks := s.Index.Entries
		next := sort.Search(len(marks), func(i int) bool { return marks[i].Offset > from })
		for ; next < len(marks) && marks[next].Offset <= got.hw; next++ {
			if f := r.checkMark(got, mark{got.tp, s.Base, marks[next].Offset}, marks[next].Sum); f != (violation{}) {
				return f
			}
		}
		if s.End > from && s.End <= got.hw {
			if f := r.checkMark(got, mark{got.tp, s.Base, s.End}, s.Sum); f != (violation{}) {
				return f
			}
		}
	}
	return violation{}
}

// checkMark compares a checksum with the first one committed at the mark. Zero means unknown.
func (r *replicaChecker) checkMark(got *view, at mark, checksum uint64) violation {
	first, known := r.marks[at]
	switch {
	case checksum == 0:
	case !known:
		r.marks[at] = committed{checksum, got.process}
	case first.checksum != checksum:
		return violated(property.ReplicaAgreement,
			"%s and %s committed different batches at offsets [%d, %d) of partition %s-%d, expected identical logs",
			first.process, got.process, at.base, at.offset, at.tp.Topic, at.tp.Partition)
	}
	return violation{}
}

// mayBeReassigned reports whether the plan may reassign tp.
func mayBeReassigned(w *world.World, tp event.TP) bool {
	return w.IsExternal() || slices.ContainsFunc(w.Plan().Ops, func(op fault.Op) bool {
		return op.Do == workload.DoReassign && op.Partition == tp.Partition
	})
}
