package cluster

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

func TestDamage_WaiversEndWithIt(t *testing.T) {
	cl := newTestCluster(3)
	cl.cfg.Faults.DestroyData = true
	cl.ledger = ledger.New(3, nil, nil)
	cl.ledger.ObserveImage(metadata.New(event.UUID{1}))
	n, tp := cl.nodes[0], event.TP{Topic: event.UUID{2}}
	n.ready = true
	cl.ledger.Declare(tp, "t")
	chunk := event.File{Kind: event.FileChunk, Store: event.Machine{Role: event.RoleShard}}
	createWithOneBlock(n, chunk)
	expect := func(when string, loss waiver.Loss, in event.TP, want bool) {
		t.Helper()
		n.settleDamage()
		cl.event++
		if got := cl.waivers.Covers(n.scope(loss).In(in).During(cl.event, cl.event)); got != want {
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
	if cl.waivers.Covers(n.scope(waiver.Files|waiver.Copy|waiver.Halt)) || n.mayHalt() {
		t.Error("damage to the previous disk is still waived")
	}
}

func TestDiskFault_WaivesOnlyItsOwnTimeAndDisk(t *testing.T) {
	for _, action := range []string{fault.DoReadError, fault.DoSyncError, fault.DoFull} {
		cl := newTestCluster(3)
		cl.event = 10
		n := cl.nodes[0]
		n.waiveFault(&fault.Fault{Do: action})
		faulty := n.scope(waiver.Disk)
		if !cl.waivers.Covers(faulty.During(10, 20)) || cl.waivers.Covers(faulty.During(11, 20)) {
			t.Errorf("%s: want a waiver for event 10 and none for later ones", action)
		}
		n.forgetDamage()
		if cl.waivers.Covers(faulty) {
			t.Errorf("%s: the fault of the previous disk is still waived", action)
		}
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
