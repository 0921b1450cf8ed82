package admission

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

const (
	// ReaderInterval is the time between two searches for slow readers.
	ReaderInterval = 250 * event.Millisecond
	// ProgressBytes is how much a client must read within every stalledReaderTimeout while fetches wait for response
	// memory.
	ProgressBytes        = 256 << 10
	stalledReaderTimeout = event.Second
	// slowReaderTimeout is how long a write may make no progress while response memory is low, and how long it may take
	// while others wait for that memory.
	slowReaderTimeout = 10 * event.Second
	// blockedResponseTimeout is how long an unanswered request may meanwhile hold back later responses with records.
	// It exceeds the time for which a fetch waits for response memory.
	blockedResponseTimeout = 2 * event.Second

	minReadRate = 64 << 10 // bytes per second
)

// WriteTimeout returns how long a write with the given bytes left may make no progress, even if memory is plentiful.
func WriteTimeout(size int) event.Time {
	return 30*event.Second + event.Time(size)*event.Second/minReadRate
}

// ResponseMemory is a reading of the memory that a broker's responses hold, in bytes.
type ResponseMemory struct {
	Limit        int64
	Records      int64 // as the shards count them
	Writing      int64 // all writes in progress, because other responses, such as Metadata, can be large too
	WaitingReads int   // the number of reads for which a shard has no memory
	Refused      bool  // a response without records was dropped for lack of memory, since the last reading
}

func (m ResponseMemory) wanted() bool { return m.WaitingReads > 0 || m.Refused }

func (m ResponseMemory) exhausted() bool { return m.wanted() || m.Writing > m.Limit }

// Low reports whether more than half of the memory is in use, or a read waits for it.
func (m ResponseMemory) Low() bool { return m.exhausted() || max(m.Records, m.Writing) > m.Limit/2 }

// Evicts reports whether to close a connection while the memory is Low, because its client is not reading. It is less
// patient while the fetches of other clients wait. A client that keeps reading is closed only for them, and only if its
// next response can be smaller; see FetchLimit.
func (m ResponseMemory) Evicts(now event.Time, s *Status) bool {
	if mutant.Enabled(mutant.SlowReaderKept) {
		return false
	}
	switch {
	case s.WriteProgress != 0 && now-s.WriteProgress >= slowReaderTimeout:
		return true
	case s.Broker:
		return false
	case s.WriteStart != 0 && now-s.WriteStart >= slowReaderTimeout && m.wanted() && !s.Minimal:
		return true
	}
	return m.exhausted() && s.isStalled(now)
}

// isStalled reports whether the connection holds responses that make no progress, because the client does not read, or
// because it sent a long poll first and responses are written in order.
func (s *Status) isStalled(now event.Time) bool {
	if s.WriteProgress != 0 {
		return now-s.WriteProgress >= stalledReaderTimeout
	}
	return s.Unsent &&
		slices.ContainsFunc(s.Requests, func(r Request) bool { return now-r.Since >= blockedResponseTimeout })
}
