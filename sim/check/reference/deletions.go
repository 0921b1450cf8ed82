package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// openDeletions lists the requests to delete up to the high watermark that one shard has not completed. Such a request
// stands for a high watermark from that time, but the trim of a tiered log can follow much later.
type openDeletions []openDeletion

type openDeletion struct {
	id      event.RequestID
	replica *replicaModel
}

// onStep adds the offsets that the requests may stand for after a step of the shard to the deletions of their replicas.
// find returns the local replica of a partition, or nil.
func (o *openDeletions) onStep(ev *event.Event, effects []event.Effect, find func(event.TP) *replicaModel) {
	if req, ok := ev.Body.(*event.ShardDeleteRecords); ok {
		for i, item := range req.Items {
			if r := find(req.TP[i]); r != nil && item.Offset == event.HighWatermark {
				*o = append(*o, openDeletion{ev.RequestID, r})
			}
		}
	}
	if len(*o) == 0 {
		return
	}
	for _, d := range *o {
		s := d.replica.current()
		end := min(s.HW, s.Flushed)
		if s.Role == replica.Leader && s.Tier.Active && !slices.Contains(d.replica.deletions, end) {
			d.replica.deletions = append(d.replica.deletions, end)
		}
	}
	// A cancelled request may get no response. The shard drops the items whose offsets it has not chosen yet.
	if _, ok := ev.Body.(*event.CancelRequest); ok {
		o.remove(ev.RequestID)
	}
	for i := range effects {
		if _, ok := effects[i].Body.(*event.ShardDeletedRecords); ok {
			o.remove(effects[i].RequestID)
		}
	}
}

func (o *openDeletions) remove(id event.RequestID) {
	*o = slices.DeleteFunc(*o, func(d openDeletion) bool { return d.id == id })
}
