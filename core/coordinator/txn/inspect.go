package txn

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// View is a copy of the state of a transactional ID, for the simulator's checkers. The zero View is an ID that does not
// exist.
type View struct {
	Exists bool
	// Previous is what the same client had before the last epoch bump, or ID -1.
	Producer, Previous   event.Producer
	NextID               int64 // the producer ID after completion if the epochs are used up; otherwise -1
	State                event.TxnState
	Bumped               bool // the prepare record increased the epoch
	TimeoutMs            int32
	UpdatedAt, StartedAt int64                  // Unix milliseconds
	Partitions           []event.PartitionNamed // sorted; those that have no marker yet
}

// IDs returns all transactional IDs, sorted.
func (c *Coordinator) IDs() (ids []string) {
	for _, id := range slices.Sorted(maps.Keys(c.txns)) {
		ids = append(ids, string(id))
	}
	return ids
}

// View returns the state of a transactional ID.
func (c *Coordinator) View(id string) View {
	t := c.txns[event.TransactionalID(id)]
	if t == nil {
		return View{}
	}
	v := View{
		Exists: true, Producer: t.producer, Previous: t.previous, NextID: t.nextID, State: t.state, Bumped: t.bumped,
		TimeoutMs: t.timeoutMs, UpdatedAt: t.updatedAt, StartedAt: t.startedAt,
	}
	for _, p := range t.partitions.names() {
		v.Partitions = append(v.Partitions, event.PartitionNamed{Name: p.topic, Partition: p.number})
	}
	return v
}
