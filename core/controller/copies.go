package controller

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// This file chooses the topic IDs and leader epochs of copies (docs/internals/design/recovery.md#cutover).

const (
	// epochClockStart is the start of 2026 in Unix seconds. A copy's epochs are at least the seconds since then.
	epochClockStart = 1_767_225_600
	// unseenElections is how many epochs a source that is ahead of that clock may have added without the copy knowing.
	unseenElections = 100
	// These limits keep a wrong clock or a wrong source from using up the epochs.
	maxClockEpoch   = 1 << 30
	maxForeignEpoch = 3 << 29
)

// epochAfter returns a leader epoch above those that clients can know from a source, whose highest known one is given.
func (c *Controller) epochAfter(source int32) int32 {
	clock := min(max(c.cfg.Wall()/1000-epochClockStart, 1), maxClockEpoch)
	return max(int32(clock), min(source, maxForeignEpoch-unseenElections)+unseenElections)
}

// promotionEpoch returns the leader epoch that the promotion of t starts. source is event.MirrorStatus.SourceEpoch.
func (c *Controller) promotionEpoch(im *metadata.Image, t *metadata.Topic, source int32) int32 {
	if mutant.Enabled(mutant.PromotionKeepsEpoch) {
		return 0
	}
	origin, _ := im.Origin(t.Name)
	epoch := c.epochAfter(max(source, origin.SourceEpoch))
	for p := range t.Partitions() {
		epoch = max(epoch, p.LeaderEpoch+1)
	}
	return epoch
}

// mirrorPromotion returns the record that promotes m with all its topics.
func (c *Controller) mirrorPromotion(im *metadata.Image, m *metadata.Mirror) metadata.Record {
	record := reviseMirror(im, m, metadata.MirrorPromoted)
	for t := range im.StoredTopics() {
		if origin, role := im.Origin(t.Name); role == event.Mirrored && origin.Mirror == m.Name {
			record.Promotion = max(record.Promotion, c.promotionEpoch(im, t, m.Status.SourceEpoch))
		}
	}
	return record
}

// topicPromotion returns the record that promotes t without the rest of its mirror.
func (c *Controller) topicPromotion(im *metadata.Image, t *metadata.Topic) metadata.Record {
	origin, _ := im.Origin(t.Name)
	m, _ := im.Mirror(origin.Mirror)
	origin.MirrorID = 0
	return &metadata.OriginRecord{Topic: t.ID, Origin: origin, Promotion: c.promotionEpoch(im, t, m.Status.SourceEpoch)}
}

// copyOrigin returns the origin record of a new copy, for which the random ID fresh has been drawn. The copy takes its
// source's ID if it can. It then uses fresh in remote storage, where a take-over may have left the source's objects.
func (c *Controller) copyOrigin(
	im *metadata.Image, req *event.CreateMirrorTopic, fresh event.UUID,
) *metadata.OriginRecord {
	id, epoch := req.Origin.Topic, c.epochAfter(req.Origin.SourceEpoch)
	record := &metadata.OriginRecord{
		Topic: fresh, Origin: req.Origin, Copy: event.CopyState{FirstEpoch: epoch, MinEpoch: epoch},
	}
	// A snapshot from before commit 1e2a1d89 does not tell which IDs have been removed.
	used := im.MayHaveUsed(id) || req.Origin.SourceCluster() == im.ClusterID()
	if !used && !req.Renamed && !id.IsZero() && !metadata.ReservedID(id) {
		record.Topic = id
		record.Copy.RemoteID = fresh
	}
	return record
}

// asCopy rewrites the records that create a topic for the ID and the leader epoch in origin. The origin precedes the
// partitions, so that no prefix of the records has a writable one.
func asCopy(im *metadata.Image, created []metadata.Record, origin *metadata.OriginRecord) (records []metadata.Record) {
	var plan [][]event.NodeID
	for _, r := range created {
		switch r := r.(type) {
		case *metadata.TopicRecord:
			r.ID = origin.Topic
			records = append(records, r, origin)
		case *metadata.PartitionRecord:
			plan = append(plan, r.Replicas)
		default:
			records = append(records, r)
		}
	}
	im = Draft(im, records)
	minISR, topic := im.MinISR(), im.Topic(origin.Topic)
	for number, replicas := range plan { // The ID decides which shard, and so which disk, has a replica.
		records = append(records, newPartitionRecord(im, minISR, topic, int32(number), replicas))
	}
	return records
}
