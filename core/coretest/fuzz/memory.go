package fuzz

import (
	"runtime"         //pure:ok what decoders take is measured, test-only code
	"runtime/metrics" //pure:ok test-only code
)

// Memory limits a decoder's heap allocation to Floor + PerByte * input size, in bytes. Zero fields default to 64 KiB
// and 64 respectively.
type Memory struct{ PerByte, Floor int }

const (
	defaultPerByte = 64
	defaultFloor   = 64 << 10
	// tries is the maximum number of exact measurements.
	tries = 10
)

// Check runs decode, whose input has size bytes, and fails t if it allocates too much. It may run decode several
// times and use the minimum, which excludes other goroutines and one-time initialization.
func (m Memory) Check(t T, size int, decode func()) {
	t.Helper()
	allowed := m.limit(size)
	if approxAllocs(decode) <= allowed {
		return
	}
	least := exactAllocs(decode)
	for n := 1; n < tries && least > allowed; n++ {
		least = min(least, exactAllocs(decode))
	}
	if least > allowed {
		t.Fatalf("Z-2: allocated %d bytes for %d bytes of input, want at most %d", least, size, allowed)
	}
}

// limit returns the bytes allowed for an input of the given size.
func (m Memory) limit(size int) uint64 {
	if m.PerByte == 0 {
		m.PerByte = defaultPerByte
	}
	if m.Floor == 0 {
		m.Floor = defaultFloor
	}
	return uint64(m.PerByte)*uint64(size) + uint64(m.Floor)
}

// approxAllocs returns the bytes allocated during f, to within a span of small objects. Unlike exactAllocs, it does
// not stop the world.
func approxAllocs(f func()) uint64 {
	taken := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(taken)
	before := taken[0].Value.Uint64()
	f()
	metrics.Read(taken)
	return taken[0].Value.Uint64() - before
}

// exactAllocs returns the bytes allocated by the whole process during f.
func exactAllocs(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
