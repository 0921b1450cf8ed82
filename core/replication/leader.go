package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// serveFollowers runs at the end of a turn. It responds to the replica fetches that have new data or whose wait has
// expired.
func (s *Set) serveFollowers(out *event.Buf) {
	for _, p := range s.updated {
		p.updated = false
		s.notifySessions(p)
	}
	clear(s.updated)
	s.updated = s.updated[:0]

	// The leader throttle decides once for all sessions of a turn, or the first would starve the others.
	sendThrottled := s.throttles.maySend(s.now)
	if sendThrottled {
		requeueThrottled(s.sessions)
	}
	for _, f := range s.sessions {
		if f.request != nil && s.now >= f.watermarks.deadline() {
			f.releaseWatermarks(out)
		}
		if f.request != nil && (f.urgent || s.now >= f.deadline) {
			s.serveSession(f, sendThrottled, out)
		}
	}
}

// replicaFetchDeadline returns the earliest time at which a waiting replica fetch expires.
func (s *Set) replicaFetchDeadline() event.Time {
	due := event.Never
	for _, f := range s.sessions {
		if f.request != nil {
			due = min(due, f.deadline, f.watermarks.deadline(), max(s.throttles.releaseAt(f), s.now))
		}
	}
	return due
}

// pendingReplicaFetch is a response to a follower that is waiting for its store reads.
type pendingReplicaFetch struct {
	from      event.Machine // state machine that forwards the response
	requestID event.RequestID
	follower  followerShard
	reply     event.ReplicaFetched
	contexts  []readContext // parallel to reply.Partitions
	remaining int           // reads in flight, plus one while reads are still being started
}

// readContext is a partition and its leader epoch at the start of a read. It is zero if a result needs no read.
type readContext struct {
	p     *Partition
	epoch int32
}

// readTarget identifies the partition of a response that a store read belongs to.
type readTarget struct {
	fetch *pendingReplicaFetch
	i     int
}

// readCookieBit is set in the cookies of the store reads that a Set starts.
const readCookieBit = 1 << 63

// serveSession responds to the waiting request of f, up to its MaxBytes. Records are sent before they are durable on
// the leader, so that both disks flush in parallel. Partitions that have waited longest go first, so none starves.
// Partitions under the leader throttle keep waiting unless sendThrottled is set.
func (s *Set) serveSession(f *session, sendThrottled bool, out *event.Buf) {
	expected := min(len(f.updated), 256) // A long queue may not fit in MaxBytes.
	x := &pendingReplicaFetch{
		from: f.from, requestID: f.requestID, remaining: 1,
		contexts: make([]readContext, len(f.ready), len(f.ready)+expected),
	}
	x.reply.BrokerEpoch = s.brokerEpoch
	x.reply.Partitions = slices.Grow(f.ready, expected)
	left := int64(f.request.MaxBytes)
	f.readyBytes = 0
	x.follower = followerShard{f.node, f.shard}
	n, allowance := 0, s.throttles.allowance(sendThrottled, left)
	for ; n < len(f.updated) && left > 0; n++ {
		switch p := f.updated[n]; {
		case !s.throttles.limitsSending(p, f.node):
			left -= s.servePartition(x, f, p, left, out)
		case allowance > 0:
			used := s.servePartition(x, f, p, min(left, allowance), out)
			left -= used
			allowance -= used
		default:
			out.Hit("shard/leader-throttled")
			f.throttled = append(f.throttled, p)
		}
	}
	rest := copy(f.updated, f.updated[n:])
	clear(f.updated[rest:])
	f.updated = f.updated[:rest]
	f.urgent = rest > 0
	f.ready = nil
	f.request = nil
	x.finish(s, out)
}

// patchBytes limits the records sent in response to a repair request. Damage usually spans only a few blocks.
const patchBytes = 64 << 10

