package controller

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// alterDeletedTopic undeletes or purges a topic (ADR 0080). The first operation says which.
func (c *Controller) alterDeletedTopic(im *metadata.Image, r *event.ConfigAlteration) ([]metadata.Record, *rejection) {
	if len(r.Ops) == 0 || r.Ops[0].Op != event.ConfigSet {
		return nil, errTrashOperation()
	}
	op := r.Ops[0]
	purges := op.Key == metadata.PurgeKey && len(r.Ops) == 1
	t := im.DeletedTopic(r.Name)
	switch {
	case purges && op.Value == metadata.PurgeLive:
		return c.purgeLive(im, r.Name)
	case t == nil:
		return nil, reject(event.CodeUnknownTopicOrPartition,
			"Topic %.300q is not in the trash: it has been purged or undeleted.", r.Name)
	case purges && op.Value == metadata.PurgeDeleted:
		return []metadata.Record{&metadata.RemoveTopicRecord{Topic: t.ID}}, nil
	case op.Key == metadata.UndeleteKey:
		return c.undelete(im, t, op.Value, r.Ops[1:])
	}
	return nil, errTrashOperation()
}

func errTrashOperation() *rejection {
	return reject(event.CodeInvalidRequest, "A request for a deleted topic must first set %s, or only set %s.",
		metadata.UndeleteKey, metadata.PurgeKey)
}

// purgeLive erases a topic without moving it to the trash, where it might displace others.
func (c *Controller) purgeLive(im *metadata.Image, trashName string) ([]metadata.Record, *rejection) {
	name, _ := metadata.SplitTrashName(trashName)
	t := im.TopicNamed(name)
	if t == nil || metadata.TrashName(name, t.ID) != trashName {
		return nil, reject(event.CodeUnknownTopicOrPartition, "Topic %.300q does not exist.", trashName)
	}
	if rej := c.checkDeletable(im, t); rej != nil {
		return nil, rej
	}
	return []metadata.Record{&metadata.RemoveTopicRecord{Topic: t.ID}}, nil
}

// undelete returns the records that restore t under a name. They also change its configs, so that a longer retention
// applies before the old one can delete anything.
func (c *Controller) undelete(
	im *metadata.Image, t *metadata.Topic, name string, configs []event.ConfigOp,
) ([]metadata.Record, *rejection) {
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
	if origin, role := im.Origin(t.Name); renamed && role == event.Mirrored {
		promotion, _ := promoteTopic(Draft(im, records), origin.Mirror, name) // it rejects only other roles
		records = append(records, promotion...)
	}
	changes, reply := c.AlterConfigs(Draft(im, records), &event.AlterConfigs{
		Resources: []event.ConfigAlteration{{Type: event.ResourceTopic, Name: name, Ops: configs}},
	})
	if result := reply.Resources[0]; result.Code != event.CodeNone {
		return nil, &rejection{result.Code, result.Reason}
	}
	return slices.Concat(records, changes), nil
}

// ExpireTrash purges the deleted topics that exceed topic.trash.retention.ms or topic.trash.max.partitions, as many as
// fit in one batch. notices describes them for the operator. next is when another one expires, in Unix milliseconds.
func (c *Controller) ExpireTrash(im *metadata.Image) (records []metadata.Record, notices []string, next int64) {
	trash := im.Trash()
	if len(trash) == 0 {
		return nil, nil, math.MaxInt64
	}
	settings := c.cfg.Settings.At(im, c.cfg.Node)
	limit := min(c.cfg.MaxTopics, c.cfg.MaxBytes/encodedSize([]metadata.Record{&metadata.RemoveTopicRecord{}}))
	excess := -settings.Int64(metadata.TrashMaxPartitions)
	for _, t := range trash {
		excess += int64(t.Count())
	}
	for i, t := range trash[:min(len(trash), limit)] {
		var exceeded string
		switch expiry := settings.PurgeTime(t); {
		case expiry <= c.cfg.Wall():
			exceeded = metadata.TrashRetention
		case excess > 0 && i < len(trash)-1:
			exceeded = metadata.TrashMaxPartitions
		default:
			return records, notices, expiry
		}
		excess -= int64(t.Count())
		records = append(records, &metadata.RemoveTopicRecord{Topic: t.ID})
		notices = append(notices, fmt.Sprintf("%s exceeds %s=%d", t.Name, exceeded, settings.Int64(exceeded)))
	}
	return records, notices, math.MaxInt64
}
