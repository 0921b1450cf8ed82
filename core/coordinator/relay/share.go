package relay

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// shareDestination returns the partition whose leader serves op, or nil.
func (r *Relay) shareDestination(op *event.ShareOp) (*metadata.Topic, *metadata.Partition) {
	if op.Kind == event.ShareLoad || op.Kind == event.ShareSave {
		return r.coordinator(metadata.OffsetsTopic, op)
	}
	return r.image.Partition(op.TP)
}

// shareMessage returns the message that carries out op, and its receiver. The destination of op is on the given shard.
func (r *Relay) shareMessage(
	op *event.ShareOp, destination *metadata.Partition, shard uint8,
) (to event.Machine, message event.Body) {
	switch op.Kind {
	case event.ShareAppend:
		to = event.Machine{Role: event.RoleShard, Index: shard}
		message = r.newProduce(event.ShardProduceItem{
			TP: op.TP, Batch: op.Batch, Earliest: record.Batch(op.Batch).BaseTimestamp(), NullKey: true,
		})
	case event.ShareFindEnd:
		to = event.Machine{Role: event.RoleShard, Index: shard}
		message = &event.ShardListOffsets{
			Index: []int{0}, TP: []event.TP{op.TP},
			Items: []event.ListOffsetsPartition{{CurrentEpoch: -1, Timestamp: event.TimestampLatest}},
		}
	case event.ShareResume:
		to = metadata.ShareMachine(op.CoordinatorKey(), r.cfg.Shards)
		message = &event.CoordinatorCall{Partition: destination.Number, Request: op}
	default:
		to = event.Machine{Role: event.RoleGroups, Index: shard}
		message = &event.CoordinatorCall{Partition: destination.Number, Request: op}
	}
	return to, message
}

func newRelayShare(from event.NodeID, batch []request) *event.RelayShare {
	relayed := &event.RelayShare{From: from}
	for _, req := range batch {
		relayed.Ops = append(relayed.Ops, *req.body.(*event.ShareOp))
	}
	return relayed
}

// serveRelayShare serves another broker's relay. It responds once every operation has its result.
func (r *Relay) serveRelayShare(id event.RequestID, batch *event.RelayShare) {
	remaining := len(batch.Ops)
	reply := &event.RelayShareReply{Results: make([]event.ShareResult, remaining)}
	if remaining == 0 {
		r.out.Reply(id, reply)
		return
	}
	for i := range batch.Ops {
		done := func(result event.Body) {
			reply.Results[i] = *result.(*event.ShareResult)
			remaining--
			if remaining == 0 {
				r.out.Reply(id, reply)
			}
		}
		r.route(request{&batch.Ops[i], done}, thisBroker)
	}
}
