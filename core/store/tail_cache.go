package store

import (
	"cmp"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
)

// tailCache keeps written batches in memory for readers, up to Config.TailBytes. It evicts in append order, not write
// order. A frame's buffer holds batches of many partitions, and a checkpoint writes one partition at a time. With
// eviction in write order, the last few partitions would pin every frame since the previous checkpoint.
//
//	buckets    [ 7: p1 p4 ][ 8: p1 p2 p4 ][ 9: p2 ][ 10: ]
//	             ^ evicted next                      ^ current age
type tailCache struct {
	*env

	buckets  []cacheBucket // evictable batches, oldest first
	bytes    int64         // their total size
	appended int64         // bytes ever appended; the clock for ages
}

// cacheBucket holds the cached batches of one age. Buckets are sparse, since one large batch can skip many ages.
type cacheBucket struct {
	age     int32
	batches []cachedRange
}

// cachedRange is consecutive batches of one partition and age, ending at offset next.
type cachedRange struct {
	p    *Partition
	next int64
	size int64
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
	tc.bytes += x.size
}

// popOldest removes a range from the oldest bucket.
func (tc *tailCache) popOldest() (x cachedRange, ok bool) {
	for len(tc.buckets) > 0 {
		c := &tc.buckets[0]
		if n := len(c.batches); n > 0 {
			x, c.batches[n-1] = c.batches[n-1], cachedRange{}
			c.batches = c.batches[:n-1]
			tc.bytes -= x.size
			return x, true
		}
		*c = cacheBucket{}
		tc.buckets = tc.buckets[1:]
	}
	return x, false
}

// admit makes the newly written batches of p evictable, and enforces the size limit.
func (tc *tailCache) admit(p *Partition, out *event.Buf) {
	l := p.tail.live()
	from := sort.Search(len(l), func(i int) bool { return l[i].next > p.cachedEnd })
	for i := from; i < len(l) && l[i].end() <= l[i].file.written; {
		x, age := cachedRange{p: p}, l[i].age
		for ; i < len(l) && l[i].age == age && l[i].end() <= l[i].file.written; i++ {
			x.next = l[i].next
			x.size += int64(len(l[i].batch))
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
		if !x.p.deleted {
			x.p.tail.dropBelow(min(x.next, x.p.cachedEnd), out)
		}
	}
}

func (tc *tailCache) noteAppend(size int64) { tc.appended += size }
