package world

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// caller is the end of a connection that asks: a client, or another broker.
type caller interface {
	// number tells callers apart, in traces and triggers: those of clients are their ids.
	number() int
	// has reports whether l is still its connection.
	has(l *link) bool
	// deafUntil is until when it takes nothing.
	deafUntil() event.Time
	// received takes what arrived on l.
	received(l *link, p []byte, end netsim.End)
}

// link is one connection: the wire, the node's end of it, and the requests that wait there.
type link struct {
	id      event.ConnID
	caller  caller
	node    *node
	api     *api.API
	wire    *netsim.Conn
	server  *conn.Conn
	waiting []request // in the order of their arrival
	open    bool      // the node's end is there
	due     [2]event.Time
}

// request is one request that the node has not answered.
type request struct {
	seq     uint64
	pending *api.Pending
	body    event.Body
}

// accept makes the node's end of a connection, whose draws a number keys.
func (n *node) accept(c caller, number uint64) *link {
	n.accepted++
	l := &link{
		id: event.ConnID(n.accepted), caller: c, node: n, api: n.api, open: true, due: [2]event.Time{event.Never, event.Never},
		wire: netsim.NewConn(&n.w.net, number),
	}
	l.server = conn.New(l.id, conn.Limits{})
	n.links = append(n.links, l)
	return l
}

// acceptBroker is accept on the listener for brokers: all of its connections belong to cell 0, where home is.
func (n *node) acceptBroker(w *way) *link {
	for int(n.accepted+1)%len(n.workers) != 0 {
		n.accepted++
	}
	l := n.accept(w, 1<<62|uint64(w.n.id)<<48|uint64(w.index)<<40|uint64(w.n.life)<<24|w.attempt)
	l.api, l.wire = n.peers, netsim.NewConn(&n.w.between, 1<<62|uint64(w.n.id)<<48|uint64(w.index)<<40|uint64(w.n.life)<<24|w.attempt)
	return l
}

// watchLink sees to it that whatever is on the wire arrives, where somebody reads.
func (w *World) watchLink(l *link) {
	reads := [2]bool{netsim.ToNode: l.open && l.server.WantRead(), netsim.ToClient: l.caller.has(l)}
	for d := range l.due {
		at := l.wire.NextArrival(netsim.Direction(d))
		if netsim.Direction(d) == netsim.ToNode {
			at = max(at, l.node.pausedAt(l.id))
		} else {
			at = max(at, l.caller.deafUntil())
		}
		if reads[d] && at < l.due[d] {
			l.due[d] = at
			w.due(item{at: max(at, w.now), kind: dueArrival, a: uint64(d), link: l})
		}
	}
}

// arrival is bytes, or an end, reaching one side of l.
func (w *World) arrival(l *link, d netsim.Direction, at event.Time) {
	if at < l.due[d] {
		return
	}
	l.due[d] = event.Never
	if at := l.wire.NextArrival(d); at > w.now || d == netsim.ToNode && l.node.pausedAt(l.id) > w.now ||
		d == netsim.ToClient && l.caller.deafUntil() > w.now {
		w.watchLink(l)
		return
	}
	if d == netsim.ToNode {
		w.atNode(l)
	} else {
		w.atClient(l)
	}
	w.watchLink(l)
}

// atClient gives who asked what arrived, and the node room to send more.
func (w *World) atClient(l *link) {
	var end netsim.End
	w.bytes, end = l.wire.Receive(netsim.ToClient, w.now, w.bytes[:0])
	if l.caller.has(l) {
		if len(w.bytes) > 0 {
			w.trace.Bytes(w.event, w.now, l.caller.number(), l.id, false, w.bytes)
		}
		l.caller.received(l, w.bytes, end)
	}
	if l.open && l.node.pausedAt(l.id) <= w.now {
		l.node.flush(l)
	}
}

