package broker

import (
	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/relay"
	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/router"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/timer"
)

// Worker holds the state machines that run on one thread: a router, a shard, the coordinators, a relay and, in worker
// 0, the metadata manager. It delivers messages between them within a step and emits messages to other workers as
// effects.
type Worker struct {
	index   int
	manager *metadataManager // nil except in worker 0
	router  *router.Router
	shard   *shard.Shard
	groups  *coordinator.Runtime
	txns    *coordinator.Runtime
	relay   *relay.Relay
	shares  *share.Manager
	mirrors *mirror.Manager // nil except in worker 0
	local   func(event.Machine) bool
	queue   []event.Message // undelivered local messages
	event   event.Event     // scratch event passed to the state machines
	halting bool
	// leaderAcks is set once the metadata manager has been sent LeaderAcksRequested.
	leaderAcks bool
	clock      timer.Clock

	shardTurn, managerTurn storeOwner
	othersDue              cachedDeadline
}

// cachedDeadline is a result of NextDeadline, which changes only in a step of its state machine. The zero value is
// invalid.
type cachedDeadline struct {
	at    event.Time
	valid bool
}

// WorkerOf returns the index of the worker that runs m.
func WorkerOf(m event.Machine) int {
	if m.Role == event.RoleMetadata {
		return 0
	}
	return int(m.Index)
}

func newWorker(i int, f *router.Router, s *shard.Shard) *Worker {
	c := &Worker{index: i, router: f, shard: s, shardTurn: storeOwner{machine: s}}
	c.local = func(m event.Machine) bool { return WorkerOf(m) == i }
	return c
}

func (w *Worker) routerAddr() event.Machine {
	return event.Machine{Role: event.RoleRouter, Index: uint8(w.index)}
}

func (w *Worker) shardAddr() event.Machine {
	return event.Machine{Role: event.RoleShard, Index: uint8(w.index)}
}

func (w *Worker) addr(role event.Role) event.Machine {
	return event.Machine{Role: role, Index: uint8(w.index)}
}

// Step applies one event and delivers all local messages that result from it.
func (w *Worker) Step(ev *event.Event, out *event.Buf) {
	if w.halting {
		return
	}
	now, wall := ev.Now, ev.Wall
	w.clock.Observe(now, wall)
	switch ev.Kind {
	case event.KindStart:
		w.broadcast(ev, out)
	case event.KindTick:
		// An early tick lets the simulator find work that is missing from NextDeadline and NeedsEndTurn.
		if ev.Now < w.NextDeadline() {
			w.shardTurn.state, w.managerTurn.state = turnForced, turnForced
		}
		w.broadcast(ev, out)
	case event.KindStop: // the metadata manager stops the shards when it is safe
		if w.manager != nil {
			w.dispatch(event.MetadataManager, ev, out)
		}
	case event.KindIODone:
		w.dispatch(ev.IO.Machine(), ev, out)
	case event.KindRequest:
		w.onRequest(ev, out)
	case event.KindConnClosed:
		w.dispatch(w.routerAddr(), ev, out)
		if w.manager != nil {
			w.dispatch(event.MetadataManager, ev, out)
		}
	case event.KindResponse:
		w.onResponse(ev, out)
	case event.KindMessage:
		if peers, ok := ev.Body.(*event.PeerClocks); ok {
			w.clock.SetPeers(*peers)
			break
		}
		w.dispatch(ev.To, ev, out)
	default:
		invariant.Violated("K-5: unexpected event kind %d from the I/O layer", ev.Kind)
	}
	w.deliver(now, wall, out)
	for !ev.More && !w.halting && w.endTurn(now, wall, out) {
		w.deliver(now, wall, out)
	}
}

// onRequest passes a request to its state machine. The I/O layer accepts inter-broker requests only on their own
// listener. It gives a connection that starts with a replica fetch to that shard's worker, and any other to worker 0.
func (w *Worker) onRequest(ev *event.Event, out *event.Buf) {
	switch b := ev.Body.(type) {
	case *event.RelayTxn, *event.RelayShare:
		w.dispatch(w.addr(event.RoleRelay), ev, out)
	case *event.ReplicaFetch:
		if int(b.To) != w.index { // the follower's metadata may predate a change of the shard count
			out.CloseConn(ev.RequestID.Conn, "replica fetch for a shard that this connection does not serve")
			return
		}
		w.queue = append(w.queue, event.Message{
			From: w.routerAddr(), To: w.shardAddr(), RequestID: ev.RequestID, Body: b,
		})
	case *event.Packet, *event.Introduce, *event.RegisterBroker, *event.BrokerHeartbeat, *event.Forward:
		if w.manager == nil {
			out.CloseConn(ev.RequestID.Conn, "metadata request on a connection for replica fetches")
			return
		}
		w.dispatch(event.MetadataManager, ev, out)
	case *event.Produce:
		if b.Acks == 1 && !w.leaderAcks {
			w.leaderAcks = true
			w.notifyManager(w.routerAddr(), &event.LeaderAcksRequested{}, out)
		}
		w.dispatch(w.routerAddr(), ev, out)
	default:
		w.dispatch(w.routerAddr(), ev, out)
	}
}

