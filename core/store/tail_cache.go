package store

import (
	"cmp"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// tailCache keeps written batches in memory for readers, up to Config.TailBytes. It evicts in append order, not write
// order. A frame's buffer holds batches of many partitions, and a checkpoint writes one partition at a time. With
// eviction in write order, the last few partitions would pin every frame since the previous checkpoint.
//
// The limit applies to the memory that the batches keep alive: each buffer in full, once, plus bookkeeping. A batch of
// 100 bytes that has a journal frame to itself costs 8 KiB.
//
//	buckets    [ 7: p1 p4 ][ 8: p1 p2 p4 ][ 9: p2 ][ 10: ]
//	             ^ evicted next                      ^ current age
type tailCache struct {
	*env

	buckets  []cacheBucket // evictable batches, oldest first
	bytes    int64         // memory that they keep alive
	appended int64         // bytes ever appended; the clock for ages
	frame    uint64        // journal frame of the last append
}

// Approximate sizes in bytes of a tailBatch and a cachedRange.
const (
	tailBatchBytes   = 80
	cachedRangeBytes = 16
)

// cacheLink connects a partition and the cache. Deleting the partition clears p, so that ranges still waiting for
// eviction do not keep its state alive.
type cacheLink struct {
	cache *tailCache
	p     *Partition
}

// charge adds b to the size of the cache if sign is 1, and removes it if sign is -1.
func (tc *tailCache) charge(b *tailBatch, sign int) {
	size := len(b.batch)
	if m := b.memory; m != nil {
		size = 0
		if m.Cached == 0 || m.Cached+sign == 0 {
			size = len(m.Bytes)
		}
		m.Cached += sign
	}
	if mutant.Enabled(mutant.CacheChargesBatches) {
		size = len(b.batch)
	}
	b.cached = sign > 0
	tc.bytes += int64(sign * (size + tailBatchBytes))
}

// cacheBucket holds the cached batches of one age. Buckets are sparse, since one large batch can skip many ages.
type cacheBucket struct {
	age     int32
	batches []cachedRange
}

// cachedRange is consecutive batches of one partition and age, ending at offset next.
type cachedRange struct {
	link *cacheLink
	next int64
}

// cacheBuckets is the approximate number of ages in a full cache.
const cacheBuckets = 16

// currentAge returns the age to assign to a batch appended now. Lower values are older.
func (tc *tailCache) currentAge() int32 {
	return int32(tc.appended / max(tc.cfg.TailBytes/cacheBuckets, 1))
}

// add puts x in the bucket for age, or in the oldest bucket if age is older still.
func (tc *tailCache) add(age int32, x cachedRange) {
	if len(tc.buckets) > 0 {
		age = max(age, tc.buckets[0].age)
	}
	at, found := slices.BinarySearchFunc(tc.buckets, age, func(c cacheBucket, age int32) int {
		return cmp.Compare(c.age, age)
	})
	if !found {
		tc.buckets = slices.Insert(tc.buckets, at, cacheBucket{age: age})
	}
	tc.buckets[at].batches = append(tc.buckets[at].batches, x)
	tc.bytes += cachedRangeBytes
}

// popOldest removes a range from the oldest bucket.
func (tc *tailCache) popOldest() (x cachedRange, ok bool) {
	for len(tc.buckets) > 0 {
		c := &tc.buckets[0]
		if n := len(c.batches); n > 0 {
			x, c.batches[n-1] = c.batches[n-1], cachedRange{}
			c.batches = c.batches[:n-1]
			tc.bytes -= cachedRangeBytes
			return x, true
		}
		*c = cacheBucket{}
		tc.buckets = tc.buckets[1:]
	}
	return x, false
}

// admit makes the newly written batches of p evictable, and enforces the size limit.
func (tc *tailCache) admit(p *Partition, out *event.Buf) {
	if p.tail.link == nil {
		p.tail.link = &cacheLink{cache: tc, p: p}
	}
	l := p.tail.live()
	from := sort.Search(len(l), func(i int) bool { return l[i].next > p.cachedEnd })
	for i := from; i < len(l) && l[i].end() <= l[i].file.Written(); {
		x, age := cachedRange{link: p.tail.link}, l[i].age
		for ; i < len(l) && l[i].age == age && l[i].end() <= l[i].file.Written(); i++ {
			x.next = l[i].next
			tc.charge(&l[i], 1)
		}
		p.cachedEnd = x.next
		tc.add(age, x)
	}
	tc.evict(out)
}

// evict releases the oldest batches until the cache fits in Config.TailBytes.
func (tc *tailCache) evict(out *event.Buf) {
	for tc.bytes > tc.cfg.TailBytes {
		x, ok := tc.popOldest()
		if !ok {
			return
		}
		if p := x.link.p; p != nil {
			out.Hit("store/tail-evicted")
			p.tail.dropBelow(min(x.next, p.cachedEnd), out)
		}
	}
}

// noteAppend advances the clock by about the memory that a batch of size bytes takes in the given journal frame.
func (tc *tailCache) noteAppend(size int64, frame uint64) {
	tc.appended += size + tailBatchBytes
	if frame != tc.frame {
		tc.frame = frame
		tc.appended += 2 * event.BlockSize // header and padding
	}
}

// leaveCaches releases everything that the caches hold for a deleted partition.
func (p *Partition) leaveCaches(out *event.Buf) {
	p.tail.truncate(-1, out)
	if p.tail.link != nil {
		p.tail.link.p = nil
	}
	for _, f := range p.files {
		f.cachedIndex.unlink()
		f.cached.forget()
	}
}
