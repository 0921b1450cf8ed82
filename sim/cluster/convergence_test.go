package cluster

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// The heal phase boots a node before its downtime ends. That downtime must not end a later outage.
func TestBoot_EarlierDowntimeDoesNotEndALaterOne(t *testing.T) {
	cl := newTestCluster(1)
	n := cl.nodes[0]
	for _, downtime := range []event.Time{event.Second, 5 * event.Second} {
		n.boot()
		n.crash(&fault.Fault{Do: fault.DoKill, For: downtime})
	}
	for !n.up {
		var x item
		cl.queue.pop(&x)
		if x.kind == dueBoot {
			cl.now = x.at
			cl.dispatch(&x)
		}
	}
	if cl.now != 5*event.Second {
		t.Errorf("the node booted at %d ns, want 5 s", cl.now)
	}
}

func TestHeal_ExpeditesSlowDiskOperations(t *testing.T) {
	cl := newTestCluster(1)
	cl.schedule(item{at: 2 * SettleTime, kind: dueIO, node: cl.nodes[0]})
	for cl.Heal(); cl.queue.len() > 0; {
		var x item
		cl.queue.pop(&x)
		if x.kind == dueIO && x.at > x.node.maxIOLatency() {
			t.Errorf("an operation completes at %d, want at most %d", x.at, x.node.maxIOLatency())
		}
	}
}

func TestMayLose_CorruptionCountsOnlyAfterWipe(t *testing.T) {
	cl := newTestCluster(3)
	cl.cfg.Faults.Topics = []TopicPolicy{{Name: "a", MinISR: 2}}
	topic, p := &metadata.Topic{Name: "a"}, &metadata.Partition{Replicas: []event.NodeID{0, 1, 2}}
	wiped, corrupt := &node{wiped: true}, &node{corruptions: []corruption{{}}}
	for i, tc := range []struct {
		nodes []*node
		want  bool
	}{{[]*node{wiped, {}, {}}, false}, {[]*node{corrupt, corrupt, {}}, false}, {[]*node{wiped, corrupt, {}}, true}} {
		cl.nodes = tc.nodes
		if cl.mayLose(topic, p) != tc.want {
			t.Errorf("case %d: want %v", i, tc.want)
		}
	}

	cl.waivers.Issue(waiver.DiskFault, waiver.Of(waiver.Writes).On(1), 0)
	for _, first := range []*node{{}, wiped} {
		cl.nodes = []*node{first, {}, {}}
		if got := cl.mayLose(topic, p); got != first.wiped {
			t.Errorf("with a write error on another replica: got %t, want %t", got, first.wiped)
		}
	}
}

// A topic that has had an unclean election gets no other in the trash, where only lost disks may take its leader.
func TestPartitionLag_NoUncleanElectionInTrash(t *testing.T) {
	live := &metadata.Topic{Name: "a", ID: event.UUID{1}}
	deleted := &metadata.Topic{Name: metadata.TrashName(live.Name, live.ID), ID: live.ID, DeletedMs: 1}
	p := &metadata.Partition{Replicas: []event.NodeID{0, 1, 2}, Leader: metadata.NoLeader}
	cl := newTestCluster(3)
	cl.cfg.Faults.Topics = []TopicPolicy{{Name: "a", MinISR: 2}}
	cl.uncleanElected = map[event.TP]bool{live.TP(0): true}
	for _, tc := range []struct {
		topic *metadata.Topic
		wiped int
		want  string
	}{{live, 2, "has no leader after an unclean election"}, {deleted, 2, ""}, {deleted, 1, "has no leader"}} {
		cl.nodes = nil
		for i := range p.Replicas {
			cl.nodes = append(cl.nodes, &node{wiped: i < tc.wiped})
		}
		if got := cl.describePartitionLag(tc.topic, p).String(); got != tc.want {
			t.Errorf("%s with %d wiped disks: got %q, want %q", tc.topic.Name, tc.wiped, got, tc.want)
		}
	}
}

// A multi-partition response can acknowledge a batch whose topic was deleted while the response waited.
func TestIsDurable_AfterTopicDeletion(t *testing.T) {
	for _, want := range []bool{true, false} {
		cfg := Production(1, 0, []string{""}, nil)
		cfg.DiskHistory = want
		cl := New(cfg)
		block := bytes.Repeat([]byte("an acknowledged batch"), 200)[:event.BlockSize]
		f := event.File{Kind: event.FileHardState, Store: event.MetadataManager}
		for i, e := range []event.Effect{
			{Op: event.OpCreateFile, File: f},
			{Op: event.OpWriteFile, File: f, Data: block, Length: event.BlockSize, Durable: true},
			{Op: event.OpRemoveFile, File: f},
			{Op: event.OpSyncDir, File: f.Dir()},
		} {
			e.IO = event.IOID(i + 1)
			cl.Disk(0).Submit(&e)
			cl.Disk(0).Complete(e.IO, &event.Event{})
		}
		if got := cl.nodes[0].isDurable(event.TP{}, 0, block[:80]); got != want {
			t.Errorf("got %t, want %t as DiskHistory", got, want)
		}
	}
}

// Resharding shuts down the metadata store, which a full disk can prevent.
func TestHalt_FullDiskDuringReshardRestarts(t *testing.T) {
	for _, resharding := range []bool{false, true} {
		cl := newTestCluster(1)
		n := cl.nodes[0]
		n.boot()
		n.noSpace = true
		if resharding {
			n.reshard = &broker.Reshard{}
		}
		n.halt(&event.Effect{Op: event.OpHalt, Halt: event.HaltDisk})
		if cl.Failed() == resharding {
			t.Errorf("resharding=%v: got failed=%v", resharding, cl.Failed())
		}
	}
}

// newTestCluster returns a cluster whose nodes are down.
func newTestCluster(nodes int) *Cluster { return New(Production(1, 0, make([]string, nodes), nil)) }

func TestMayLose_NeedsMinISRLostDisks(t *testing.T) {
	for _, tc := range []struct {
		topic           string
		replicas, wiped int
		want            bool
	}{{"a", 3, 1, false}, {"a", 3, 2, true}, {"a", 1, 1, true}, {"a", 1, 0, false}, {"other", 3, 1, true}} {
		cl, p := newTestCluster(3), &metadata.Partition{Replicas: []event.NodeID{0, 1, 2}[:tc.replicas]}
		cl.cfg.Faults.Topics = []TopicPolicy{{Name: "a", MinISR: 2}}
		for _, n := range cl.nodes[:tc.wiped] {
			n.wiped = true
		}
		if got := cl.mayLose(&metadata.Topic{Name: tc.topic}, p); got != tc.want {
			t.Errorf("%+v: got %t", tc, got)
		}
	}
}
