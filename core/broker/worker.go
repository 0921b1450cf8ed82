package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/router"
	"github.com/highwater-log/highwater/core/shard"
)

// Worker holds the state machines that run on one thread: a router, a shard and, in worker 0, the metadata manager.
// It delivers messages between them within a step and emits messages to other workers as effects.
type Worker struct {
	index   int
	home    *home // nil except in worker 0
	front   *router.Router
	shard   *shard.Shard
	local   func(event.Machine) bool
	queue   []event.Message // undelivered local messages
	event   event.Event     // scratch event passed to the state machines
	open    [2]bool         // whether the shard and the metadata manager were stepped in this turn
	halting bool
}

// WorkerOf returns the index of the worker that runs m.
func WorkerOf(m event.Machine) int {
	if m.Role == event.RoleMetadata {
		return 0
	}
	return int(m.Index)
}

func newCell(i int, f *router.Router, s *shard.Shard) *Worker {
	c := &Worker{index: i, front: f, shard: s}
	c.local = func(m event.Machine) bool { return WorkerOf(m) == i }
	return c
}

func (c *Worker) frontAt() event.Machine {
	return event.Machine{Role: event.RoleRouter, Index: uint8(c.index)}
}

func (c *Worker) shardAt() event.Machine {
	return event.Machine{Role: event.RoleShard, Index: uint8(c.index)}
}

// Step applies one event and delivers all local messages that result from it.
func (c *Worker) Step(ev *event.Event, out *event.Buf) {
	if c.halting {
		return
	}
	now, wall := ev.Now, ev.Wall
	switch ev.Kind {
	case event.KindStart, event.KindTick:
		c.toAll(ev, out)
	case event.KindStop: // the metadata manager stops the shards when it is safe
		if c.home != nil {
			c.to(event.MetadataManager, ev, out)
		}
	case event.KindIODone:
		c.to(ev.IO.Machine(), ev, out)
	case event.KindRequest:
		if ofBrokers(ev.Body) {
			c.to(event.MetadataManager, ev, out)
		} else {
			c.to(c.frontAt(), ev, out)
		}
	case event.KindConnClosed:
		c.to(c.frontAt(), ev, out)
		if c.home != nil {
			c.to(event.MetadataManager, ev, out)
		}
	case event.KindResponse:
		c.to(ev.RequestID.Asker(), ev, out)
	case event.KindMessage:
		c.to(ev.To, ev, out)
	default:
		invariant.Violated("K-5: unexpected event kind %d from the I/O layer", ev.Kind)
	}
	c.deliver(now, wall, out)
	for !ev.More && !c.halting && c.endTurn(now, wall, out) {
		c.deliver(now, wall, out)
	}
}

// isPeerRequest reports whether b is an inter-broker request. The I/O layer accepts these only on the inter-broker
// listener and delivers them to worker 0.
func ofBrokers(b event.Body) bool {
	switch b.(type) {
	case *event.Packet, *event.Introduce, *event.RegisterBroker, *event.BrokerHeartbeat, *event.Forward, *event.ReplicaFetch:
		return true
	}
	return false
}

// broadcast passes ev to each of the worker's state machines.
func (c *Worker) toAll(ev *event.Event, out *event.Buf) {
	c.to(c.frontAt(), ev, out)
	c.to(c.shardAt(), ev, out)
	if c.home != nil {
		c.to(event.MetadataManager, ev, out)
	}
}

// dispatch passes ev to m without ending the turn.
func (c *Worker) to(m event.Machine, ev *event.Event, out *event.Buf) {
	c.event = *ev
	c.event.To, c.event.More = m, true
	c.step(m, out)
}

// step applies the scratch event to m and queues the local messages it emits.
func (c *Worker) step(m event.Machine, out *event.Buf) {
	if c.halting {
		return
	}
	ev, from := &c.event, out.Len()
	switch {
	case m == event.MetadataManager && c.home != nil:
		c.open[1] = ev.More
		c.home.Step(ev, out)
	case m == c.shardAt():
		c.open[0] = ev.More
		c.shard.Step(ev, out)
	case m == c.frontAt():
		c.front.Step(ev, out)
	default:
		invariant.Violated("K-5: worker %d has no state machine %s", c.index, m)
	}
	out.Touch(1)
	c.queue = out.TakeMessages(from, m, c.local, c.queue)
	orders := out.Effects()[from:]
	for i := range orders {
		if e := &orders[i]; e.Op == event.OpHalt {
			c.halting = true
			if c.home != nil {
				c.home.life.Stop(ev.Now, e.Text)
			}
		}
	}
}

// deliver drains the local message queue.
func (c *Worker) deliver(now event.Time, wall int64, out *event.Buf) {
	for at := 0; at < len(c.queue); at++ {
		m := &c.queue[at]
		c.event = event.Event{
			Kind: event.KindMessage, To: m.To, From: m.From, Now: now, Wall: wall, More: true, RequestID: m.RequestID, Body: m.Body,
		}
		c.step(m.To, out)
	}
	clear(c.queue)
	c.queue = c.queue[:0]
}

// endTurn signals the end of the turn to the shard and the metadata manager if they were stepped in it, so that they
// submit their group commits (K-5). It reports whether it signalled either.
func (c *Worker) endTurn(now event.Time, wall int64, out *event.Buf) bool {
	any := false
	for i, m := range [...]event.Machine{c.shardAt(), event.MetadataManager} {
		if c.open[i] {
			any = true
			c.event = event.Event{Kind: event.KindTick, To: m, Now: now, Wall: wall}
			c.step(m, out)
		}
	}
	return any
}

// NextDeadline returns when the next KindTick is due.
func (c *Worker) NextDeadline() event.Time {
	if c.halting {
		return event.Never
	}
	next := min(c.front.NextDeadline(), c.shard.NextDeadline())
	if c.home != nil {
		next = min(next, c.home.NextDeadline())
	}
	return next
}

// Ready reports whether the worker is serving requests.
func (c *Worker) Ready() bool { return !c.halting && c.front.Ready() }
