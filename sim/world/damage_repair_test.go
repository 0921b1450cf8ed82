package world

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

func TestDamage_WaiversEndWithIt(t *testing.T) {
	w := &World{plan: &fault.Plan{Header: fault.Header{Nodes: 3, Label: fault.LabelDetect}}}
	w.ledger = ledger.New(3, nil, nil)
	w.ledger.ObserveImage(metadata.New(event.UUID{1}))
	n, tp := newNode(w, 0), event.TP{Topic: event.UUID{2}}
	n.ready = true
	w.ledger.Declare(tp, "t")
	chunk := event.File{Kind: event.FileChunk, Store: event.Machine{Role: event.RoleShard}}
	createWithOneBlock(n, chunk)
	expect := func(when string, loss waiver.Loss, in event.TP, want bool) {
		t.Helper()
		n.settleDamage()
		w.event++
		if got := w.waivers.Covers(n.scope(loss).In(in).During(w.event, w.event)); got != want {
			t.Errorf("%s: loss %b in %v is waived=%t, want %t", when, loss, in, got, want)
		}
	}

	n.disk.FlipBit(chunk, 0, 0)
	n.waiveDamage(&damage{logs: []damagedLog{{tp, 5}}, blocks: []blockRef{{chunk, 0}}})
	expect("damaged", waiver.Files, tp, true)
	expect("damaged", waiver.Copy, tp, true)
	expect("damaged", waiver.Files|waiver.Copy|waiver.Damage, event.TP{Topic: event.UUID{3}}, false)
	n.disk.FlipBit(chunk, 0, 0)
	expect("rewritten", waiver.Files|waiver.Copy, tp, false)
	expect("rewritten", waiver.Damage, tp, true)

	n.waiveDamage(&damage{mayHalt: true})
	n.ready = false
	expect("journal truncated", waiver.Halt, tp, true)
	n.ready = true
	expect("journal recovered", waiver.Files|waiver.Copy|waiver.Halt, tp, false)
	if n.mayHalt() {
		t.Error("the broker may still halt after it has recovered its journal")
	}

	n.waiveDamage(&damage{unbounded: true})
	expect("control file damaged", waiver.Halt, tp, true)
	n.forgetDamage()
	if w.waivers.Covers(n.scope(waiver.Files|waiver.Copy|waiver.Halt)) || n.mayHalt() {
		t.Error("damage to the previous disk is still waived")
	}
}

func TestDiskFault_WaivesOnlyItsOwnTimeAndDisk(t *testing.T) {
	for _, action := range []string{fault.DoReadError, fault.DoSyncError, fault.DoFull} {
		w := &World{plan: &fault.Plan{Header: fault.Header{Nodes: 3}}, event: 10}
		n := newNode(w, 0)
		n.waiveFault(&fault.Fault{Do: action})
		faulty := n.scope(waiver.Disk)
		if !w.waivers.Covers(faulty.During(10, 20)) || w.waivers.Covers(faulty.During(11, 20)) {
			t.Errorf("%s: want a waiver for event 10 and none for later ones", action)
		}
		if got := w.waivers.Covers(n.scope(waiver.Space)); got != (action == fault.DoFull) {
			t.Errorf("%s: a lack of space is waived: %t", action, got)
		}
		n.forgetDamage()
		if w.waivers.Covers(faulty) {
			t.Errorf("%s: the fault of the previous disk is still waived", action)
		}
	}
}

// A write error explains a partition without a leader only until the broker is back in the ISR.
func TestWriteError_WaiverEndsWithRecovery(t *testing.T) {
	plan := fault.Cluster(3)
	plan.Ops = workload.Generate(&plan.Header, workload.ClusterSize)
	plan.AddFaults(fault.Fault{
		Family: fault.WriteError, Do: fault.DoWriteError,
		On: fault.Trigger{Node: 1, Point: fault.AtSubmit, Op: fault.DurableWrite, Nth: 60},
	})
	var waived []bool // without repetitions
	onStepped := func(w *World, _ int) {
		waived = slices.Compact(append(waived, w.waivers.Covers(waiver.Of(waiver.Writes).On(1))))
	}
	r := Run(plan, Options{Hooks: Hooks{OnStepped: onStepped}})
	if want := []bool{false, true, false}; r.Verdict != VerdictOK || !slices.Equal(waived, want) {
		t.Errorf("got waiver states %v and %s, want %v and a passing run", waived, r.Line(), want)
	}
}

func TestDamage_OnlyCopyLastsUntilAnotherReplicaIsInSync(t *testing.T) {
	var d fileDamage
	one, two := &event.TopicLimits{MinInsyncReplicas: 1}, &event.TopicLimits{MinInsyncReplicas: 2}
	for _, step := range []struct {
		name        string
		limits      *event.TopicLimits
		alone, want bool
	}{
		{"the leader cannot commit alone", two, true, false},
		{"the leader can commit alone", one, true, true},
		{"the minimum is raised", two, true, true},
		{"a follower joins", two, false, false},
		{"the follower leaves", two, true, false},
	} {
		if got := d.observeISR(event.TP{}, step.alone, step.limits); got != step.want {
			t.Errorf("%s: the log is the only copy: %t, want %t", step.name, got, step.want)
		}
	}
}

func createWithOneBlock(n *node, f event.File, content ...byte) {
	block := make([]byte, event.BlockSize)
	copy(block, content)
	for i, e := range []event.Effect{
		{Op: event.OpCreateFile, File: f},
		{Op: event.OpWriteFile, File: f, Data: block, Length: event.BlockSize},
	} {
		e.IO = event.IOID(i + 1)
		n.disk.Submit(&e)
		n.disk.Complete(e.IO, &event.Event{})
	}
}
