package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/timer"
)

// bulkReadWait is the longest wait of a read for its allowance. It then returns with less or none of its history, so
// that the other partitions of the fetch are served.
const bulkReadWait = 500 * event.Millisecond

// bulkReads holds the clients' reads of history until their users have an allowance. No map is iterated in
// its own order.
type bulkReads struct {
	waiting   map[flow.User][]*pendingRead // in order of arrival
	deadlines timer.Heap                   // of each user's first read
}

// historyRead is the part of a pendingRead that is bulk traffic.
type historyRead struct {
	items    []int
	user     flow.User
	wanted   int64 // an estimate of the bytes that the items return
	lag      flow.Lag
	deadline event.Time
	spent    int64 // of the user's allowance
}

// add includes item i if it reads history, and reports whether it does. Records in remote storage count as two grants,
// because more usually follow.
func (h *historyRead) add(s *Shard, i int, g *event.ShardGrant) bool {
	p, lag := s.partitions[g.Item.TP], max(2*g.Bytes, 1)
	if p == nil {
		return false
	}
	if !p.isRemote(g.Item.Offset) {
		if !p.IsHistory(g.Item.Offset) {
			return false
		}
		// A consumer that polls a quiet partition seldom is at the end of the log too.
		st := s.fetchState(p, &g.Item, nil)
		if st.Code != event.CodeNone || st.Bytes <= s.cfg.Replication.FlowUnit/8 {
			return false
		}
		lag = st.Bytes + st.Slack
	}
	h.items = append(h.items, i)
	wanted := max(g.Bytes, 1)
	if g.Whole { // Otherwise a client could ask for a byte, and take a whole batch.
		wanted = max(wanted, p.batchBytes)
	}
	h.wanted += min(wanted, lag)
	h.lag.Bytes += lag
	h.lag.Partitions += rand.Mix2(uint64(g.Item.TP.Topic[0]), uint64(g.Item.TP.Partition))
	return true
}

// submit starts or queues the history of w.
func (b *bulkReads) submit(s *Shard, w *pendingRead, out *event.Buf) {
	h := &w.history
	h.deadline = s.now + bulkReadWait
	b.waiting[h.user] = append(b.waiting[h.user], w)
	b.resume(s, h.user, out)
}

// resume starts the reads of user that have enough allowance, or have waited too long for it.
func (b *bulkReads) resume(s *Shard, user flow.User, out *event.Buf) {
	for len(b.waiting[user]) > 0 {
		w := b.waiting[user][0]
		allowed := s.sending().Acquire(s.now, user, w.history.wanted)
		// An estimate can be far too high. A read whose allowance a wait cannot double does not wait.
		enough := flow.MulDiv(s.sending().Traffic(s.now).Bandwidth, int64(bulkReadWait), int64(event.Second))
		if allowed < min(w.history.wanted, enough) && s.now < w.history.deadline {
			out.Hit("shard/read-awaits-bandwidth")
			b.deadlines.Set(uint64(user), w.history.deadline)
			return
		}
		if s.now >= w.history.deadline-bulkReadWait+flow.Interval { // An idle link grants a request sooner.
			s.sending().ObserveLag(s.now, user, w.history.lag)
		}
		b.waiting[user] = slices.Delete(b.waiting[user], 0, 1)
		w.beginHistory(s, allowed, out)
	}
	delete(b.waiting, user)
	b.deadlines.Cancel(uint64(user))
}

// drop completes the reads of a user that has gone, and leaves its share to the others.
func (b *bulkReads) drop(s *Shard, user flow.User, out *event.Buf) {
	for _, w := range b.waiting[user] {
		w.beginHistory(s, 0, out)
	}
	delete(b.waiting, user)
	s.sending().Forget(user, out)
}

// expire resumes the users whose first read has waited too long.
func (b *bulkReads) expire(s *Shard, out *event.Buf) {
	for s.now >= b.deadlines.Next() {
		out.Touch(1)
		user, _ := b.deadlines.Pop(s.now)
		b.resume(s, flow.User(user), out)
	}
}

// beginHistory starts the reads of w.history, with at most the allowed bytes apart from a first batch.
func (w *pendingRead) beginHistory(s *Shard, allowed int64, out *event.Buf) {
	h := &w.history
	h.spent = allowed
	s.sending().Spend(h.user, allowed)
	if h.lag.Bytes > allowed { // The wait for the next allowance then overlaps with this transfer.
		s.sending().Acquire(s.now, h.user, min(h.wanted, h.lag.Bytes-allowed))
	}
	if allowed == 0 {
		out.Hit("shard/bulk-read-passed-over")
		w.data.Loading = true
	}
	left := allowed
	for _, i := range h.items {
		if g := &w.grants[i]; allowed < h.wanted {
			g.Bytes = min(g.Bytes, left)
			g.Whole = g.Whole && allowed > 0
			left -= min(g.Bytes, s.fetchState(s.partitions[g.Item.TP], &g.Item, nil).Bytes)
		}
		s.beginRead(w, i, s.now+remoteReadWait, out)
	}
}

// countTraffic accounts for a client's complete read, and corrects what its history has spent.
func (w *pendingRead) countTraffic(s *Shard) {
	h := &w.history
	bytes, bulk := 0, 0
	for i := range w.data.Results {
		bytes += w.data.Results[i].Bytes()
	}
	for _, i := range h.items {
		r := &w.data.Results[i]
		r.Deferred = h.spent < h.wanted && r.Code == event.CodeNone && len(r.Records) == 0
		bulk += r.Bytes()
		if p := s.partitions[w.grants[i].Item.TP]; p != nil && len(r.Records) > 0 {
			p.batchBytes = int64(len(firstBatch(r.Records)))
		}
	}
	s.sending().Spend(h.user, int64(bulk)-h.spent)
	s.sending().Count(int64(bytes), int64(bulk))
}
