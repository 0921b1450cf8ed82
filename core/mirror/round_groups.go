package mirror

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// recommitInterval is how often unchanged offsets are committed again, so that they do not expire.
const recommitInterval = 60 * event.Second

// listGroups is the step that asks every source broker for its groups, and one of them for the configs.
func (r *round) listGroups() {
	r.listConfigs()
	if r.link.def.Groups == "" {
		return
	}
	for _, broker := range r.source.Brokers {
		req := r.link.toSource(broker.Node, &event.ListGroups{})
		addCall(r, req, func(reply *event.ListGroupsReply, failure string) {
			r.onGroupsListed(broker.Node, reply, failure)
		})
	}
}

// onGroupsListed does not abort the round after an error, so that the groups of the other brokers are still copied.
func (r *round) onGroupsListed(broker event.NodeID, reply *event.ListGroupsReply, failure string) {
	if failure == "" {
		failure = describe(reply.Code)
	}
	if failure != "" {
		r.unsettled = true
		r.addProblem("cannot list the groups of source broker %d: %s", broker, failure)
		return
	}

	for _, group := range reply.Groups {
		holdsCheckpoints := strings.HasPrefix(group.ID, metadata.MirrorGroupPrefix)
		if holdsCheckpoints || !r.rounds.selectsGroup(group.ID) {
			continue
		}
		r.groupTypes[event.GroupID(group.ID)] = strings.ToLower(group.Type)
		r.groups = append(r.groups, event.GroupID(group.ID))
	}
}

// groupSync is the state of the step syncGroups.
type groupSync struct {
	round        *round
	copies       map[string]*metadata.Topic // the mirrored topics in this cluster, by name
	commitAll    bool                       // even unchanged offsets are committed
	copiedBefore map[event.GroupID]uint64   // rounds.copied, as the last round left it
	activeBefore map[event.GroupID]bool     // rounds.active, as the last round left it
}

// syncGroups is the step that copies the offsets of each group.
func (r *round) syncGroups() {
	l, rs, now := r.link, r.rounds, r.manager.now
	step := &groupSync{
		round:        r,
		copies:       map[string]*metadata.Topic{},
		commitAll:    l.promoting() || now >= rs.allCopiedAt+recommitInterval,
		copiedBefore: rs.copied,
		activeBefore: rs.active,
	}
	for _, topic := range r.topics {
		step.copies[topic.Name] = r.copyOf(topic)
	}

	// New maps forget the groups that the source no longer has.
	rs.copied = map[event.GroupID]uint64{}
	rs.active = map[event.GroupID]bool{}
	if step.commitAll {
		rs.allCopiedAt = now
	}

	// The source hides groups that the user may not describe. The operator must learn of that before the promotion.
	if l.def.Groups != "" && len(r.groups) == 0 && !r.unsettled {
		r.addNote("no consumer group that the mirror's user may describe matches %s", l.def.Groups)
	}

	slices.Sort(r.groups)
	r.groups = slices.Compact(r.groups) // Two brokers list a group while its coordinator moves.
	if l.promoting() && l.def.Groups != "" {
		r.checkGroupsListed()
	}
	rs.withOffsets = nil
	for _, id := range r.groups {
		if r.groupTypes[id] == shareType {
			step.syncShareGroup(id)
			continue
		}
		req := &event.OffsetFetch{GroupID: id, All: true, RequireStable: l.promoting()}
		addCall(r, l.toSource(event.NoNode, req), func(reply *event.OffsetFetchReply, failure string) {
			step.onOffsets(id, reply, failure)
		})
	}
}

// checkGroupsListed delays the promotion if the list of groups may be incomplete. No broker lists a group that has no
// coordinator, and none reports an error for it.
func (r *round) checkGroupsListed() {
	if mutant.Enabled(mutant.MirrorTrustsGroupList) {
		return
	}
	for i := range r.source.Topics {
		topic := &r.source.Topics[i]
		if topic.Name != metadata.OffsetsTopic {
			continue
		}
		for _, p := range topic.Partitions {
			if p.Leader.Node < 0 {
				r.delayPromotion("%s-%d has no leader at the source", topic.Name, p.Partition)
			}
		}
	}

	// The metadata may be out of date, or hide that topic from the mirror's user.
	for _, id := range r.rounds.withOffsets {
		if _, listed := slices.BinarySearch(r.groups, id); !listed {
			r.delayPromotion("group %.255s has just been deleted at the source, or its coordinator is moving", id)
		}
	}
}

