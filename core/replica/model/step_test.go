package model

import "fmt"

// step is one state transition.
type step struct {
	kind      stepKind
	a, b      uint8 // replicas
	isr       set
	alternate bool // fetches: skip the flush, or keep the previous response in flight; receives: duplicate
}

type stepKind uint8

const (
	appends stepKind = iota
	flushes
	learns
	fetches
	responds
	receives
	receivesDuplicate
	proposes
	accepts
	rejects
	fences
	elects
	powerFails
	wipes
	configures
)

// steps calls do for every possible next step.
func (w *world) steps(do func(step)) {
	for i := range uint8(replicas) {
		w.stepsOf(i, do)
	}
	if w.omitted == partitionEpoch && w.n == backlog {
		return // a stale proposal could be accepted indefinitely
	}
	for i := range uint8(replicas) {
		for next := range uint8(replicas) {
			do(step{kind: fences, a: i, b: next})
			if w.left.powerLosses > 0 {
				do(step{kind: powerFails, a: i, b: next})
			}
			if w.left.wipes > 0 {
				do(step{kind: wipes, a: i, b: next})
			}
		}
		if w.current().leader != i {
			do(step{kind: elects, a: i})
		}
	}
	for k := range w.sent {
		if w.sent[k].isr != 0 {
			do(step{kind: accepts, a: uint8(k)})
			do(step{kind: rejects, a: uint8(k)})
		}
	}
	if w.left.configs > 0 {
		do(step{kind: configures, a: 3 - w.current().min})
	}
}

// stepsOf calls do for every step that replica i can take.
func (w *world) stepsOf(i uint8, do func(step)) {
	n, a := &w.nodes[i], w.view(i)
	if n.at+1 < w.n {
		do(step{kind: learns, a: i})
	}
	if n.disk != n.memory || n.flushed < n.memory.end() {
		do(step{kind: flushes, a: i})
	}
	switch n.inFlight.stage {
	case requested:
		do(step{kind: responds, a: i})
	case responded:
		do(step{kind: receives, a: i})
		if w.left.repeats > 0 {
			do(step{kind: receives, a: i, alternate: true})
		}
	}
	if w.duplicate.stage == responded && w.duplicateTo == i {
		do(step{kind: receivesDuplicate, a: i})
	}
	if !w.leads(i) {
		if a.leader != noReplica && a.leader != i {
			do(step{kind: fetches, a: i})
			if w.left.late == 0 && w.left.powerLosses > 0 || w.left.repeats > 0 && n.inFlight.stage == responded {
				do(step{kind: fetches, a: i, alternate: true})
			}
		}
		return
	}
	if w.left.appends > 0 {
		do(step{kind: appends, a: i})
	}
	for isr := set(1); isr < 1<<replicas; isr++ {
		if w.mayPropose(i, isr) {
			do(step{kind: proposes, a: i, isr: isr})
		}
	}
}

// do executes a step if it is possible, then checks the invariants.
func (w *world) do(s step) (ok bool, err error) {
	ok = true
	switch s.kind {
	case appends:
		w.append(s.a)
	case flushes:
		err = w.flush(s.a)
	case learns:
		err = w.applyNextAssignment(s.a)
	case fetches, responds, receives, receivesDuplicate:
		err = w.exchange(s)
	case proposes:
		w.propose(s.a, s.isr)
	case accepts:
		ok = w.accept(w.sent[s.a])
	case rejects:
		ok = w.reject(w.sent[s.a])
	case fences:
		ok = w.fence(s.a, s.b)
	case elects:
		ok = w.elect(*w.current(), s.a)
	case powerFails:
		w.left.powerLosses--
		w.restart(s.a, false)
		ok = w.register(s.a, s.b, false)
	case wipes:
		w.left.wipes--
		w.restart(s.a, true)
		ok = w.register(s.a, s.b, true)
	case configures:
		w.configure(s.a)
	}
	for i := uint8(0); ok && err == nil && i < replicas && w.left.powerLosses == 0 && w.left.late == 0; i++ {
		err = w.flush(i)
	}
	if ok && err == nil {
		w.propagateHW()
		err = w.checkInvariants()
	}
	return ok, err
}

