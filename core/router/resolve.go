package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// addLeaderEndpoint adds the hinted leader's endpoint to leaders if code carries a hint, which saves the client a
// Metadata request (KIP-951).
func (rt *Router) addLeaderEndpoint(
	t event.RequestID, leaders []event.Broker, code event.Code, to event.Leader,
) []event.Broker {
	if !code.WrongLeader() || slices.ContainsFunc(leaders, func(b event.Broker) bool { return b.Node == to.Node }) {
		return leaders
	}
	if b, ok := rt.endpoint(t, rt.image.Broker(to.Node)); ok {
		leaders = append(leaders, b)
	}
	return leaders
}

// topic looks up a topic by ID or, if id is zero, by name.
func (rt *Router) topic(name string, id event.UUID) (*metadata.Topic, event.Code) {
	if !id.IsZero() {
		if t := rt.image.Topic(id); t != nil {
			return t, event.CodeNone
		}
		return nil, event.CodeUnknownTopicID
	}
	if t := rt.image.TopicNamed(name); t != nil {
		return t, event.CodeNone
	}
	return nil, event.CodeUnknownTopicOrPartition
}

// location is a resolved partition and its shard, or the error to return for it.
type location struct {
	topic  string // the name, even if the request has only an ID; empty if the partition does not exist
	tp     event.TP
	shard  int
	code   event.Code
	leader event.Leader
	// For a consumer with a rack (KIP-392): inRack is set if this broker is in that rack, and follower if it is also
	// a follower. The shard may learn first that a leader has become one. If this broker is the leader in another rack,
	// rackReplicas lists the in-sync replicas in the consumer's.
	inRack       bool
	follower     bool
	rackReplicas []event.NodeID
}

// locateForFetch resolves a partition for a consumer in the given rack. As in Kafka, only the leader's replica selector
// counts: a follower that refused would send the consumer back and forth while the brokers' settings differ.
func (rt *Router) locateForFetch(p *event.FetchPartition, rack string) location {
	at := rt.locate(p.Name, p.ID, p.Partition)
	if rack == "" || at.code != event.CodeNone && at.code != event.CodeNotLeaderOrFollower {
		return at
	}
	here := rt.inRack(rt.cfg.Node, rack)
	switch {
	case at.code != event.CodeNone && here:
		at = rt.locateReplica(p.Name, p.ID, p.Partition)
		at.follower = at.code == event.CodeNone
	case at.code == event.CodeNone && !here && rt.selectsByRack:
		_, part := rt.image.Partition(at.tp)
		for i := range part.ISR { // rotate by partition number to spread the load
			if n := part.ISR[(i+int(part.Number))%len(part.ISR)]; rt.inRack(n, rack) {
				at.rackReplicas = append(at.rackReplicas, n)
			}
		}
	}
	at.inRack = here
	return at
}

// inRack reports whether node is unfenced and in rack.
func (rt *Router) inRack(node event.NodeID, rack string) bool {
	b := rt.image.Broker(node)
	return b != nil && b.Rack == rack && !b.Fenced
}

// locateReplica resolves a partition of which this broker has a replica, leader or not.
func (rt *Router) locateReplica(name string, id event.UUID, partition int32) location {
	at := rt.locate(name, id, partition)
	if at.code != event.CodeNotLeaderOrFollower {
		return at
	}
	_, p := rt.image.Partition(at.tp)
	if !slices.Contains(p.Replicas, rt.cfg.Node) {
		return at
	}
	return location{topic: at.topic, tp: at.tp, shard: rt.shardOf(at.tp.Topic, p), leader: at.leader}
}

// shardOf returns the local shard that owns partition p of a topic.
func (rt *Router) shardOf(topic event.UUID, p *metadata.Partition) int {
	return int(rt.image.ShardOf(rt.cfg.Node, rt.cfg.Shards, topic, p))
}

// locate resolves a partition that this broker leads.
func (rt *Router) locate(name string, id event.UUID, partition int32) location {
	t, code := rt.topic(name, id)
	if code != event.CodeNone {
		return location{code: code, leader: event.UnknownLeader()}
	}
	p := t.Partition(partition)
	if p == nil {
		return location{code: event.CodeUnknownTopicOrPartition, leader: event.UnknownLeader()}
	}
	tp := event.TP{Topic: t.ID, Partition: partition}
	if p.Leader != rt.cfg.Node {
		return location{topic: t.Name, tp: tp, code: event.CodeNotLeaderOrFollower,
			leader: event.Leader{Node: p.Leader, Epoch: p.LeaderEpoch}}
	}
	return location{topic: t.Name, tp: tp, shard: rt.shardOf(t.ID, p), leader: event.UnknownLeader()}
}

// locateDeleted resolves a replica that this broker has of a topic in the trash. Only the requests that measure a topic
// accept its metadata.TrashName. ok is false for any other name.
func (rt *Router) locateDeleted(trashName string, partition int32) (at location, ok bool) {
	t := rt.image.DeletedTopic(trashName)
	if t == nil || t.Partition(partition) == nil {
		return at, false
	}
	p := t.Partition(partition)
	at = location{topic: t.Name, tp: t.TP(partition), shard: rt.shardOf(t.ID, p), leader: event.UnknownLeader()}
	if !slices.Contains(p.Replicas, rt.cfg.Node) {
		at.code = event.CodeNotLeaderOrFollower
	}
	return at, true
}
