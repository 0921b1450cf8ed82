package shard

import (
	"cmp"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/timer"
)

// bulkReadWait is how long a read waits for its turn. It then returns without its history, so that the other partitions
// of the fetch are served.
const bulkReadWait = 500 * event.Millisecond

// maxPassedOver bounds bulkReads.passedOver.
const maxPassedOver = 1 << 14

// bulkReads holds the clients' reads of history until commits leave room on the link (ADR 0144).
type bulkReads struct {
	// waiting has at most one read for each request, by its number in order of arrival. It is never iterated.
	waiting   map[uint64]bulkRead
	arrivals  uint64
	turns     timer.Heap // their numbers by bulkRead.since
	deadlines timer.Heap // their numbers by the end of bulkReadWait
	// passedOver holds since when a connection has waited, if its latest read got no turn. It is never iterated.
	passedOver map[event.ConnID]event.Time
}

// bulkRead is the items of a read that are bulk traffic.
type bulkRead struct {
	read  *pendingRead
	items []bulkItem
	since event.Time
}

type bulkItem struct {
	i     int
	bytes int64 // an estimate of the result
}

// bulkBytes returns the expected size of a client's read if it is bulk traffic, and otherwise 0.
func bulkBytes(s *Shard, g *event.ShardGrant) int64 {
	bulk := s.replicas.Bulk()
	if bulk.Send.Rate() == 0 {
		return 0
	}
	p := s.partitions[g.Item.TP]
	if p == nil {
		return 0
	}
	if p.isRemote(g.Item.Offset) {
		return max(g.Bytes, 1)
	}
	isHistory := p.IsHistory(g.Item.Offset)
	if !isHistory && !bulk.LimitsTail(s.now) {
		return 0
	}
	st := s.fetchState(p, &g.Item, nil)
	if st.Code != event.CodeNone || st.Bytes <= 0 {
		return 0
	}
	bytes := min(max(g.Bytes, 1), st.Bytes)
	// A consumer that polls a quiet partition seldom is at the end of the log too.
	isTail := !isHistory || st.Bytes < s.cfg.Replication.FlowUnit/8
	if isTail && bulk.AdmitTail(s.now, bytes) {
		return 0
	}
	return bytes
}

// add queues items of w.
func (b *bulkReads) add(now event.Time, w *pendingRead, items []bulkItem) {
	since := cmp.Or(b.passedOver[w.requestID.Conn], now)
	if b.waiting == nil {
		b.waiting = map[uint64]bulkRead{}
	}
	b.arrivals++
	b.waiting[b.arrivals] = bulkRead{read: w, items: items, since: since}
	b.turns.Set(b.arrivals, since)
	b.deadlines.Set(b.arrivals, now+bulkReadWait)
}

// take removes and returns the first read of order, which is turns or deadlines.
func (b *bulkReads) take(now event.Time, order *timer.Heap) bulkRead {
	number, _ := order.Pop(now)
	r := b.waiting[number]
	delete(b.waiting, number)
	b.turns.Cancel(number)
	b.deadlines.Cancel(number)
	return r
}

// deadline returns the time at which a waiting read can next start or expire.
func (b *bulkReads) deadline(s *Shard) event.Time {
	if len(b.waiting) == 0 {
		return event.Never
	}
	return min(b.deadlines.Next(), s.replicas.Bulk().Send.ReadyAt(flow.History))
}

// resume starts the reads whose connections have waited longest, and completes those that have waited too long.
func (b *bulkReads) resume(s *Shard, out *event.Buf) {
	if len(b.waiting) == 0 {
		return
	}
	limiter := &s.replicas.Bulk().Send
	for len(b.waiting) > 0 && s.now >= limiter.ReadyAt(flow.History) {
		out.Touch(1)
		next := b.take(s.now, &b.turns)
		delete(b.passedOver, next.read.requestID.Conn)
		next.begin(s, limiter.Portion(s.now, flow.History, math.MaxInt32), out)
	}
	for s.now >= b.deadlines.Next() {
		out.Hit("shard/bulk-read-passed-over")
		expired := b.take(s.now, &b.deadlines)
		if b.passedOver == nil || len(b.passedOver) >= maxPassedOver {
			b.passedOver = map[event.ConnID]event.Time{}
		}
		b.passedOver[expired.read.requestID.Conn] = expired.since
		expired.read.data.Loading = true
		expired.begin(s, 0, out)
	}
}

// begin reads about portion bytes from the first items, and nothing from the others.
func (r *bulkRead) begin(s *Shard, portion int64, out *event.Buf) {
	w := r.read
	w.portions = make([]int64, len(w.grants))
	for _, item := range r.items {
		w.portions[item.i] = noPortion
		if portion > 0 {
			w.portions[item.i] = portion
			bytes := min(portion, item.bytes)
			portion -= bytes
			w.charged += bytes
		}
	}
	s.replicas.Bulk().Send.Charge(s.now, flow.History, w.charged)
	for _, item := range r.items {
		s.beginRead(w, item.i, s.now+remoteReadWait, out)
	}
}

// noPortion is in pendingRead.portions for an item that gets no records.
const noPortion = -1

// grant returns what item i may read. A portion that is less than the router's grant includes at least one batch, or
// a partition with large batches would get none. settlePortions drops that batch if it exceeds the router's grant.
func (w *pendingRead) grant(i int) (bytes int64, whole bool) {
	g := &w.grants[i]
	switch {
	case w.portions == nil || w.portions[i] == 0 || w.portions[i] >= g.Bytes:
		return g.Bytes, g.Whole
	case w.portions[i] == noPortion:
		return 0, false
	}
	return w.portions[i], true
}

// settlePortions charges the bulk traffic of a complete read by its real size.
func (w *pendingRead) settlePortions(s *Shard) {
	total := int64(0)
	for i, portion := range w.portions {
		r, g := &w.data.Results[i], &w.grants[i]
		switch bytes := int64(r.Bytes()); {
		case portion <= 0:
		case bytes > g.Bytes && !g.Whole:
			r.Records = nil
			r.Aborted = nil
		default:
			total += bytes
		}
	}
	s.replicas.Bulk().Send.Settle(s.now, w.charged, total)
}
