package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// produceWait is a Produce request waiting for its shards, which enforce the timeout.
type produceWait struct {
	requestID event.RequestID
	reply     *event.ProduceReply
	pending   shardSet // shards that have not responded
}

// singleProduce holds all state of a single-partition Produce request in one allocation. Such requests can arrive at
// hundreds of thousands per second.
type singleProduce struct {
	wait    produceWait
	reply   event.ProduceReply
	result  [1]event.ProducePartitionReply
	message event.ShardProduce
	item    [1]event.ShardProduceItem
}

const (
	// singlesPerSlab is the number of singleProduce values allocated together.
	singlesPerSlab = 32
	// smallBatch is the size limit in bytes for using a slab, so that a slab never keeps a large batch alive.
	smallBatch = 4 << 10
)

// newSingle allocates the state for a batch of the given size in bytes.
func (rt *Router) newSingle(batch int) *singleProduce {
	if batch > smallBatch {
		return new(singleProduce)
	}
	if len(rt.singles) == 0 {
		rt.singles = make([]singleProduce, singlesPerSlab)
	}
	l := &rt.singles[0]
	rt.singles = rt.singles[1:]
	return l
}

// produce validates each batch against the image and sends the valid ones to their shards.
func (rt *Router) produce(now event.Time, t event.RequestID, req *event.Produce, out *event.Buf) {
	out.Touch(len(req.Partitions))
	wait := req.Descriptor().Timeout
	message := event.ShardProduce{Acks: req.Acks, Deadline: now + wait, Wait: wait, Txn: req.Txn}
	client := rt.identity(t)
	if client != nil {
		message.Principal, message.SharePercent = client.Principal, int8(rt.poolShare)
	}
	if len(req.Partitions) == 1 {
		rt.produceOne(t, client, req, message, out)
		return
	}
	reply := event.NewProduceReply(len(req.Partitions), event.CodeNone)
	parts := make([][]event.ShardProduceItem, rt.cfg.Shards)
	for i := range req.Partitions {
		item, shard, ok := rt.routeBatch(client, req, i, &reply.Partitions[i])
		if !ok {
			continue
		}
		if parts[shard] == nil { // A little more than an even share is usually enough.
			even := len(req.Partitions) / rt.cfg.Shards
			parts[shard] = make([]event.ShardProduceItem, 0, min(even+even/4+2, len(req.Partitions)-i))
		}
		parts[shard] = append(parts[shard], item)
	}
	w := &produceWait{requestID: t, reply: reply}
	for s, items := range parts {
		if len(items) > 0 {
			part := message
			part.Items = items
			w.pending.add(s)
			out.SendMachine(rt.shard(s), t, &part)
		}
	}
	if w.pending.empty() {
		out.Reply(t, rt.withLeaderEndpoints(t, reply))
		return
	}
	rt.purgatory.Park(t, event.Never, w)
}

// produceOne is the fast path for a single partition.
func (rt *Router) produceOne(
	t event.RequestID, client *event.Identity, req *event.Produce, message event.ShardProduce, out *event.Buf,
) {
	l := rt.newSingle(len(req.Partitions[0].Batch))
	l.result[0] = event.ProduceResult(event.CodeNone)
	l.reply.Partitions = l.result[:]
	item, shard, ok := rt.routeBatch(client, req, 0, &l.result[0])
	if !ok {
		out.Reply(t, rt.withLeaderEndpoints(t, &l.reply))
		return
	}
	l.item[0] = item
	l.message = message
	l.message.Items = l.item[:]
	l.wait = produceWait{requestID: t, reply: &l.reply}
	l.wait.pending.add(shard)
	out.SendMachine(rt.shard(shard), t, &l.message)
	rt.purgatory.Park(t, event.Never, &l.wait)
}

// routeBatch returns the shard for batch i. If the batch is rejected, it sets the error in r and returns false.
func (rt *Router) routeBatch(
	client *event.Identity, req *event.Produce, i int, r *event.ProducePartitionReply,
) (item event.ShardProduceItem, shard int, ok bool) {
	p := &req.Partitions[i]
	if req.Acks < -1 || req.Acks > 1 {
		r.Code = event.CodeInvalidRequiredAcks
		return item, 0, false
	}
	if p.Rejected != event.CodeNone {
		r.Code, r.Reason = p.Rejected, p.Reason
		return item, 0, false
	}
	at := rt.locate(p.Name, p.ID, p.Partition)
	f := checkWriter(rt.image, client, at.topic)
	if req.Restore {
		f = checkRestoring(rt.image, at.topic)
	}
	if f.Code != event.CodeNone {
		r.Code, r.Reason = f.Code, f.Reason
		return item, 0, false
	}
	if at.code != event.CodeNone {
		r.Code, r.Leader = at.code, at.leader
		return item, 0, false
	}
	if req.Restore {
		epoch := rt.image.Topic(at.tp.Topic).Partition(at.tp.Partition).LeaderEpoch
		return event.ShardProduceItem{
			Index: i, TP: at.tp, Batch: p.Batch, Internal: true, Mirrored: true, LeaderEpoch: epoch,
		}, at.shard, true
	}
	return event.ShardProduceItem{
		Index: i, TP: at.tp, Batch: p.Batch, Earliest: p.Earliest, NullKey: p.NullKey, LargestRecord: p.LargestRecord,
	}, at.shard, true
}

func (w *produceWait) onProduced(rt *Router, ev *event.Event, m *event.ShardProduced, out *event.Buf) {
	if len(m.Items) != len(m.Results) {
		invariant.Violated("F-3: shard response has %d items but %d results", len(m.Items), len(m.Results))
	}
	for i, item := range m.Items {
		w.reply.Partitions[item.Index] = rt.stale.revise(m.Results[i])
	}
	w.pending.remove(int(ev.From.Index))
	if !w.pending.empty() {
		return
	}
	cutOff := slices.ContainsFunc(w.reply.Partitions, func(r event.ProducePartitionReply) bool { return r.CutOff })
	rt.finish(w.requestID, rt.withLeaderEndpoints(w.requestID, w.reply), out)
	if cutOff {
		// Many clients refresh their metadata over a connection that they already have, and would be sent back here.
		out.CloseConn(w.requestID.Conn, "this broker is cut off from its followers and the active controller")
	}
}

// withLeaderEndpoints adds the endpoints for reply's leader hints.
func (rt *Router) withLeaderEndpoints(t event.RequestID, reply *event.ProduceReply) *event.ProduceReply {
	for i := range reply.Partitions {
		r := &reply.Partitions[i]
		reply.Leaders = rt.addLeaderEndpoint(t, reply.Leaders, r.Code, r.Leader)
	}
	return reply
}

func (w *produceWait) expire(*Router, *event.Buf) {
	invariant.Violated("F-1: a produce wait expired, but it has no deadline")
}

// cancel notifies the shards. Batches already appended stay in the log.
func (w *produceWait) cancel(rt *Router, out *event.Buf) {
	for s := range rt.cfg.Shards {
		if w.pending.has(s) {
			out.SendMachine(rt.shard(s), w.requestID, &event.CancelRequest{})
		}
	}
}
