package world

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// A batch counts once for each disk on which it would survive a power loss.
func TestCountDurableCopies(t *testing.T) {
	w := &World{plan: &fault.Plan{Header: fault.Header{Nodes: 4}}}
	block := make([]byte, event.BlockSize)
	copy(block[100:], "this is a batch, though a short one, and it is acknowledged")
	batch := block[100:160]
	for id := range 4 {
		w.nodes = append(w.nodes, newNode(w, id))
	}
	write := func(d *disk.Disk, durable bool) {
		f := event.File{Kind: event.FileHardState, Store: event.MetadataManager}
		var ev event.Event
		for i, e := range []event.Effect{
			{Op: event.OpCreateFile, File: f}, {Op: event.OpWriteFile, File: f, Data: block, Length: event.BlockSize,
				Durable: durable}, {Op: event.OpSyncDir, File: f.Dir()},
		} {
			e.IO = event.IOID(i + 1)
			d.Submit(&e)
			d.Complete(e.IO, &ev)
		}
	}
	write(w.nodes[0].disk, true)
	write(w.nodes[1].disk, false)
	write(w.nodes[3].disk, true)
	count := func(enough int, replicas ...event.NodeID) int {
		holds := func(n *node) bool { return n.isDurable(event.TP{}, 7, batch) }
		return w.countDurableCopies(w.nodes[0], &metadata.Partition{ISR: replicas[:1], Replicas: replicas}, holds,
			enough)
	}
	for _, tc := range []struct {
		replicas     []event.NodeID
		enough, want int
	}{{[]event.NodeID{0, 1, 2}, 2, 1}, {[]event.NodeID{0, 1, 3}, 2, 2}, {[]event.NodeID{3, 0, 1}, 3, 2},
		{[]event.NodeID{0, 3}, 1, 1}} {
		if got := count(tc.enough, tc.replicas...); got != tc.want {
			t.Errorf("replicas %v: got the wrong count %d with limit %d", tc.replicas, got, tc.enough)
		}
	}
	for _, tc := range []struct {
		node int
		corruption
		want int
	}{
		{1, corruption{affected: offsetRange{0, 8}}, 2},
		{1, corruption{affected: offsetRange{0, 7}}, 1},
		{1, corruption{tp: event.TP{Partition: 1}, affected: offsetRange{0, 8}}, 1},
		{3, corruption{affected: offsetRange{0, 8}}, 1},
	} {
		w.nodes[tc.node].corruptions = []corruption{tc.corruption}
		if got := count(2, 0, 1, 2); got != tc.want {
			t.Errorf("%+v: got %d copies", tc, got)
		}
		w.nodes[tc.node].corruptions = nil
	}
	w.nodes[2].wiped = true
	if count(2, 0, 1, 2) != 2 {
		t.Error("a wiped disk was not counted as a copy")
	}
	w.nodes[1].swapped, w.nodes[3].swapped = w.nodes[3], w.nodes[1]
	w.nodes[1].disk, w.nodes[3].disk = w.nodes[3].disk, w.nodes[1].disk
	if count(2, 0, 3) != 2 || count(2, 0, 1) != 1 {
		t.Error("a swapped disk was not counted for its original node")
	}
}

// A role trigger hits the node that has the role, and a fault with All crashes every node at once.
func TestFaults_TargetRoleOrAllNodes(t *testing.T) {
	for seed := range seedCount(6) {
		p := plan(t, seed, "quorum-calm")
		if p.Header.NodeCount() == 1 {
			continue
		}
		p.Faults = []fault.Fault{
			{
				ID: 1, Do: fault.DoKill, For: event.Second,
				On: fault.Trigger{Role: fault.RoleLeader, Point: fault.AtReply, Nth: 20},
			},
			{
				ID: 2, Do: fault.DoPowerLoss, All: true, For: event.Second,
				On: fault.Trigger{Role: fault.RoleLeader, Point: fault.AtReply, Nth: 3, After: 1},
			},
		}
		var crashed []int
		images := map[int]*metadata.Image{} // each node's own, since the others may not know the topic yet
		stepped := func(w *World, node int, _ *event.Effect) { images[node] = w.Image(node) }
		r := Run(p, Options{Hooks: Hooks{OnEffect: stepped, OnCrash: func(_ *World, node int, powerLoss bool) {
			crashed = append(crashed, node)
			if !powerLoss {
				if leader := images[node].TopicNamed("alpha").Partition(0).Leader; int(leader) != node {
					t.Errorf("seed %d: node %d crashed, want leader %d", seed, node, leader)
				}
			}
		}}})
		if r.Verdict != VerdictOK || len(r.Stale) > 0 {
			t.Errorf("%s: %s, stale %v", r.Line(), r.Text, r.Stale)
			continue
		}
		together := slices.Sorted(slices.Values(crashed[1:]))
		if len(slices.Compact(together)) != p.Header.NodeCount() || len(crashed) != 1+p.Header.NodeCount() {
			t.Errorf("seed %d: nodes %v crashed, want the leader and then every node", seed, crashed)
		}
	}
}
