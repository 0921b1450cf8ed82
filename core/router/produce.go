package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// produceWait is a Produce request waiting for its shards, which enforce the timeout.
type produceWait struct {
	requestID event.RequestID
	reply     *event.ProduceReply
	at        shardSet // shards that have not responded
}

// singleProduce holds all state of a single-partition Produce request in one allocation. Such requests can arrive at
// hundreds of thousands per second.
type loneProduce struct {
	wait   produceWait
	reply  event.ProduceReply
	result [1]event.ProducePartitionReply
	order  event.ShardProduce
	item   [1]event.ShardProduceItem
}

const (
	// singlesPerSlab is the number of singleProduce values allocated together.
	lonesAtOnce = 32
	// smallBatch is the size limit in bytes for using a slab, so that a slab never keeps a large batch alive.
	smallBatch = 4 << 10
)

// newSingle allocates the state for a batch of the given size in bytes.
func (f *Router) newLone(batch int) *loneProduce {
	if batch > smallBatch {
		return new(loneProduce)
	}
	if len(f.lones) == 0 {
		f.lones = make([]loneProduce, lonesAtOnce)
	}
	l := &f.lones[0]
	f.lones = f.lones[1:]
	return l
}

// produce validates each batch against the image and sends the valid ones to their shards.
func (f *Router) produce(now event.Time, t event.RequestID, req *event.Produce, out *event.Buf) {
	out.Touch(len(req.Partitions))
	wait := req.Descriptor().Timeout
	order := event.ShardProduce{Acks: req.Acks, Deadline: now + wait, Wait: wait}
	if len(req.Partitions) == 1 {
		f.produceOne(t, req, order, out)
		return
	}
	reply := event.NewProduceReply(len(req.Partitions), event.CodeNone)
	parts := make([][]event.ShardProduceItem, f.cfg.Shards)
	for i := range req.Partitions {
		if item, shard, ok := f.judge(req, i, &reply.Partitions[i]); ok {
			parts[shard] = append(parts[shard], item)
		}
	}
	w := &produceWait{requestID: t, reply: reply}
	for s, items := range parts {
		if len(items) > 0 {
			part := order
			part.Items = items
			w.at.add(s)
			out.SendMachine(f.shard(s), t, &part)
		}
	}
	if w.at.empty() {
		out.Reply(t, f.hinted(reply))
		return
	}
	f.room.Park(t, event.Never, w)
}

// produceOne is the fast path for a single partition.
func (f *Router) produceOne(t event.RequestID, req *event.Produce, order event.ShardProduce, out *event.Buf) {
	l := f.newLone(len(req.Partitions[0].Batch))
	l.result[0] = event.ProduceResult(event.CodeNone)
	l.reply.Partitions = l.result[:]
	item, shard, ok := f.judge(req, 0, &l.result[0])
	if !ok {
		out.Reply(t, f.hinted(&l.reply))
		return
	}
	l.item[0] = item
	l.order = order
	l.order.Items = l.item[:]
	l.wait = produceWait{requestID: t, reply: &l.reply}
	l.wait.at.add(shard)
	out.SendMachine(f.shard(shard), t, &l.order)
	f.room.Park(t, event.Never, &l.wait)
}

// routeBatch returns the shard for batch i. If the batch is rejected, it sets the error in r and returns false.
func (f *Router) judge(req *event.Produce, i int, r *event.ProducePartitionReply) (item event.ShardProduceItem, shard int, ok bool) {
	p := &req.Partitions[i]
	if req.Acks < -1 || req.Acks > 1 {
		r.Code = event.CodeInvalidRequiredAcks
		return item, 0, false
	}
	if p.Refused != event.CodeNone {
		r.Code, r.Reason = p.Refused, p.Reason
		return item, 0, false
	}
	at := f.locate(p.Name, p.ID, p.Partition)
	if at.code != event.CodeNone {
		r.Code, r.Leader = at.code, at.leader
		return item, 0, false
	}
	return event.ShardProduceItem{Index: i, TP: at.tp, Batch: p.Batch, Earliest: p.Earliest}, at.shard, true
}

func (w *produceWait) onProduced(f *Router, ev *event.Event, m *event.ShardProduced, out *event.Buf) {
	if len(m.Items) != len(m.Results) {
		invariant.Violated("F-3: shard response has %d items but %d results", len(m.Items), len(m.Results))
	}
	for i, item := range m.Items {
		w.reply.Partitions[item.Index] = m.Results[i]
	}
	w.at.remove(int(ev.From.Index))
	if w.at.empty() {
		f.finish(w.requestID, f.hinted(w.reply), out)
	}
}

// withLeaderEndpoints adds the endpoints for reply's leader hints.
func (f *Router) hinted(reply *event.ProduceReply) *event.ProduceReply {
	for i := range reply.Partitions {
		r := &reply.Partitions[i]
		reply.Leaders = f.hint(reply.Leaders, r.Code, r.Leader)
	}
	return reply
}

func (w *produceWait) expire(*Router, *event.Buf) {
	invariant.Violated("F-1: a produce wait expired, but it has no deadline")
}

// cancel notifies the shards. Batches already appended stay in the log.
func (w *produceWait) cancel(f *Router, out *event.Buf) {
	for s := range f.cfg.Shards {
		if w.at.has(s) {
			out.SendMachine(f.shard(s), w.requestID, &event.Forget{})
		}
	}
}
