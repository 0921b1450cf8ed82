package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// readReceiver is a request whose items are completed by store reads, possibly asynchronously.
type readReceiver interface {
	// onRead delivers the result for item i.
	onRead(s *Shard, i int, done *store.ReadDone, out *event.Buf)
}

// readTarget identifies the request item that a store read belongs to.
type readTarget struct {
	receiver readReceiver
	i        int
}

// nextCookie returns a new ID for a store read. Asynchronous reads are tracked under it in s.reads.
func (s *Shard) nextCookie() uint64 {
	s.cookie++
	return s.cookie
}

// readLog starts the store read r for item i of receiver, and sets r.Cookie. If the read completes at once, now is
// true and the caller must handle done. Otherwise receiver.onRead gets the result in a later step.
func (s *Shard) readLog(r store.Read, receiver readReceiver, i int, out *event.Buf) (done store.ReadDone, now bool) {
	r.Cookie = s.nextCookie()
	done, now = s.store.Read(r, out)
	if !now {
		s.reads[r.Cookie] = readTarget{receiver, i}
	}
	return done, now
}

// findTimestamp starts a search of the log below end for item i of receiver. Unlike readLog, it always delivers the
// result to receiver.onRead.
func (s *Shard) findTimestamp(tp event.TP, timestamp, end int64, receiver readReceiver, i int, out *event.Buf) {
	cookie := s.nextCookie()
	s.reads[cookie] = readTarget{receiver, i}
	s.store.FindTimestamp(tp, timestamp, end, cookie, out)
}

// onReadDone routes a completed store read to its request.
func (s *Shard) onReadDone(done store.ReadDone, out *event.Buf) {
	taken := s.replicas.OnRead(&done, out)
	if taken {
		return
	}
	x, ok := s.reads[done.Cookie]
	if !ok {
		invariant.Violated("H-2: store completed read %d, but no request is waiting for it", done.Cookie)
	}
	delete(s.reads, done.Cookie)
	x.receiver.onRead(s, x.i, &done, out)
}

// pendingRead is a ShardRead request in progress.
type pendingRead struct {
	from      event.Machine
	requestID event.RequestID
	grants    []event.ShardGrant
	contexts  []readContext
	remaining int
	internal  bool             // see event.ShardRead
	data      *event.ShardData // part of the request
	history   historyRead
}

// maxSpareContexts limits the items of the read that a shard keeps as Shard.spareRead.
const maxSpareContexts = 256

// readContext records the partition's state when a read started, for revalidation when it completes.
type readContext struct {
	p     *partition
	log   *store.Partition // replaced if a follower resets its log
	epoch int32
	bytes int64 // response memory reserved for the result
}

// onRead ends the request's watch and reads the bytes that the router granted. Each item's upper offset is fixed
// here.
func (s *Shard) onRead(ev *event.Event, m *event.ShardRead, out *event.Buf) {
	checkLease(&m.Lease, ev.RequestID)
	s.unwatch(ev.RequestID)
	w, n := s.spareRead, len(m.Items)
	if w == nil {
		w = &pendingRead{}
	}
	s.spareRead = nil
	m.Data.Read = m
	m.Data.Index = slices.Grow(m.Data.Index[:0], n)[:n]
	m.Data.Results = slices.Grow(m.Data.Results[:0], n)[:n]
	*w = pendingRead{
		from: ev.From, requestID: ev.RequestID, grants: m.Items, contexts: slices.Grow(w.contexts, n)[:n],
		remaining: n + 1, data: &m.Data, internal: m.Internal,
	}
	for i := range m.Items {
		isHistory := !m.Internal && w.history.add(s, i, &m.Items[i])
		if !isHistory {
			s.beginRead(w, i, s.now+remoteReadWait, out)
		}
	}
	if len(w.history.items) > 0 {
		out.Hit("shard/read-is-bulk")
		w.history.user = flow.Connection(ev.RequestID.Conn)
		if m.ShareGroup != "" {
			w.history.user = flow.ShareGroup(m.ShareGroup)
		}
		s.bulkReads.submit(s, w, out)
	}
	if w.remaining == 1 { // Every item has completed in this step, so none needs revalidation.
		w.contexts = event.Emptied(w.contexts)
	}
	w.finish(s, out)
}

