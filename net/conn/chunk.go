package conn

import "github.com/highwater-log/highwater/core/invariant"

// Chunk sizes in bytes. A connection uses smallChunk until its first request, and defaultChunk after that.
const (
	smallChunk   = 4 << 10
	defaultChunk = 64 << 10
	// minReadSize is the smallest free space worth reading into.
	minReadSize = 1 << 10
)

// chunk is a receive buffer. Frames alias it, so it stays in use until all its requests are answered.
type chunk struct {
	buf []byte
	// read is the start of the next frame and filled is the end of the received bytes: read <= filled <= len(buf).
	read, filled int
	// live counts the frames returned by Next and not yet answered.
	live int
}

// free returns the unfilled part of the chunk.
func (k *chunk) free() []byte { return k.buf[k.filled:] }

// pending returns the received bytes that Next has not consumed.
func (k *chunk) pending() []byte { return k.buf[k.read:k.filled] }

// rewind empties the chunk, which must have no live frames or pending bytes.
func (k *chunk) rewind() {
	k.read, k.filled = 0, 0
}

// poison overwrites a released frame in builds with expensive invariant checks (N-3).
func poison(frame []byte) {
	if !invariant.Expensive {
		return
	}
	for i := range frame {
		frame[i] = 0xdb
	}
}

// nextChunk moves the pending bytes to the start of a large enough chunk, when the current one is full or cannot hold
// its last frame. need is the result of bytesNeeded. The size depends on the bytes actually received (N-4).
func (c *Conn) nextChunk(need int) {
	old := c.cur
	have := old.pending()
	size := c.chunkSize(need, len(have))
	// An oversized chunk is not reused, or an idle connection would keep the memory of its largest request.
	if old.live == 0 && len(old.buf) >= size && len(old.buf) <= max(size, c.limits.Spare) {
		old.read, old.filled = 0, copy(old.buf, have)
		return
	}
	fresh := c.spare
	if fresh != nil && len(fresh.buf) >= size {
		c.spare = nil
	} else {
		fresh = &chunk{buf: c.allocChunk(size)}
	}
	fresh.read, fresh.filled = 0, copy(fresh.buf, have)
	old.filled = old.read
	c.cur = fresh
	c.release(old)
}

// chunkSize returns the chunk size when have of need bytes have arrived; need is 0 if unknown. A client that has just
// sent a large frame gets the full space for a similar one immediately.
func (c *Conn) chunkSize(need, have int) int {
	size := defaultChunk
	if c.next == 0 {
		size = smallChunk
	}
	size = max(size, 4*have)
	if need > defaultChunk {
		size = min(size, need)
		if need <= min(c.last, maxPrealloc)+preallocSlack {
			size = need
		}
	}
	return size
}

const (
	// maxPrealloc caps the frame size for which memory is allocated before the bytes arrive.
	maxPrealloc = 4 << 20
	// preallocSlack is how much a frame may exceed the previous one and still be preallocated.
	preallocSlack = 64 << 10
)

func (c *Conn) allocChunk(size int) []byte {
	if size > smallChunk {
		return c.limits.Memory.Take(size)[:size] // exact size: bytes read past the frame would need copying
	}
	return make([]byte, size)
}

// release keeps an unused chunk as the spare, or returns it to the shared pool.
func (c *Conn) release(k *chunk) {
	if k == c.cur || k.live > 0 || len(k.buf) == 0 {
		return
	}
	if len(k.buf) <= c.limits.Spare && (c.spare == nil || len(c.spare.buf) < len(k.buf)) {
		k.rewind()
		c.spare = k
		return
	}
	if len(k.buf) > smallChunk {
		c.limits.Memory.Give(k.buf[:cap(k.buf)])
	}
	k.buf = nil
}
