package reference

import "github.com/highwater-log/highwater/core/event"

// responseMemoryWait is how long a read waits for response memory before it returns no records.
const responseMemoryWait = event.Second

// A read of history returns no records if earlier ones use the shard's part of the link for bulkReadWait. In simulated
// brokers, that part is at least slowestBulkRate bytes per second.
const (
	bulkReadWait    = 500 * event.Millisecond
	slowestBulkRate = 512
)

// responseMemory is what holds the response memory of a shard: its reads, and the results that have not come back. A
// client that does not read, a paused router and a share fetch whose acquisition is not saved all delay the latter.
// Its maps are never iterated.
type responseMemory struct {
	// sentUntil is when the records that the shard has returned would be sent at slowestBulkRate.
	sentUntil event.Time
	reads     map[readKey]event.Time // arrival of the reads in progress
	lent      map[*event.Buffer]int  // number of results that refer to each buffer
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
		passedOver := data.Loading && m.now-memory.reads[key] >= bulkReadWait &&
			(len(memory.reads) > 1 || m.now < memory.sentUntil)
		for j := range data.Results {
			duration := event.Time(data.Results[j].Bytes()) * event.Second / slowestBulkRate
			memory.sentUntil = max(memory.sentUntil, m.now) + duration
		}
		delete(memory.reads, key)
		heldByOthers := data.MemoryExhausted && len(memory.reads)+len(memory.lent) > 0
		starved := waited && heldByOthers || passedOver
		if q := m.node.requests[e.RequestID]; q != nil && e.Machine.Role == event.RoleRouter && starved {
			q.starved = true
		}
		for _, b := range data.Held {
			memory.lent[b]++
		}
	}
}
