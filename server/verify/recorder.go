package verify

import (
	"slices"
	"sync"

	"github.com/highwater-log/highwater/linearizability/history"
)

// maxCarried limits the writes with an unknown outcome that a workload takes into its next round, because they may
// still take effect. It keeps the latest ones.
const maxCarried = 1000

// recorder holds the history of a workload's current round. It is safe for concurrent use.
type recorder struct {
	run *Run
	mu  sync.Mutex
	ops []*history.Op
	// pinned is a write that its client may still send again, so take carries it however old it is. It may be nil.
	pinned *history.Op
}

// caller numbers the operations and values of one client.
type caller struct {
	id, ops int
	values  uint64
}

func (r *Run) newCaller() *caller { return &caller{id: int(r.clients.Add(1)) - 1} }

func (c *caller) nextValue() history.Value {
	c.values++
	return history.NewValue(c.id, c.values)
}

// now returns a new logical time.
func (h *recorder) now() uint64 { return h.run.clock.Add(1) }

// begin records the invocation of op, now unless op has that time. Afterwards only update and end may change op.
func (h *recorder) begin(by *caller, op *history.Op) *history.Op {
	op.Client, op.N, op.Outcome = by.id, by.ops, history.Unknown
	by.ops++
	if op.Invoke == 0 {
		op.Invoke = h.now()
	}
	h.update(func() { h.ops = append(h.ops, op) })
	return op
}

// update calls change while no other goroutine uses the operations.
func (h *recorder) update(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
}

// end records the return of op. It is not called if the outcome is unknown.
func (h *recorder) end(op *history.Op, outcome history.Outcome) {
	h.update(func() { op.Return, op.Outcome = h.now(), outcome })
}

// take returns a copy of the history. The next round begins with the last maxCarried operations that carry accepts.
func (h *recorder) take(carry func(*history.Op) bool) (taken []*history.Op) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var carried []*history.Op
	for _, op := range h.ops {
		taken = append(taken, new(*op))
		if carry(op) {
			carried = append(carried, op)
		}
	}
	excess := max(0, len(carried)-maxCarried)
	h.ops = slices.Clone(carried[excess:])
	if slices.Contains(carried[:excess], h.pinned) {
		h.ops = append(h.ops, h.pinned)
	}
	return taken
}

// writes returns a copy of the operation of each value that this round has sent.
func (h *recorder) writes() map[history.Value]*history.Op {
	h.mu.Lock()
	defer h.mu.Unlock()
	writes := map[history.Value]*history.Op{}
	for _, op := range h.ops {
		copied := new(*op)
		for _, v := range op.Values {
			writes[v] = copied
		}
		for _, w := range op.Writes {
			writes[w.Value] = copied
		}
	}
	return writes
}

// lowestOffset returns the lowest offset at which a partition has acknowledged a write of this round, or limit if
// that is lower.
func (h *recorder) lowestOffset(partition int32, limit int64) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, op := range h.ops {
		for _, w := range acknowledgedWrites(op) {
			if w.Partition == partition {
				limit = min(limit, w.Offset)
			}
		}
	}
	return limit
}

// acknowledgedWrites returns the records of op that the cluster has promised to keep.
func acknowledgedWrites(op *history.Op) (writes []history.TxnWrite) {
	if op.Acked() {
		for i, v := range op.Values {
			writes = append(writes,
				history.TxnWrite{Topic: op.Topic, Partition: op.Partition, Offset: op.Offset + int64(i), Value: v})
		}
	}
	for _, w := range op.Writes {
		if op.Outcome == history.OK && w.Offset >= 0 {
			writes = append(writes, w)
		}
	}
	return writes
}