// atNode gives the node what arrived, as far as it wants to read.
func (w *World) atNode(l *link) {
	if !l.open || !l.server.WantRead() {
		return
	}
	var end netsim.End
	w.bytes, end = l.wire.Receive(netsim.ToNode, w.now, w.bytes[:0])
	var fault error
	if len(w.bytes) > 0 {
		w.trace.Bytes(w.event, w.now, l.caller.number(), l.id, true, w.bytes)
		fault = l.server.Feed(w.bytes)
	}
	l.node.takeRequests(l)
	switch {
	case !l.open:
	case fault != nil:
		w.Fail("protocol", "the node does not take a client's frame: "+fault.Error())
	case end != netsim.Open:
		l.node.closeLink(l)
	}
}

// takeRequests decodes the whole frames that arrived, and puts them into the inbox.
func (n *node) takeRequests(l *link) {
	for l.open {
		seq, frame, ok := l.server.Next()
		if !ok {
			break
		}
		t := event.RequestID{Conn: l.id, Seq: seq}
		out := l.api.Decode(t, frame)
		switch {
		case out.Close:
			n.w.Fail("protocol", "the node does not take a client's request: "+out.Reason)
			return
		case out.Response != nil:
			l.server.Response(seq, out.Response, nil)
		default:
			l.waiting = append(l.waiting, request{seq: seq, pending: out.Pending, body: out.Body})
			if n.pass(fault.Passing{Point: fault.AtRequest, Client: l.caller.number()}) {
				return
			}
			if l.open {
				n.pushConn(event.Event{Kind: event.KindRequest, RequestID: t, Body: out.Body})
			}
		}
	}
	if l.open {
		n.flush(l)
	}
}

// reply sends an answer on its way. It reports whether the node still stands.
func (n *node) reply(t event.RequestID, body event.Body) bool {
	l := n.link(t.Conn)
	if l == nil {
		n.giveBack(event.HeldBy(body))
		return true
	}
	r := l.take(t.Seq)
	if n.pass(fault.Passing{Point: fault.AtReply, Client: l.caller.number()}) {
		return false
	}
	if !l.open {
		n.giveBack(event.HeldBy(body))
		return true
	}
	if l.api == n.api {
		n.w.judgeReply(n, t, r.body, body)
	}
	bufs, closing := l.api.Encode(r.pending, body)
	l.server.Response(t.Seq, bufs, event.HeldBy(body))
	n.flush(l)
	if closing {
		n.closeLink(l)
	} else {
		n.takeRequests(l)
		n.w.atNode(l)
		n.w.watchLink(l)
	}
	return n.up && !n.pass(fault.Passing{Point: fault.AtReplied, Client: l.caller.number()})
}

// take takes the waiting request seq away.
func (l *link) take(seq uint64) request {
	for i := range l.waiting {
		if r := l.waiting[i]; r.seq == seq {
			l.waiting = append(l.waiting[:i], l.waiting[i+1:]...)
			return r
		}
	}
	invariant.Violated("V-5: request %d of connection %d is answered, and was not asked", seq, l.id)
	return request{}
}

// flush puts answers on the wire, once it has taken what it was given before.
func (n *node) flush(l *link) {
	if l.wire.Waiting(netsim.ToClient) > 0 {
		return
	}
	for _, b := range l.server.Output() {
		l.wire.Send(netsim.ToClient, n.w.now, b)
	}
	n.giveBack(l.server.Sent())
	n.w.watchLink(l)
}

// giveBack returns buffers whose bytes were sent, or never will be, to the machines that count their users.
func (n *node) giveBack(held []*event.Buffer) {
	event.Return(held, func(ev event.Event) {
		if n.up {
			n.workers[broker.WorkerOf(ev.To)].push(ev)
		}
	})
}

func (n *node) link(id event.ConnID) *link {
	for _, l := range n.links {
		if l.id == id {
			return l
		}
	}
	return nil
}

// closeLink ends the node's end of l and tells the broker.
func (n *node) closeLink(l *link) {
	l.wire.Close(netsim.ToClient, n.w.now)
	n.w.watchLink(l)
	n.forget(l)
}

// forget drops the node's end of l and tells the broker.
func (n *node) forget(l *link) {
	l.open = false
	n.giveBack(l.server.Abandon())
	for i := range n.links {
		if n.links[i] == l {
			n.links = append(n.links[:i], n.links[i+1:]...)
			break
		}
	}
	n.pushConn(event.Event{Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: l.id}})
}
