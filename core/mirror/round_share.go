package mirror

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// shareType is the type with which ListGroups reports a share group, in lower case.
const shareType = "share"

// syncShareGroup copies the start offsets of a share group. No API discloses which later records are finished, so the
// group receives those again.
func (s *groupSync) syncShareGroup(id event.GroupID) {
	r := s.round
	req := r.link.toSource(event.NoNode, &event.ShareOffsets{GroupID: id, Action: event.DescribeOffsets})
	addCall(r, req, func(reply *event.ShareOffsetsReply, failure string) {
		if failure == "" {
			failure = describe(reply.Code)
		}
		if failure != "" {
			r.unsettled = true
			r.addProblem("share group %s: cannot read its start offsets: %s", id, failure)
			return
		}
		offsets, sum := s.selectStarts(id, reply.Topics)
		r.rounds.copied[id] = sum
		if len(offsets) == 0 {
			return
		}
		due := s.recordOffsets(id, sum)
		if !due {
			return
		}
		for part := range slices.Chunk(offsets, event.MaxCopiedShareOffsets) {
			r.storeStarts(id, part)
		}
	})
}

// selectStarts returns the start offsets to copy (MI-3), and their digest.
func (s *groupSync) selectStarts(
	id event.GroupID, topics []event.ShareTopicOffsets,
) (offsets []event.CopiedShareOffset, sum uint64) {
	r := s.round
	for _, topic := range topics {
		r.manager.out.Touch(len(topic.Partitions))
		local, unset := s.copies[topic.Name], 0
		for _, source := range topic.Partitions {
			if local == nil || local.Partition(source.Partition) == nil {
				continue
			}
			if source.Start < 0 {
				unset++
				continue
			}
			checkpoint := r.checkpoints[local.TP(source.Partition)]
			if checkpoint.State == Stopped {
				continue
			}
			start, ok := offsetToCopy(source.Start, &checkpoint)
			if !ok { // Without an offset, the group would skip what is copied before a forced promotion.
				start = 0
			}
			offsets = append(offsets,
				event.CopiedShareOffset{Topic: local.ID, Partition: source.Partition, Start: start})
			sum += digest(shareType, local.ID, source.Partition, start)
		}
		if unset > 0 {
			r.addNote("share group %s has no start offset at the source in %d partition(s) of %s, so %s applies",
				id, unset, topic.Name, metadata.ShareOffsetReset)
		}
	}
	return offsets, sum
}

func (r *round) storeStarts(id event.GroupID, offsets []event.CopiedShareOffset) {
	def := &r.link.def
	req := toTarget(&event.CopyShareOffsets{
		Group: string(id), Mirror: def.Name, Revision: def.Revision, Offsets: offsets,
	})
	// A Kafka client finds the coordinator only for Kafka's own requests.
	if topic := r.manager.image.TopicNamed(metadata.OffsetsTopic); topic != nil {
		req.Broker = topic.PartitionFor(string(id)).Leader
	}
	addCall(r, req, func(reply *event.AdminReply, failure string) {
		if failure == "" {
			failure = cmp.Or(reply.Reason, describe(reply.Code))
		}
		if failure != "" {
			r.unsettled = true
			r.addProblem("share group %s: cannot store its start offsets: %s", id, failure)
			delete(r.rounds.copied, id)
		}
	})
}