// checkLease asserts that the sender of a message has not taken it back from request t.
func checkLease(l *event.Lease, t event.RequestID) {
	if !l.LeasedTo(t) {
		invariant.Violated("H-23: the message of request %s has the lease %+v", t, *l)
	}
}

// beginRead completes item i, or starts the read that will. It waits for remote data until deadline.
func (s *Shard) beginRead(w *pendingRead, i int, deadline event.Time, out *event.Buf) {
	g := &w.grants[i]
	w.data.Index[i] = g.Item.Index
	p := s.partitions[g.Item.TP]
	st := s.fetchState(p, &g.Item, nil)
	w.data.Results[i] = event.FetchPartitionReply{
		Code: st.Code, HighWatermark: st.HighWatermark, LastStable: st.LastStable,
		LogStart: st.LogStart, Leader: st.Leader, Diverging: st.Diverging, DivergingEpoch: st.DivergingEpoch,
		DivergingEnd: st.DivergingEnd, HasPreferred: st.HasPreferred, Preferred: st.Preferred,
	}
	if st.Code == event.CodeNone {
		c := p.Log().Compaction()
		w.data.Results[i].Clean, w.data.Results[i].Purged = c.Clean, c.Purged
	}
	remote := st.Code == event.CodeNone && !st.Diverging && p.Replica().Role() == replica.Leader &&
		p.isRemote(g.Item.Offset)
	readable := remote || st.Code == event.CodeNone && st.Bytes > 0
	memory := &s.responseMemory
	waits := readable && g.Whole && !w.internal && memory.exhausted()
	if mutant.Enabled(mutant.ReadIgnoresMemory) {
		waits = false
	}
	if waits {
		out.Hit("shard/read-waits-for-memory")
		memory.waiting = append(memory.waiting,
			waitingRead{read: w, i: i, bytes: st.Bytes + st.Slack, deadline: s.now + memoryWait})
		return
	}
	if remote && (g.Bytes > 0 || g.Whole) {
		s.readRemote(w, i, p, deadline, out)
		return
	}
	if !readable || g.Bytes <= 0 && !g.Whole {
		w.finish(s, out)
		return
	}
	bytes := s.responseMemory.available(g.Bytes)
	if bytes < g.Bytes {
		out.Hit("shard/read-bounded")
	}
	if bytes == 0 && !g.Whole {
		w.finish(s, out)
		return
	}
	reserved := bytes
	if g.Whole {
		reserved = s.responseMemory.reservation(bytes, int64(p.Replica().Assignment().Limits.MaxMessageBytes))
	}
	w.contexts[i] = readContext{
		p: p, log: p.Stored(), epoch: p.Replica().Epoch(), bytes: min(reserved, st.Bytes+st.Slack),
	}
	if p.Replica().Role() == replica.Follower {
		out.Hit("shard/follower-read")
	}
	s.responseMemory.reserved += w.contexts[i].bytes
	to := readableEnd(&g.Item, &st)
	if mutant.Enabled(mutant.TxnReadsUnstable) {
		to = st.HighWatermark
	}
	read := store.Read{TP: g.Item.TP, From: g.Item.Offset, To: to, Bytes: bytes, Whole: g.Whole, Cached: true}
	read.Empty = to == p.Log().End() && p.mayEndWithoutRecord()
	done, now := s.readLog(read, w, i, out)
	if now {
		w.onRead(s, i, &done, out)
		return
	}
	out.Hit("shard/read-from-disk")
	if mutant.Enabled(mutant.TxnDelayedReadUnfiltered) {
		g.Item.ReadCommitted = false
	}
}

