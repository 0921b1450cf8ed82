package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// storeOwner is what a worker knows about its shard or its metadata manager, which defer work to the end of a turn.
type storeOwner struct {
	machine interface {
		Step(ev *event.Event, out *event.Buf)
		NextDeadline() event.Time
		NeedsEndTurn() bool
		SkipEndTurn(now event.Time)
	}
	state turnState
	due   cachedDeadline
}

// turnState says whether a storeOwner must be notified of the end of the turn.
type turnState uint8

const (
	turnEnded  turnState = iota // It has not been stepped since its last turn ended.
	turnOpen                    // It is notified if it has work.
	turnForced                  // It is notified even if it reports no work.
)

func (o *storeOwner) onStep(ev *event.Event) {
	o.state = turnEnded
	if ev.More {
		o.state = turnOpen
	}
}

func (o *storeOwner) nextDeadline() event.Time {
	if !o.due.valid {
		o.due = cachedDeadline{o.machine.NextDeadline(), true}
	}
	return o.due.at
}

// checkIdle checks that a turn has left o, whose address is m, no work that its deadline does not report.
func (o *storeOwner) checkIdle(m event.Machine, now event.Time, wall int64, out *event.Buf) {
	due := o.nextDeadline()
	if due <= now {
		return
	}
	from := out.Len()
	o.machine.Step(&event.Event{Kind: event.KindTick, To: m, Now: now, Wall: wall}, out)
	if out.Len() > from {
		invariant.Violated("K-5: %s reported no work after a turn, but a tick emitted %s", m, &out.Effects()[from])
	}
	if at := o.machine.NextDeadline(); at < due {
		invariant.Violated("K-5: %s reported no work after a turn, but a tick moved its deadline from %d to %d",
			m, due, at)
	}
}
