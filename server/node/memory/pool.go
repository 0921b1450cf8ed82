package memory

import (
	"sync"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Pool allocates and reuses buffers. It is safe for concurrent use.
type Pool struct {
	limit int64 // free bytes that always stay mapped
	arena arena

	mu    sync.Mutex
	free  [classes][][]byte
	stats Stats
	room  int64 // see SetRoom
	// clock counts allocations, and wantedAt is its value when one last took from a class or found it empty.
	clock    uint64
	wantedAt [classes]uint64

	wake        chan struct{}
	done        chan struct{}
	prefaulting sync.WaitGroup
	trimming    sync.RWMutex // Trim holds it for reading, so that Close does not unmap the blocks that it evicts.
}

// Stats holds the pool's counters.
type Stats struct {
	Used int64 // bytes allocated
	Free int64 // bytes mapped but not allocated
	Peak int64 // maximum bytes ever mapped
	Cold int64 // number of allocations that found no free block
}

// New returns a pool that keeps up to limit free bytes for reuse, or what SetRoom allows. It maps no memory until the
// first allocation.
func New(limit int64) *Pool {
	p := &Pool{limit: limit, wake: make(chan struct{}, 1), done: make(chan struct{})}
	p.prefaulting.Go(p.prefault)
	return p
}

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

// Close unmaps all memory, including the buffers that are still allocated, so nothing may access or release them any
// more. Stats, SetRoom and Trim remain safe to call.
func (p *Pool) Close() {
	close(p.done)
	p.prefaulting.Wait()
	p.trimming.Lock()
	defer p.trimming.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.free[:])
	p.stats.Used, p.stats.Free = 0, 0
	p.arena.close()
}

// classesSearched is how many size classes an allocation tries, starting with its own. Journal frame sizes vary even
// under steady load, and a somewhat larger block is cheaper than faulting in fresh pages.
const classesSearched = 4

func (p *Pool) take(size int) []byte {
	c, size := classOf(size)
	p.mu.Lock()
	p.stats.Used += int64(size)
	p.clock++
	for up := c; up < min(c+classesSearched, classes); up++ {
		p.wantedAt[up] = p.clock
		if len(p.free[up]) > 0 {
			b := p.pop(up)
			p.stats.Used += int64(len(b) - size)
			p.mu.Unlock()
			return b
		}
	}
	p.stats.Cold++
	p.stats.Peak = max(p.stats.Peak, p.stats.Used+p.stats.Free)
	p.mu.Unlock()
	b := p.arena.take(size)
	select {
	case p.wake <- struct{}{}:
	default:
	}
	return b
}

// put adds a block to its free list.
func (p *Pool) put(b []byte) {
	c, size := classOf(len(b))
	if size != len(b) {
		invariant.Violated("ME-1: %d bytes is not a block size of this pool", len(b))
	}
	if c >= classes {
		p.arena.release(b)
		return
	}
	p.mu.Lock()
	p.free[c] = append(p.free[c], b)
	p.stats.Free += int64(size)
	p.stats.Peak = max(p.stats.Peak, p.stats.Used+p.stats.Free)
	limit := p.freeLimit()
	over := p.stats.Free > limit
	p.mu.Unlock()
	if over {
		p.Trim(limit)
	}
}

// SetRoom lets the pool keep more than its limit free, while its used and free blocks together fit in room bytes.
func (p *Pool) SetRoom(room int64) {
	p.mu.Lock()
	p.room = room
	limit := p.freeLimit()
	p.mu.Unlock()
	p.Trim(limit)
}

// freeLimit returns the free bytes that may stay mapped. The caller holds mu.
func (p *Pool) freeLimit() int64 { return max(p.limit, min(p.room-p.stats.Used, maxFree)) }

// Trim returns the free memory above limit bytes to the operating system. It starts with the class that was wanted
// least recently. The class with the most is often the one that a checkpoint has just released, which is needed next.
func (p *Pool) Trim(limit int64) {
	p.trimming.RLock()
	defer p.trimming.RUnlock()
	p.mu.Lock()
	var evicted [][]byte
	for p.stats.Free > limit {
		evicted = append(evicted, p.evict())
	}
	p.mu.Unlock()
	for _, b := range evicted {
		p.arena.release(b)
	}
}

// evict removes a block from the class that was wanted least recently. The caller holds mu.
func (p *Pool) evict() (b []byte) {
	class := -1
	for c := range p.free {
		if len(p.free[c]) > 0 && (class < 0 || p.wantedAt[c] <= p.wantedAt[class]) {
			class = c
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

// prefault keeps the arena's next pages resident, so that the event loops take no page faults.
func (p *Pool) prefault() {
	for {
		for p.arena.prefault() {
		}
		select {
		case <-p.done:
			return
		case <-p.wake:
		}
	}
}
