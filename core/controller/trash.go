package controller

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/controller/trash"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func findDeleted(im *metadata.Image, name string, id event.UUID) (*metadata.Topic, *rejection) {
	trashName := metadata.TrashName(name, id)
	if t := im.DeletedTopic(trashName); t != nil {
		return t, nil
	}
	return nil, reject(event.CodeUnknownTopicOrPartition,
		"Topic %.300q is not in the trash: it has been purged or undeleted.", trashName)
}

// purgeTopic erases a topic. A live one does not pass through the trash, where it might displace others.
func (c *Controller) purgeTopic(im *metadata.Image, req *event.PurgeTopic) ([]metadata.Record, *rejection) {
	records := []metadata.Record{&metadata.RemoveTopicRecord{Topic: req.ID}}
	if !req.Live {
		_, rej := findDeleted(im, req.Name, req.ID)
		return records, rej
	}
	t := im.TopicNamed(req.Name)
	if t == nil || t.ID != req.ID {
		return nil, reject(event.CodeUnknownTopicOrPartition, "Topic %.255q with the ID %s does not exist.",
			req.Name, metadata.IDString(req.ID))
	}
	return records, c.checkDeletable(im, t)
}

func evictTopics(im *metadata.Image, req *event.EvictTopics) (records []metadata.Record) {
	for _, t := range im.Trash() {
		if slices.Contains(req.Topics, t.ID) {
			records = append(records, &metadata.RemoveTopicRecord{Topic: t.ID})
		}
	}
	return records
}

func (c *Controller) undeleteTopic(im *metadata.Image, req *event.UndeleteTopic) ([]metadata.Record, *rejection) {
	t, rej := findDeleted(im, req.Name, req.ID)
	if rej != nil {
		return nil, rej
	}
	name := req.NewName
	if rej := checkNewName(im, name); rej != nil {
		return nil, rej
	}
	renamed := name != t.ClientName()
	if renamed && metadata.InternalTopic(name) {
		return nil, reject(event.CodeInvalidTopic, "Topic %q is internal: choose another name.", name)
	}
	if renamed && metadata.InternalTopic(t.ClientName()) { // the check above would never let it have its name again
		return nil, reject(event.CodeInvalidTopic, "Topic %q is internal, and must keep its name: delete the present "+
			"topic of that name, and then undelete this one.", t.ClientName())
	}

	records := []metadata.Record{t.NameRecord(name, 0)}
	// A mirror finds its topics by the names that they have at the source.
	if renamed && im.IsMirrored(t.Name) {
		records = append(records, c.topicPromotion(im, t))
	}
	var ops []event.ConfigOp
	for _, entry := range req.Configs {
		ops = append(ops, event.ConfigOp{Op: event.ConfigSet, Key: entry.Key, Value: entry.Value, Null: entry.Null})
	}
	changes, reply := c.AlterConfigs(Draft(im, records), &event.AlterConfigs{
		Resources: []event.ConfigAlteration{{Type: event.ResourceTopic, Name: name, Ops: ops}},
	})
	if result := reply.Resources[0]; result.Code != event.CodeNone {
		return nil, &rejection{result.Code, result.Reason}
	}
	return slices.Concat(records, changes), nil
}

// measureWaitMs is how long a full trash waits to learn whether a newly deleted topic is empty.
const measureWaitMs = 5000

// ExpireTrash purges the deleted topics that exceed topic.trash.retention.ms or topic.trash.max.partitions, as many as
// fit in one batch. sizes holds what their leaders have measured. notices describes the purges for the operator. next
// is when to call it again for the same image, on the scale of event.Event.Reached.
func (c *Controller) ExpireTrash(
	im *metadata.Image, sizes *trash.Sizes,
) (records []metadata.Record, notices []string, next int64) {
	topics := im.Trash()
	sizes.Keep(topics)
	if len(topics) == 0 {
		return nil, nil, math.MaxInt64
	}
	settings, reached := c.cfg.Settings.At(im, c.cfg.Node), c.reached()
	batch := min(c.cfg.MaxTopics, c.cfg.MaxBytes/encodedSize([]metadata.Record{&metadata.RemoveTopicRecord{}}))
	purge := func(t *metadata.Topic, exceeded string) {
		if len(records) < batch {
			records = append(records, &metadata.RemoveTopicRecord{Topic: t.ID})
			notices = append(notices, fmt.Sprintf("%s exceeds %s=%d", t.Name, exceeded, settings.Int64(exceeded)))
		}
	}
	for len(topics) > 0 && settings.PurgeTime(topics[0]) <= reached {
		purge(topics[0], metadata.TrashRetention)
		topics = topics[1:]
	}

	if len(topics) == 0 {
		return records, notices, math.MaxInt64
	}
	next = settings.PurgeTime(topics[0])
	limit := settings.Int64(metadata.TrashMaxPartitions)
	// A topic that may turn out to be empty displaces no other for a while, unless the trash is twice its limit.
	if n := trash.Partitions(topics); n > limit && n-limit <= limit {
		topics = slices.DeleteFunc(topics, func(t *metadata.Topic) bool {
			_, known := sizes.Emptiness(t)
			return !known && t.DeletedMs <= c.date() && c.date() < t.DeletedMs+measureWaitMs
		})
		if trash.Partitions(topics) < n {
			next = min(next, reached+measureWaitMs/5)
		}
	}
	for _, t := range trash.Excess(topics, limit, sizes) {
		purge(t, metadata.TrashMaxPartitions)
	}
	return records, notices, next
}