// notifyManager sends the metadata manager a message on behalf of a state machine.
func (w *Worker) notifyManager(sender event.Machine, m event.Body, out *event.Buf) {
	from := out.Len()
	out.SendMachine(event.MetadataManager, event.RequestID{}, m)
	w.queue = out.TakeMessages(from, sender, w.local, w.queue)
}

// onResponse passes a response to the sender of the request. It tells the metadata manager about failed replica
// fetches and relayed requests, which may mean that a link is broken.
func (w *Worker) onResponse(ev *event.Event, out *event.Buf) {
	sender := ev.RequestID.Sender()
	w.dispatch(sender, ev, out)
	if ev.Body == nil && !w.halting && (sender.Role == event.RoleShard || sender.Role == event.RoleRelay) {
		w.notifyManager(sender, &event.PeerFailed{Peer: ev.Peer}, out)
	}
}

// broadcast passes a start or a tick to the state machines that need it.
func (w *Worker) broadcast(ev *event.Event, out *event.Buf) {
	w.dispatch(w.routerAddr(), ev, out)
	starts := ev.Kind == event.KindStart
	if starts || w.shardTurn.nextDeadline() <= ev.Now {
		w.dispatch(w.shardAddr(), ev, out)
	}
	if w.groups.NextDeadline() <= ev.Now {
		w.dispatch(w.addr(event.RoleGroups), ev, out)
	}
	if w.shares.NextDeadline() <= ev.Now {
		w.dispatch(w.addr(event.RoleShare), ev, out)
	}
	if w.txns.NextDeadline() <= ev.Now {
		w.dispatch(w.addr(event.RoleTransactions), ev, out)
	}
	if w.mirrors != nil && w.mirrors.NextDeadline() <= ev.Now {
		w.dispatch(event.MirrorManager(), ev, out)
	}
	if w.manager != nil && (starts || w.managerTurn.nextDeadline() <= ev.Now) {
		w.dispatch(event.MetadataManager, ev, out)
	}
}

// dispatch passes ev to m without ending the turn.
func (w *Worker) dispatch(m event.Machine, ev *event.Event, out *event.Buf) {
	w.event = *ev
	w.event.To, w.event.More = m, true
	w.step(m, out)
}

// step applies the scratch event to m and queues the local messages it emits.
func (w *Worker) step(m event.Machine, out *event.Buf) {
	if w.halting {
		return
	}
	ev, from := &w.event, out.Len()
	ev.Doubt = w.clock.Doubt()
	w.deadlineOf(m.Role).valid = false
	switch {
	case m == event.MetadataManager && w.manager != nil:
		w.managerTurn.onStep(ev)
		w.manager.Step(ev, out)
	case m == w.shardAddr():
		w.shardTurn.onStep(ev)
		w.shard.Step(ev, out)
	case m == w.routerAddr():
		if reply, ok := ev.Body.(*event.ReplicaFetched); ok {
			out.Reply(ev.RequestID, reply)
			break
		}
		if update, ok := ev.Body.(*event.ImageUpdate); ok { // these adopt each image in the same step
			for _, role := range [...]event.Role{
				event.RoleRelay, event.RoleGroups, event.RoleTransactions, event.RoleShare,
			} {
				w.queue = append(w.queue, event.Message{From: m, To: w.addr(role), Body: update})
			}
			if w.mirrors != nil && w.mirrors.Needs(update) {
				w.queue = append(w.queue, event.Message{From: m, To: event.MirrorManager(), Body: update})
			}
		}
		w.router.Step(ev, out)
	case m == w.addr(event.RoleGroups):
		w.groups.Step(ev, out)
	case m == w.addr(event.RoleTransactions):
		w.txns.Step(ev, out)
	case m == w.addr(event.RoleShare):
		w.shares.Step(ev, out)
	case m == w.addr(event.RoleMirror):
		if w.mirrors != nil { // A draining broker has none, but its shards still abort mirrored transactions.
			w.mirrors.Step(ev, out)
		}
	case m == w.addr(event.RoleRelay):
		w.relay.Step(ev, out)
	default:
		invariant.Violated("K-5: worker %d has no state machine %s", w.index, m)
	}
	if out.Observer != nil {
		out.Observer.Stepped(ev, out.Effects()[from:])
	}
	out.Touch(1)
	if out.Len() == from {
		return
	}
	w.queue = out.TakeMessages(from, m, w.local, w.queue)
	effects := out.Effects()[from:]
	for i := range effects {
		if e := &effects[i]; e.Op == event.OpHalt {
			w.halting = true
			if w.manager != nil {
				w.manager.lifecycle.Stop()
			}
		}
	}
}

