package world

import "github.com/highwater-log/highwater/core/event"

// callMirror passes a mirror's request to the caller of the External. In other worlds, a source is never reachable.
func (n *node) callMirror(id event.RequestID, call *event.MirrorCall) {
	incarnation := n.incarnation
	respond := func(r *event.MirrorResult) {
		if n.listening() && n.incarnation == incarnation {
			n.workers[0].push(event.Event{Kind: event.KindResponse, Peer: event.NoNode, RequestID: id, Body: r})
		}
	}
	if x := n.w.external; x != nil && x.cfg.CallMirror != nil {
		x.cfg.CallMirror(call, respond)
	} else {
		respond(&event.MirrorResult{Error: "the simulation has only one cluster"})
	}
}

// DialInternal is like Dial for a client inside a broker, which has the brokers' identity.
func (x *External) DialInternal(node int, notify func()) *Conn {
	c := x.Dial(node, notify)
	if c != nil {
		c.link.identity.Principal = event.BrokerPrincipal
	}
	return c
}
