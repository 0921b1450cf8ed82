package shard

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
)

// bulkReadWait is how long a read waits for its turn. It then returns without its history, so that the other partitions
// of the fetch are served.
const bulkReadWait = 500 * event.Millisecond

// maxPassedOver bounds bulkReads.passedOver.
const maxPassedOver = 1 << 14

// bulkReads holds the clients' reads of history until commits leave room on the link (ADR 0144).
type bulkReads struct {
	waiting []bulkRead // in order of arrival; at most one for each request
	// passedOver holds since when a connection has waited, if its latest read got no turn. It is never iterated.
	passedOver map[event.ConnID]event.Time
}

// bulkRead is the items of a read that are bulk traffic.
type bulkRead struct {
	read     *pendingRead
	items    []bulkItem
	since    event.Time
	deadline event.Time
}

type bulkItem struct {
	i     int
	bytes int64 // an estimate of the result
}

// bulkBytes returns the expected size of a client's read if it is bulk traffic, and otherwise 0.
func bulkBytes(s *Shard, g *event.ShardGrant) int64 {
	bulk, p := s.replicas.Bulk(), s.partitions[g.Item.TP]
	if p == nil || bulk.Send.Rate() == 0 {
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
	b.waiting = append(b.waiting, bulkRead{read: w, items: items, since: since, deadline: now + bulkReadWait})
}

// deadline returns the time at which a waiting read can next start or expire.
func (b *bulkReads) deadline(s *Shard) event.Time {
	if len(b.waiting) == 0 {
		return event.Never
	}
	return min(b.waiting[0].deadline, s.replicas.Bulk().Send.ReadyAt(flow.History))
}

// resume starts the reads whose connections have waited longest, and completes those that have waited too long.
func (b *bulkReads) resume(s *Shard, out *event.Buf) {
	limiter := &s.replicas.Bulk().Send
	for len(b.waiting) > 0 && s.now >= limiter.ReadyAt(flow.History) {
		out.Touch(len(b.waiting))
		next := slices.MinFunc(b.waiting, func(x, y bulkRead) int { return cmp.Compare(x.since, y.since) })
		b.waiting = slices.DeleteFunc(b.waiting, func(x bulkRead) bool { return x.read == next.read })
		delete(b.passedOver, next.read.requestID.Conn)
		next.begin(s, limiter.Portion(math.MaxInt32), out)
	}
	for len(b.waiting) > 0 && s.now >= b.waiting[0].deadline {
		out.Hit("shard/bulk-read-passed-over")
		expired := b.waiting[0]
		b.waiting = slices.Delete(b.waiting, 0, 1)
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
	s.replicas.Bulk().Send.Charge(s.now, flow.History, total-w.charged)
}
