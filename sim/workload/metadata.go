package workload

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// metadata refreshes the topic IDs, partition counts and leaders that a role needs. It does not wait for topics that
// the plan deletes, since they may already be gone.
type metadata struct {
	refreshing bool
	refreshAt  event.Time
	stale      bool       // the cached metadata may be out of date
	retryAt    event.Time // when to retry an unreachable leader
}

func (md *metadata) needsRefresh(c *Client) bool {
	missing := md.stale
	for i := range c.topics {
		missing = missing || !c.topics[i].known && !c.topics[i].ToDelete
	}
	return missing
}

// ensureFresh reports whether the cached metadata is usable, and starts a refresh if it is not.
func (md *metadata) ensureFresh(c *Client, m Moment) bool {
	if !md.needsRefresh(c) {
		return true
	}
	if !md.refreshing && m.Now >= md.refreshAt {
		md.refresh(c, m)
	}
	return false
}

// hasLeader reports whether op's partition exists and has a leader. If only its topic is known, it marks the metadata
// stale.
func (md *metadata) hasLeader(c *Client, op *fault.Op) bool {
	t := &c.topics[op.Topic]
	if !t.known || op.Partition < t.count && c.leader(t, op.Partition) != noLeader {
		return t.known
	}
	md.stale = true
	return false
}

// deadline returns when to call ensureFresh again if no event occurs first.
func (md *metadata) deadline() event.Time {
	if md.refreshing {
		return event.Never
	}
	return md.refreshAt
}

func (md *metadata) refresh(c *Client, m Moment) {
	md.refreshing = true
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 12, slices.Grow(req.Topics, len(c.topics))
	for i := range c.topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &c.topics[i].Name
		req.Topics = append(req.Topics, t)
	}
	c.call(m, req, func(m Moment, response kmsg.Response) {
		md.refreshing = false
		md.refreshAt = c.retryTime(m)
		resp, ok := response.(*kmsg.MetadataResponse)
		if !ok {
			return
		}
		md.stale = false
		for i := range resp.Topics {
			t := &resp.Topics[i]
			for j := range c.topics {
				if t.Topic != nil && *t.Topic == c.topics[j].Name && t.ErrorCode == 0 &&
					!c.topics[j].recreated(t.TopicID) {
					c.topics[j].id, c.topics[j].known, c.topics[j].count = t.TopicID, true, int32(len(t.Partitions))
					c.topics[j].leaders = leadersOf(t.Partitions, len(c.conns))
					c.topics[j].epochs = epochsOf(t.Partitions)
				}
			}
		}
	})
}

// recreated reports whether the topic's name now has a different ID. The client keeps the original ID, so that its
// history stays about one topic.
func (t *topic) recreated(id [16]byte) bool { return t.known && t.id != id }

// leadersOf returns the leader of each partition, or nil for a single broker. Broker IDs equal node indexes.
func leadersOf(partitions []kmsg.MetadataResponseTopicPartition, brokers int) []int {
	if brokers == 1 {
		return nil
	}
	led := make([]int, len(partitions))
	for i := range partitions {
		led[i] = noLeader
	}
	for i := range partitions {
		if p := &partitions[i]; int(p.Partition) < len(led) && p.Leader >= 0 && int(p.Leader) < brokers {
			led[p.Partition] = int(p.Leader)
		}
	}
	return led
}

func epochsOf(partitions []kmsg.MetadataResponseTopicPartition) []int32 {
	epochs := make([]int32, len(partitions))
	for i := range partitions {
		epochs[i] = partitions[i].LeaderEpoch
	}
	return epochs
}
