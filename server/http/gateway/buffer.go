package gateway

import (
	"math/bits"
	"sync"
)

// buffers holds *[]byte, indexed by log2 of the capacity. A new buffer for each body costs more CPU time, in page
// faults and garbage collection, than encoding it.
var buffers [bits.UintSize]sync.Pool

// TakeBuffer returns an empty buffer with room for size bytes.
func TakeBuffer(size int) []byte {
	class := bits.Len(uint(max(size, 1) - 1))
	if b, ok := buffers[class].Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, 1<<class)
}

// GiveBuffer lets TakeBuffer return b, which may be nil and which nothing may use any more.
func GiveBuffer(b []byte) {
	if cap(b) > 0 {
		buffers[bits.Len(uint(cap(b)))-1].Put(&b)
	}
}
