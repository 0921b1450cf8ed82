package router

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// identity returns the client of request t, or nil if the request did not arrive on a connection.
func (rt *Router) identity(t event.RequestID) *event.Identity { return rt.identities[t.Conn] }

// principal returns the principal of a connection, or "" if it has none.
func (rt *Router) principal(c event.ConnID) string {
	if client := rt.identities[c]; client != nil {
		return client.Principal
	}
	return ""
}

// forward passes a request to the metadata manager on behalf of the client of request t.
func (rt *Router) forward(t event.RequestID, req event.Body, out *event.Buf) {
	if client := rt.identity(t); client != nil {
		req = &event.Forward{Broker: rt.cfg.Node, Client: client, Request: req}
	}
	out.SendMachine(event.MetadataManager, t, req)
}

// endpoint returns the address that b advertises for the listener of request t (KIP-103). ok is false if b is nil or
// lacks that listener.
func (rt *Router) endpoint(t event.RequestID, b *metadata.Broker) (_ event.Broker, ok bool) {
	if b == nil || len(b.Endpoints) == 0 {
		return event.Broker{}, false
	}
	i := 0
	if client := rt.identity(t); client != nil {
		i = endpointIndex(b.Endpoints, client.Listener)
		if i < 0 {
			return event.Broker{}, false
		}
	}
	e := b.Endpoints[i]
	return event.Broker{Node: b.Node, Host: e.Host, Port: int32(e.Port), Rack: b.Rack, Fenced: b.Fenced}, true
}

func endpointIndex(endpoints []event.Endpoint, listener string) int {
	i := slices.IndexFunc(endpoints, func(e event.Endpoint) bool { return e.Name == listener })
	if listener == event.PeerListener {
		return max(i, 0) // a standalone broker has no inter-broker listener
	}
	if name, _, repeated := strings.Cut(listener, event.ListenerOrdinal); i < 0 && repeated {
		return endpointIndex(endpoints, name)
	}
	return i
}

// hideUnreachableLeaders replaces the leaders that lack the listener of request t with an error, because clients
// expect every leader to be in the response's broker list.
func (rt *Router) hideUnreachableLeaders(t event.RequestID, reply *event.MetadataReply) *event.MetadataReply {
	if len(reply.Brokers) == rt.image.BrokerCount() {
		return reply
	}
	for _, topic := range reply.Topics {
		for i := range topic.Partitions {
			p := &topic.Partitions[i]
			leader := rt.image.Broker(p.Leader.Node)
			if _, ok := rt.endpoint(t, leader); !ok && leader != nil {
				p.Code, p.Leader.Node = event.CodeListenerNotFound, metadata.NoLeader
			}
		}
	}
	return reply
}
