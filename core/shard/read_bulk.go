package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/timer"
)

const (
	// bulkReadWait is how long a read waits for its turn. It then returns without its history, so that the other
	// partitions of the fetch are served.
	bulkReadWait = 500 * event.Millisecond
	// maxSilence is how long a connection goes without a batch, because batch jobs take silence for the end of the log.
	maxSilence = 2 * event.Second
	// lagPeriod is the time over which a reader must fall behind to be reported.
	lagPeriod = 10 * event.Second
	// maxBulkReaders bounds bulkReads.readers.
	maxBulkReaders = 1 << 14
)

// bulkReads gives the clients' reads of history turns while bulk traffic is limited (ADR 0163). A turn is a whole
// fetch, because a reader that is slow or distant cannot make up for small responses. No map is iterated in its
// own order.
type bulkReads struct {
	waiting   map[uint64]*pendingRead // by their numbers in order of arrival
	arrivals  uint64
	turns     timer.Heap                  // their numbers by bulkReader.turnAt
	deadlines timer.Heap                  // their numbers by the end of bulkReadWait
	readers   map[event.ConnID]bulkReader // that have met a limit
	heldUntil event.Time                  // see Stats.ReaderHeldBack
}

// bulkReader is a connection that reads history. Its times begin with its first read.
type bulkReader struct {
	turnAt, servedAt, measuredAt event.Time // of its latest turn, batch and lag
	lag                          int64      // see historyBytes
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

// add starts or queues the items in w.history, which have lag bytes to read.
func (b *bulkReads) add(s *Shard, w *pendingRead, lag int64, out *event.Buf) {
	if s.replicas.Bulk().Send.Rate() == 0 {
		w.beginHistory(s, out)
		return
	}
	if len(b.readers) >= maxBulkReaders {
		clear(b.readers)
	}
	r, known := b.readers[w.requestID.Conn]
	if !known || s.now >= r.servedAt+2*lagPeriod {
		r = bulkReader{s.now, s.now, s.now, lag}
	}
	if s.now >= r.measuredAt+lagPeriod && s.now < s.replicas.Bulk().Send.ReadyAt(flow.History) {
		if lag > r.lag {
			b.heldUntil = s.now + 2*lagPeriod
		}
		r.measuredAt = s.now
		r.lag = lag
	}
	b.readers[w.requestID.Conn] = r
	b.arrivals++
	b.waiting[b.arrivals] = w
	b.turns.Set(b.arrivals, r.turnAt)
	b.deadlines.Set(b.arrivals, s.now+bulkReadWait)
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
	limiter.ObserveQueue(s.now, s.responseMemory.pinned > 0)
	for s.now >= b.deadline(s) {
		out.Touch(1)
		hasTurn, order := s.now >= limiter.ReadyAt(flow.History), &b.deadlines
		if hasTurn {
			order = &b.turns
		}
		number, _ := order.Pop(s.now)
		w := b.waiting[number]
		delete(b.waiting, number)
		b.turns.Cancel(number)
		b.deadlines.Cancel(number)

		r := b.readers[w.requestID.Conn]
		if hasTurn {
			r.turnAt = s.now
		} else {
			out.Hit("shard/bulk-read-passed-over")
			w.deferHistory(s.now >= r.servedAt+maxSilence)
		}
		if !w.data.Loading {
			r.servedAt = s.now
		}
		b.readers[w.requestID.Conn] = r
		w.beginHistory(s, out)
	}
}

// deferHistory takes back the grants of w.history. If overdue is set, it leaves the first batch of the fetch.
func (w *pendingRead) deferHistory(overdue bool) {
	w.deferred = true
	for _, i := range w.history {
		w.grants[i].Bytes = 0
		w.grants[i].Whole = w.grants[i].Whole && overdue
	}
	w.data.Loading = !w.grants[w.history[0]].Whole
}

// beginHistory charges the grants of w.history, and starts their reads.
func (w *pendingRead) beginHistory(s *Shard, out *event.Buf) {
	for _, i := range w.history {
		s.replicas.Bulk().Send.Charge(s.now, flow.History, w.grants[i].Bytes)
		s.beginRead(w, i, s.now+remoteReadWait, out)
	}
}

// settleHistory corrects the charge of a complete read to its real size.
func (w *pendingRead) settleHistory(s *Shard) {
	for _, i := range w.history {
		r := &w.data.Results[i]
		r.Deferred = w.deferred && r.Code == event.CodeNone && len(r.Records) == 0
		s.replicas.Bulk().Send.Charge(s.now, flow.History, int64(r.Bytes())-w.grants[i].Bytes)
	}
}
