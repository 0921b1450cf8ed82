package group

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// A failback reads the progress of the groups, rewinds them, and then truncates its topics. The fence of a topic keeps
// groups from advancing in between (docs/internals/design/recovery.md#failback).

// enforceFences lists the producers that have staged offsets in the topics of a failback.
func (c *Coordinator) enforceFences(req *event.EnforceFences) event.Body {
	image := c.runtime.Image()
	if f := image.CheckFences(req); f.Code != event.CodeNone {
		return req.ErrorReply(f)
	}
	names := map[string]bool{}
	for _, fence := range req.Fences {
		if topic := image.Topic(fence.Topic); topic != nil {
			names[topic.Name] = true
		}
	}

	reply := &event.EnforceFencesReply{Partitions: []int32{c.runtime.TP().Partition}}
	for _, id := range slices.Sorted(maps.Keys(c.producers.byID)) {
		if slices.ContainsFunc(c.producers.byID[id].staged, func(key stagedKey) bool { return names[key.topic] }) {
			reply.Producers = append(reply.Producers, id)
		}
	}
	if !req.ListOnly {
		c.runtime.ConfirmLeader()
	}
	return reply
}

// violatesFence reports whether topic has a fence, and a commit of p could advance the group in it.
func (g *group) violatesFence(topic *metadata.Topic, p *event.PartitionOffset, transactional bool) bool {
	if mutant.Enabled(mutant.FailbackTakesCommits) {
		return false
	}
	if !topic.IsFenced() {
		return false
	}
	stored := g.offsets.get(topic.Name, p.Partition)
	return transactional || stored == nil || !stored.belongsTo(topic) || p.Offset > stored.offset
}

// mayPrecedeTruncation reports whether the leader that has sent op may deliver records that a failback discards.
func mayPrecedeTruncation(image *metadata.Image, op *event.ShareOp) bool {
	topic, partition := image.Partition(op.TP)
	return partition != nil && (topic.IsFenced() || op.State.LeaderEpoch < partition.Truncation.Epoch)
}