// deliver drains the local message queue.
func (w *Worker) deliver(now event.Time, wall int64, out *event.Buf) {
	for at := 0; at < len(w.queue); at++ {
		m := &w.queue[at]
		w.event = event.Event{
			Kind: event.KindMessage, To: m.To, From: m.From, Now: now, Wall: wall, More: true, RequestID: m.RequestID,
			Body: m.Body,
		}
		w.step(m.To, out)
	}
	if len(w.queue) > 0 {
		clear(w.queue)
		w.queue = w.queue[:0]
	}
}

// endTurn signals the end of the turn to the shard and the metadata manager if they have work for it, so that they
// submit their group commits (K-5). It reports whether it signalled either.
func (w *Worker) endTurn(now event.Time, wall int64, out *event.Buf) bool {
	if role, ok := w.unflushed(); ok { // first, so that its batches join the shard's group commit
		w.signalEndOfTurn(w.addr(role), now, wall, out)
		return true
	}
	toShard := w.shardTurn.state != turnEnded && w.endTurnOf(&w.shardTurn, w.shardAddr(), now, wall, out)
	toManager := w.manager != nil && w.managerTurn.state != turnEnded &&
		w.endTurnOf(&w.managerTurn, event.MetadataManager, now, wall, out)
	return toShard || toManager
}

// endTurnOf ends the turn of o, whose address is m, and reports whether that took a step. Most turns need none.
func (w *Worker) endTurnOf(o *storeOwner, m event.Machine, now event.Time, wall int64, out *event.Buf) bool {
	if o.state == turnForced || o.machine.NeedsEndTurn() || o.nextDeadline() <= now {
		w.signalEndOfTurn(m, now, wall, out)
		return true
	}
	if invariant.Expensive && !w.halting {
		o.checkIdle(&event.Event{Kind: event.KindTick, To: m, Now: now, Wall: wall}, out)
	}
	o.machine.SkipEndTurn(now)
	o.state = turnEnded
	return false
}

func (w *Worker) signalEndOfTurn(m event.Machine, now event.Time, wall int64, out *event.Buf) {
	w.event = event.Event{} // assigning the fields afterwards spares a copy of the whole event
	w.event.Kind, w.event.To, w.event.Now, w.event.Wall = event.KindTick, m, now, wall
	w.step(m, out)
}

// unflushed returns a state machine that has output waiting for the end of the turn.
func (w *Worker) unflushed() (event.Role, bool) {
	switch {
	case w.shares.HasWork():
		return event.RoleShare, true
	case w.groups.HasWrites():
		return event.RoleGroups, true
	case w.txns.HasWrites():
		return event.RoleTransactions, true
	}
	return event.RoleRelay, w.relay.HasRequests()
}

// NextDeadline returns when the next KindTick is due.
func (w *Worker) NextDeadline() event.Time {
	if w.halting {
		return event.Never
	}
	if !w.othersDue.valid {
		w.othersDue = cachedDeadline{w.othersDeadline(), true}
	}
	next := min(w.shardTurn.nextDeadline(), w.othersDue.at)
	if w.manager == nil {
		return next
	}
	return min(next, w.managerTurn.nextDeadline())
}

// othersDeadline returns the next deadline of the state machines other than the shard and the metadata manager.
func (w *Worker) othersDeadline() event.Time {
	next := min(w.router.NextDeadline(), w.groups.NextDeadline(), w.txns.NextDeadline(), w.shares.NextDeadline())
	if w.mirrors != nil {
		next = min(next, w.mirrors.NextDeadline())
	}
	return next
}

func (w *Worker) deadlineOf(role event.Role) *cachedDeadline {
	switch role {
	case event.RoleShard:
		return &w.shardTurn.due
	case event.RoleMetadata:
		return &w.managerTurn.due
	}
	return &w.othersDue
}

// Ready reports whether the worker is serving requests.
func (w *Worker) Ready() bool { return !w.halting && w.router.Ready() }