// exchange executes one phase of a fetch, or the whole round trip if delays are disabled.
func (w *world) exchange(s step) error {
	f := &w.nodes[s.a].inFlight
	if s.alternate && w.left.late > 0 {
		w.left.repeats--
		w.duplicate, w.duplicateTo = *f, s.a
	}
	switch s.kind {
	case fetches:
		w.sendFetch(s.a)
		if w.left.late == 2 {
			return nil
		}
		if err := w.handleFetch(f, s.a); err != nil || w.left.late == 1 || f.stage == 0 {
			return err
		}
		resp := *f
		*f = fetch{}
		if err := w.applyResponse(s.a, resp); err != nil || s.alternate {
			return err
		}
		return w.flush(s.a)
	case responds:
		return w.handleFetch(f, s.a)
	case receives:
		resp := *f
		*f = fetch{}
		return w.applyResponse(s.a, resp)
	}
	resp := w.duplicate
	w.duplicate, w.duplicateTo = fetch{}, 0
	return w.applyResponse(s.a, resp)
}

// describeStep describes the transition from w to after.
func (w *world) describeStep(s step, after *world) string {
	actor, now := name(s.a), after.current()
	n := &after.nodes[min(s.a, replicas-1)]
	in := fmt.Sprintf("ISR %s", now.isr)
	if now.elr != 0 {
		in += fmt.Sprintf(", ELR %s", now.elr)
	}
	led := fmt.Sprintf("%s leads epoch %d, %s", name(now.leader), now.epoch, in)
	if now.epoch == w.current().epoch {
		led = in
	}
	switch s.kind {
	case appends:
		return fmt.Sprintf("%s appends a record of epoch %d: %s", actor, after.view(s.a).epoch, &n.memory)
	case flushes:
		return fmt.Sprintf("%s flushes %s", actor, &n.memory)
	case learns:
		a := after.view(s.a)
		return fmt.Sprintf("%s learns that %s leads epoch %d with ISR %s and m=%d",
			actor, name(a.leader), a.epoch, a.isr, a.min)
	case fetches:
		q := fmt.Sprintf("%s fetches from %s with %s, %d flushed",
			actor, name(w.view(s.a).leader), &w.nodes[s.a].memory, w.nodes[s.a].flushed)
		switch {
		case w.left.late > 0 && s.alternate:
			return q + "; the previous response is still in flight"
		case w.left.late > 0:
			return q
		case s.alternate:
			return fmt.Sprintf("%s, and now has %s, unflushed", q, &n.memory)
		}
		return fmt.Sprintf("%s, and now has %s", q, &n.memory)
	case responds:
		return fmt.Sprintf("%s responds to %s", name(w.nodes[s.a].inFlight.to), actor)
	case receives:
		return fmt.Sprintf("%s receives the response and now has %s", actor, &n.memory)
	case receivesDuplicate:
		return fmt.Sprintf("%s receives the stale response and now has %s", actor, &n.memory)
	case proposes:
		return fmt.Sprintf("%s proposes the ISR %s", actor, s.isr)
	case accepts:
		return fmt.Sprintf("the controller accepts %s: %s", w.sent[s.a].isr, in)
	case rejects:
		return fmt.Sprintf("the controller rejects %s: the joining replica is down", w.sent[s.a].isr)
	case fences:
		return fmt.Sprintf("the controller fences %s: %s", actor, led)
	case elects:
		return fmt.Sprintf("the controller elects %s: %s", actor, led)
	case powerFails:
		return fmt.Sprintf("%s loses power and restarts with %s: %s", actor, &n.memory, led)
	case wipes:
		return fmt.Sprintf("%s loses its disk and restarts: %s", actor, led)
	}
	return fmt.Sprintf("min.insync.replicas becomes %d: %s", now.min, in)
}
