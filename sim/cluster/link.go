package cluster

import (
	"cmp"
	"slices"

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

// Caller is the end of a connection that sends requests: a client or another broker.
type Caller struct {
	// ID identifies the caller in traces and injection points.
	ID int
	// Reads reports whether the caller still reads from l.
	Reads func(l *Link) bool
	// BlockedUntil, which may be nil, returns the time before which the caller does not read.
	BlockedUntil func() event.Time
	// Receive handles bytes or a close that arrived on l. p is valid during the call.
	Receive func(l *Link, p []byte, end netsim.End)
}

func (c *Caller) blockedUntil() event.Time {
	if c.BlockedUntil == nil {
		return 0
	}
	return c.BlockedUntil()
}

// LinkConfig describes how a broker treats a client's connection.
type LinkConfig struct {
	Number uint64 // keys the random delays of the connection
	// Principal, unless it is empty, is charged for the connection's memory and quotas if there are Config.Budgets.
	Principal string
	// Untrusted makes the broker close the connection after invalid input, which otherwise fails the cluster.
	Untrusted bool
}

// Link is one connection to a node: the simulated wire, the server's connection state and its pending requests.
type Link struct {
	id          event.ConnID
	cfg         LinkConfig
	caller      Caller
	peer        *PeerConn // nil unless a broker is the caller
	node        *node
	api         *api.API
	identity    *event.Identity // nil between brokers
	wire        *netsim.Conn
	server      *conn.Conn
	gate        *gate           // nil unless the connection has budgets
	screen      api.BatchScreen // nil unless its batches are validated
	interceptor Interceptor     // may be nil
	waiting     []request       // in arrival order
	open        bool            // the node has not closed its end
	due         [2]event.Time

	transmitAt event.Time // of the earliest dueTransmit item, or event.Never
}

// request is a request that awaits its response.
type request struct {
	seq     uint64
	pending *api.Pending
	body    event.Body
}

// Accept gives a node a connection from a client. It returns nil if the node does not listen.
func (cl *Cluster) Accept(node int, c Caller, cfg LinkConfig) *Link {
	if !cl.Up(node) {
		return nil
	}
	n := cl.nodes[node]
	l := n.addLink(c, netsim.NewConn(&cl.net, cfg.Number), conn.Limits{})
	l.cfg = cfg
	l.api = n.api
	l.identity = &event.Identity{Listener: "PLAINTEXT", Principal: event.Anonymous, Host: "127.0.0.1"}
	l.gate = n.budgets.newGate(l)
	l.attachFlows()
	return l
}

func (n *node) addLink(c Caller, wire *netsim.Conn, limits conn.Limits) *Link {
	n.accepted++
	id := event.ConnID(n.accepted)
	l := &Link{
		id: id, caller: c, node: n, wire: wire, server: conn.New(id, limits), open: true, transmitAt: event.Never,
		due: [2]event.Time{event.Never, event.Never},
	}
	n.links = append(n.links, l)
	return l
}

// acceptBroker accepts a connection on the inter-broker listener. Its lane determines the worker.
func (n *node) acceptBroker(pc *PeerConn) *Link {
	for int(n.accepted+1)%len(n.workers) != pc.lane.Worker()%len(n.workers) {
		n.accepted++
	}
	number := 1<<62 | uint64(pc.n.id)<<48 | uint64(pc.index)<<40 | uint64(pc.n.incarnation)<<24 | pc.attempt
	caller := Caller{
		ID: brokerCallerBase + pc.n.id, Reads: pc.reads, BlockedUntil: pc.blockedUntil, Receive: pc.receive,
	}
	limits := pc.lane.Limits()
	l := n.addLink(caller, netsim.NewConn(&n.cl.peerNet, number),
		conn.Limits{InFlight: limits.MaxPending, Unordered: limits.Unordered})
	l.peer = pc
	l.api = n.peerAPI
	l.attachFlows()
	return l
}

// Node returns the node that has accepted l.
func (l *Link) Node() int { return l.node.id }

// SetScreen makes the broker validate the batches of l with s.
func (l *Link) SetScreen(s api.BatchScreen) { l.screen = s }

// Send sends a copy of p to the node, however much is still unsent.
func (l *Link) Send(p []byte) {
	l.wire.Send(netsim.ToNode, l.node.cl.now, p)
	l.Resume()
}

// Close closes the caller's end. Bytes already sent still arrive.
func (l *Link) Close() {
	l.wire.Close(netsim.ToNode, l.node.cl.now)
	l.Resume()
}

// Resume continues the deliveries on l. The caller calls it when it begins to read.
func (l *Link) Resume() { l.node.cl.scheduleArrivals(l) }

// sender returns the identity of a request.
func (l *Link) sender(frame []byte) *event.Identity {
	if cl := l.node.cl; l.identity != nil && cl.cfg.Identify != nil {
		return cmp.Or(cl.cfg.Identify(frame), l.identity)
	}
	return l.identity
}

// Image returns the metadata of the connection's worker, or nil if it has none yet.
func (l *Link) Image() *metadata.Image {
	workers := l.node.broker.Workers()
	return workers[int(l.id)%len(workers)].Image()
}

// wantsRead reports whether the node reads from l.
func (l *Link) wantsRead() bool { return l.open && l.server.WantRead() && l.gate.wantsRead() }

// scheduleArrivals schedules the next delivery on l in each direction whose receiver is reading.
func (cl *Cluster) scheduleArrivals(l *Link) {
	if l.node.host != nil {
		cl.transmit(l)
	}
	if at := l.wire.NextArrival(netsim.ToNode); at < l.due[netsim.ToNode] && l.wantsRead() {
		cl.scheduleArrival(l, netsim.ToNode, max(at, l.node.connPausedUntil(l.id)))
	}
	if at := l.wire.NextArrival(netsim.ToClient); at < l.due[netsim.ToClient] && l.caller.Reads(l) {
		cl.scheduleArrival(l, netsim.ToClient, max(at, l.caller.blockedUntil()))
	}
}

// scheduleArrival schedules a delivery on l in direction d, unless one is due no later.
func (cl *Cluster) scheduleArrival(l *Link, d netsim.Direction, at event.Time) {
	if at < l.due[d] {
		l.due[d] = at
		cl.schedule(item{at: max(at, cl.now), kind: dueArrival, a: uint64(d), link: l})
	}
}

// onArrival delivers bytes or a close to one side of l.
func (cl *Cluster) onArrival(l *Link, d netsim.Direction, at event.Time) {
	if at < l.due[d] {
		return
	}
	l.due[d] = event.Never
	if at := l.wire.NextArrival(d); at > cl.now || d == netsim.ToNode && l.node.connPausedUntil(l.id) > cl.now ||
		d == netsim.ToClient && l.caller.blockedUntil() > cl.now {
		cl.scheduleArrivals(l)
		return
	}
	cl.arrivals++
	if d == netsim.ToNode {
		cl.deliverToNode(l)
	} else {
		cl.deliverToCaller(l)
	}
	cl.scheduleArrivals(l)
}

// deliverToCaller passes arrived bytes to the caller, which frees buffer space for the node to send more.
func (cl *Cluster) deliverToCaller(l *Link) {
	var end netsim.End
	cl.bytes, end = l.wire.Receive(netsim.ToClient, cl.now, cl.bytes[:0])
	if l.caller.Reads(l) {
		if len(cl.bytes) > 0 {
			cl.trace.Bytes(cl.event, cl.now, l.caller.ID, l.id, false, cl.bytes)
		}
		l.caller.Receive(l, cl.bytes, end)
	}
	if l.open && l.node.connPausedUntil(l.id) <= cl.now {
		l.node.flush(l)
	}
}

// deliverToNode passes arrived bytes to the node, unless it is applying backpressure.
func (cl *Cluster) deliverToNode(l *Link) {
	if !l.wantsRead() {
		return
	}
	var end netsim.End
	cl.bytes, end = l.wire.Receive(netsim.ToNode, cl.now, cl.bytes[:0])
	if len(cl.bytes) > 0 {
		cl.trace.Bytes(cl.event, cl.now, l.caller.ID, l.id, true, cl.bytes)
	}
	if l.gate != nil {
		l.gate.receive(cl.bytes, end)
		return
	}
	var fault error
	if len(cl.bytes) > 0 {
		fault = l.server.Feed(cl.bytes)
	}
	l.node.decodeRequests(l)
	switch {
	case !l.open:
	case fault != nil:
		l.reject("network frame", fault.Error())
	case end != netsim.Open:
		l.node.closeLink(l)
	}
}

// decodeRequests decodes all complete network frames and queues the requests for their worker.
func (n *node) decodeRequests(l *Link) {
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
func (n *node) dispatchRequest(l *Link, seq uint64, frame []byte) {
	t := event.RequestID{Conn: l.id, Seq: seq}
	l.api.Screen = l.screen // The connections of a node share one API.
	out := l.api.Decode(t, frame)
	l.interceptRequest(frame, &out)
	l.gate.onDecoded(&out)
	switch {
	case out.Close:
		l.reject("request", out.Reason)
	case out.Response != nil:
		l.server.Respond(seq, out.Response, nil)
	default:
		l.waiting = append(l.waiting, request{seq: seq, pending: out.Pending, body: out.Body})
		if n.faultPoint(fault.Occurrence{Point: fault.AtRequest, Client: l.caller.ID}) {
			return
		}
		if _, ok := out.Body.(*event.Produce); ok &&
			n.faultPoint(fault.Occurrence{Point: fault.AtProduce, Client: l.caller.ID}) {
			return
		}
		if l.open {
			n.pushConn(event.Event{Kind: event.KindRequest, RequestID: t, Body: out.Body, Client: l.sender(frame)})
		}
	}
}

// reject handles invalid input. Only untrusted clients may send any.
func (l *Link) reject(input, reason string) {
	if l.interceptor != nil {
		l.interceptor.OnInvalid(reason)
	}
	if l.cfg.Untrusted {
		l.node.closeLink(l)
		return
	}
	l.node.cl.Failf(property.Protocol, "the broker rejected a %s that should be valid: %s", input, reason)
}

// reply sends a response. It reports whether the process is still running.
func (n *node) reply(t event.RequestID, body event.Body) bool {
	l := n.link(t.Conn)
	if l == nil {
		n.returnBuffers(event.HeldBy(body))
		return true
	}
	r := l.takeRequest(t.Seq)
	if n.faultPoint(fault.Occurrence{Point: fault.AtReply, Client: l.caller.ID}) {
		return false
	}
	if !l.open {
		n.returnBuffers(event.HeldBy(body))
		return true
	}
	if cl := n.cl; l.peer == nil && cl.hooks.OnReply != nil {
		cl.hooks.OnReply(cl, n.id, t, r.body, body)
	}
	sent := l.interceptResponse(&r, body)
	if sent == nil {
		n.returnBuffers(event.HeldBy(body))
		n.closeLink(l)
		return true
	}
	l.gate.onReply(t.Seq, r.pending, body)
	refusedItems := l.interceptor != nil && r.pending.HasRefusedItems() && FirstError(sent) == event.CodeNone
	bufs, closing := l.api.Encode(r.pending, sent)
	if refusedItems && !closing {
		l.interceptor.OnDecided(int16(r.pending.Key()), r.pending.Version(), slices.Concat(bufs...), false)
	}
	l.server.Respond(t.Seq, bufs, event.HeldBy(body))
	if l.identity != nil {
		l.server.Pace(n.now())
	}
	n.flush(l)
	if closing {
		n.closeLink(l)
	} else {
		n.decodeRequests(l)
		n.cl.deliverToNode(l)
		n.cl.scheduleArrivals(l)
	}
	return n.up && !n.faultPoint(fault.Occurrence{Point: fault.AtReplied, Client: l.caller.ID})
}

// takeRequest removes and returns the pending request seq.
func (l *Link) takeRequest(seq uint64) request {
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
func (n *node) flush(l *Link) {
	if l.wire.Waiting(netsim.ToClient) > 0 {
		return
	}
	out := l.server.Output()
	for _, b := range out {
		l.wire.Send(netsim.ToClient, n.cl.now, b)
	}
	n.returnBuffers(l.gate.onWrite(out, l.server.Sent()))
	n.cl.scheduleArrivals(l)
}

// returnBuffers returns the buffers of sent or abandoned responses to the state machines that own them.
func (n *node) returnBuffers(held []*event.Buffer) {
	event.Return(held, func(ev event.Event) {
		if n.up {
			n.workers[broker.WorkerOf(ev.To)].push(ev)
		}
	})
}

func (n *node) link(id event.ConnID) *Link {
	for _, l := range n.links {
		if l.id == id {
			return l
		}
	}
	return nil
}

// closeLink closes the node's end of l and notifies the broker.
func (n *node) closeLink(l *Link) {
	l.wire.Close(netsim.ToClient, n.cl.now)
	n.cl.scheduleArrivals(l)
	n.dropLink(l)
}

// dropLink discards the node's state for l and notifies the broker.
func (n *node) dropLink(l *Link) {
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
