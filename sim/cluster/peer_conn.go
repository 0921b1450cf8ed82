package cluster

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// PeerConn is an outgoing connection to another broker on one lane. It drives the net/peer state machine over a
// simulated link, as server/node/peers does over a socket.
type PeerConn struct {
	n        *node
	index    int // in node.peerConns
	to       event.NodeID
	address  string
	lane     peer.Lane
	client   *peer.Client
	link     *Link  // nil while disconnected
	attempt  uint64 // latest connection attempt; earlier ones are ignored
	dialing  bool
	due      event.Time // earliest scheduled tick, or event.Never
	dialRand fault.Rand
	copy     *diskCopy // the process that uses the connection; nil for the node's own
}

// tcpTimeout is how long the kernel keeps a connection without TCP acknowledgements, as configured by
// server/node/peers. The simulator adds up to a second.
const tcpTimeout = 2 * event.Second

// sendRequest sends a request to another broker.
func (n *node) sendRequest(e *event.Effect) {
	if call, ok := e.Body.(*event.MirrorCall); ok {
		n.callMirror(e.RequestID, call)
		return
	}
	pc := n.peerConnTo(e.Peer, peer.LaneOf(e.Body), nil)
	pc.send(e)
	if cl := n.cl; cl.hooks.OnPeerRequest != nil {
		cl.hooks.OnPeerRequest(cl, n.id, pc, e.Body)
	}
}

// send sends the request of e.
func (pc *PeerConn) send(e *event.Effect) {
	if pc.address != e.Text {
		pc.client.Close(pc.n.now()) // the peer's address changed
		pc.address = e.Text
	}
	pc.client.Send(pc.n.now(), e.RequestID, api.NewPeerRequest(e.RequestID, e.Body))
	pc.tick()
}

// Lane returns the class of the requests that pc carries.
func (pc *PeerConn) Lane() peer.Lane { return pc.lane }

// Connected reports whether pc is established.
func (pc *PeerConn) Connected() bool { return pc.link != nil }

// Clog delivers nothing in one direction of an established connection before the given time.
func (pc *PeerConn) Clog(d netsim.Direction, until event.Time) { pc.link.wire.Clog(d, until) }

// Close fails the requests in flight. Bytes already sent still arrive.
func (pc *PeerConn) Close() {
	pc.client.Close(pc.n.now())
	pc.tick()
}

// peerConnTo returns the connection to a broker on a lane, creating it if needed. from is nil for the node's process.
func (n *node) peerConnTo(to event.NodeID, lane peer.Lane, from *diskCopy) *PeerConn {
	for _, pc := range n.peerConns {
		if pc.to == to && pc.lane == lane && pc.copy == from {
			return pc
		}
	}
	limits := lane.Limits()
	if lane.PoolsResponses() {
		limits.Memory = poisonPool{}
	}
	pc := &PeerConn{
		n: n, index: len(n.peerConns), to: to, lane: lane, due: event.Never, copy: from,
		client: peer.New(to, limits),
		dialRand: fault.NewRand(n.cl.cfg.Seed, fault.StreamPeers,
			rand.Mix3(uint64(n.id)<<32|uint64(n.incarnation), uint64(to), uint64(lane))),
	}
	n.peerConns = append(n.peerConns, pc)
	return pc
}

// poisonPool poisons returned buffers, to expose any use after release.
type poisonPool struct{}

func (poisonPool) Take(size int) []byte { return make([]byte, size) }

func (poisonPool) Give(b []byte) { poison(b) }

// tick advances the connection's timers and performs its pending actions. If a timeout shows that the peer is down,
// it also closes the other connections to that peer.
func (pc *PeerConn) tick() {
	n := pc.n
	silent := pc.client.Tick(n.now()) && pc.lane.DetectsFailure()
	pc.performActions()
	if silent {
		for _, other := range n.peerConns {
			if other.to == pc.to && other != pc && other.copy == pc.copy {
				n.cl.Hit("world/peer-request-abandoned")
				other.client.Close(n.now())
				other.performActions()
			}
		}
	}
}

// performActions performs pending network actions, delivers completed requests and schedules the next tick.
func (pc *PeerConn) performActions() {
	n := pc.n
	actions := pc.client.TakeActions()
	if actions.Disconnect {
		pc.disconnect()
	}
	if actions.Dial {
		pc.attempt++
		pc.dialing = true
		pc.schedule(duePeerDial, n.cl.now+pc.dialTime(), nil)
	}
	if len(actions.Send) > 0 && pc.link != nil {
		pc.link.Send(actions.Send)
	}
	for _, ev := range pc.client.TakeCompleted() {
		if pc.copy != nil {
			pc.copy.push(broker.WorkerOf(ev.RequestID.Sender()), ev)
		} else {
			n.workers[broker.WorkerOf(ev.RequestID.Sender())].push(ev)
		}
	}
	if d := pc.client.NextDeadline(); d != event.Never {
		if at := max(n.cl.now+event.Microsecond, n.clock.simulatedTime(d)); at < pc.due {
			pc.due = at
			pc.schedule(duePeerTick, at, nil)
		}
	}
}

// schedule queues an item tagged with the current connection attempt.
func (pc *PeerConn) schedule(k kind, at event.Time, l *Link) {
	pc.n.cl.schedule(item{
		at: at, kind: k, a: uint64(pc.n.incarnation), b: uint64(pc.index)<<32 | pc.attempt, node: pc.n, link: l,
	})
}

