package world

import (
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/workload"
)

// phase is a part of a run.
type phase uint8

const (
	phaseChaos phase = iota
	phaseHeal
	phaseStop
	phaseRead
	phaseEnd
	phaseMeet // between stop and read, where there are several nodes: they find together again
)

func (p phase) String() string { return [...]string{"chaos", "heal", "stop", "read", "end", "meet"}[p] }

// changePhase moves on when a phase has done its work, and fails the run when it never will.
func (w *World) changePhase() {
	switch w.phase {
	case phaseChaos:
		if w.clientsDone() || w.event > chaosEvents || w.now > chaosTime {
			w.enter(phaseHeal)
			w.heal()
		}
	case phaseHeal:
		w.awaitLeader()
		if w.clientsDone() && w.together() && !w.surrender() {
			if w.hooks.OnHealed != nil && len(w.nodes) > 1 {
				w.hooks.OnHealed(w)
			}
			w.enter(phaseStop)
			for _, n := range w.nodes {
				n.pushAll(event.Event{Kind: event.KindStop})
			}
		}
	case phaseStop:
		if w.every(func(n *node) bool { return n.halted == event.HaltClean }) {
			if w.hooks.OnStopped != nil && len(w.nodes) > 1 {
				w.hooks.OnStopped(w)
			}
			w.again()
		}
	case phaseMeet:
		w.awaitLeader()
		if w.together() {
			w.readBack()
		}
	case phaseRead:
		if w.clientsDone() {
			w.enter(phaseEnd)
		}
	}
	if w.now < w.awake { // nothing ends before
		w.phaseAt, w.phaseEv = w.now, w.event
	}
	if w.phase != phaseChaos && w.phase != phaseEnd && (w.now > w.phaseAt+settleTime || w.event > w.phaseEv+settleEvents) {
		w.Fail("liveness", "phase "+w.phase.String()+" does not end: "+w.pending())
	}
}

func (w *World) enter(p phase) {
	w.phase, w.phaseAt, w.phaseEv, w.well, w.led, w.quiet = p, w.now, w.event, 0, false, 0
	w.trace.Note(w.event, w.now, w.nodes[0].id, w.nodes[0].life, "phase", uint64(p), 0, p.String)
}

// every reports whether something holds of all nodes.
func (w *World) every(holds func(*node) bool) bool {
	for _, n := range w.nodes {
		if !holds(n) {
			return false
		}
	}
	return true
}

// sound reports whether every node serves, and takes writes.
func (w *World) sound() bool {
	return w.every(func(n *node) bool { return n.up && n.ready && !n.frozen })
}

// heal ends every fault that goes on, but for pauses, and lets no other begin. A slow disk is as fast as any from here on, also with what is under way.
func (w *World) heal() {
	w.watch.Stop()
	for _, n := range w.nodes {
		n.slowUntil, n.deadUntil, n.fullUntil = 0, 0, 0
		n.empty()
		w.awake = max(w.awake, n.asleep)
		for _, c := range n.workers {
			w.awake = max(w.awake, c.paused)
		}
		w.queue.hurry(dueIO, w.now+n.longest())
		n.disk.HealReads()
	}
	if len(w.nodes) > 1 {
		w.join()
	}
	for _, n := range w.nodes {
		if !n.up {
			n.boot()
		}
	}
}

// again takes the power away from the stopped nodes, and starts them on what is durable.
func (w *World) again() {
	if len(w.nodes) > 1 {
		w.enter(phaseMeet)
	} else {
		w.enter(phaseRead)
	}
	for _, n := range w.nodes {
		n.end(disk.Crash{}, true)
	}
	for _, n := range w.nodes {
		n.boot()
	}
	if len(w.nodes) == 1 {
		w.reader()
	}
}

// readBack reads everything once the nodes have found together.
func (w *World) readBack() {
	w.enter(phaseRead)
	w.reader()
}

// reader lets a last client at what there is.
func (w *World) reader() {
	id := len(w.clients)
	h := w.plan.Header
	w.addClient(workload.NewReader(id, &h), id)
	w.wake(id)
}

// pending says what a run waits for.
func (w *World) pending() string {
	var out []string
	for _, n := range w.nodes {
		if !n.up {
			out = append(out, fmt.Sprintf("node %d is down", n.id))
		} else if !n.ready {
			out = append(out, fmt.Sprintf("node %d is not ready", n.id))
		}
	}
	for id, c := range w.clients {
		if !c.Done() {
			out = append(out, fmt.Sprintf("client %d is at operation %d", id, len(c.History())))
		}
	}
	if len(w.nodes) > 1 {
		out = append(out, w.disagreement(), w.behind())
	}
	return strings.Join(out, ", ")
}
