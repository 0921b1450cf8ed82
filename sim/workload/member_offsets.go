package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func allPartitions() (list []int32) {
	for p := range int32(fault.GroupPartitions) {
		list = append(list, p)
	}
	return list
}

// commit commits one of the partitions of as. The offset's metadata is do.
func (g *member) commit(c *Client, m Moment, do string, as MemberState) {
	op := g.record(c, m, do, as, as.Owned[c.next%len(as.Owned)])
	op.Offset = int64(m.Event)
	req := &kmsg.OffsetCommitRequest{
		Version: 9, Group: c.spec.Group, MemberID: as.ID, InstanceID: g.instance, Generation: as.Generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: c.topics[0].Name,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Partition: op.Partition, Offset: op.Offset, Metadata: &do},
			},
		}},
	}
	if do == DoBriefCommit {
		req.Version, req.RetentionTimeMillis = 4, BriefRetentionMs
	}
	callGroup(g, c, m, req, func(m Moment, r *kmsg.OffsetCommitResponse) {
		switch code := r.Topics[0].Partitions[0].ErrorCode; event.Code(code) {
		case event.CodeNone, event.CodeUnknownMemberID, event.CodeIllegalGeneration, event.CodeStaleMemberEpoch,
			event.CodeRebalanceInProgress, event.CodeUnknownTopicOrPartition, event.CodeFencedInstanceID,
			event.CodeGroupIDNotFound:
			op.Return, op.Rejected = m.Event, code != 0
		default:
			g.succeeded(c, code)
		}
	})
}

func (g *member) deleteGroup(c *Client, m Moment) {
	first := len(g.history)
	for _, p := range allPartitions() {
		g.record(c, m, DoDeleteGroup, MemberState{}, p)
	}
	req := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{c.spec.Group}}
	callGroup(g, c, m, req, func(m Moment, r *kmsg.DeleteGroupsResponse) {
		if code := r.Groups[0].ErrorCode; event.Code(code) == event.CodeGroupIDNotFound || g.succeeded(c, code) {
			for i := first; i < len(g.history); i++ {
				g.history[i].Return, g.history[i].Rejected = m.Event, code != 0
			}
		}
	})
}

func (g *member) fetchOffsets(c *Client, sent Moment) {
	t := kmsg.OffsetFetchRequestTopic{Topic: c.topics[0].Name, Partitions: allPartitions()}
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: c.spec.Group, Topics: []kmsg.OffsetFetchRequestTopic{t}}
	req.RequireStable = sent.Event%2 == 0
	callGroup(g, c, sent, req, func(m Moment, r *kmsg.OffsetFetchResponse) {
		if !g.succeeded(c, r.ErrorCode) {
			return
		}
		brief := false
		for _, p := range r.Topics[0].Partitions {
			op := g.record(c, sent, DoFetchOffsets, MemberState{}, p.Partition)
			op.Offset, op.Return, op.Stable = p.Offset, m.Event, req.RequireStable
			brief = brief || p.Metadata != nil && *p.Metadata == DoBriefCommit
		}
		g.mustRead = g.mustRead && g.awaitsExpiry && brief
	})
}
