package cluster

import (
	"bytes"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/disk"
)

// heap is the buffer allocator of one process. It poisons and reuses released buffers, so a use after release sends
// garbage to a client, and code that assumes zeroed memory writes garbage to disk.
type heap struct {
	free  *freeLists     // shared by all processes of a cluster
	arena *disk.Arena    // may be nil
	live  int            // buffers allocated and not yet released
	spare []event.Buffer // unused, and allocated together
}

// freeLists holds released buffers.
type freeLists struct {
	blocks [][]byte          // of the most common size, one block
	bySize map[int]*[][]byte // the others; never iterated
	bytes  int
}

// maxFreeBytes bounds the released buffers. Their sizes follow the load, so a long run never reuses most of them.
const maxFreeBytes = 32 << 20

// take returns a buffer of the given size, or nil.
func (f *freeLists) take(size int) []byte {
	list := f.listOf(size)
	if len(*list) == 0 {
		return nil
	}
	last := len(*list) - 1
	b := (*list)[last]
	(*list)[last] = nil
	*list = (*list)[:last]
	f.bytes -= size
	return b
}

func (f *freeLists) put(b []byte) {
	if f.bytes > maxFreeBytes {
		*f = freeLists{}
	}
	list := f.listOf(len(b))
	*list = append(*list, b)
	f.bytes += len(b)
}

func (f *freeLists) listOf(size int) *[][]byte {
	if size == event.BlockSize {
		return &f.blocks
	}
	list := f.bySize[size]
	if list == nil {
		if f.bySize == nil {
			f.bySize = map[int]*[][]byte{}
		}
		list = new([][]byte)
		f.bySize[size] = list
	}
	return list
}

const poisonByte = 0xdb

var poisonBlock = bytes.Repeat([]byte{poisonByte}, event.BlockSize)

func (h *heap) alloc(size int) *event.Buffer {
	h.live++
	b := h.free.take(size)
	if b == nil {
		b = h.arena.Take(size)
		poison(b)
	}
	if len(h.spare) == 0 {
		h.spare = make([]event.Buffer, 32)
	}
	buffer := &h.spare[0]
	*buffer = *event.NewBuffer(b, event.Machine{})
	h.spare = h.spare[1:]
	return buffer
}

func (h *heap) release(b *event.Buffer) {
	if b.Bytes == nil {
		invariant.Violated("V-6: buffer released twice")
	}
	h.live--
	poison(b.Bytes)
	h.free.put(b.Bytes)
	b.Bytes = nil
}

func poison(b []byte) {
	for len(b) > 0 {
		b = b[copy(b, poisonBlock):]
	}
}

// leakedBuffers counts the live buffers that no unsent response, in-flight read or undelivered message holds.
func (n *node) leakedBuffers() int {
	leaked := n.heap.live - n.disk.PendingReadsWithBuffer()
	seen := map[*event.Buffer]bool{} // never iterated
	count := func(held []*event.Buffer) {
		for _, b := range held {
			if !seen[b] {
				seen[b] = true
				leaked--
			}
		}
	}
	for _, l := range n.links {
		count(l.server.Unsent())
	}
	for _, w := range n.workers {
		if n.broker != nil {
			leaked -= n.broker.Workers()[w.index].Stats().Shard.Tier.LentBuffers
		}
		for i := w.head; i < len(w.inbox); i++ {
			count(buffersOf(&w.inbox[i]))
		}
		for k := range w.pipes {
			for i := range w.pipes[k].inFlight {
				count(buffersOf(&w.pipes[k].inFlight[i]))
			}
		}
	}
	return leaked
}

// buffersOf returns the buffers that a message returns to their owner or lends to a router.
func buffersOf(ev *event.Event) []*event.Buffer {
	switch m := ev.Body.(type) {
	case *event.ReturnBuffers:
		return m.Held
	case *event.ShardData:
		return m.Held
	}
	return nil
}

// Usage returns the resource usage of each shard of a node, or nil if its broker is not running.
func (cl *Cluster) Usage(node int) []store.Usage {
	if n := cl.nodes[node]; n.up && n.broker != nil && n.reshard == nil {
		return n.broker.Usage()
	}
	return nil
}