// dispatchPeer handles a scheduled item for one of n's peer connections.
func (n *node) dispatchPeer(x *item) {
	pc, attempt := n.peerConns[x.b>>32], x.b&(1<<32-1)
	if n.cl.now < n.pausedUntil {
		y := *x
		y.at = n.pausedUntil
		if x.kind == duePeerTick && x.at == pc.due {
			pc.due = y.at
		}
		n.cl.schedule(y)
		return
	}
	switch {
	case x.kind == duePeerTick:
		if x.at == pc.due {
			pc.due = event.Never
			pc.tick()
		}
	case attempt != pc.attempt:
	case x.kind == duePeerDial:
		pc.onDialArrived()
	case x.kind == duePeerDialDone:
		pc.onDialDone(x.link)
	case x.kind == duePeerTimeout && pc.link == x.link && pc.link != nil && pc.unresponsive():
		pc.disconnect()
		pc.client.Disconnected(n.now(), "TCP timeout")
		pc.tick()
	}
}

func (pc *PeerConn) dialTime() event.Time {
	net := &pc.n.cl.peerNet
	return pc.pathDelay() + net.Delay.Min + event.Time(pc.dialRand.At(pc.attempt)%uint64(net.Delay.Tail+1))
}

// onDialArrived handles a connection attempt at the peer. A partition in either direction drops it.
func (pc *PeerConn) onDialArrived() {
	cl, to := pc.n.cl, pc.n.cl.nodeAt(pc.address)
	if to != nil && (cl.partitioned(pc.n, to) || cl.partitioned(to, pc.n)) {
		return
	}
	blocked := to != nil && cl.blocked(pc.n, to)
	if blocked && !pc.n.blocks[to.id].refuse {
		return
	}
	var l *Link
	if to != nil && !blocked && to.listening() && pc.isMeantFor(to) {
		l = to.acceptBroker(pc)
	}
	pc.schedule(duePeerDialDone, cl.now+pc.dialTime(), l)
}

// isMeantFor reports whether the running broker to would accept the connection's Hello.
func (pc *PeerConn) isMeantFor(to *node) bool {
	if event.NodeID(to.id) != pc.to {
		pc.n.cl.Hit("world/wrong-broker-reached")
	}
	want := event.BrokerID{Cluster: pc.n.broker.Cluster(), Node: pc.to}
	return want.Matches(event.BrokerID{Cluster: to.broker.Cluster(), Node: event.NodeID(to.id)})
}

// onDialDone handles the result of a connection attempt. l is nil if it was refused.
func (pc *PeerConn) onDialDone(l *Link) {
	if !pc.dialing {
		if l != nil {
			l.Close()
		}
		return
	}
	pc.dialing = false
	if l == nil {
		pc.client.Refused(pc.n.now(), "refused")
	} else {
		pc.link = l
		pc.client.Connected()
		if pc.unresponsive() { // the peer became unreachable after accepting
			if !l.open {
				pc.n.cl.Hit("world/peer-gone-during-connect")
			}
			pc.scheduleTCPTimeout()
		}
	}
	pc.tick()
	if l != nil {
		pc.n.cl.scheduleArrivals(l)
	}
}

// disconnect closes this end of the connection or abandons the dial.
func (pc *PeerConn) disconnect() {
	pc.dialing = false
	if l := pc.link; l != nil {
		pc.link = nil
		l.Close()
	}
}

// terminate handles the death of the local process. A kill closes the connection. After a power loss the peer sees
// either nothing or a reset from the rebooted host.
func (pc *PeerConn) terminate(draw uint64, powerLoss bool) {
	l := pc.link
	pc.link = nil
	if l == nil {
		return
	}
	switch {
	case !powerLoss:
		l.wire.Close(netsim.ToNode, pc.n.cl.now)
	case draw%2 == 0:
		l.wire.Reset(pc.n.cl.now)
	}
	pc.n.cl.scheduleArrivals(l)
}

// unresponsive reports whether the connection gets no TCP acknowledgements.
func (pc *PeerConn) unresponsive() bool {
	l := pc.link
	cl := pc.n.cl
	return !l.open || cl.partitioned(pc.n, l.node) || cl.partitioned(l.node, pc.n) || cl.blocked(pc.n, l.node) ||
		l.wire.Stuck(netsim.ToNode)
}

// scheduleTCPTimeout arranges to drop the connection later if it is still unresponsive.
func (pc *PeerConn) scheduleTCPTimeout() {
	extra := event.Time(pc.dialRand.At(1<<32|pc.attempt) % uint64(event.Second))
	pc.schedule(duePeerTimeout, pc.n.cl.now+tcpTimeout+extra, pc.link)
}

// brokerCallerBase is added to node IDs to keep brokers' caller IDs apart from clients'.
const brokerCallerBase = 100

func (pc *PeerConn) blockedUntil() event.Time { return pc.n.pausedUntil }

func (pc *PeerConn) reads(l *Link) bool { return pc.link == l }

func (pc *PeerConn) receive(_ *Link, p []byte, end netsim.End) {
	if len(p) > 0 {
		pc.client.Received(pc.n.now(), p)
	}
	if end != netsim.Open {
		pc.link = nil
		pc.client.Disconnected(pc.n.now(), "closed by the peer")
	}
	pc.tick()
}

// callMirror passes a mirror's request to Config.CallMirror.
func (n *node) callMirror(id event.RequestID, call *event.MirrorCall) {
	incarnation := n.incarnation
	respond := func(r *event.MirrorResult) {
		if n.listening() && n.incarnation == incarnation {
			n.workers[0].push(event.Event{Kind: event.KindResponse, Peer: event.NoNode, RequestID: id, Body: r})
		}
	}
	if n.cl.cfg.CallMirror != nil {
		n.cl.cfg.CallMirror(call, respond)
	} else {
		respond(&event.MirrorResult{Error: "the simulation has only one cluster"})
	}
}
