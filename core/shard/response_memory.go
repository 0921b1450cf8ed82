package shard

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// memoryWait is how long a read waits for response memory before it returns no records.
const memoryWait = event.Second

// responseMemory accounts for the buffers held by in-flight responses. A client that never reads its socket holds
// them until the server disconnects it, so new reads are limited to the remaining budget. The first batch of a fetch
// may exceed what remains, so that a batch of any size can be read. When nothing remains, such reads wait.
//
// Followers never wait. Their responses do not count against clients, so that a stalled follower stops no consumer.
type responseMemory struct {
	limit    int64 // bytes; 0 means unlimited
	pinned   int64 // bytes in buffers referenced by responses to clients, each buffer counted once
	reserved int64 // bytes granted to reads in flight

	waiting []waitingRead // in order of arrival; at most one for each request
	turn    int           // the order that chooses the next read
}

// waitingRead is item i of a read, for which no response memory was left.
type waitingRead struct {
	read     *pendingRead
	i        int
	bytes    int64 // upper bound of the result
	deadline event.Time
}

// The orders that take turns in choosing the next read. Arrival alone would put a consumer behind every stalled reader.
const (
	smallestRead     = iota // it hardly delays the others
	oldestConnection        // stalled readers are disconnected, so it is the most likely to read its response
	longestWait             // large reads on new connections must not starve
	waitOrders
)

// compare sorts waiting reads in the order whose turn it is.
func (m *responseMemory) compare(a, b waitingRead) int {
	switch m.turn {
	case smallestRead:
		return cmp.Compare(a.bytes, b.bytes)
	case oldestConnection:
		return cmp.Compare(a.read.requestID.Conn, b.read.requestID.Conn)
	case longestWait:
		return cmp.Compare(a.deadline, b.deadline)
	}
	return 0
}

// available returns how many of the requested bytes fit in the budget.
func (m *responseMemory) available(bytes int64) int64 {
	if m.limit == 0 {
		return bytes
	}
	return min(bytes, max(m.limit-m.pinned-m.reserved, 0))
}

// exhausted reports whether nothing remains of the budget.
func (m *responseMemory) exhausted() bool { return m.available(1) == 0 }

// reservation returns the memory to reserve for a read of bytes whose first batch may have up to maxBatch bytes. A
// topic's limit can be far above its real batches, so that alone never takes more than half of the budget.
func (m *responseMemory) reservation(bytes, maxBatch int64) int64 {
	return max(bytes, min(maxBatch, m.limit-m.limit/2))
}

// deadline returns the time at which a waiting read can next start or expire.
func (m *responseMemory) deadline(now event.Time) event.Time {
	switch {
	case len(m.waiting) == 0:
		return event.Never
	case !m.exhausted():
		return now
	}
	return m.waiting[0].deadline
}

// takeNext removes and returns the waiting read whose turn it is.
func (m *responseMemory) takeNext() waitingRead {
	next := slices.MinFunc(m.waiting, m.compare)
	m.turn = (m.turn + 1) % waitOrders
	at := slices.Index(m.waiting, next)
	m.waiting = slices.Delete(m.waiting, at, at+1)
	return next
}

// resumeReads starts waiting reads while memory remains, and completes those that have waited too long.
func (s *Shard) resumeReads(out *event.Buf) {
	m := &s.responseMemory
	for len(m.waiting) > 0 && !m.exhausted() {
		next := m.takeNext()
		s.beginRead(next.read, next.i, s.now+remoteReadWait, out)
	}
	for len(m.waiting) > 0 && m.waiting[0].deadline <= s.now {
		expired := m.waiting[0]
		m.waiting[0] = waitingRead{}
		m.waiting = m.waiting[1:]
		expired.read.finish(s, out)
	}
}

// releaseWaitingReads frees what the reads that a stopped shard will never resume hold for their other items.
func (s *Shard) releaseWaitingReads(out *event.Buf) {
	release := func(w *pendingRead) {
		s.responseMemory.unpin(w.data.Held)
		for _, memory := range w.data.Held {
			out.Drop(memory)
		}
		w.data.Held = nil
	}
	for _, x := range s.responseMemory.waiting {
		release(x.read)
	}
	for _, user := range slices.Sorted(maps.Keys(s.bulkReads.waiting)) {
		for _, w := range s.bulkReads.waiting[user] {
			release(w)
		}
	}
}

// pin records that a response to a client references the buffers.
func (m *responseMemory) pin(held []*event.Buffer) {
	for _, b := range held {
		b.Responses++
		if b.Responses == 1 {
			m.pinned += int64(len(b.Bytes))
		}
	}
}

// unpin records that a response no longer references the buffers. A returned buffer does not say which kind of response
// used it. If both kinds do, the client's is taken to have ended, so that a stalled follower is never charged to them.
func (m *responseMemory) unpin(held []*event.Buffer) {
	for _, b := range held {
		if b.Responses == 0 && b.FollowerResponses > 0 {
			b.FollowerResponses--
			continue
		}
		b.Responses--
		if b.Responses == 0 {
			m.pinned -= int64(len(b.Bytes))
		}
		if b.Responses < 0 || m.pinned < 0 {
			invariant.Violated("H-10: returned buffer is not referenced by any response; %d bytes pinned", m.pinned)
		}
	}
}
