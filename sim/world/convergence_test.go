package world

import (
	"bytes"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// withoutOps returns a fault-free plan of three brokers and no client operations.
func withoutOps(t *testing.T) *fault.Plan {
	for seed := uint64(1); ; seed++ {
		if p := plan(t, seed, "quorum-calm"); p.Header.NodeCount() == 3 {
			return &fault.Plan{Header: p.Header}
		}
	}
}

// A round trip may take longer than the interval at which new brokers look for each other.
func TestRun_BootstrapsOverSlowNetwork(t *testing.T) {
	p := withoutOps(t)
	p.Header.PeerNet.Min, p.Header.PeerNet.Tail = 60*event.Millisecond, 0
	if r := Run(p, Options{}); r.Verdict != VerdictOK {
		t.Errorf("%s: %s", r.Line(), r.Text)
	}
}

func TestHeal_LimitsStartWhenPausesEnd(t *testing.T) {
	p := plan(t, 1, "calm")
	w := newWorld(p, Options{})
	w.nodes[0].boot()
	w.nodes[0].workers[0].pausedUntil = 2 * settleTime
	w.enterPhase(phaseHeal)
	w.heal()
	w.now = 2*settleTime - 1
	w.advancePhase()
	if w.failed {
		t.Fatalf("the run failed during the pause: %s", w.result.Text)
	}
	w.now += settleTime + 1
	w.advancePhase()
	if !w.failed {
		t.Error("the limit does not apply after the pause")
	}
}

// The heal phase boots a node before its downtime ends. That downtime must not end a later outage.
func TestBoot_EarlierDowntimeDoesNotEndALaterOne(t *testing.T) {
	w := newWorld(plan(t, 1, "calm"), Options{})
	n := w.nodes[0]
	for _, downtime := range []event.Time{event.Second, 5 * event.Second} {
		n.boot()
		n.crash(&fault.Fault{Do: fault.DoKill, For: downtime})
	}
	for !n.up {
		var x item
		w.queue.pop(&x)
		if x.kind == dueBoot {
			w.now = x.at
			w.dispatch(&x)
		}
	}
	if w.now != 5*event.Second {
		t.Errorf("the node booted at %d ns, want 5 s", w.now)
	}
}

func TestHeal_EventLimitCountsFromProgress(t *testing.T) {
	w := newWorld(plan(t, 1, "calm"), Options{})
	w.nodes[0].boot()
	w.enterPhase(phaseHeal)
	w.phaseProgress-- // as if a client had begun an operation since
	for _, want := range []bool{false, true} {
		w.event += settleEvents + 1
		w.advancePhase()
		if w.failed != want {
			t.Fatalf("after %d events: failed=%t, want %t", w.event, w.failed, want)
		}
	}
}

func TestHeal_EventLimitIgnoresHowMessagesAreSplit(t *testing.T) {
	work := func(split int) uint64 {
		p := plan(t, 1, "calm")
		p.Header.Net.Split, p.Header.Net.Buffer = split, 512
		w := newWorld(p, Options{})
		w.run()
		return w.work()
	}
	if whole, split := work(0), work(2); split > whole*3/2 {
		t.Errorf("got %d events with split messages and %d without, want about as many", split, whole)
	}
}

func TestHeal_ExpeditesSlowDiskOperations(t *testing.T) {
	w := newWorld(plan(t, 1, "calm"), Options{})
	w.schedule(item{at: 2 * settleTime, kind: dueIO, node: w.nodes[0]})
	for w.heal(); w.queue.len() > 0; {
		var x item
		w.queue.pop(&x)
		if x.kind == dueIO && x.at > x.node.maxIOLatency() {
			t.Errorf("an operation completes at %d, want at most %d", x.at, x.node.maxIOLatency())
		}
	}
}

func TestMayLose_CorruptionCountsOnlyAfterWipe(t *testing.T) {
	w := &World{plan: &fault.Plan{Header: fault.Header{Topics: []fault.Topic{{Name: "a", Replicas: 3, MinInsync: 2}}}}}
	topic, p := &metadata.Topic{Name: "a"}, &metadata.Partition{Replicas: []event.NodeID{0, 1, 2}}
	wiped, corrupt := &node{wiped: true}, &node{corruptions: []corruption{{}}}
	for i, tc := range []struct {
		nodes []*node
		want  bool
	}{{[]*node{wiped, {}, {}}, false}, {[]*node{corrupt, corrupt, {}}, false}, {[]*node{wiped, corrupt, {}}, true}} {
		w.nodes = tc.nodes
		if w.mayLose(topic, p) != tc.want {
			t.Errorf("case %d: want %v", i, tc.want)
		}
	}

	w.waivers.Issue(waiver.DiskFault, waiver.Of(waiver.Writes).On(1), 0)
	for _, first := range []*node{{}, wiped} {
		w.nodes = []*node{first, {}, {}}
		if got := w.mayLose(topic, p); got != first.wiped {
			t.Errorf("with a write error on another replica: got %t, want %t", got, first.wiped)
		}
	}
}

// A topic that has had an unclean election gets no other in the trash, where only lost disks may take its leader.
func TestPartitionLag_NoUncleanElectionInTrash(t *testing.T) {
	live := &metadata.Topic{Name: "a", ID: event.UUID{1}}
	deleted := &metadata.Topic{Name: metadata.TrashName(live.Name, live.ID), ID: live.ID, DeletedMs: 1}
	p := &metadata.Partition{Replicas: []event.NodeID{0, 1, 2}, Leader: metadata.NoLeader}
	w := &World{plan: &fault.Plan{Header: fault.Header{Topics: []fault.Topic{{Name: "a", Replicas: 3, MinInsync: 2}}}}}
	w.uncleanElected = map[event.TP]bool{live.TP(0): true}
	for _, tc := range []struct {
		topic *metadata.Topic
		wiped int
		want  string
	}{{live, 2, "has no leader after an unclean election"}, {deleted, 2, ""}, {deleted, 1, "has no leader"}} {
		w.nodes = nil
		for i := range p.Replicas {
			w.nodes = append(w.nodes, &node{wiped: i < tc.wiped})
		}
		if got := w.describePartitionLag(tc.topic, p).String(); got != tc.want {
			t.Errorf("%s with %d wiped disks: got %q, want %q", tc.topic.Name, tc.wiped, got, tc.want)
		}
	}
}

// A multi-partition response can acknowledge a batch whose topic was deleted while the response waited.
func TestIsDurable_AfterTopicDeletion(t *testing.T) {
	for do, want := range map[string]bool{"delete-topic": true, "produce": false} {
		w := newWorld(&fault.Plan{Header: fault.Header{Clients: []fault.Client{{Role: fault.Admin}}},
			Ops: []fault.Op{{Do: do}}}, Options{})
		block := bytes.Repeat([]byte("an acknowledged batch"), 200)[:event.BlockSize]
		f := event.File{Kind: event.FileHardState, Store: event.MetadataManager}
		for i, e := range []event.Effect{
			{Op: event.OpCreateFile, File: f},
			{Op: event.OpWriteFile, File: f, Data: block, Length: event.BlockSize, Durable: true},
			{Op: event.OpRemoveFile, File: f},
			{Op: event.OpSyncDir, File: f.Dir()},
		} {
			e.IO = event.IOID(i + 1)
			w.Disk(0).Submit(&e)
			w.Disk(0).Complete(e.IO, &event.Event{})
		}
		if got := w.nodes[0].isDurable(event.TP{}, 0, block[:80]); got != want {
			t.Errorf("plan with %s: got %v, want %v", do, got, want)
		}
	}
}

// Resharding shuts down the metadata store, which a full disk can prevent.
func TestHalt_FullDiskDuringReshardRestarts(t *testing.T) {
	for _, resharding := range []bool{false, true} {
		w := newWorld(plan(t, 1, "calm"), Options{})
		n := w.nodes[0]
		n.boot()
		n.noSpace = true
		if resharding {
			n.reshard = &broker.Reshard{}
		}
		n.halt(&event.Effect{Op: event.OpHalt, Halt: event.HaltDisk})
		if w.failed == resharding {
			t.Errorf("resharding=%v: got failed=%v", resharding, w.failed)
		}
	}
}

// A scrubber that never rests must not use up the events of a phase.
func TestScrub_LeavesEventBudget(t *testing.T) {
	p := plan(t, 1, "calm")
	p.Header.Shards, p.Header.ShardCounts, p.Header.Store.ScrubPeriod = 1, nil, event.Millisecond
	p.Header.Disk = fault.DiskTime{Read: 10_000, Write: 10_000, Flush: 100_000}
	p.Ops[len(p.Ops)-1].Pause = 10 * event.Second
	r := Run(p, Options{Probes: true})
	if r.Verdict != VerdictOK || !slices.Contains(r.Probes, "store/scrub-ended-a-round") {
		t.Fatalf("want a passing run that scrubs, got %s %s", r.Line(), r.Text)
	}
	p.Header.Store.ScrubPeriod = 0
	if n := (r.Events - Run(p, Options{}).Events) * uint64(settleTime) / uint64(r.Simulated); n > settleEvents {
		t.Errorf("scrubbing for a whole phase would take %d events, want at most %d", n, settleEvents)
	}
}
