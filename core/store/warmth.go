package store

import (
	"cmp"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
)

// Batches that are in their segment stay in memory for readers, as long as there is room for them. Those that came first go first,
// whenever they were written: a checkpoint writes one partition after the other, and each frame has batches of many. Were those that
// were written first to go first, the last few partitions would keep every frame since the checkpoint before.
//
//	ages       [ 7: p1 p4 ][ 8: p1 p2 p4 ][ 9: p2 ][ 10: ]
//	             ^ first: goes next                  ^ what is appended now
type tailCache struct {
	*env

	buckets  []cacheBucket // batches that may be given up, the oldest first
	bytes    int64         // of them
	appended int64         // bytes of batches that this store ever took
}

// cohort is all that is warm of one age. Ages of which nothing is have none: a batch that is larger than the warm memory lets many pass.
type cacheBucket struct {
	age     int32
	batches []cachedRange
}

// warm is batches of one age in the memory of a partition, the last of them up to offset next.
type cachedRange struct {
	p    *Partition
	next int64
	size int64
}

// agesKept is into how many ages the warm memory is divided, about.
const cacheBuckets = 16

// age is that of a batch that is appended now. One age passes with each sixteenth of what may be warm.
func (tc *tailCache) currentAge() int32 {
	return int32(tc.appended / max(tc.cfg.TailBytes/cacheBuckets, 1))
}

// add notes batches of an age. What is older than the first counts as that.
func (w *tailCache) add(age int32, x cachedRange) {
	if len(w.buckets) > 0 {
		age = max(age, w.buckets[0].age)
	}
	at, found := slices.BinarySearchFunc(w.buckets, age, func(c cacheBucket, age int32) int { return cmp.Compare(c.age, age) })
	if !found {
		w.buckets = slices.Insert(w.buckets, at, cacheBucket{age: age})
	}
	w.buckets[at].batches = append(w.buckets[at].batches, x)
	w.bytes += x.size
}

// oldest takes batches of the lowest age.
func (w *tailCache) popOldest() (x cachedRange, ok bool) {
	for len(w.buckets) > 0 {
		c := &w.buckets[0]
		if n := len(c.batches); n > 0 {
			x, c.batches[n-1] = c.batches[n-1], cachedRange{}
			c.batches = c.batches[:n-1]
			w.bytes -= x.size
			return x, true
		}
		*c = cacheBucket{}
		w.buckets = w.buckets[1:]
	}
	return x, false
}

// warm notes what is written of p now, up to the first batch that is not, as memory that may be given up.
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

// cool gives up the oldest memory beyond the bound.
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
