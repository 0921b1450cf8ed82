package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// responseMemoryWait is how long a read waits for response memory before it returns no records.
const responseMemoryWait = event.Second

// responseMemory is what holds the response memory of a shard: its reads, and the results that have not come back. A
// client that does not read, a paused router and a share fetch whose acquisition is not saved all delay the latter.
// Its maps are never iterated.
type responseMemory struct {
	reads map[readKey]event.Time // arrival of the reads in progress
	lent  map[*event.Buffer]int  // number of results that refer to each buffer
}

// readKey identifies a ShardRead.
type readKey struct {
	from event.Machine
	id   event.RequestID
}

// trackResponseMemory follows one step of a shard, and marks the fetches that other reads have starved.
func (m *Model) trackResponseMemory(ev *event.Event, effects []event.Effect) {
	memory := &m.node.workers[m.worker].memory
	switch body := ev.Body.(type) {
	case *event.ShardRead:
		memory.reads[readKey{ev.From, ev.RequestID}] = m.now
	case *event.ReturnBuffers:
		for _, b := range body.Held {
			memory.lent[b]--
			if memory.lent[b] <= 0 { // It is negative for a response to a follower.
				delete(memory.lent, b)
			}
		}
	}
	for i := range effects {
		e := &effects[i]
		data, ok := e.Body.(*event.ShardData)
		if !ok {
			continue
		}
		key := readKey{e.Machine, e.RequestID}
		waited := m.now-memory.reads[key] >= responseMemoryWait
		delete(memory.reads, key)
		heldByOthers := data.MemoryExhausted && len(memory.reads)+len(memory.lent) > 0
		// A read that has had its turn may defer some of its partitions. One that has had none is also loading.
		deferred := slices.ContainsFunc(data.Results, func(r event.FetchPartitionReply) bool { return r.Deferred })
		starved := waited && heldByOthers || data.Loading && deferred
		if q := m.node.requests[e.RequestID]; q != nil && e.Machine.Role == event.RoleRouter && starved {
			q.starved = true
		}
		for _, b := range data.Held {
			memory.lent[b]++
		}
	}
}
