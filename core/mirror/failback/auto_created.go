package failback

import (
	"cmp"
	"errors"

	"github.com/highwater-log/highwater/core/autocreated"
	"github.com/highwater-log/highwater/core/event"
)

var errNotAutoCreated = errors.New("the topic was not created automatically")

// checkUnused returns nil if a local topic was created automatically and is empty.
func (x *examination) checkUnused(topic *event.MetadataTopicReply) error {
	local := x.request.Local
	reply, err := call[*event.ListAutoCreatedTopicsReply](local, event.NoNode,
		&event.ListAutoCreatedTopics{Name: topic.Name})
	if err != nil {
		return err
	}
	for _, created := range reply.Topics {
		if created.ID == topic.ID {
			return autocreated.CheckEmpty(&created, local.Call)
		}
	}
	return cmp.Or(errorOf(reply.Code, reply.Reason), errNotAutoCreated)
}

// addUnmatched reports a topic that the source lacks, unless a waiting client has only caused it to exist.
func (x *examination) addUnmatched(topic *event.MetadataTopicReply) {
	if err := x.checkUnused(topic); err != nil {
		x.plan.Unmatched = append(x.plan.Unmatched, topic.Name)
	}
}

// examineUnrelated handles a local topic of which the source's is not a copy. It refuses t, unless that is empty and
// was created automatically. The mirror replaces such a topic, so it needs no truncation.
func (x *examination) examineUnrelated(t *Topic) error {
	switch err := x.checkUnused(t.local); {
	case errors.Is(err, autocreated.ErrWritten):
		x.refuse(t, "the source's topic is not a promoted copy of this one, which was created automatically and has "+
			"records: exclude it, or %s", autocreated.Remedy)
	case errors.Is(err, errNotAutoCreated):
		x.refuse(t, "the source's topic is not a promoted copy of this one: delete it here, so that the mirror "+
			"copies it whole, or exclude it")
	default:
		return err
	}
	return nil
}
