package memory

import (
	"fmt"
	"os"
	"sync"
	"unsafe"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"golang.org/x/sys/unix"
)

// Pool allocates and reuses buffers. It is safe for concurrent use.
type Pool struct {
	limit int64 // maximum free bytes kept mapped
	huge  hugeRegion

	mu    sync.Mutex
	free  [classes][][]byte
	stats Stats
	want  [classes]int // blocks for refill to map, by class

	wake chan struct{}
	done chan struct{}
}

// Stats holds the pool's counters.
type Stats struct {
	Used int64 // bytes allocated
	Free int64 // bytes mapped but not allocated
	Peak int64 // maximum bytes ever mapped
	Cold int64 // number of allocations that found no free block
}

// New returns a pool that keeps up to limit free bytes for reuse. It prefaults up to warm bytes, in block sizes
// typical of a loaded broker.
func New(limit, warm int64) *Pool {
	p := &Pool{limit: limit, wake: make(chan struct{}, 1), done: make(chan struct{})}
	for left, size := warm, int64(largestWarm); size >= smallestWarm; size /= 2 {
		for share := left / 2; share >= size; share -= size {
			p.put(p.mapBlock(int(size), true))
			left -= size
		}
	}
	go p.refill()
	return p
}

// New prefaults blocks from largestWarm down to smallestWarm, halving the size each time. The largest holds a full
// journal frame.
const (
	largestWarm  = 5 << 20
	smallestWarm = 20 << 10
)

// Alloc returns an uninitialized buffer of at least size bytes, with one reference.
func (p *Pool) Alloc(size int) *event.Buffer {
	return event.NewBuffer(p.take(size), event.Machine{})
}

// Release returns b to the pool. Its bytes must not be accessed afterwards.
func (p *Pool) Release(b *event.Buffer) {
	bytes := b.Bytes
	if bytes == nil {
		invariant.Violated("ME-1: a buffer is released twice")
	}
	b.Bytes = nil
	if invariant.Expensive {
		for i := range bytes {
			bytes[i] = 0xdb
		}
	}
	p.mu.Lock()
	p.stats.Used -= int64(len(bytes))
	p.mu.Unlock()
	p.put(bytes)
}

// Stats returns the current counters.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stats
}

// Close stops background refilling. Allocated buffers stay valid, and free ones stay mapped until the process exits.
func (p *Pool) Close() { close(p.done) }

// classesSearched is how many size classes an allocation tries, starting with its own. Journal frame sizes vary even
// under steady load, and a somewhat larger block is cheaper than faulting in fresh pages.
const classesSearched = 4

func (p *Pool) take(size int) []byte {
	c, size := classOf(size)
	p.mu.Lock()
	p.stats.Used += int64(size)
	for up := c; up < min(c+classesSearched, classes); up++ {
		if len(p.free[up]) > 0 {
			b := p.pop(up)
			p.stats.Used += int64(len(b) - size)
			p.mu.Unlock()
			return b
		}
	}
	if c < classes {
		p.want[c] = min(p.want[c]+1, maxRefill)
	}
	p.stats.Cold++
	p.stats.Peak = max(p.stats.Peak, p.stats.Used+p.stats.Free)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
	return p.mapBlock(size, false)
}

// put adds a block to its free list. Above the limit it unmaps blocks from the class with the most free bytes, which
// are probably left over from an earlier burst.
func (p *Pool) put(b []byte) {
	c, size := classOf(len(b))
	if size != len(b) {
		invariant.Violated("ME-1: %d bytes is not a block size of this pool", len(b))
	}
	if c >= classes {
		unmap(b)
		return
	}
	p.mu.Lock()
	p.free[c] = append(p.free[c], b)
	p.stats.Free += int64(size)
	p.stats.Peak = max(p.stats.Peak, p.stats.Used+p.stats.Free)
	var evicted [][]byte
	for p.stats.Free > p.limit {
		evicted = append(evicted, p.evict())
	}
	p.mu.Unlock()
	for _, b := range evicted {
		unmap(b)
	}
}

// evict removes a block from the class with the most free bytes. The caller holds mu.
func (p *Pool) evict() (b []byte) {
	most, class := 0, 0
	for c := range p.free {
		if bytes := len(p.free[c]) * sizeOf(c); bytes > most {
			most, class = bytes, c
		}
	}
	return p.pop(class)
}

// pop removes a block from a non-empty free list. The caller holds mu.
func (p *Pool) pop(class int) (b []byte) {
	list := p.free[class]
	b, list[len(list)-1] = list[len(list)-1], nil
	p.free[class] = list[:len(list)-1]
	p.stats.Free -= int64(len(b))
	return b
}

func unmap(b []byte) {
	if err := unix.MunmapPtr(unsafe.Pointer(&b[0]), uintptr(len(b))); err != nil {
		invariant.Violated("ME-1: unmap %d bytes: %v", len(b), err)
	}
}

// maxRefill limits the blocks mapped per class in one refill.
const maxRefill = 4

// refill maps and prefaults blocks for exhausted classes, keeping the page faults off the event loops.
func (p *Pool) refill() {
	for {
		select {
		case <-p.done:
			return
		case <-p.wake:
		}
		for c := range classes {
			p.mu.Lock()
			n := p.want[c]
			p.want[c] = 0
			p.mu.Unlock()
			for range n {
				p.put(p.mapBlock(sizeOf(c), true))
			}
		}
	}
}

// mapBlock maps size bytes of anonymous memory, optionally prefaulted.
func (p *Pool) mapBlock(size int, prefault bool) []byte {
	switch {
	case size >= minHugeBlock && size%os.Getpagesize() == 0:
		b := p.huge.take(size)
		for i := 0; prefault && i < size; i += page {
			b[i] = 0
		}
		return b
	case prefault:
		return mapPages(size, unix.MAP_POPULATE)
	}
	return mapPages(size, 0)
}

func mapPages(size, flags int) []byte {
	at, err := unix.MmapPtr(-1, 0, nil, uintptr(size), unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_ANON|unix.MAP_PRIVATE|flags)
	if err != nil {
		panic(fmt.Errorf("map %d bytes of memory: %w", size, os.NewSyscallError("mmap", err)))
	}
	return unsafe.Slice((*byte)(at), size)
}
