package controller

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// DeleteTopics deletes topics by name or ID (KIP-4, KIP-516). It returns the records to commit and the response.
func (c *Controller) DeleteTopics(im *metadata.Image, req *event.DeleteTopics) ([]metadata.Record,
	*event.DeleteTopicsReply) {
	draft, records := im, []metadata.Record(nil)
	reply := &event.DeleteTopicsReply{Topics: make([]event.DeleteTopicReply, len(req.Topics))}
	bytes := c.cfg.MaxBytes
	for i, t := range req.Topics {
		out := &reply.Topics[i]
		*out = event.DeleteTopicReply{Name: t.Name, ID: t.ID}
		topic, rej := lookupTopic(im, t)
		rej = cmp.Or(c.checkDeletable(im, topic), rej)
		var deletion []metadata.Record
		if rej == nil {
			deletion = []metadata.Record{c.deletionRecord(im, topic, req.Principal)}
		}
		switch {
		case rej == nil && draft.Topic(topic.ID) == nil:
			rej = reject(event.CodeInvalidRequest, "Topic %q is named more than once in the request.", topic.Name)
		case rej == nil && (len(records) >= c.cfg.MaxTopics || encodedSize(deletion) > bytes):
			rej = reject(event.CodePolicyViolation, "A request may delete at most %d topics.", len(records))
		}
		if rej != nil {
			out.Code, out.Reason = rej.code, rej.reason
			continue
		}
		out.Name, out.ID = topic.Name, topic.ID
		bytes -= encodedSize(deletion)
		draft = Draft(draft, deletion)
		records = append(records, deletion...)
	}
	return records, reply
}

// checkDeletable returns why the configs forbid deleting t, which may be nil.
func (c *Controller) checkDeletable(im *metadata.Image, t *metadata.Topic) *rejection {
	if !c.cfg.Settings.Bool(metadata.DeleteTopicEnable) {
		return reject(event.CodeTopicDeletionDisabled, "Topic deletion is disabled by delete.topic.enable=false.")
	}
	protected := t != nil && im.IsProtected(t.Name)
	if mutant.Enabled(mutant.ProtectionIgnored) {
		protected = false
	}
	if protected {
		return reject(event.CodePolicyViolation, "Topic %q has %s=true: set that to false to delete it.", t.Name,
			metadata.DeletionProtection)
	}
	return nil
}

// deletionRecord returns the record that moves t to the trash or, if it cannot be kept there, erases it. The markers of
// a coordinator's topic pass through that coordinator, so they could not reach it in the trash.
func (c *Controller) deletionRecord(im *metadata.Image, t *metadata.Topic, principal string) metadata.Record {
	retention := c.cfg.Settings.At(im, c.cfg.Node).Int64(metadata.TrashRetention)
	if retention == 0 || metadata.IsCoordinatorTopic(t.Name) {
		return &metadata.RemoveTopicRecord{Topic: t.ID}
	}
	r := t.NameRecord(t.Name, max(c.date(), 1))
	r.Deleter = metadata.DeleterID(principal)
	return r
}

func lookupTopic(im *metadata.Image, t event.MetadataTopic) (*metadata.Topic, *rejection) {
	switch {
	case t.Name != "" && !t.ID.IsZero():
		return nil, reject(event.CodeInvalidRequest, "Specify either a topic name or a topic ID, not both.")
	case t.Name != "":
		if topic := im.TopicNamed(t.Name); topic != nil {
			return topic, nil
		}
		return nil, reject(event.CodeUnknownTopicOrPartition, "Topic %q does not exist.", t.Name)
	case !t.ID.IsZero():
		if topic := im.Topic(t.ID); topic != nil {
			return topic, nil
		}
		return nil, reject(event.CodeUnknownTopicID, "Topic ID %s does not exist.", metadata.IDString(t.ID))
	}
	return nil, reject(event.CodeInvalidRequest, "A topic name or topic ID is required.")
}
