package world

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// caller is the side of a connection that sends requests: a client or another broker.
type caller interface {
	// callerID identifies the caller in traces and triggers. For a client it is the client's ID.
	callerID() int
	// usesLink reports whether l is still the caller's connection.
	usesLink(l *link) bool
	// blockedUntil returns the time before which the caller does not read.
	blockedUntil() event.Time
	// receive handles bytes or a close that arrived on l.
	receive(l *link, p []byte, end netsim.End)
}

// link is one connection to a node: the simulated wire, the server's connection state and its pending requests.
type link struct {
	id       event.ConnID
	caller   caller
	node     *node
	api      *api.API
	identity *event.Identity // nil between brokers
	wire     *netsim.Conn
	server   *conn.Conn
	gate     *gate           // nil unless the connection has budgets
	screen   api.BatchScreen // nil unless its batches are validated
	waiting  []request       // in arrival order
	open     bool            // the node has not closed its end
	due      [2]event.Time

	transmitAt event.Time // of the earliest dueTransmit item, or event.Never
}

// request is a request that awaits its response.
type request struct {
	seq     uint64
	pending *api.Pending
	body    event.Body
}

// accept creates the node's end of a connection. number keys the connection's random delays.
func (n *node) accept(c caller, number uint64) *link {
	n.accepted++
	l := &link{
		id: event.ConnID(n.accepted), caller: c, node: n, api: n.api, open: true, transmitAt: event.Never,
		due:      [2]event.Time{event.Never, event.Never},
		wire:     netsim.NewConn(&n.w.net, number),
		identity: &event.Identity{Listener: "PLAINTEXT", Principal: event.Anonymous, Host: "127.0.0.1"},
	}
	l.attachFlows()
	l.server = conn.New(l.id, conn.Limits{})
	l.gate = n.budgets.newGate(l)
	l.screen = newValidator(l, number)
	n.links = append(n.links, l)
	return l
}

// acceptBroker accepts a connection on the inter-broker listener. Its lane determines the worker.
func (n *node) acceptBroker(pc *peerConn) *link {
	for int(n.accepted+1)%len(n.workers) != pc.lane.Worker()%len(n.workers) {
		n.accepted++
	}
	l := n.accept(pc, 1<<62|uint64(pc.n.id)<<48|uint64(pc.index)<<40|uint64(pc.n.incarnation)<<24|pc.attempt)
	limits := pc.lane.Limits()
	l.server = conn.New(l.id, conn.Limits{InFlight: limits.MaxPending, Unordered: limits.Unordered})
	l.identity = nil
	l.api, l.wire = n.peerAPI, netsim.NewConn(&n.w.peerNet,
		1<<62|uint64(pc.n.id)<<48|uint64(pc.index)<<40|uint64(pc.n.incarnation)<<24|pc.attempt)
	l.attachFlows()
	return l
}

// image returns the metadata of the connection's worker, or nil if it has none yet.
func (l *link) image() *metadata.Image {
	workers := l.node.broker.Workers()
	return workers[int(l.id)%len(workers)].Image()
}

// wantsRead reports whether the node reads from l.
func (l *link) wantsRead() bool { return l.open && l.server.WantRead() && l.gate.wantsRead() }

// scheduleArrivals schedules the next delivery on l in each direction whose receiver is reading.
func (w *World) scheduleArrivals(l *link) {
	if l.node.host != nil {
		w.transmit(l)
	}
	if at := l.wire.NextArrival(netsim.ToNode); at < l.due[netsim.ToNode] && l.wantsRead() {
		w.scheduleArrival(l, netsim.ToNode, max(at, l.node.connPausedUntil(l.id)))
	}
	if at := l.wire.NextArrival(netsim.ToClient); at < l.due[netsim.ToClient] && l.caller.usesLink(l) {
		w.scheduleArrival(l, netsim.ToClient, max(at, l.caller.blockedUntil()))
	}
}

// scheduleArrival schedules a delivery on l in direction d, unless one is due no later.
func (w *World) scheduleArrival(l *link, d netsim.Direction, at event.Time) {
	if at < l.due[d] {
		l.due[d] = at
		w.schedule(item{at: max(at, w.now), kind: dueArrival, a: uint64(d), link: l})
	}
}

// onArrival delivers bytes or a close to one side of l.
func (w *World) onArrival(l *link, d netsim.Direction, at event.Time) {
	if at < l.due[d] {
		return
	}
	l.due[d] = event.Never
	if at := l.wire.NextArrival(d); at > w.now || d == netsim.ToNode && l.node.connPausedUntil(l.id) > w.now ||
		d == netsim.ToClient && l.caller.blockedUntil() > w.now {
		w.scheduleArrivals(l)
		return
	}
	w.arrivals++
	if d == netsim.ToNode {
		w.deliverToNode(l)
	} else {
		w.deliverToCaller(l)
	}
	w.scheduleArrivals(l)
}

// deliverToCaller passes arrived bytes to the caller, which frees buffer space for the node to send more.
func (w *World) deliverToCaller(l *link) {
	var end netsim.End
	w.bytes, end = l.wire.Receive(netsim.ToClient, w.now, w.bytes[:0])
	if l.caller.usesLink(l) {
		if len(w.bytes) > 0 {
			w.trace.Bytes(w.event, w.now, l.caller.callerID(), l.id, false, w.bytes)
		}
		l.caller.receive(l, w.bytes, end)
	}
	if l.open && l.node.connPausedUntil(l.id) <= w.now {
		l.node.flush(l)
	}
}

