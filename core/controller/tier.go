package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// CommitTier records the tiered states that current leaders propose, and forgets purged topics. It skips the others,
// and those that do not fit in the batch; their senders repeat them.
func (c *Controller) CommitTier(im *metadata.Image, req *event.CommitTier) ([]metadata.Record, *event.CommitTierReply) {
	records, budget := []metadata.Record(nil), c.cfg.MaxBytes
	add := func(r metadata.Record) {
		budget -= encodedSize([]metadata.Record{r})
		if budget >= 0 {
			records = append(records, r)
		}
	}
	seen := map[event.TP]bool{}
	for _, q := range req.Commits {
		if _, p := im.StoredPartition(q.TP); p != nil && !seen[q.TP] && acceptsTier(p, req.Broker, &q) {
			seen[q.TP] = true
			add(&metadata.TierRecord{TP: q.TP, State: q.State})
		}
	}
	for _, id := range req.Purged {
		if im.IsPurging(id) {
			add(&metadata.PurgeRecord{Topic: id})
		}
	}
	return records, &event.CommitTierReply{}
}

func acceptsTier(p *metadata.Partition, from event.NodeID, q *event.TierCommit) bool {
	leads := p.Leader == from && p.LeaderEpoch == q.LeaderEpoch
	if mutant.Enabled(mutant.TierCommitUnfenced) {
		leads = true
	}
	old, next := &p.Tier, &q.State
	return leads && next.Valid() && next.Version == old.Version+1 &&
		(!next.Active || next.Start >= old.Start && next.End >= old.End)
}

// checkTiering validates the tiered storage configs of a topic that exists in after.
func (c *Controller) checkTiering(before, after *metadata.Image, topic string) *rejection {
	reason := c.cfg.Settings.At(after, c.cfg.Node).CheckTiering(topic,
		before.Configs(event.ResourceTopic, topic), after.Configs(event.ResourceTopic, topic))
	if reason == "" {
		return nil
	}
	return &rejection{event.CodeInvalidConfig, reason}
}

// checkRestore validates the restored state of a topic that will have the given number of partitions.
func checkRestore(im *metadata.Image, t *event.CreateTopic, partitions int) *rejection {
	tiered := slices.ContainsFunc(t.Configs, func(c event.ConfigEntry) bool {
		return c.Key == metadata.RemoteEnable && c.Value == "true"
	})
	switch r := t.Restore; {
	case r == nil:
	case userOfID(im, r.ID) != nil:
		return reject(event.CodeTopicAlreadyExists, "Topic ID %s is in use by topic %q.", metadata.IDString(r.ID),
			userOfID(im, r.ID).Name)
	case im.IsPurging(r.ID):
		return reject(event.CodeInvalidRequest, "Topic ID %s was deleted, and its objects are being removed.",
			metadata.IDString(r.ID))
	case !tiered || r.ID.IsZero() || metadata.ReservedID(r.ID) || len(r.States) != partitions ||
		r.LeaderEpoch < 0 || r.LeaderEpoch > maxForeignEpoch ||
		slices.ContainsFunc(r.States, func(s event.TierState) bool { return !s.Valid() || !s.Active }):
		return reject(event.CodeInvalidRequest, "A restored topic needs %s=true, an ID and a valid state for each "+
			"partition.", metadata.RemoteEnable)
	}
	return nil
}

// userOfID returns the topic that has an ID, as its own or in remote storage, or nil.
func userOfID(im *metadata.Image, id event.UUID) *metadata.Topic {
	for t := range im.StoredTopics() {
		if t.ID == id || t.RemoteID() == id {
			return t
		}
	}
	return nil
}
