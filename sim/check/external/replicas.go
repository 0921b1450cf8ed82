package external

import (
	"cmp"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Replicas checks the state of replicated partitions after each step that changes it.
//
// A mark is a position in a segment where the log knows the running checksum of all earlier batches, so
// two logs can be compared there in constant time. Whenever a high watermark passes a mark, the checksum must equal
// that of the first replica to commit it (replica-agreement). Replicas roll segments the same way and so share most
// marks. Convergence covers the data after the last marks.
type Replicas struct {
	leaders map[epochKey]cluster.Process // never iterated
	marks   map[mark]committedMark       // never iterated
	views   map[*ledger.Replica]view     // never iterated
	steps   int
	cl      *cluster.Cluster
}

// mismatchInterval is the number of steps between searches for mismatches, which persist.
const mismatchInterval = 8

// epochKey identifies one leader epoch of one partition.
type epochKey struct {
	tp    event.TP
	epoch int32
}

// mark is an offset in the segment that begins at base, on one branch of a partition.
type mark struct {
	branch       *ledger.Branch
	tp           event.TP
	base, offset int64
}

// committedMark is the running checksum at a mark, and the first process whose high watermark passed it.
type committedMark struct {
	checksum uint64
	process  cluster.Process
}

// view is a process's state for one partition at the last check.
type view struct {
	process cluster.Process
	tp      event.TP
	epoch   int32
	leads   bool
	hw      int64
	replica replica.View
	branch  *ledger.Branch // on which its records are committed
	damaged bool
}

// NewReplicas returns the checker for one cluster.
func NewReplicas() *Replicas {
	return &Replicas{
		leaders: map[epochKey]cluster.Process{}, marks: map[mark]committedMark{}, views: map[*ledger.Replica]view{},
	}
}

// Hooks returns the hooks that attach r to a cluster.
func (r *Replicas) Hooks() cluster.Hooks {
	return cluster.Hooks{OnStepped: r.checkMismatches}.Then(cluster.Hooks{OnStepped: OnTouched(r.check)})
}

func (r *Replicas) checkMismatches(cl *cluster.Cluster, node int) {
	r.steps++
	if r.steps%mismatchInterval != 0 {
		return
	}
	for _, u := range cl.Mismatches(node) {
		cl.Failf(property.ReplicaAgreement,
			"leader %s found different batches on follower %d at offsets [%d, %d) of partition %s-%d, expected "+
				"identical logs", cl.Process(node), u.Node, u.From, u.To, u.TP.Topic, u.TP.Partition)
	}
}

func (r *Replicas) check(cl *cluster.Cluster, s *ledger.Replica, held *shard.ReplicaView) {
	p, prev := s.Partition, r.views[s]
	branch := cmp.Or(p.BranchWith(s.Path.Below(s.HW)), p.BranchAt(s.Epoch))
	got := view{cl.Process(int(s.Node)), p.TP, s.Epoch, s.Role == replica.Leader, s.HW, held.Replica, branch, s.Damaged}
	r.views[s] = got
	checkComplete(cl, s)
	if prev.process != got.process {
		prev = view{epoch: -1}
	}
	replaced := got.replica != prev.replica && got.hw < prev.hw
	if replaced && (p.Reassigned || prev.hw < p.Rewritten) { // It is new, or was behind compaction.
		prev.hw = 0
	}
	t := held.Replica.Assignment().Truncation
	if replaced && t.Epoch > 0 && held.Log.LastEpoch() < t.Epoch && held.Log.End() <= t.Offset {
		prev.hw = min(prev.hw, held.Log.End()) // A failback has discarded the rest.
	}
	if next := branch.Committed.From(prev.hw); replaced && len(next) > 0 {
		// An empty log that starts inside a batch restarts at that batch, in order to copy it whole.
		prev.hw = min(prev.hw, next[0].Base)
	}
	r.cl = cl
	cl.Count(property.SingleLeader, property.HighWatermarkOrder)
	f := r.checkTransition(&prev, &got, held)
	if f.Property != property.HighWatermarkOrder {
		Report(cl, f)
		return
	}
	// After an unclean election, a follower that diverges discards its whole log, including what the leader shares.
	scopes := []waiver.Scope{p.Replacement().Since(cl.Event())}
	if replaced {
		scopes = append(scopes, waiver.Of(waiver.Files).On(s.Node).In(p.TP))
	}
	if replaced && prev.damaged { // A failed sync drops the dirty data of other stores too, which they then repair.
		scopes = append(scopes, waiver.Of(waiver.Disk).On(s.Node))
	}
	Report(cl, f, scopes...)
}

// checkComplete checks that the newest leader has every record that is committed on its branch before it serves clients
// (lost-record). Unlike the histories of clients, this covers the internal topics.
func checkComplete(cl *cluster.Cluster, s *ledger.Replica) {
	p := s.Partition
	committed := p.BranchAt(s.Epoch).Committed
	serves := s.Role == replica.Leader && !s.Comparing
	if serves && s.Epoch == p.LeaderEpoch && !s.Damaged && !s.Path.HasPrefix(committed) && s.Known {
		Report(cl, Violated(property.LostRecord,
			"%s: broker %d leads epoch %d with the log [%d, %d), which lacks committed records below offset %d", p,
			s.Node, s.Epoch, s.Start, s.End, committed.End()), cl.CurrentDamage(p.TP))
	}
}

func (r *Replicas) checkTransition(prev, got *view, held *shard.ReplicaView) Violation {
	switch {
	case got.epoch < prev.epoch:
		return Violated(property.SingleLeader,
			"leader epoch decreased: %s has epoch %d for partition %s-%d, expected at least %d", got.process, got.epoch,
			got.tp.Topic, got.tp.Partition, prev.epoch)
	case got.hw < prev.hw:
		return Violated(property.HighWatermarkOrder,
			"high watermark decreased: %s has %d for partition %s-%d, expected at least %d", got.process, got.hw,
			got.tp.Topic, got.tp.Partition, prev.hw)
	}
	if got.leads {
		at := epochKey{got.tp, got.epoch}
		if first, known := r.leaders[at]; known && first != got.process {
			return Violated(property.SingleLeader,
				"%s and %s both lead epoch %d of partition %s-%d, expected one leader per epoch", first, got.process,
				got.epoch, got.tp.Topic, got.tp.Partition)
		}
		r.leaders[at] = got.process
	}
	if got.hw > prev.hw && !held.Rebuilding {
		return r.checkPassedMarks(got, held, prev.hw)
	}
	return Violation{}
}

// checkPassedMarks checks every mark after offset from, up to the new high watermark.
func (r *Replicas) checkPassedMarks(got *view, held *shard.ReplicaView, from int64) Violation {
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
			at := mark{got.branch, got.tp, s.Base, marks[next].Offset}
			if f := r.checkMark(got, at, marks[next].Sum); f != (Violation{}) {
				return f
			}
		}
		if s.End > from && s.End <= got.hw {
			if f := r.checkMark(got, mark{got.branch, got.tp, s.Base, s.End}, s.Sum); f != (Violation{}) {
				return f
			}
		}
	}
	return Violation{}
}

// checkMark compares a checksum with the first one committed at the mark. Zero means unknown.
func (r *Replicas) checkMark(got *view, at mark, checksum uint64) Violation {
	first, known := r.marks[at]
	switch {
	case checksum == 0:
	case !known:
		r.marks[at] = committedMark{checksum, got.process}
	case first.checksum != checksum:
		return Violated(property.ReplicaAgreement,
			"%s and %s committed different batches at offsets [%d, %d) of partition %s-%d, expected identical logs",
			first.process, got.process, at.base, at.offset, at.tp.Topic, at.tp.Partition)
	default:
		r.cl.Count(property.ReplicaAgreement)
	}
	return Violation{}
}
