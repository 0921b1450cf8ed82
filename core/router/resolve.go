package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// clientEndpoint returns b's advertised endpoint. ok is false if b is nil or has none.
func reach(b *metadata.Broker) (_ event.Broker, ok bool) {
	if b == nil || len(b.Endpoints) == 0 {
		return event.Broker{}, false
	}
	e := b.Endpoints[0]
	return event.Broker{Node: b.Node, Host: e.Host, Port: int32(e.Port), Rack: b.Rack, Fenced: b.Fenced}, true
}

// addLeaderEndpoint adds the hinted leader's endpoint to leaders if code carries a hint, which saves the client a
// Metadata request (KIP-951).
func (f *Router) hint(leaders []event.Broker, code event.Code, to event.Leader) []event.Broker {
	if !code.WrongLeader() || slices.ContainsFunc(leaders, func(b event.Broker) bool { return b.Node == to.Node }) {
		return leaders
	}
	if b, ok := reach(f.image.Broker(to.Node)); ok {
		leaders = append(leaders, b)
	}
	return leaders
}

// topic looks up a topic by ID or, if id is zero, by name.
func (f *Router) topic(name string, id event.UUID) (*metadata.Topic, event.Code) {
	if !id.IsZero() {
		if t := f.image.Topic(id); t != nil {
			return t, event.CodeNone
		}
		return nil, event.CodeUnknownTopicID
	}
	if t := f.image.TopicNamed(name); t != nil {
		return t, event.CodeNone
	}
	return nil, event.CodeUnknownTopicOrPartition
}

// location is a resolved partition and its shard, or the error to return for it.
type place struct {
	tp     event.TP
	shard  int
	code   event.Code
	leader event.Leader
	// For a consumer with a rack (KIP-392): follower is set if this broker is a follower in that rack. If this broker
	// is the leader in another rack, rackReplicas lists the in-sync replicas in the consumer's.
	follows bool
	nearer  []event.NodeID
}

// locateForFetch resolves a partition for a consumer in the given rack.
func (f *Router) readable(p *event.FetchPartition, rack string) place {
	at := f.locate(p.Name, p.ID, p.Partition)
	if rack == "" || at.code != event.CodeNone && at.code != event.CodeNotLeaderOrFollower {
		return at
	}
	here := f.stands(f.cfg.Node, rack)
	switch {
	case at.code != event.CodeNone && here:
		at = f.hold(p.Name, p.ID, p.Partition)
		at.follows = at.code == event.CodeNone
	case at.code == event.CodeNone && !here:
		_, part := f.image.Partition(at.tp)
		for i := range part.ISR { // rotate by partition number to spread the load
			if n := part.ISR[(i+int(part.Number))%len(part.ISR)]; f.stands(n, rack) {
				at.nearer = append(at.nearer, n)
			}
		}
	}
	return at
}

// inRack reports whether node is unfenced and in rack.
func (f *Router) stands(node event.NodeID, rack string) bool {
	b := f.image.Broker(node)
	return b != nil && b.Rack == rack && !b.Fenced
}

// locateReplica resolves a partition of which this broker has a replica, leader or not.
func (f *Router) hold(name string, id event.UUID, partition int32) place {
	at := f.locate(name, id, partition)
	if at.code != event.CodeNotLeaderOrFollower {
		return at
	}
	if _, p := f.image.Partition(at.tp); !slices.Contains(p.Replicas, f.cfg.Node) {
		return at
	}
	return place{tp: at.tp, shard: int(metadata.ShardOf(at.tp, f.cfg.Shards)), leader: at.leader}
}

// locate resolves a partition that this broker leads.
func (f *Router) locate(name string, id event.UUID, partition int32) place {
	t, code := f.topic(name, id)
	if code != event.CodeNone {
		return place{code: code, leader: event.UnknownLeader()}
	}
	p := t.Partition(partition)
	if p == nil {
		return place{code: event.CodeUnknownTopicOrPartition, leader: event.UnknownLeader()}
	}
	tp := event.TP{Topic: t.ID, Partition: partition}
	if p.Leader != f.cfg.Node {
		return place{tp: tp, code: event.CodeNotLeaderOrFollower,
			leader: event.Leader{Node: p.Leader, Epoch: p.LeaderEpoch}}
	}
	return place{tp: tp, shard: int(metadata.ShardOf(tp, f.cfg.Shards)), leader: event.UnknownLeader()}
}