// onRead stores the records read for item i.
func (w *pendingRead) onRead(s *Shard, i int, done *store.ReadDone, out *event.Buf) {
	r := &w.data.Results[i]
	if rc := w.contexts[i]; done.Code == event.CodeOffsetOutOfRange && rc.p.isTiered() {
		out.Hit("shard/read-overtaken") // by local retention, so the records may now be remote
		s.responseMemory.reserved -= rc.bytes
		w.contexts[i] = readContext{}
		s.beginRead(w, i, s.now+remoteReadWait, out)
		return
	}
	r.Code = done.Code
	if done.Code == event.CodeNone {
		r.Records = done.Batches
		for _, piece := range r.Records {
			w.contexts[i].p.traffic.read += int64(len(piece))
		}
		r.Purged = w.contexts[i].log.Log().Compaction().Purged
		w.data.Purged = max(w.data.Purged, r.Purged)
	}
	w.hold(s, done.Held, out)
	s.responseMemory.reserved -= w.contexts[i].bytes
	if !w.grants[i].Item.ReadCommitted || len(r.Records) == 0 {
		w.finish(s, out)
		return
	}
	findAborted(s, w.contexts[i].p, done, func(aborted producer.Aborted, code event.Code, out *event.Buf) {
		r.Aborted, r.Code = aborted.ForFetch(r.Records), code
		if code != event.CodeNone {
			r.Records = nil
		}
		w.finish(s, out)
	}, out)
}

// hold takes over the references to buffers that back the response. Partitions that were written together share
// buffers, and the response needs only one reference to each.
func (w *pendingRead) hold(s *Shard, buffers []*event.Buffer, out *event.Buf) {
	const searched = 16
	for i, b := range buffers {
		if slices.Contains(w.data.Held[max(len(w.data.Held)-searched, 0):], b) {
			out.Drop(b)
			continue
		}
		w.data.Held = append(w.data.Held, b)
		s.responseMemory.pin(buffers[i : i+1])
	}
}

// revalidateRead checks that the replica may still serve a read that it started earlier (REPL13). Items that needed
// no read always pass.
func (s *Shard) revalidateRead(rc readContext, tp event.TP, current int32, near bool) (event.Code, event.Leader) {
	p := s.partitions[tp]
	switch {
	case rc.p == nil:
		return event.CodeNone, event.Leader{}
	case p != rc.p:
		return codeNotHosted, unknownLeader()
	}
	code := checkReadable(p, current, near)
	if code == event.CodeNone && (p.Replica().Epoch() != rc.epoch || p.Stored() != rc.log) {
		code = event.CodeNotLeaderOrFollower
	}
	return code, p.Replica().LeaderHint()
}

// finish marks one item as done and sends the response after the last. Partitions whose leadership changed during the
// read get an error instead of records.
func (w *pendingRead) finish(s *Shard, out *event.Buf) {
	w.remaining--
	if w.remaining > 0 {
		return
	}
	if w.remaining < 0 {
		invariant.Violated("H-23: an item has completed after the response to its read")
	}
	checkLease(&w.data.Read.Lease, w.requestID)
	for i := range w.contexts {
		item := &w.grants[i].Item
		if code, hint := s.revalidateRead(w.contexts[i], item.TP, item.CurrentEpoch, item.AllowFollower); code !=
			event.CodeNone {
			out.Hit("shard/read-stale-epoch")
			w.data.Results[i] = event.FetchPartitionReply{
				Code: code, HighWatermark: -1, LastStable: -1, LogStart: -1, Leader: hint,
			}
		}
	}
	if !w.internal {
		w.countTraffic(s)
	}
	w.data.MemoryExhausted = s.responseMemory.exhausted()
	out.SendMachine(w.from, w.requestID, w.data)
	*w = pendingRead{contexts: event.Emptied(w.contexts)}
	if cap(w.contexts) <= maxSpareContexts {
		s.spareRead = w
	}
}

// firstBatch returns the first batch in pieces.
func firstBatch(pieces [][]byte) record.Batch {
	b := record.Batch(pieces[0])
	return b[:b.Size()]
}

// mayEndWithoutRecord reports whether the committed log of p may end in an empty batch. Compaction keeps the last
// record, but an unclean election can choose a replica that has copied only part of a compacted log, and a mirror can
// end its copy in a filler. Consumers and coordinators need that batch to reach the log end offset.
func (p *partition) mayEndWithoutRecord() bool {
	l := p.Log()
	return len(p.Stored().Damaged()) == 0 &&
		(p.Replica().Role() == replica.Leader || l.Compaction().Rewritten == l.End() && p.Replica().InSync())
}