// onOffsets commits the offsets that a group has at the source, unless this cluster already has them.
func (s *groupSync) onOffsets(id event.GroupID, reply *event.OffsetFetchReply, failure string) {
	r := s.round
	if failure == "" {
		failure = describe(reply.Code)
	}
	if failure != "" {
		r.unsettled = true
		r.addProblem("group %s: cannot read its offsets: %s", id, failure)
		return
	}

	commit, sum := s.buildCommit(id, reply.Topics)
	r.rounds.copied[id] = sum
	if len(commit.Topics) == 0 {
		return
	}
	due := s.recordOffsets(id, sum)
	if due {
		addCall(r, toTarget(commit), func(reply *event.GroupReply, failure string) {
			r.onGroupCommitted(id, reply, failure)
		})
	}
}

// recordOffsets notes that a group has offsets with the given digest, and reports whether they must be stored.
func (s *groupSync) recordOffsets(id event.GroupID, sum uint64) (due bool) {
	r := s.round
	r.rounds.withOffsets = append(r.rounds.withOffsets, id)
	moved := sum != s.copiedBefore[id]
	if moved {
		r.movedGroup = id
	}
	return moved || s.commitAll || s.activeBefore[id]
}

// buildCommit returns the commit for a group's offsets in the mirrored topics, and its digest.
func (s *groupSync) buildCommit(id event.GroupID, topics []event.TopicOffsets) (*event.OffsetCommit, uint64) {
	r := s.round
	commit := r.link.newCommit(id)
	sum := uint64(0)
	for _, offsets := range topics {
		r.manager.out.Touch(len(offsets.Partitions))
		local := s.copies[offsets.Name]
		if local == nil {
			continue
		}
		for _, source := range offsets.Partitions {
			if source.Code != event.CodeNone {
				r.addProblem("group %s: cannot read its offset in %s-%d: %s",
					id, local.Name, source.Partition, describe(source.Code))
				continue
			}
			checkpoint := r.checkpoints[event.TP{Topic: local.ID, Partition: source.Partition}]
			offset, ok := offsetToCopy(source.Offset, &checkpoint)
			if !ok {
				continue
			}
			text := metadataToCopy(&source, offset)
			addOffset(commit, local.Name, source.Partition, offset, text)
			sum += digest(local.ID, source.Partition, offset, text)
		}
	}
	return commit, sum
}

// offsetToCopy returns what to commit here for a group's offset at the source, if anything (MI-3).
func offsetToCopy(source int64, c *Checkpoint) (offset int64, ok bool) {
	offset = min(source, c.End)
	if mutant.Enabled(mutant.MirrorOffsetsUnclamped) {
		offset = source
	}
	// Until the first offset of the copy is fixed, c.End is not a position in the source's log.
	hasPosition := source == 0 || source > 0 && c.Started
	return offset, hasPosition && c.State != Stopped
}

// metadataToCopy returns the metadata to commit with offset, the copy of source (MI-3). Metadata can be relative to its
// offset: a consumer that lists there which later records it has finished would skip others after a change.
func metadataToCopy(source *event.PartitionOffset, offset int64) string {
	if mutant.Enabled(mutant.MirrorKeepsMetadata) {
		return source.Metadata
	}
	if offset != source.Offset {
		return ""
	}
	return source.Metadata
}

func (r *round) onGroupCommitted(id event.GroupID, reply *event.GroupReply, failure string) {
	hasMembers := false
	if failure == "" {
		hasMembers = slices.Contains(reply.Items, event.CodeGroupSubscribedToTopic)
		failure = describe(firstCommitError(reply.Items))
	}

	switch {
	case failure != "":
		r.unsettled = true
		r.addProblem("group %s: cannot commit its offsets: %s", id, failure)
		delete(r.rounds.copied, id)
	case hasMembers:
		r.addNote("group %s has members in this cluster, so it keeps its own offsets", id)
		r.rounds.active[id] = true
	}
}

// firstCommitError returns the first error other than the refusal of a group that has members here, or CodeNone.
func firstCommitError(codes []event.Code) event.Code {
	for _, code := range codes {
		if code != event.CodeNone && code != event.CodeGroupSubscribedToTopic {
			return code
		}
	}
	return event.CodeNone
}
