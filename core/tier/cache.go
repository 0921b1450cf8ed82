package tier

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

const (
	// holdTime is how long an entry is safe from eviction after its load or its last use, so that its reader gets it.
	holdTime = event.Second
	// failureMemory is how long readers get the error of a failed load before it is tried again.
	failureMemory = 500 * event.Millisecond
	idleTime      = 60 * event.Second // after which an entry is dropped even if its memory is not needed
	maxEntries    = 2048
)

// cache holds indexes and blocks. Memory is reserved before a load starts, so loads in flight count too.
type cache struct {
	limit     int64 // bytes
	used      int64
	manifests int64               // bytes of manifests, which take up to half of the limit from the entries
	entries   map[cacheKey]*entry // lookups only
	list      []*entry
}

// cacheKey identifies a block of a segment, or its index if block is indexBlock.
type cacheKey struct {
	tp      event.TP
	segment event.ObjectID
	block   int
}

const indexBlock = -1

// entry is the result of one request: an index, or consecutive blocks of one data object.
type entry struct {
	key       cacheKey // of the first block
	count     int
	size      int64
	loading   bool
	failed    bool
	heldUntil event.Time

	index    []Block
	memory   *event.Buffer
	data     []byte
	verified []bool // by block
}

func (c *cache) capacity() int64 { return c.limit - min(c.manifests, c.limit/2) }

// get returns the entry for key, or nil.
func (c *cache) get(m *Manager, key cacheKey) *entry {
	e := c.entries[key]
	if e != nil && e.failed && m.now >= e.heldUntil {
		c.remove(m, e)
		return nil
	}
	return e
}

// reserve adds an entry that is loading, or returns nil if too many others are in use. A prefetch leaves a quarter of
// the cache to readers that are waiting. One block is always admitted beside the indexes, however large.
func (c *cache) reserve(m *Manager, key cacheKey, count int, size int64, prefetch bool) *entry {
	held, entries, room, alone := int64(0), 0, c.capacity(), !prefetch
	for _, e := range c.list {
		if e.isHeld(m.now) {
			held, entries = held+e.size, entries+1
			alone = alone && e.key.block == indexBlock && key.block != indexBlock
		}
	}
	if prefetch {
		room, entries = room-room/4, entries+maxEntries/4
	}
	if held+size > room && !alone || entries >= maxEntries {
		return nil
	}
	for c.used > held && c.used+size > c.capacity() || len(c.list) >= maxEntries {
		var oldest *entry
		for _, e := range c.list {
			if !e.isHeld(m.now) && (oldest == nil || e.heldUntil < oldest.heldUntil) {
				oldest = e
			}
		}
		m.out.Hit("tier/evicted")
		c.remove(m, oldest)
	}
	e := &entry{key: key, count: count, size: size, loading: true}
	for range count {
		c.entries[key] = e
		key.block++
	}
	c.list, c.used = append(c.list, e), c.used+size
	return e
}

func (e *entry) isHeld(now event.Time) bool { return e.loading || now < e.heldUntil }

// fail releases the memory of e, and makes it report an error for failureMemory.
func (c *cache) fail(m *Manager, e *entry) {
	m.out.Drop(e.memory)
	c.used -= e.size
	*e = entry{key: e.key, count: e.count, failed: true, heldUntil: m.now + failureMemory}
}

func (c *cache) remove(m *Manager, e *entry) {
	for key := e.key; key.block < e.key.block+e.count; key.block++ {
		delete(c.entries, key)
	}
	i := slices.Index(c.list, e)
	c.list, c.used = slices.Delete(c.list, i, i+1), c.used-e.size
	m.out.Drop(e.memory)
}

func (c *cache) expire(m *Manager) {
	for _, e := range slices.Clone(c.list) {
		if !e.isHeld(m.now - idleTime) {
			c.remove(m, e)
		}
	}
}
