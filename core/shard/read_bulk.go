package shard

import (
	"cmp"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/timer"
)

const (
	// bulkReadWait is how long a read waits for its turn. It then returns without its history, so that the other
	// partitions of the fetch are served.
	bulkReadWait = 500 * event.Millisecond
	// maxBulkWait is how long a connection goes without a turn, whatever the limit. Batch jobs take a longer silence for
	// the end of the log.
	maxBulkWait = 10 * event.Second
	// maxBulkReaders bounds bulkReads.readers.
	maxBulkReaders = 1 << 14
)

// bulkReads gives the clients' reads of history turns while bulk traffic is limited (ADR 0163).
type bulkReads struct {
	// waiting has at most one read for each request, by its number in order of arrival. It is never iterated.
	waiting   map[uint64]bulkRead
	arrivals  uint64
	turns     timer.Heap // their numbers by bulkReader.since
	deadlines timer.Heap // their numbers by the end of bulkReadWait
	// readers has the connections that have waited under the present limit. It is never iterated.
	readers map[event.ConnID]*bulkReader
	// busySince is since when responses have waited for their sockets without a break, or 0.
	busySince event.Time
	// heldUntil is until when Stats.ReaderHeldBack is set.
	heldUntil event.Time
}

// bulkReader is a connection that has waited for a turn.
type bulkReader struct {
	since event.Time // when it began to wait, or 0 if its latest read had a turn
	// lag is the bytes that it had yet to read at measuredAt.
	lag        int64
	measuredAt event.Time
}

// bulkRead is the items of a read that are bulk traffic.
type bulkRead struct {
	read   *pendingRead
	items  []bulkItem
	reader *bulkReader
}

type bulkItem struct {
	i   int
	lag int64 // see historyBytes
}

// historyBytes returns how many bytes a client has yet to read if it reads history, and otherwise 0. Records in remote
// storage count as one grant.
func historyBytes(s *Shard, g *event.ShardGrant) int64 {
	p := s.partitions[g.Item.TP]
	switch {
	case p == nil:
		return 0
	case p.isRemote(g.Item.Offset):
		return max(g.Bytes, 1)
	case !p.IsHistory(g.Item.Offset):
		return 0
	}
	// A consumer that polls a quiet partition seldom is at the end of the log too.
	st := s.fetchState(p, &g.Item, nil)
	if st.Code != event.CodeNone || st.Bytes < s.cfg.Replication.FlowUnit/8 {
		return 0
	}
	return st.Bytes
}

// add starts or queues r.
func (b *bulkReads) add(s *Shard, r bulkRead, out *event.Buf) {
	if len(b.waiting) == 0 && s.now >= s.replicas.Bulk().Send.ReadyAt(flow.History) {
		if reader := b.readers[r.read.requestID.Conn]; reader != nil {
			reader.since = 0
		}
		r.begin(s, math.MaxInt64, out)
		return
	}
	r.reader = b.reader(r.read.requestID.Conn)
	r.reader.since = cmp.Or(r.reader.since, s.now)
	b.measureLag(s.now, r)
	if s.now-r.reader.since >= maxBulkWait {
		r.takeTurn(s, true, out)
		return
	}
	if b.waiting == nil {
		b.waiting = map[uint64]bulkRead{}
	}
	b.arrivals++
	b.waiting[b.arrivals] = r
	b.turns.Set(b.arrivals, r.reader.since)
	b.deadlines.Set(b.arrivals, s.now+bulkReadWait)
}

// reader returns the entry of a connection in readers, which it may add.
func (b *bulkReads) reader(conn event.ConnID) *bulkReader {
	if b.readers == nil || len(b.readers) >= maxBulkReaders {
		b.readers = map[event.ConnID]*bulkReader{}
	}
	if b.readers[conn] == nil {
		b.readers[conn] = &bulkReader{}
	}
	return b.readers[conn]
}

// measureLag notes if the connection of r, which must wait, has fallen further behind over maxBulkWait.
func (b *bulkReads) measureLag(now event.Time, r bulkRead) {
	if r.reader.lag > 0 && now < r.reader.measuredAt+maxBulkWait {
		return
	}
	lag := int64(0)
	for _, item := range r.items {
		lag += item.lag
	}
	if r.reader.lag > 0 && lag > r.reader.lag {
		b.heldUntil = now + 2*maxBulkWait
	}
	r.reader.lag = lag
	r.reader.measuredAt = now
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
	limiter := &s.replicas.Bulk().Send
	if limiter.Rate() == 0 {
		b.readers = nil
		b.heldUntil = 0
	}
	switch {
	case s.responseMemory.pinned == 0:
		b.busySince = 0
	case b.busySince == 0:
		b.busySince = s.now
	case s.now > b.busySince+event.Second:
		limiter.OnQueued()
	}
	for len(b.waiting) > 0 && s.now >= limiter.ReadyAt(flow.History) {
		out.Touch(1)
		next := b.take(s.now, &b.turns)
		next.takeTurn(s, len(b.waiting) > 0, out)
	}
	for len(b.waiting) > 0 && s.now >= b.deadlines.Next() {
		out.Hit("shard/bulk-read-passed-over")
		expired := b.take(s.now, &b.deadlines)
		expired.read.data.Loading = true
		expired.begin(s, 0, out)
	}
}

// takeTurn starts a read that has waited. It gets less than it has asked for only if others wait too, because a reader
// that is slow or distant cannot make up for small responses.
func (r *bulkRead) takeTurn(s *Shard, othersWait bool, out *event.Buf) {
	r.reader.since = 0
	portion := int64(math.MaxInt64)
	if othersWait {
		portion = s.replicas.Bulk().Send.Portion(portion)
	}
	r.begin(s, portion, out)
}

// begin reads about portion bytes from the first items, and nothing from the others.
func (r *bulkRead) begin(s *Shard, portion int64, out *event.Buf) {
	w := r.read
	w.portions = make([]int64, len(w.grants))
	for _, item := range r.items {
		w.portions[item.i] = noPortion
		if portion > 0 {
			w.portions[item.i] = portion
			bytes := min(portion, item.lag, max(w.grants[item.i].Bytes, 1))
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
		case portion < g.Bytes && bytes > g.Bytes && !g.Whole:
			r.Records = nil
			r.Aborted = nil
		default:
			total += bytes
		}
	}
	s.replicas.Bulk().Send.Charge(s.now, flow.History, total-w.charged)
}
