package failback

import (
	"errors"

	"github.com/highwater-log/highwater/core/autocreated"
	"github.com/highwater-log/highwater/core/event"
)

// examineUnrelated handles a local topic of which the source's is not a copy. It refuses t, unless that is empty and
// was created automatically. The mirror replaces such a topic, so it needs no truncation.
func (x *examination) examineUnrelated(t *Topic) error {
	local := x.request.Local
	reply, err := call[*event.ListAutoCreatedTopicsReply](local, event.NoNode,
		&event.ListAutoCreatedTopics{Name: t.Name})
	if err != nil {
		return err
	}
	for _, created := range reply.Topics {
		if created.ID != t.local.ID {
			continue
		}
		err := autocreated.CheckEmpty(&created, local.Call)
		if !errors.Is(err, autocreated.ErrWritten) {
			return err
		}
		x.refuse(t, "the source's topic is not a promoted copy of this one, which was created automatically and has "+
			"records: exclude it, or %s", autocreated.Remedy)
		return nil
	}
	x.refuse(t, "the source's topic is not a promoted copy of this one: delete it here, so that the mirror "+
		"copies it whole, or exclude it")
	return errorOf(reply.Code, reply.Reason)
}
