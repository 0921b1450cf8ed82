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

// checkIdle checks that the end of the turn, which the worker has decided to omit, would do nothing.
func (o *storeOwner) checkIdle(endOfTurn *event.Event, out *event.Buf) {
	from := out.Len()
	o.machine.Step(endOfTurn, out)
	if out.Len() > from {
		invariant.Violated("K-5: %s reported no work for the end of the turn, but emitted %s", endOfTurn.To,
			&out.Effects()[from])
	}
	if at := o.machine.NextDeadline(); at < o.due.at {
		invariant.Violated("K-5: %s reported no work for the end of the turn, but moved its deadline from %d to %d",
			endOfTurn.To, o.due.at, at)
	}
}
