package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// responseMemory accounts for the buffers held by in-flight responses. A client that never reads its socket holds
// them indefinitely, so new reads are limited to the remaining budget. The first batch of a fetch is exempt, so every
// client makes progress and memory beyond the limit grows by only one batch per fetch.
type responseMemory struct {
	limit    int64 // bytes; 0 means unlimited
	pinned   int64 // bytes in buffers referenced by responses, each buffer counted once
	reserved int64 // bytes granted to reads in flight
}

// available returns how many of the requested bytes fit in the budget.
func (m *responseMemory) available(bytes int64) int64 {
	if m.limit == 0 {
		return bytes
	}
	return min(bytes, max(m.limit-m.pinned-m.reserved, 0))
}

// pin records that a response references the buffers.
func (m *responseMemory) pin(held []*event.Buffer) {
	for _, b := range held {
		b.Responses++
		if b.Responses == 1 {
			m.pinned += int64(len(b.Bytes))
		}
	}
}

// unpin records that a response no longer references the buffers.
func (m *responseMemory) unpin(held []*event.Buffer) {
	for _, b := range held {
		b.Responses--
		if b.Responses == 0 {
			m.pinned -= int64(len(b.Bytes))
		}
		if b.Responses < 0 || m.pinned < 0 {
			invariant.Violated("H-10: returned buffer is not referenced by any response; %d bytes pinned", m.pinned)
		}
	}
}
