package tier

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

const (
	// holdTime is how long an entry is safe from eviction after its load or its last use, so that its reader gets it.
	holdTime = event.Second
	// FailureMemory is how long readers get the error of a failed load before it is tried again.
	FailureMemory = 500 * event.Millisecond
	// idleTime is how long an unused entry stays, even if its memory is not needed.
	idleTime   = 60 * event.Second
	maxEntries = 2048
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
	key       cacheKey // the first block
	count     int      // blocks; 1 for an index
	size      int64    // bytes charged to the cache; 0 once the load has failed
	loading   bool
	failed    bool
	heldUntil event.Time // the entry is not evicted, nor a failed load repeated, before this time

	index    []Block
	memory   *event.Buffer
	data     []byte
	verified []bool // by block
}

// capacity returns the bytes that the manifests leave for entries.
func (c *cache) capacity() int64 { return c.limit - min(c.manifests, c.limit/2) }

// get returns the entry for key, or nil. It forgets a failure that is older than FailureMemory.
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
	var heldBytes int64
	heldEntries := 0
	anySize := !prefetch
	for _, e := range c.list {
		if !e.isHeld(m.now) {
			continue
		}
		heldBytes += e.size
		heldEntries++
		if e.key.block != indexBlock || key.block == indexBlock {
			anySize = false
		}
	}

	byteLimit := c.capacity()
	entryLimit := maxEntries
	if prefetch {
		byteLimit -= byteLimit / 4
		entryLimit -= entryLimit / 4
	}
	fits := anySize || heldBytes+size <= byteLimit
	if !fits || heldEntries >= entryLimit {
		return nil
	}

	for c.used > heldBytes && c.used+size > c.capacity() {
		c.evictOldest(m)
	}
	for len(c.list) >= maxEntries {
		c.evictOldest(m)
	}

	e := &entry{key: key, count: count, size: size, loading: true}
	for range count {
		if c.entries[key] != nil {
			invariant.Violated("TS-10: block %d of segment %v of %s is cached twice", key.block, key.segment, key.tp)
		}
		c.entries[key] = e
		key.block++
	}
	c.list = append(c.list, e)
	c.used += size
	return e
}

// evictOldest removes the least recently used of the entries that are not held. There must be one.
func (c *cache) evictOldest(m *Manager) {
	var oldest *entry
	for _, e := range c.list {
		if !e.isHeld(m.now) && (oldest == nil || e.heldUntil < oldest.heldUntil) {
			oldest = e
		}
	}
	m.out.Hit("tier/evicted")
	c.remove(m, oldest)
}

func (e *entry) isHeld(now event.Time) bool { return e.loading || now < e.heldUntil }

// fail releases the memory of e, and makes it report an error for FailureMemory.
func (c *cache) fail(m *Manager, e *entry) {
	m.out.Drop(e.memory)
	c.used -= e.size
	*e = entry{key: e.key, count: e.count, failed: true, heldUntil: m.now + FailureMemory}
}

// remove drops e and releases its memory.
func (c *cache) remove(m *Manager, e *entry) {
	if e.loading {
		invariant.Violated("TS-10: block %d of segment %v of %s is removed while a request fills its buffer",
			e.key.block, e.key.segment, e.key.tp)
	}
	for key := e.key; key.block < e.key.block+e.count; key.block++ {
		delete(c.entries, key)
	}
	i := slices.Index(c.list, e)
	c.list = slices.Delete(c.list, i, i+1)
	c.used -= e.size
	m.out.Drop(e.memory)
}

// expire drops the entries that have not been used for idleTime.
func (c *cache) expire(m *Manager) {
	for _, e := range slices.Clone(c.list) {
		if !e.isHeld(m.now - idleTime) {
			c.remove(m, e)
		}
	}
	c.checkTotals()
}

// checkTotals compares the totals of the cache with its entries.
func (c *cache) checkTotals() {
	if invariant.Expensive {
		var bytes int64
		keys := 0
		for _, e := range c.list {
			bytes += e.size
			keys += e.count
		}
		if bytes != c.used || keys != len(c.entries) {
			invariant.Violated("TS-10: the cache counts %d bytes and %d keys, but its entries have %d and %d",
				c.used, len(c.entries), bytes, keys)
		}
	}
}
