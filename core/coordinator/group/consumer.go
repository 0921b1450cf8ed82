package group

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// consumerGroup is the membership of a KIP-848 group.
type consumerGroup struct {
	incrementalGroup
	regexes regexMatcher
}

func newConsumerGroup(base *group) *consumerGroup {
	g := &consumerGroup{}
	g.incrementalGroup = newIncrementalGroup(base, g, &base.coordinator.cfg.consumer)
	return g
}

func (g *consumerGroup) erase() {
	g.runtime.Cancel(&g.regexes.timer)
	g.incrementalGroup.erase()
}

func (g *consumerGroup) afterRemoval() { g.downgradeIfAllClassic() }

func (g *consumerGroup) heldSince(m *consumerMember, topic *metadata.Topic, partition int32) (epoch int32, held bool) {
	epoch, held = m.since[topic.TP(partition)]
	return epoch, held
}

func (c *Coordinator) describeConsumerGroup(req *event.DescribeConsumerGroup) *event.DescribeConsumerGroupReply {
	g, rejection := findAs[*consumerGroup](c, req.GroupID, "consumer")
	if req.GroupID == "" {
		rejection = event.Failure{Code: event.CodeInvalidGroupID}
	}
	if g == nil {
		return &event.DescribeConsumerGroupReply{Failure: rejection}
	}

	image := c.runtime.Image()
	members := g.sortedMembers()
	reply := &event.DescribeConsumerGroupReply{
		State: g.listing().State, Assignor: g.selectAssignor(members), Epoch: g.epoch,
		AssignmentEpoch: g.assignmentEpoch,
	}
	for _, m := range members {
		owned := newPartitions(slices.Concat(m.assigned, m.revoking))
		reply.Members = append(reply.Members, event.ConsumerMember{
			Member: m.Member, Client: m.client, Epoch: m.epoch, Rack: m.rack, Regex: m.regex, Topics: m.topics,
			Assignment: owned.named(image), Target: m.target.named(image), Classic: m.classic(),
		})
	}
	return reply
}
