package ledger

import (
	"maps"
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
)

// allowBranches is a Listener that allows unclean elections if it is true.
type allowBranches bool

func (allowBranches) Changed(Change) {}

func (a allowBranches) Branching(*Partition, int64) bool { return bool(a) }

// grow returns p with n more batches of one record.
func grow(p Path, n int) Path {
	for range n {
		b := &Batch{Base: p.End(), Next: p.End() + 1}
		p.extend(b)
		p = b.Path
	}
	return p
}

// lead makes a node the leader of an epoch, with all of path flushed and below its high watermark.
func lead(l *Ledger, p *Partition, node int, epoch int32, path Path) {
	r := p.On(event.NodeID(node))
	prev := r.Progress
	r.Role, r.Epoch, r.Flushed, r.HW, r.Path, r.Known = replica.Leader, epoch, path.End(), path.End(), path, true
	l.event++
	l.observeLeader(r, &prev, r.Recovering)
	r.commit(&prev)
}

func TestPath_SiblingsDoNotShareBatches(t *testing.T) {
	root := grow(nil, 3)
	a, b := grow(root, 2), grow(root, 1)
	if a.HasPrefix(b) || !a.HasPrefix(root) || !b.HasPrefix(root) || a.Common(b).End() != 3 || a[3] == b[3] {
		t.Errorf("paths %v and %v do not fork after %v", a, b, root)
	}
}

func TestPath_FirstGap(t *testing.T) {
	p := Path{{Next: 5}, {Base: 5, Next: 8}, {Base: 51, Next: 53}}
	for batches, want := range []int64{0, 5, 8, 8} {
		if got := p[:batches].FirstGap(); got != want {
			t.Errorf("the first %d batches have a gap at offset %d, want %d", batches, got, want)
		}
	}
}

func TestLedger_BranchesOnlyAfterUncleanElection(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		l := New(2, nil, allowBranches(allowed))
		p, old := l.Declare(event.TP{}, "t"), grow(nil, 5)
		lead(l, p, 0, 0, old)
		replaced := grow(old.Below(2), 1)
		lead(l, p, 1, 1, replaced)
		lead(l, p, 0, 0, grow(old, 1)) // The deposed leader still commits.
		if got := p.BranchAt(0).Committed.End(); got != 6 {
			t.Errorf("the first branch ends at %d, want 6", got)
		}
		if at, ok := p.ReplacedAt(0); !ok || at != 2 {
			t.Errorf("node 0 was replaced at event %d (%t), want 2", at, ok)
		}
		b := p.BranchWith(replaced)
		if (b != nil) != allowed {
			t.Fatalf("allowed=%t: the new leader's log is committed on %+v", allowed, b)
		}
		if allowed && (b != p.BranchAt(1) || b.Offset != 2 || b.Opened != 2 || b.Settled != math.MaxUint64) {
			t.Errorf("got branch %+v, want an unsettled one from offset 2 and event 2", b)
		}
	}
}

// Node 1 is elected uncleanly, but is paused until node 2 has replaced it.
func TestLedger_LateLeaderGetsItsOwnBranch(t *testing.T) {
	l := New(3, nil, allowBranches(true))
	p, old := l.Declare(event.TP{}, "t"), grow(nil, 5)
	paths := []Path{old, grow(old.Below(1), 2), grow(old.Below(2), 2)}
	lead(l, p, 0, 0, paths[0])
	lead(l, p, 2, 2, paths[2])
	p.On(1).Recovering = true
	lead(l, p, 1, 1, paths[1])
	for epoch, want := range paths {
		if got := p.BranchAt(int32(epoch)).Committed; len(got) != len(want) || !got.HasPrefix(want) {
			t.Errorf("epoch %d has committed %v, want %v", epoch, got, want)
		}
	}
	if got := p.BranchAt(1).Opened; got != 2 {
		t.Errorf("the first branch was the only one until event %d, want 2", got)
	}
}

func TestReplica_ListsAbandonedProducers(t *testing.T) {
	l := New(2, nil, allowBranches(true))
	p, old := l.Declare(event.TP{}, "t"), grow(nil, 5)
	lead(l, p, 0, 0, old)
	lead(l, p, 1, 1, grow(old[:3], 4))
	for _, b := range old {
		b.Header = record.Filler(b.Base, b.Next, 0) // Its producer ID is -1.
	}
	for node, want := range []map[int64]int64{{}, {-1: 3}} {
		if got := p.On(event.NodeID(node)).AbandonedProducers(4); !maps.Equal(got, want) {
			t.Errorf("node %d has abandoned %v, want %v", node, got, want)
		}
	}
}

func TestPartition_FindsWhereTheLogWasCut(t *testing.T) {
	l := New(2, nil, allowBranches(true))
	p, old := l.Declare(event.TP{}, "t"), grow(nil, 5)
	lead(l, p, 0, 0, old)
	lead(l, p, 1, 1, grow(old[:3], 4))
	for n, want := range []bool{false, false, false, true, true, false} {
		if got := p.WasCutAfter(old[:n]); got != want {
			t.Errorf("after %d batches: got %t, want %t", n, got, want)
		}
	}
}

func TestPartition_SettlesOnceAllReplicasKnow(t *testing.T) {
	l := New(2, nil, allowBranches(true))
	p := l.Declare(event.TP{}, "t")
	lead(l, p, 0, 0, grow(nil, 1))
	for _, recovering := range []bool{true, false} {
		p.On(1).Log, p.On(1).Recovering = &log.Log{}, recovering
		if got := p.Settle(0, 9); got == recovering {
			t.Errorf("a follower has Recovering=%t: got %t", recovering, got)
		}
	}
}

// Retention moves the end of an empty remote log, and leaves its last epoch as it was.
func TestReplica_EmptyLogIgnoresStaleRemoteEpoch(t *testing.T) {
	l := New(2, nil, allowBranches(false))
	p, shared := l.Declare(event.TP{}, "t"), grow(nil, 2)
	truncated, committed := grow(shared, 1), grow(shared, 1)
	p.batches[position{0, 3}] = truncated[2]
	lead(l, p, 0, 1, committed)
	r := p.On(1)
	r.Start, r.End, r.Tier = 3, 3, event.TierState{Active: true, Start: 3, End: 3}
	if got, _ := r.findPath(&Progress{}); !got.HasPrefix(committed) {
		t.Errorf("got path %v, want %v", got, committed)
	}
}

func TestReplica_EmptyLogInsideBatchStaysOnItsBranch(t *testing.T) {
	l := New(3, nil, allowBranches(true))
	p := l.Declare(event.TP{}, "t")
	lead(l, p, 0, 0, grow(nil, 8))
	before, wide := grow(nil, 5), &Batch{Base: 5, Next: 11}
	before.extend(wide)
	lead(l, p, 1, 1, wide.Path)
	r := p.On(2)
	r.Epoch, r.Start, r.End = 1, 6, 6
	if path, _ := r.findPath(&Progress{}); len(path) != len(before) || !wide.Path.HasPrefix(path) {
		t.Errorf("the follower's path ends at offset %d, want its leader's batches below offset 5", path.End())
	}
}
