package group

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// topic resolves a topic by ID or name. It returns nil if there is none.
func (c *Coordinator) topic(t event.MetadataTopic) *metadata.Topic {
	if t.ID.IsZero() {
		return c.runtime.Image().TopicNamed(t.Name)
	}
	return c.runtime.Image().Topic(t.ID)
}

// commitOffsets stores the valid offsets of req. As in Kafka, an unknown partition takes precedence over group errors.
// If txn is set, the offsets are part of that producer's transaction.
func (c *Coordinator) commitOffsets(req *event.OffsetCommit, txn *event.Producer) *event.GroupReply {
	if g := c.groups[string(req.GroupID)]; g != nil {
		g.followRenames()
	}
	if name, ok := metadata.MirrorOfMember(req.MemberID); ok && txn == nil {
		return c.commitMirrored(name, req)
	}
	g, groupCode := c.groupForCommit(req, txn != nil)
	expiresAt := int64(-1)
	if req.RetentionMs != -1 {
		retentionMs := min(max(req.RetentionMs, 0), math.MaxInt64/2) // the limit keeps the sum from overflowing
		expiresAt = c.runtime.Date() + retentionMs
	}

	reply := &event.GroupReply{}
	for _, requested := range req.Topics {
		topic := c.topic(requested.MetadataTopic)
		for i := range requested.Partitions {
			p := &requested.Partitions[i]
			var code event.Code
			switch {
			case topic == nil && !requested.ID.IsZero():
				code = event.CodeUnknownTopicID
			case topic == nil || p.Partition < 0 || p.Partition >= topic.Count():
				code = event.CodeUnknownTopicOrPartition
			case groupCode != event.CodeNone:
				code = groupCode
			case g.violatesFence(topic, p, txn != nil):
				code = event.CodePolicyViolation
			case topic.IsFenced(): // This is no progress in the copy, so the failback's mirror may lower it.
				rewound := *p
				rewound.LeaderEpoch = mirroredEpoch
				code = g.commit(topic, &rewound, expiresAt, txn)
			default:
				code = g.commit(topic, p, expiresAt, txn)
			}
			reply.Items = append(reply.Items, code)
		}
	}

	if g != nil {
		g.dropIfUnused()
	}
	return reply
}

// maxCommitRecords limits the records of one commit to this multiple of the largest record. Each repeats the group ID,
// so they can be far larger than the request.
const maxCommitRecords = 4

// groupForCommit returns the group of req, and an error code unless the sender may commit to it (G-3). It may create
// the group, so the caller must call dropIfUnused.
func (c *Coordinator) groupForCommit(req *event.OffsetCommit, transactional bool) (*group, event.Code) {
	if req.Generation >= 0 && c.groups[string(req.GroupID)] == nil {
		if c.mayHaveMoved(req.Generation) {
			return nil, event.CodeUnknownMemberID
		}
		if req.KnowsEpochs {
			return nil, event.CodeGroupIDNotFound
		}
		return nil, event.CodeIllegalGeneration
	}

	size := 0
	for _, topic := range req.Topics {
		size += len(topic.Partitions) * (len(req.GroupID) + len(topic.Name) + fixedFields)
	}
	if size > maxCommitRecords*c.runtime.MaxRecord() {
		return nil, event.CodeInvalidCommitOffsetSize
	}

	g, code := c.findOrCreate(req.GroupID)
	if g == nil {
		return nil, code
	}
	if mutant.Enabled(mutant.GroupCommitUnfenced) {
		return g, event.CodeNone
	}
	// A producer from before KIP-447 does not name its consumer, so it cannot be fenced.
	namesNoMember := req.Generation < 0 && req.Member == event.Member{}
	if transactional && namesNoMember {
		return g, event.CodeNone
	}
	return g, g.membership.checkCommit(req, transactional)
}

// commit writes and applies one offset. expiresAt and txn are as for offsetAttrs and commitOffsets.
func (g *group) commit(
	topic *metadata.Topic, p *event.PartitionOffset, expiresAt int64, txn *event.Producer,
) event.Code {
	if !g.exists() {
		invariant.Violated("G-13: an offset is committed to group %q after it was deleted", g.id)
	}

	c := g.coordinator

	if !c.cfg.allowsMetadata(p.Metadata) {
		return event.CodeOffsetMetadataTooLarge
	}
	o := offset{partition: p.Partition, leaderEpoch: p.LeaderEpoch, offset: p.Offset, committedAt: g.runtime.Date()}
	attrs := offsetAttrs{topicID: topic.ID, metadata: p.Metadata, expiresAt: expiresAt}

	key := appendOffsetKey(c.buf[:0], g.id, topic.Name, p.Partition)
	c.buf = appendOffsetValue(key, &o, &attrs)
	value := c.buf[len(key):]
	if len(key)+len(value) > g.runtime.MaxRecord() {
		return event.CodeInvalidCommitOffsetSize
	}
	reserved := g.reserveOffset(topic.Name, p.Partition, &attrs, txn != nil)
	if !reserved {
		return event.CodePolicyViolation
	}

	if mutant.Enabled(mutant.GroupCommitUnwritten) {
		g.offsets.put(topic.Name, o, attrs)
		return event.CodeNone
	}
	g.storeOffset(key, value, txn)
	g.putOffset(topic.Name, o, attrs, txn)
	return event.CodeNone
}

