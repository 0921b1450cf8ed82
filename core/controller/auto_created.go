package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/autocreated"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// replaceTopic returns the records of create, which gives a topic the name. Unless old is zero, they follow records
// that move that automatically created topic to the trash. The name is never free, so no client can create it again.
//
// The controller cannot see whether the topic is empty, so it never erases it.
func (c *Controller) replaceTopic(
	im *metadata.Image, name string, old event.UUID, create func(*metadata.Image) ([]metadata.Record, *rejection),
) ([]metadata.Record, *rejection) {
	t := im.TopicNamed(name)
	if t == nil || t.ID != old || !t.IsAutoCreated() {
		return create(im)
	}
	if rej := c.checkDeletable(im, t); rej != nil {
		return nil, reject(rej.code, "Topic %q was created automatically, and cannot be replaced. %s", name, rej.reason)
	}
	deletion, kept := c.deletionRecord(im, t, event.BrokerPrincipal).(*metadata.TopicNameRecord)
	if !kept {
		return nil, reject(event.CodePolicyViolation, "Topic %q was created automatically, and replacing it needs "+
			"the trash. Set %s above 0, or %s.", name, metadata.TrashRetention, autocreated.Remedy)
	}
	records := []metadata.Record{deletion, &metadata.AutoCreatedRecord{Topic: t.ID}}
	created, rej := create(Draft(im, records))
	return slices.Concat(records, created), rej
}
