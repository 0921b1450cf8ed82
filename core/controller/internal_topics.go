package controller

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// autoCreatedTopic returns the definition with which a topic is created on demand.
func (c *Controller) autoCreatedTopic(im *metadata.Image, name string) event.CreateTopic {
	if name == metadata.SchemasTopic {
		return im.SchemasTopicDefinition(c.cfg.Voters)
	}
	if !metadata.IsCoordinatorTopic(name) {
		return event.CreateTopic{Name: name, Partitions: -1, Replicas: -1}
	}
	s, prefix := c.cfg.Settings, metadata.TopicConfigPrefix(name)
	replicas := cmp.Or(int(s.Int32(prefix+metadata.SuffixReplicationFactor)), im.InitialInternalReplicas(c.cfg.Voters))
	topic := event.CreateTopic{
		Name: name, Partitions: s.Int32(prefix + metadata.SuffixPartitions), Replicas: int16(replicas),
		Configs: []event.ConfigEntry{
			{Key: "cleanup.policy", Value: "compact"},
			{Key: "compression.type", Value: "producer"},
			{Key: "segment.bytes", Value: s.String(prefix + metadata.SuffixSegmentBytes)},
		},
	}
	if name == metadata.TransactionsTopic && s.Int32(prefix+metadata.SuffixMinISR) > 0 {
		minISR := event.ConfigEntry{Key: metadata.MinInsyncReplicas, Value: s.String(prefix + metadata.SuffixMinISR)}
		topic.Configs = append(topic.Configs, minISR)
	}
	return topic
}

// internalReplicas returns the replication factor that an internal topic should have.
func (c *Controller) internalReplicas(im *metadata.Image, name string) int {
	configured := int32(0)
	if metadata.IsCoordinatorTopic(name) {
		configured = c.cfg.Settings.Int32(metadata.TopicConfigPrefix(name) + metadata.SuffixReplicationFactor)
	}
	return cmp.Or(int(configured), im.InternalReplicas(c.cfg.Voters))
}

// maxInternalMoves limits the partitions of internal topics that are being reassigned when the controller starts
// another, because the copies are not throttled.
const maxInternalMoves = 8

// ReplicateInternalTopics starts reassignments that add replicas to internal topics which were created in a smaller
// cluster (C-14). A partition waits until it has a leader and enough brokers are active to reach its full factor.
func (c *Controller) ReplicateInternalTopics(im *metadata.Image) (records []metadata.Record) {
	var topics []*metadata.Topic
	moves := 0
	for _, name := range []string{metadata.SchemasTopic, metadata.OffsetsTopic, metadata.TransactionsTopic} {
		t := im.TopicNamed(name)
		if mutant.Enabled(mutant.GrowthSkipsTransactions) {
			if name == metadata.TransactionsTopic {
				continue
			}
		}
		if t == nil || !im.ReplicatesAutomatically(name) {
			continue
		}
		topics = append(topics, t)
		for p := range t.Partitions() {
			if p.IsReassigning() {
				moves++
			}
		}
	}
	for _, t := range topics {
		factor := c.internalReplicas(im, t.Name)
		for p := range t.Partitions() {
			if moves+len(records) >= maxInternalMoves {
				return records
			}
			if len(p.Replicas) >= factor || p.IsReassigning() || p.Leader == metadata.NoLeader {
				continue
			}
			if to := extendReplicas(im, t, p, factor); to != nil {
				s := newPartitionChange(im.MinISR(), t, p)
				s.startReassignment(im, to)
				records = s.appendIfChanged(records)
			}
		}
	}
	return records
}

// extendReplicas returns the replicas of p followed by enough others to reach factor, or nil if too few brokers can
// take one. It prefers the racks with the fewest replicas of p, and otherwise rotates by partition.
func extendReplicas(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, factor int) []event.NodeID {
	candidates := slices.DeleteFunc(activeBrokers(im), func(b *metadata.Broker) bool {
		return slices.Contains(p.Replicas, b.Node) || im.IsOffline(b.Node, t.TP(p.Number))
	})
	if len(p.Replicas)+len(candidates) < factor {
		return nil
	}
	first := int(p.Number) % len(candidates)
	candidates = slices.Concat(candidates[first:], candidates[:first])
	to := slices.Clone(p.Replicas)
	inRack := func(b *metadata.Broker) (n int) {
		for _, node := range to {
			if other := im.Broker(node); other != nil && other.Rack == b.Rack {
				n++
			}
		}
		return n
	}
	for len(to) < factor {
		next := slices.MinFunc(candidates, func(a, b *metadata.Broker) int { return inRack(a) - inRack(b) })
		to = append(to, next.Node)
		candidates = slices.DeleteFunc(candidates, func(b *metadata.Broker) bool { return b == next })
	}
	return to
}

// keepFewerReplicas returns the records that turn automatic replication off, if an operator's reassignment leaves p
// with fewer replicas than the controller would give it. Otherwise the controller would undo the reassignment.
func (c *Controller) keepFewerReplicas(
	im *metadata.Image, t *metadata.Topic, p *metadata.Partition, r *event.Reassignment,
) []metadata.Record {
	replicas := len(r.Replicas)
	if r.Cancel {
		replicas = len(originalReplicas(p))
	}
	if !im.ReplicatesAutomatically(t.Name) || replicas >= c.internalReplicas(im, t.Name) {
		return nil
	}
	implicit := append(metadata.ImplicitKeys(im.Configs(event.ResourceTopic, t.Name)), metadata.AutoReplication)
	a := configChange{kind: event.ResourceTopic, name: t.Name}
	a.addRecord(metadata.AutoReplication, "false", false)
	a.addRecord(metadata.ImplicitConfigs, metadata.ImplicitList(implicit), false)
	return a.records
}
