package group

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// topic resolves a topic by ID or name. It returns nil if there is none.
func (c *Coordinator) topic(t event.MetadataTopic) *metadata.Topic {
	if t.ID.IsZero() {
		return c.rt.Image().TopicNamed(t.Name)
	}
	return c.rt.Image().Topic(t.ID)
}

// commitOffsets stores the valid offsets of req. As in Kafka, an unknown partition takes precedence over group errors.
// If txn is set, the offsets are part of that producer's transaction.
func (c *Coordinator) commitOffsets(req *event.OffsetCommit, txn *event.Producer) *event.GroupReply {
	if name, ok := metadata.MirrorOfMember(req.MemberID); ok && txn == nil {
		return c.commitMirrored(name, req)
	}
	g, groupCode := c.groupForCommit(req, txn != nil)
	expiresAt := int64(-1)
	if req.RetentionMs != -1 {
		expiresAt = c.rt.Wall() + min(max(req.RetentionMs, 0), math.MaxInt64/2)
	}
	reply := &event.GroupReply{}
	for _, t := range req.Topics {
		topic := c.topic(t.MetadataTopic)
		for i := range t.Partitions {
			p, code := &t.Partitions[i], groupCode
			switch {
			case topic == nil && !t.ID.IsZero():
				code = event.CodeUnknownTopicID
			case topic == nil || p.Partition < 0 || p.Partition >= topic.Count():
				code = event.CodeUnknownTopicOrPartition
			case code == event.CodeNone:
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

// groupForCommit returns the group of req and whether the sender may commit to it (G-3).
func (c *Coordinator) groupForCommit(req *event.OffsetCommit, transactional bool) (*group, event.Code) {
	if req.Generation >= 0 && c.groups[string(req.GroupID)] == nil {
		if req.KnowsEpochs {
			return nil, event.CodeGroupIDNotFound
		}
		return nil, event.CodeIllegalGeneration
	}
	size := 0
	for _, t := range req.Topics {
		size += len(t.Partitions) * (len(req.GroupID) + len(t.Name) + fixedFields)
	}
	if size > maxCommitRecords*c.rt.MaxRecord() {
		return nil, event.CodeInvalidCommitOffsetSize
	}
	g, code := c.findOrCreate(req.GroupID)
	if g == nil {
		return nil, code
	}
	if mutant.Enabled(mutant.GroupCommitUnfenced) {
		return g, event.CodeNone
	}
	if transactional && req.Generation < 0 && req.Member == (event.Member{}) { // a producer from before KIP-447
		return g, event.CodeNone
	}
	return g, g.membership.checkCommit(req, transactional)
}

func (g *group) commit(
	topic *metadata.Topic, p *event.PartitionOffset, expiresAt int64, txn *event.Producer,
) event.Code {
	if !g.cfg.allowsMetadata(p.Metadata) {
		return event.CodeOffsetMetadataTooLarge
	}
	o := offset{partition: p.Partition, leaderEpoch: p.LeaderEpoch, offset: p.Offset, committedAt: g.rt.Wall()}
	attrs := offsetAttrs{topicID: topic.ID, metadata: p.Metadata, expiresAt: expiresAt}
	key := appendOffsetKey(g.buf[:0], g.id, topic.Name, p.Partition)
	g.buf = appendOffsetValue(key, &o, &attrs)
	if len(g.buf) > g.rt.MaxRecord() {
		return event.CodeInvalidCommitOffsetSize
	}
	if !g.reserveOffset(topic.Name, p.Partition, &attrs, txn != nil) {
		return event.CodePolicyViolation
	}
	if mutant.Enabled(mutant.GroupCommitUnwritten) {
		g.offsets.put(topic.Name, o, attrs)
		return event.CodeNone
	}
	if txn != nil {
		g.rt.WriteTxn(*txn, key, g.buf[len(key):])
	} else {
		g.rt.Write(key, g.buf[len(key):])
	}
	g.putOffset(topic.Name, o, attrs, txn)
	return event.CodeNone
}

// fetchOffsets reads offsets. Those of deleted topics are hidden until the next expiry pass removes them.
func (c *Coordinator) fetchOffsets(req *event.OffsetFetch) *event.OffsetFetchReply {
	var table offsetTable
	if g := c.groups[string(req.GroupID)]; g != nil {
		if cg, ok := g.membership.(*consumerGroup); ok {
			if code := cg.checkFetch(req); code != event.CodeNone {
				return &event.OffsetFetchReply{Code: code}
			}
		}
		table = g.offsets
	}
	if req.All {
		return &event.OffsetFetchReply{Topics: c.allOffsets(table)}
	}
	reply := &event.OffsetFetchReply{Topics: make([]event.TopicOffsets, len(req.Topics))}
	for i, t := range req.Topics {
		topic, results := c.topic(t.MetadataTopic), make([]event.PartitionOffset, len(t.Partitions))
		for j, p := range t.Partitions {
			results[j] = event.PartitionOffset{Partition: p, LeaderEpoch: -1, Offset: -1}
			if topic != nil {
				if o := table.get(topic.Name, p); o != nil && o.belongsTo(topic) {
					results[j] = o.describe()
				}
			} else if !t.ID.IsZero() {
				results[j].Code = event.CodeUnknownTopicID
			}
		}
		reply.Topics[i] = event.TopicOffsets{MetadataTopic: t.MetadataTopic, Partitions: results}
	}
	return reply
}

func (c *Coordinator) allOffsets(table offsetTable) (topics []event.TopicOffsets) {
	for _, t := range table {
		topic, results := c.rt.Image().TopicNamed(t.name), make([]event.PartitionOffset, 0, len(t.offsets))
		for i := range t.offsets {
			if o := &t.offsets[i]; o.belongsTo(topic) {
				results = append(results, o.describe())
			}
		}
		if len(results) > 0 {
			topics = append(topics, event.TopicOffsets{
				MetadataTopic: event.MetadataTopic{Name: t.name, ID: topic.ID}, Partitions: results,
			})
		}
	}
	return topics
}

func (c *Coordinator) deleteOffsets(req *event.OffsetDelete) *event.GroupReply {
	g, code := c.find(req.GroupID, event.CodeGroupIDNotFound)
	if g == nil {
		return &event.GroupReply{Code: code}
	}
	if !g.membership.empty() && g.membership.listing().ProtocolType != consumerProtocolType {
		return &event.GroupReply{Code: event.CodeNonEmptyGroup}
	}
	subscribed, known := g.membership.subscriptions()
	reply := &event.GroupReply{}
	for _, t := range req.Topics {
		topic := c.topic(t.MetadataTopic)
		for _, p := range t.Partitions {
			code := event.CodeNone
			switch {
			case topic == nil || topic.Partition(p) == nil:
				code = event.CodeUnknownTopicOrPartition
			case !known || subscribed[topic.Name]:
				code = event.CodeGroupSubscribedToTopic
			case g.offsets.remove(topic.Name, p) || g.staged.has(topic.Name, p):
				g.writeOffsetTombstone(topic.Name, p)
			}
			reply.Items = append(reply.Items, code)
		}
	}
	return reply
}

// deleteOffsetsIf deletes the offsets for which match returns true.
func (g *group) deleteOffsetsIf(match func(topic string, o *offset) bool) {
	for i := range g.offsets {
		t := &g.offsets[i]
		kept := t.offsets[:0]
		for j := range t.offsets {
			if o := &t.offsets[j]; match(t.name, o) {
				t.bytes -= o.footprint()
				g.writeOffsetTombstone(t.name, o.partition)
			} else {
				kept = append(kept, *o)
			}
		}
		clear(t.offsets[len(kept):])
		t.offsets = kept
	}
	g.offsets = slices.DeleteFunc(g.offsets, func(t topicOffsets) bool { return len(t.offsets) == 0 })
}

func (g *group) writeOffsetTombstone(topic string, partition int32) {
	g.buf = appendOffsetKey(g.buf[:0], g.id, topic, partition)
	g.rt.Write(g.buf, nil)
	g.staged.set(topic, partition, nil)
}
