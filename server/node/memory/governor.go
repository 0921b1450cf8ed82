package memory

import (
	"fmt"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"time"
)

// Usage is a measurement of the process, in bytes.
type Usage struct {
	Resident int64
	Runtime  int64 // held by the Go runtime: live heap, garbage, free pages and stacks
	Heap     int64 // the part of Runtime that is objects or free pages
	Live     int64 // heap that survived the last collection
	Used     int64 // allocated from the pool, including the read caches
	Free     int64 // in the pool's free lists
	Cached   int64 // in the read caches

	allocated int64 // on the heap, since the process started
}

// Limits keep a process within its budget.
type Limits struct {
	Cache    int64 // bytes for all read caches
	Pool     int64 // bytes for the pool's used and free blocks
	Runtime  int64 // soft limit of the Go runtime, in bytes
	Exceeded bool  // evicting is not enough, so clients must slow down
}

// maxFree limits the bytes that a pool keeps for reuse. A checkpoint releases hundreds of megabytes at once, which are
// needed again before the next one.
const maxFree = 1 << 30

// FreeLimit returns the bytes that a pool should keep for reuse even if other uses take the rest of the budget.
func FreeLimit(budget int64) int64 { return min(budget/16, maxFree) }

// plan gives the caches what all other uses leave, less a margin for growth until the next measurement.
func plan(budget int64, u Usage) Limits {
	usable := budget - min(budget/10, 1<<30)
	needed := u.Resident - u.Cached - u.Free
	// Garbage may take half as much as the live heap, or more while that is small. Under pressure it gets an eighth:
	// with less, the collector would run continuously.
	base := u.Runtime - u.Heap + u.Live
	most, least := base+max(u.Live/2, min(budget/8, 256<<20)), base+max(u.Live/8, 24<<20)
	return Limits{
		Cache:    max(usable-FreeLimit(budget)-needed, 0),
		Pool:     usable - (u.Resident - u.Used - u.Free),
		Runtime:  max(min(most, usable-FreeLimit(budget)-(needed-u.Runtime)), least),
		Exceeded: u.Resident-u.Cached > budget,
	}
}

// Divide splits total among caches of the given sizes, with max-min fairness. Each may grow by a step, and one that
// alone is busy gets nearly everything.
func Divide(total int64, sizes []int64) []int64 {
	n, spare := int64(len(sizes)), total
	for _, size := range sizes {
		spare -= size
	}
	step, level := max(spare, total/16)/n, total
	for i, size := range slices.Sorted(slices.Values(sizes)) {
		level = total / (n - int64(i))
		if size+step > level {
			break
		}
		total -= size + step
	}
	limits := make([]int64, n)
	for i, size := range sizes {
		limits[i] = min(size+step, level)
	}
	return limits
}

// Governor measures the process and derives the limits that keep it within a budget. It is not safe for concurrent use.
type Governor struct {
	Budget int64
	Pools  Pools
	// OwnsRuntime lets the governor steer the garbage collector, which affects the whole process.
	OwnsRuntime bool

	runtimeLimit int64
	busyAt       time.Time // when the process had allocated busyBytes
	busyBytes    int64
	trimmedBytes int64 // allocated at the last trim
}

// Step measures the process, whose caches hold the given bytes. It applies Limits.Pool and Limits.Runtime, and
// leaves the other limits to the caller.
func (g *Governor) Step(now time.Time, cached int64) (Usage, Limits) {
	u := g.measure(cached)
	limits := plan(g.Budget, u)
	g.Pools.SetRoom(limits.Pool)
	if !g.OwnsRuntime {
		return u, limits
	}
	// Each change stops the world.
	if change := limits.Runtime - g.runtimeLimit; max(change, -change) > limits.Runtime/16 {
		g.runtimeLimit = limits.Runtime
		debug.SetMemoryLimit(limits.Runtime)
	}
	g.trimIfIdle(now, u)
	return u, limits
}

// A process is idle once it allocates less than idleBytes in idlePeriod. A trim must be worth trimBytes.
const (
	idleBytes  = 2 << 20
	idlePeriod = 5 * time.Second
	trimBytes  = 32 << 20
)

// trimIfIdle returns the garbage and the free buffers of a burst to the operating system.
func (g *Governor) trimIfIdle(now time.Time, u Usage) {
	switch {
	case u.allocated-g.busyBytes > idleBytes:
		g.busyAt, g.busyBytes = now, u.allocated
	case now.Sub(g.busyAt) < idlePeriod:
	case u.allocated-g.trimmedBytes > max(trimBytes, u.Live/4) || u.Free > trimBytes:
		g.trimmedBytes, g.busyAt = u.allocated, now
		go func() {
			g.Pools.Trim(trimBytes / 2)
			debug.FreeOSMemory()
		}()
	}
}

func (g *Governor) measure(cached int64) Usage {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	pool := g.Pools.Stats()
	u := Usage{
		Runtime: value(0) - value(1), Heap: value(2) + value(3), Live: value(4), allocated: value(5),
		Used: pool.Used, Free: pool.Free, Cached: cached,
	}
	u.Resident = u.Runtime + pool.Used + pool.Free
	text, _ := os.ReadFile("/proc/self/statm") // without it, the estimate stands
	var size, pages int64
	if _, err := fmt.Sscan(string(text), &size, &pages); err == nil {
		u.Resident = pages * int64(os.Getpagesize())
	}
	return u
}
