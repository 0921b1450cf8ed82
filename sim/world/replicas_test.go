package world

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// A batch counts once for each disk that no power cut takes it from.
func TestCopies(t *testing.T) {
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
			{Op: event.OpCreateFile, File: f}, {Op: event.OpWriteFile, File: f, Data: block, Length: event.BlockSize, Durable: durable}, {Op: event.OpSyncDir, File: f.Dir()},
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
		return w.copies(w.nodes[0], &metadata.Partition{ISR: replicas[:1], Replicas: replicas}, batch, enough)
	}
	for _, tc := range []struct {
		replicas     []event.NodeID
		enough, want int
	}{{[]event.NodeID{0, 1, 2}, 2, 1}, {[]event.NodeID{0, 1, 3}, 2, 2}, {[]event.NodeID{3, 0, 1}, 3, 2}, {[]event.NodeID{0, 3}, 1, 1}} {
		if got := count(tc.enough, tc.replicas...); got != tc.want {
			t.Errorf("%v: %d of %d", tc.replicas, got, tc.enough)
		}
	}
	if w.nodes[2].wiped = true; count(2, 0, 1, 2) != 2 {
		t.Error("a disk that was taken away may have had it")
	}
	w.nodes[1].swapped, w.nodes[3].swapped = w.nodes[3], w.nodes[1]
	w.nodes[1].disk, w.nodes[3].disk = w.nodes[3].disk, w.nodes[1].disk
	if count(2, 0, 3) != 2 || count(2, 0, 1) != 1 {
		t.Error("a disk counts for the node that it belongs to")
	}
}

// All nodes end at one instant, and a fault that is for a role strikes whoever has it.
func TestFaults_ThatAreForManyOrForARole(t *testing.T) {
	for seed := range seeds(6) {
		p := plan(t, seed, "quorum-calm")
		if p.Header.NodeCount() == 1 {
			continue
		}
		p.Faults = []fault.Fault{
			{ID: 1, Do: fault.DoKill, For: event.Second, On: fault.Trigger{Role: fault.PlaysLeader, Point: fault.AtReply, Nth: 20}},
			{ID: 2, Do: fault.DoCut, All: true, For: event.Second, On: fault.Trigger{Role: fault.PlaysLeader, Point: fault.AtReply, Nth: 3, After: 1}},
		}
		var ended []int
		r := Run(p, Options{Hooks: Hooks{OnCrash: func(w *World, node int, powerCut bool) {
			if ended = append(ended, node); !powerCut {
				im := w.Image((node + 1) % p.Header.NodeCount())
				if leader := im.TopicNamed("alpha").Partition(0).Leader; int(leader) != node {
					t.Errorf("seed %d: node %d ended, and %d leads", seed, node, leader)
				}
			}
		}}})
		if r.Verdict != VerdictOK || len(r.Stale) > 0 {
			t.Errorf("%s: %s, stale %v", r.Line(), r.Text, r.Stale)
			continue
		}
		together := slices.Sorted(slices.Values(ended[1:]))
		if len(slices.Compact(together)) != p.Header.NodeCount() || len(ended) != 1+p.Header.NodeCount() {
			t.Errorf("seed %d: nodes %v ended", seed, ended)
		}
	}
}
