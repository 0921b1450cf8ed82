package node

import (
	"math/bits"
	"sync"
)

// chunkPool provides receive buffers for large requests to all connections. The buffers are garbage collected, so a
// connection that closes with requests in flight can drop them without tracking their last use.
type chunkPool struct {
	classes [bits.UintSize]sync.Pool // of *[]byte, indexed by log2 of the size
}

// Take implements conn.Memory.
func (c *chunkPool) Take(size int) []byte {
	k := bits.Len(uint(size - 1))
	if p, ok := c.classes[k].Get().(*[]byte); ok {
		return *p
	}
	return make([]byte, 1<<k)
}

// Give implements conn.Memory.
func (c *chunkPool) Give(b []byte) {
	if k := bits.Len(uint(len(b) - 1)); len(b) == 1<<k {
		c.classes[k].Put(&b)
	}
}
