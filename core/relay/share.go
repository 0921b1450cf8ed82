package relay

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

func (r *Relay) shareDestination(op *event.ShareOp) (*metadata.Topic, *metadata.Partition) {
	if op.Kind != event.ShareLoad && op.Kind != event.ShareSave {
		return r.image.Partition(op.TP)
	}
	return r.coordinator(metadata.OffsetsTopic, op)
}

// shareMessage returns the message that carries out op, whose destination p is on the given shard.
func (r *Relay) shareMessage(op *event.ShareOp, p *metadata.Partition, shard uint8) (event.Machine, event.Body) {
	to := event.Machine{Role: event.RoleShard, Index: shard}
	switch op.Kind {
	case event.ShareAppend:
		return to, &event.ShardProduce{
			Acks: -1, Wait: r.cfg.WriteTimeout, Deadline: r.now + r.cfg.WriteTimeout,
			Items: []event.ShardProduceItem{
				{TP: op.TP, Batch: op.Batch, Earliest: record.Batch(op.Batch).BaseTimestamp(), NullKey: true},
			},
		}
	case event.ShareFindEnd:
		return to, &event.ShardListOffsets{
			Index: []int{0}, TP: []event.TP{op.TP},
			Items: []event.ListOffsetsPartition{{CurrentEpoch: -1, Timestamp: event.TimestampLatest}},
		}
	case event.ShareResume:
		to = metadata.ShareMachine(op.CoordinatorKey(), r.cfg.Shards)
	default:
		to.Role = event.RoleGroups
	}
	return to, &event.CoordinatorCall{Partition: p.Number, Request: op}
}

// onShareRequest serves another broker's relay.
func (r *Relay) onShareRequest(id event.RequestID, m *event.RelayShare) {
	remaining := len(m.Ops)
	reply := &event.RelayShareReply{Results: make([]event.ShareResult, remaining)}
	if remaining == 0 {
		r.out.Reply(id, reply)
	}
	for i := range m.Ops {
		r.route(&m.Ops[i], false, func(res event.Body) {
			reply.Results[i] = *res.(*event.ShareResult)
			remaining--
			if remaining == 0 {
				r.out.Reply(id, reply)
			}
		})
	}
}
