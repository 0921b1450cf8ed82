package broker

import (
	"math"
	"runtime"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// A consumer at the end of 48 partitions on two workers gets a batch from half of them with each fetch, while the other
// half are idle.
func TestFetch_SteadySessionAllocations(t *testing.T) {
	if invariant.Expensive {
		t.Skip("the expensive checks allocate")
	}
	const (
		partitions = 48
		// The fetch, its state by shard, and the list of the response's buffers, which grows once for each shard.
		perFetch = 4
		// The store allocates the lists of pieces and of buffers.
		perRead = 2
	)
	w := newWorldWithWorkers(t, 2, 1)
	change := w.change
	w.change = func(c *Config) {
		change(c)
		c.SessionBytes = 1 << 20
		for i := range c.Shards {
			c.Shards[i].TailBytes = 1 << 20
		}
	}
	w.start()
	w.create("a", partitions)
	var positions [partitions]event.FetchPartition
	for p := range positions {
		positions[p] = event.FetchPartition{
			Name: "a", Partition: int32(p), CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 1000,
		}
	}
	req := &event.Fetch{MaxBytes: 1 << 20, Partitions: positions[:]}
	req.Session.Step = event.SessionNew
	reply := call[*event.FetchReply](w, req)
	req.Partitions, req.MinBytes, req.MaxWaitMs = nil, 1, 500

	least := uint64(math.MaxUint64) // The runtime and the maps of world allocate now and then.
	for round := range int32(12) {
		produce := &event.Produce{Acks: -1, TimeoutMs: 1000}
		for p := round % 2; p < partitions; p += 2 {
			produce.Partitions = append(produce.Partitions,
				event.ProducePartition{Name: "a", Partition: p, Batch: batch("x")})
		}
		call[*event.ProduceReply](w, produce)
		req.Session = event.FetchSession{Step: event.SessionNext, ID: reply.Session, Epoch: round + 1}
		reply.Reset()
		req.Spare = reply

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		id := w.send(req)
		runtime.ReadMemStats(&after)
		least = min(least, after.Mallocs-before.Mallocs)

		reply, _ = w.replies[id].(*event.FetchReply)
		if reply == nil || len(reply.Named) != partitions/2 {
			t.Fatalf("round %d: got %+v, want %d partitions at once", round, reply, partitions/2)
		}
		event.Return(reply.Held, w.step)
		req.Partitions = nil
		for _, p := range reply.Named {
			p.Offset++
			req.Partitions = append(req.Partitions, p)
		}
	}
	if limit := uint64(perFetch + perRead*partitions/2); least > limit {
		t.Errorf("a fetch allocates %d objects, want at most %d", least, limit)
	}
}
