package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

func allPartitions() []int32 { return fault.UpTo[int32](fault.GroupPartitions) }

// commit commits one of the partitions of as. The offset's metadata is do.
func (g *member) commit(do string, as MemberState) {
	op := g.record(g.now, do, as, as.Owned[g.c.next%len(as.Owned)])
	op.Offset = int64(g.now.Event)
	req := &kmsg.OffsetCommitRequest{
		Version: 9, Group: g.c.spec.Group, MemberID: as.ID, InstanceID: g.instance, Generation: as.Generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: g.c.topics[0].Name,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Partition: op.Partition, Offset: op.Offset, Metadata: &do},
			},
		}},
	}
	if do == DoBriefCommit {
		req.Version, req.RetentionTimeMillis = 4, BriefRetentionMs
	}
	r, ok := g.call(req).(*kmsg.OffsetCommitResponse)
	if !ok {
		return
	}
	switch code := r.Topics[0].Partitions[0].ErrorCode; event.Code(code) {
	case event.CodeNone, event.CodeUnknownMemberID, event.CodeIllegalGeneration, event.CodeStaleMemberEpoch,
		event.CodeRebalanceInProgress, event.CodeUnknownTopicOrPartition, event.CodeFencedInstanceID,
		event.CodeGroupIDNotFound:
		op.Return, op.Rejected = g.now.Event, code != 0
	default:
		g.succeeded(code)
	}
}

func (g *member) deleteGroup() {
	first := len(g.history)
	for _, p := range allPartitions() {
		g.record(g.now, DoDeleteGroup, MemberState{}, p)
	}
	req := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{g.c.spec.Group}}
	if r, ok := g.call(req).(*kmsg.DeleteGroupsResponse); ok {
		if code := r.Groups[0].ErrorCode; event.Code(code) == event.CodeGroupIDNotFound || g.succeeded(code) {
			for i := first; i < len(g.history); i++ {
				g.history[i].Return, g.history[i].Rejected = g.now.Event, code != 0
			}
		}
	}
}

func (g *member) fetchOffsets() {
	sent := g.now
	t := kmsg.OffsetFetchRequestTopic{Topic: g.c.topics[0].Name, Partitions: allPartitions()}
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: g.c.spec.Group, Topics: []kmsg.OffsetFetchRequestTopic{t}}
	req.RequireStable = sent.Event%2 == 0
	r, ok := g.call(req).(*kmsg.OffsetFetchResponse)
	if !ok || !g.succeeded(r.ErrorCode) {
		return
	}
	brief := false
	for _, p := range r.Topics[0].Partitions {
		op := g.record(sent, DoFetchOffsets, MemberState{}, p.Partition)
		op.Offset, op.Return, op.Stable = p.Offset, g.now.Event, req.RequireStable
		brief = brief || p.Metadata != nil && *p.Metadata == DoBriefCommit
	}
	g.mustRead = g.mustRead && g.awaitsExpiry && brief
}
