package fuzz

import (
	"runtime"         //pure:ok what decoders take is measured, in tests alone
	"runtime/metrics" //pure:ok likewise
)

// Memory is what a decoder may take, in bytes of the heap: PerByte for each byte of its input, and Floor whatever the input is. Zero
// stands for the default, 64 and 64 KiB.
type Memory struct{ PerByte, Floor int }

const (
	usualPerByte = 64
	usualFloor   = 64 << 10
	// tries is how often decode may run until it is found to keep to its bounds.
	tries = 10
)

// Judge runs decode, which decodes an input of so many bytes, and fails t if it takes too much memory. It may run it
// again: the runtime counts what the whole process takes, so only the least of several runs says what decode took. What
// is taken once, such as tables and pools, does not count either.
func (m Memory) Judge(t T, size int, decode func()) {
	t.Helper()
	allowed := m.of(size)
	if roughly(decode) <= allowed {
		return
	}
	least := exactly(decode)
	for n := 1; n < tries && least > allowed; n++ {
		least = min(least, exactly(decode))
	}
	if least > allowed {
		t.Fatalf("Z-2: %d bytes of memory for %d bytes of input, where %d are allowed", least, size, allowed)
	}
}

// of is what an input of so many bytes may take.
func (m Memory) of(size int) uint64 {
	if m.PerByte == 0 {
		m.PerByte = usualPerByte
	}
	if m.Floor == 0 {
		m.Floor = usualFloor
	}
	return uint64(m.PerByte)*uint64(size) + uint64(m.Floor)
}

// roughly is what f takes, give or take the small objects of one span: in microseconds, where exactly stops the world.
func roughly(f func()) uint64 {
	taken := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(taken)
	before := taken[0].Value.Uint64()
	f()
	metrics.Read(taken)
	return taken[0].Value.Uint64() - before
}

// exactly is what f takes, and whoever else is running.
func exactly(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
