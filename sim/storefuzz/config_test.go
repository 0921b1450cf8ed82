package storefuzz

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/fault"
)

const millisecond = event.Millisecond

// drawConfig returns limits so small that a few hundred operations reach them.
func drawConfig(r *fault.Seq) store.Config {
	c := store.Config{
		Machine: event.Shard0, Directory: event.UUID{7}, Secret: [16]byte{9},
		ChunkSize: 64 << 10, MaxChunks: r.Between(4, 6), MaxFrame: fault.Pick(r, 32<<10, 64<<10),
		InFlight: r.Between(1, 4), Reserve: fault.Pick[int64](r, 16<<10, 32<<10, 96<<10),
		DiskReserve: fault.Pick[int64](r, 0, 0, 16<<10), SealAfter: fault.Pick[event.Time](r, 1, 1, 20) * millisecond,
		PackFrames: r.OneIn(2), FillBytes: r.Below(3) * 16 << 10,
		DirectBytes: fault.Pick(r, 0, 4096, 6000, 8192), DirectWrites: r.Between(1, 4),
		WriteBehind: 4 << 10 << r.Below(3), CheckpointAge: 50 * millisecond, CheckpointAt: r.Between(30, 89),
		TailBytes: 1 << 10 << (2 * r.Below(5)), CacheBytes: fault.Pick[int64](r, 0, 1, 40<<10, 1<<20),
		CacheReadAge: fault.Pick(r, 0, 10*millisecond), IndexBytes: fault.Pick[int64](r, 0, 64, 256, 1024),
		MaxReads: r.Below(3), SegmentBytes: 12 << 10 << r.Below(5), IndexInterval: 1 << 10,
		MaxReadBytes: 4 << 10 << r.Below(3), ImageStep: r.Below(3),
		ScrubPeriod: fault.Pick[event.Time](r, 0, 0, 0, 10, 100) * millisecond, ScrubRate: 1 << 30,
		EraseAfter: fault.Pick[event.Time](r, 0, 5, 200, 2000) * millisecond,
		Reuse:      store.ReuseConfig{SparePercent: fault.Pick(r, 0, 50, 1000), DirectPercent: fault.Pick(r, 0, 0, 50)},
		NewDerived: func(event.TP) store.Derived { return &hashChain{} },
	}
	c.Writing = r.Between(1, c.InFlight)
	if c.DirectBytes > 0 && r.OneIn(3) {
		c.LargestBatch = 80 << 10
	}
	if r.OneIn(3) { // The store retains chunks only if several fill between two checkpoints.
		c.MaxChunks, c.Reserve, c.CheckpointAt, c.CheckpointAge = 10, 16<<10, r.Between(20, 50), event.Second
		c.SegmentBytes *= 4
		c.DirectBytes = fault.Pick(r, c.DirectBytes, 8800, 40<<10)
		c.Retain = store.RetainConfig{
			MaxRanges: fault.Pick(r, 8, 24, 1000), Percent: 5, Slack: 256 << 10 << r.Below(5), FanIn: 2,
			MaxAge: 20 * millisecond << r.Below(9),
		}
	}
	if c.LargestBatch > 0 {
		c.DirectBytes = min(c.DirectBytes, 8800)
	}
	if c.EraseAfter > 0 { // The eraser needs a chunk besides the active one, the reserve and a frame.
		c.MaxChunks = max(c.MaxChunks, 3+int((c.Reserve+int64(c.MaxFrame)-1)/c.ChunkSize))
	}
	return c
}

// workload is the mix of operations in one round.
type workload struct {
	operations []func(*fuzzer, *history, *store.Partition) // each as often as its weight
	largeOneIn int                                         // the share of batches that may exceed a block
	slowDisk   bool                                        // the journal is faster than the other files, so it fills
	slowReads  bool                                        // reads outlast trims, replacements and checkpoints
}

// drawWorkload often omits an operation, because some states are reached only in its absence.
func drawWorkload(r *fault.Seq) workload {
	w := workload{largeOneIn: fault.Pick(r, 1, 1, 3, 6), slowDisk: r.OneIn(3), slowReads: r.OneIn(4)}
	add := func(operation func(*fuzzer, *history, *store.Partition), weights ...int) {
		for range fault.Pick(r, weights...) {
			w.operations = append(w.operations, operation)
		}
	}
	add((*fuzzer).appendOne, 40, 70, 200)
	add((*fuzzer).appendBurst, 0, 6)
	add((*fuzzer).startEpoch, 4)
	add((*fuzzer).truncate, 0, 3, 8)
	add((*fuzzer).delete, 0, 0, 1)
	add((*fuzzer).trim, 0, 2, 6)
	add((*fuzzer).commit, 2)
	add((*fuzzer).read, 10)
	add((*fuzzer).lookUp, 6)
	add((*fuzzer).beginReplacement, 0, 0, 4)
	add((*fuzzer).toggleFullDisk, 0, 0, 0, 2)
	return w
}
