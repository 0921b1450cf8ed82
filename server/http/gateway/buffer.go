package gateway

import (
	"math/bits"
	"sync"
)

// buffers holds *[]byte, indexed by size class. A new buffer for each body costs more CPU time, in page faults and
// garbage collection, than encoding it.
var buffers [4 * bits.UintSize]sync.Pool

// sizeClass rounds size up to 5, 6, 7 or 8 times a power of two, which adds at most a quarter.
func sizeClass(size int) (class, capacity int) {
	last := max(size, 8) - 1
	shift := bits.Len(uint(last)) - 3
	return 4*shift + last>>shift%4, (last>>shift + 1) << shift
}

// TakeBuffer returns an empty buffer with room for size bytes. The caller's reservation must cover its capacity.
func TakeBuffer(size int) []byte {
	class, capacity := sizeClass(size)
	if b, ok := buffers[class].Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, capacity)
}

// GiveBuffer lets TakeBuffer return b, which may be nil and which nothing may use any more.
func GiveBuffer(b []byte) {
	if class, capacity := sizeClass(cap(b)); capacity == cap(b) { // One that append has grown may fit no class.
		buffers[class].Put(&b)
	}
}

// ReserveBuffer is TakeBuffer after a Reserve of the capacity. release, which may be called once, undoes both.
func (r *Request) ReserveBuffer(size int) (b []byte, release func(), err error) {
	_, capacity := sizeClass(size)
	unreserve, err := r.Reserve(int64(capacity))
	if err != nil {
		return nil, nil, err
	}
	taken := TakeBuffer(size)
	return taken, func() {
		GiveBuffer(taken)
		unreserve()
	}, nil
}