// deliverToNode passes arrived bytes to the node, unless it is applying backpressure.
func (w *World) deliverToNode(l *link) {
	if !l.wantsRead() {
		return
	}
	var end netsim.End
	w.bytes, end = l.wire.Receive(netsim.ToNode, w.now, w.bytes[:0])
	if len(w.bytes) > 0 {
		w.trace.Bytes(w.event, w.now, l.caller.callerID(), l.id, true, w.bytes)
	}
	if l.gate != nil {
		l.gate.receive(w.bytes, end)
		return
	}
	var fault error
	if len(w.bytes) > 0 {
		fault = l.server.Feed(w.bytes)
	}
	l.node.decodeRequests(l)
	switch {
	case !l.open:
	case fault != nil:
		l.reject("the broker rejected a network frame that should be valid: " + fault.Error())
	case end != netsim.Open:
		l.node.closeLink(l)
	}
}

// decodeRequests decodes all complete network frames and queues the requests for their worker.
func (n *node) decodeRequests(l *link) {
	if l.gate != nil {
		l.gate.serve()
		return
	}
	for l.open {
		seq, frame, ok := l.server.Next()
		if !ok {
			break
		}
		n.dispatchRequest(l, seq, frame)
	}
	if l.open {
		n.flush(l)
	}
}

// dispatchRequest decodes a request and queues it for its worker. A fault may close l meanwhile.
func (n *node) dispatchRequest(l *link, seq uint64, frame []byte) {
	t := event.RequestID{Conn: l.id, Seq: seq}
	l.api.Screen = l.screen // The connections of a node share one API.
	out := l.api.Decode(t, frame)
	l.interceptRequest(&out)
	l.gate.onDecoded(&out)
	switch {
	case out.Close:
		l.reject("the broker rejected a request that should be valid: " + out.Reason)
	case out.Response != nil:
		l.server.Respond(seq, out.Response, nil)
	default:
		l.waiting = append(l.waiting, request{seq: seq, pending: out.Pending, body: out.Body})
		if n.faultPoint(fault.Occurrence{Point: fault.AtRequest, Client: l.caller.callerID()}) {
			return
		}
		if _, ok := out.Body.(*event.Produce); ok &&
			n.faultPoint(fault.Occurrence{Point: fault.AtProduce, Client: l.caller.callerID()}) {
			return
		}
		if l.open {
			n.pushConn(event.Event{Kind: event.KindRequest, RequestID: t, Body: out.Body, Client: l.sender(frame)})
		}
	}
}

// reject handles invalid input. Only external clients may send any.
func (l *link) reject(reason string) {
	if _, ok := l.caller.(*Conn); ok {
		l.node.closeLink(l)
		return
	}
	l.node.w.Fail(property.Protocol, reason)
}

// reply sends a response. It reports whether the process is still running.
func (n *node) reply(t event.RequestID, body event.Body) bool {
	l := n.link(t.Conn)
	if l == nil {
		n.returnBuffers(event.HeldBy(body))
		return true
	}
	r := l.takeRequest(t.Seq)
	if n.faultPoint(fault.Occurrence{Point: fault.AtReply, Client: l.caller.callerID()}) {
		return false
	}
	if !l.open {
		n.returnBuffers(event.HeldBy(body))
		return true
	}
	if l.api == n.api {
		n.w.checkReply(n, t, r.body, body)
	}
	sent := l.interceptResponse(&r, body)
	if sent == nil {
		n.returnBuffers(event.HeldBy(body))
		n.closeLink(l)
		return true
	}
	l.gate.onReply(t.Seq, r.pending, body)
	bufs, closing := l.api.Encode(r.pending, sent)
	l.server.Respond(t.Seq, bufs, event.HeldBy(body))
	if l.identity != nil {
		l.server.Pace(n.now())
	}
	n.flush(l)
	if closing {
		n.closeLink(l)
	} else {
		n.decodeRequests(l)
		n.w.deliverToNode(l)
		n.w.scheduleArrivals(l)
	}
	return n.up && !n.faultPoint(fault.Occurrence{Point: fault.AtReplied, Client: l.caller.callerID()})
}

// takeRequest removes and returns the pending request seq.
func (l *link) takeRequest(seq uint64) request {
	for i := range l.waiting {
		if r := l.waiting[i]; r.seq == seq {
			l.waiting = append(l.waiting[:i], l.waiting[i+1:]...)
			return r
		}
	}
	invariant.Violated("V-5: response to request %d of connection %d, which is not pending", seq, l.id)
	return request{}
}

// flush writes queued responses to the wire, unless earlier output is still waiting for buffer space.
func (n *node) flush(l *link) {
	if l.wire.Waiting(netsim.ToClient) > 0 {
		return
	}
	out := l.server.Output()
	for _, b := range out {
		l.wire.Send(netsim.ToClient, n.w.now, b)
	}
	n.returnBuffers(l.gate.onWrite(out, l.server.Sent()))
	n.w.scheduleArrivals(l)
}

// returnBuffers returns the buffers of sent or abandoned responses to the state machines that own them.
func (n *node) returnBuffers(held []*event.Buffer) {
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

// closeLink closes the node's end of l and notifies the broker.
func (n *node) closeLink(l *link) {
	l.wire.Close(netsim.ToClient, n.w.now)
	n.w.scheduleArrivals(l)
	n.dropLink(l)
}

// dropLink discards the node's state for l and notifies the broker.
func (n *node) dropLink(l *link) {
	l.open = false
	l.gate.onClosed()
	n.returnBuffers(l.server.Abandon())
	for i := range n.links {
		if n.links[i] == l {
			n.links = append(n.links[:i], n.links[i+1:]...)
			break
		}
	}
	n.pushConn(event.Event{Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: l.id}})
}