// storeOffset writes an offset record, as part of a transaction if txn is set.
func (g *group) storeOffset(key, value []byte, txn *event.Producer) {
	if txn != nil {
		g.runtime.WriteTxn(*txn, &g.charged, key, value)
	} else {
		g.write(key, value)
	}
}

// fetchOffsets reads offsets. Those of deleted topics are hidden, and removed by the first expiry pass after a purge.
func (c *Coordinator) fetchOffsets(req *event.OffsetFetch) *event.OffsetFetchReply {
	var table offsetTable // an unknown group has no offsets, which is not an error
	if g := c.groups[string(req.GroupID)]; g != nil {
		if incremental, ok := g.membership.(incrementalProtocol); ok {
			if code := incremental.checkFetch(req); code != event.CodeNone {
				return &event.OffsetFetchReply{Code: code}
			}
		}
		g.followRenames()
		table = g.offsets
	}
	if req.All {
		return &event.OffsetFetchReply{Topics: c.allOffsets(table)}
	}

	reply := &event.OffsetFetchReply{Topics: make([]event.TopicOffsets, len(req.Topics))}
	for i, requested := range req.Topics {
		if c.isRestoring(requested.MetadataTopic) {
			return &event.OffsetFetchReply{Code: event.CodeCoordinatorLoadInProgress}
		}
		topic := c.topic(requested.MetadataTopic)
		results := make([]event.PartitionOffset, len(requested.Partitions))
		for j, partition := range requested.Partitions {
			results[j] = event.PartitionOffset{Partition: partition, LeaderEpoch: -1, Offset: -1}
			if topic != nil {
				if o := table.get(topic.Name, partition); o != nil && o.belongsTo(topic) {
					results[j] = o.describe()
				}
			} else if !requested.ID.IsZero() {
				results[j].Code = event.CodeUnknownTopicID
			}
		}
		reply.Topics[i] = event.TopicOffsets{MetadataTopic: requested.MetadataTopic, Partitions: results}
	}
	return reply
}

// allOffsets returns the offsets in table whose topics exist.
func (c *Coordinator) allOffsets(table offsetTable) (topics []event.TopicOffsets) {
	for _, entry := range table {
		topic := c.runtime.Image().TopicNamed(entry.name)
		results := make([]event.PartitionOffset, 0, len(entry.offsets))
		for i := range entry.offsets {
			if o := &entry.offsets[i]; o.belongsTo(topic) {
				results = append(results, o.describe())
			}
		}
		if len(results) > 0 {
			topics = append(topics, event.TopicOffsets{
				MetadataTopic: event.MetadataTopic{Name: entry.name, ID: topic.ID}, Partitions: results,
			})
		}
	}
	return topics
}

// deleteOffsets serves OffsetDelete, which may not remove the offsets of a topic that a member consumes (KIP-496).
func (c *Coordinator) deleteOffsets(req *event.OffsetDelete) *event.GroupReply {
	g, code := c.find(req.GroupID, event.CodeGroupIDNotFound)
	if g == nil {
		return &event.GroupReply{Code: code}
	}
	if _, isShare := g.membership.(*shareGroup); isShare { // as in Kafka; DeleteShareGroupOffsets is for such a group
		return &event.GroupReply{Code: event.CodeGroupIDNotFound}
	}
	protocolType := g.membership.listing().ProtocolType
	if !g.membership.empty() && protocolType != consumerProtocolType && protocolType != streamsProtocolType {
		return &event.GroupReply{Code: event.CodeNonEmptyGroup}
	}

	g.followRenames()
	subscribed, known := g.membership.subscriptions()
	reply, deleted := &event.GroupReply{}, false
	for _, requested := range req.Topics {
		topic := c.topic(requested.MetadataTopic)
		for _, partition := range requested.Partitions {
			code := event.CodeNone
			switch {
			case topic == nil || topic.Partition(partition) == nil:
				code = event.CodeUnknownTopicOrPartition
			case !known || subscribed[topic.Name]:
				code = event.CodeGroupSubscribedToTopic
			default:
				removed := g.offsets.remove(topic.Name, partition)
				if removed || g.staged.has(topic.Name, partition) {
					g.writeOffsetTombstone(topic.Name, partition)
					deleted = true
				}
			}
			reply.Items = append(reply.Items, code)
		}
	}
	if deleted {
		c.runtime.RequestErasure()
	}
	return reply
}

// deleteOffsetsIf deletes the offsets for which match returns true.
func (g *group) deleteOffsetsIf(match func(topic string, o *offset) bool) {
	for i := range g.offsets {
		entry := &g.offsets[i]
		kept := entry.offsets[:0]
		for j := range entry.offsets {
			o := &entry.offsets[j]
			if match(entry.name, o) {
				entry.bytes -= o.attrs.footprint()
				g.writeOffsetTombstone(entry.name, o.partition)
			} else {
				kept = append(kept, *o)
			}
		}
		clear(entry.offsets[len(kept):])
		entry.offsets = kept
		entry.checkBytes()
	}
	g.offsets = slices.DeleteFunc(g.offsets, func(entry topicOffsets) bool { return len(entry.offsets) == 0 })
}

// writeOffsetTombstone deletes the stored offset of a partition. It also drops the partition's staged offsets, because
// compaction will remove their records.
func (g *group) writeOffsetTombstone(topic string, partition int32) {
	c := g.coordinator
	c.buf = appendOffsetKey(c.buf[:0], g.id, topic, partition)
	g.runtime.Write(c.buf, nil)
	g.staged.set(topic, partition, nil)
}