// servePartition adds p to the response and returns how much of left it may have used. The follower's position
// was validated on arrival and needs no second check: a leader's log only grows, so the follower's log is still a
// prefix of it.
func (s *Set) servePartition(x *pendingReplicaFetch, f *session, p *Partition, left int64, out *event.Buf) int64 {
	h, ok := p.takePosition(f)
	if !ok || p.set != s || p.replica.Epoch() != h.state.LeaderEpoch {
		return 0 // The position has been served, or the leader epoch has changed.
	}
	st, log := &h.state, p.Log()
	a := event.ReplicaResponse{
		TP: p.tp, LeaderEpoch: st.LeaderEpoch, Offset: st.Offset, LastEpoch: st.LastEpoch, LogStart: log.Start(),
		HighWatermark: p.replica.HighWatermark(),
	}
	if isPatchRequest(st) {
		p.describeLogStart(&a)
	} else if st.Offset < log.Start() {
		a.Code = event.CodeOffsetOutOfRange
		a.Producers = s.producerSnapshot(p, log.Start(), s.store.MaxBatch())
	}
	i := len(x.contexts)
	x.reply.Partitions = append(x.reply.Partitions, a)
	x.contexts = append(x.contexts, readContext{})
	if a.Code != event.CodeNone || log.End() <= st.Offset {
		return int64(len(a.Producers))
	}
	x.contexts[i] = readContext{p: p, epoch: p.replica.Epoch()}
	x.remaining++
	bytes := left
	if isPatchRequest(st) {
		bytes = min(left, patchBytes)
	}
	if mutant.Enabled(mutant.VariantSmallResponses) {
		bytes = 1
	}
	lower, upper := log.SizeBounds(p.stored.Position(st.Offset), p.stored.Position(log.End()))
	if isPatchRequest(st) {
		upper = patchBytes // It may read deleted records too.
	}
	if mutant.Enabled(mutant.BudgetByLowerBound) {
		upper = lower
	}
	read := store.Read{
		TP: p.tp, From: st.Offset, To: log.End(), Bytes: bytes, Whole: true, Beyond: true, Cached: !isPatchRequest(st),
	}
	s.startRead(read, x, i, out)
	return min(left, upper)
}

// startRead reads the records for partition i of x, now or in a later step.
func (s *Set) startRead(read store.Read, x *pendingReplicaFetch, i int, out *event.Buf) {
	s.readSeq++
	read.Cookie = readCookieBit | s.readSeq
	done, now := s.store.Read(read, out)
	if now {
		x.onRead(s, i, &done, out)
		return
	}
	out.Hit("shard/follower-reads-from-disk")
	s.reads[read.Cookie] = readTarget{x, i}
}

// OnRead takes a result of store.TakeReads if the Set has started that read, and reports whether it has. The store's
// other readers must use cookies below 1<<63.
func (s *Set) OnRead(done *store.ReadDone, out *event.Buf) (taken bool) {
	if done.Cookie&readCookieBit == 0 {
		return false
	}
	target, ok := s.reads[done.Cookie]
	if !ok {
		invariant.Violated("H-22: the store has completed read %d, but no follower is waiting for it", done.Cookie)
	}
	delete(s.reads, done.Cookie)
	target.fetch.onRead(s, target.i, done, out)
	return true
}

// onRead stores the records read for partition i.
func (x *pendingReplicaFetch) onRead(s *Set, i int, done *store.ReadDone, out *event.Buf) {
	a := &x.reply.Partitions[i]
	a.Code = done.Code
	if done.Code == event.CodeNone {
		a.Records = done.Batches
		x.contexts[i].p.describeCompaction(a, s.now)
	}
	if p := x.contexts[i].p; done.Code == event.CodeOffsetOutOfRange && p.Log().Start() > a.LogStart {
		// A deletion has overtaken the read. The follower may reset its log, and then needs the producer state.
		out.Hit("shard/follower-read-overtaken")
		a.LogStart = p.Log().Start()
		a.HasStartEpoch = false
		a.Producers = s.producerSnapshot(p, a.LogStart, s.store.MaxBatch())
	}
	x.reply.Held = append(x.reply.Held, done.Held...)
	x.finish(s, out)
}

// finish marks one read as done and sends the response after the last. Partitions whose leadership changed during the
// read get an error instead of records (REPL13).
func (x *pendingReplicaFetch) finish(s *Set, out *event.Buf) {
	x.remaining--
	if x.remaining > 0 {
		return
	}
	for i, rc := range x.contexts {
		if a := &x.reply.Partitions[i]; rc.p != nil &&
			(rc.p.set != s || rc.p.replica.Role() != replica.Leader || rc.p.replica.Epoch() != rc.epoch) {
			out.Hit("shard/response-stale-epoch")
			a.Code = event.CodeNotLeaderOrFollower
			a.Records = nil
		}
	}
	s.throttles.onSent(s.now, x)
	pinForFollower(x.reply.Held)
	out.SendMachine(x.from, x.requestID, &x.reply)
}

// pinForFollower records that a response to a follower references the buffers.
func pinForFollower(held []*event.Buffer) {
	for _, b := range held {
		b.FollowerResponses++
	}
}
