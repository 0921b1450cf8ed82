package controller

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// DeleteTopics deletes topics by name or ID (KIP-4, KIP-516). It returns the records to commit and the response.
func (c *Controller) DeleteTopics(im *metadata.Image, req *event.DeleteTopics) ([]metadata.Record,
	*event.DeleteTopicsReply) {
	draft, records := im, []metadata.Record(nil)
	reply := &event.DeleteTopicsReply{Topics: make([]event.DeleteTopicReply, len(req.Topics))}
	limit := min(c.cfg.MaxTopics, c.cfg.MaxBytes/encodedSize([]metadata.Record{&metadata.RemoveTopicRecord{}}))
	for i, t := range req.Topics {
		out := &reply.Topics[i]
		*out = event.DeleteTopicReply{Name: t.Name, ID: t.ID}
		topic, rej := lookupTopic(im, t)
		switch {
		case !c.cfg.Settings.Bool(metadata.DeleteTopicEnable):
			rej = reject(event.CodeTopicDeletionDisabled, "Topic deletion is disabled by delete.topic.enable=false.")
		case rej == nil && draft.Topic(topic.ID) == nil:
			rej = reject(event.CodeInvalidRequest, "Topic %q is named more than once in the request.", topic.Name)
		case rej == nil && len(records) >= limit:
			rej = reject(event.CodePolicyViolation, "A request may delete at most %d topics.", limit)
		}
		if rej != nil {
			out.Code, out.Reason = rej.code, rej.reason
			continue
		}
		out.Name, out.ID = topic.Name, topic.ID
		r := &metadata.RemoveTopicRecord{Topic: topic.ID}
		draft = Draft(draft, []metadata.Record{r})
		records = append(records, r)
	}
	return records, reply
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
