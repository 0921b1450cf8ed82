package store

import (
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// tail is the in-memory end of a partition's log: every batch not yet written to its segment (S-1), preceded by as
// many written ones as the cache allows. The batches are contiguous and in offset order. Each holds a reference to
// the journal frame or direct write buffer that contains it.
type tail struct {
	list []tailBatch
	head int        // list[:head] has been evicted
	link *cacheLink // nil until the cache admits a batch
}

// tailBatch is a batch that belongs at byte pos of file.
type tailBatch struct {
	base, next int64
	file       *segmentFile
	pos        int64
	checksum   uint64 // running checksum of the segment before this batch
	batch      record.Batch
	memory     *event.Buffer // backs batch; nil if garbage collected
	frame      uint64        // journal frame in which the batch is an entry of its own, or 0
	inFrame    int32         // its byte offset in that frame's body
	crc        uint32        // of the whole batch, if the journal entry needed that, or 0
	age        int32         // eviction order; see tailCache
	cached     bool          // charged to the cache
}

func (b *tailBatch) end() int64 { return b.pos + int64(len(b.batch)) }

// live returns the batches, oldest first.
func (t *tail) live() []tailBatch { return t.list[t.head:] }

func (t *tail) push(b tailBatch) {
	b.memory.Retain()
	t.list = append(t.list, b)
}

// copyReplayed gives each replayed batch memory of its own. Until then, a batch of any size keeps the whole chunk that
// recovery has read alive, and the cache does not count that.
func (t *tail) copyReplayed() {
	l := t.live()
	for i := range l {
		if l[i].memory == nil {
			l[i].batch = slices.Clone(l[i].batch)
		}
	}
}

// at returns the batch that contains byte pos of segment base, or else the next batch, or nil.
func (t *tail) at(base, pos int64) *tailBatch {
	if l := t.from(base, pos); len(l) > 0 {
		return &l[0]
	}
	return nil
}

// containing returns the batch that contains offset, or nil.
func (t *tail) containing(offset int64) *tailBatch {
	if l := t.fromOffset(offset); len(l) > 0 {
		return &l[0]
	}
	return nil
}

// fromOffset returns the batch that contains offset and all later ones, or nil if the tail lacks that batch.
func (t *tail) fromOffset(offset int64) []tailBatch {
	l := t.live()
	// Most readers are near the end, and each step of a search of the whole list would miss the processor's cache.
	span := 1
	for span < len(l) && l[len(l)-span].base > offset {
		span *= 4
	}
	l = l[max(len(l)-span, 0):]
	n := sort.Search(len(l), func(i int) bool { return l[i].next > offset })
	if n == len(l) || l[n].base > offset {
		return nil
	}
	return l[n:]
}

// firstPos returns the first byte of f that is in the tail, or size if there is none.
func (t *tail) firstPos(f *segmentFile, size int64) int64 {
	l := t.live()
	if len(l) == 0 || l[0].file.base > f.base {
		return size
	}
	if l[0].file == f {
		return min(l[0].pos, size)
	}
	return 0
}

// release drops the reference that b holds, and its charge to the cache.
func (t *tail) release(b *tailBatch, out *event.Buf) {
	if b.cached {
		t.link.cache.charge(b, -1)
	}
	out.Drop(b.memory)
	*b = tailBatch{}
}

// dropBelow releases the batches below offset.
func (t *tail) dropBelow(offset int64, out *event.Buf) {
	for ; t.head < len(t.list) && t.list[t.head].next <= offset; t.head++ {
		t.release(&t.list[t.head], out)
	}
	switch live := t.live(); {
	case cap(t.list) > 256 && len(live) < cap(t.list)/8: // or each partition would keep its largest list forever
		t.list, t.head = append([]tailBatch(nil), live...), 0
	case t.head > 64 && t.head > len(live):
		t.list, t.head = slices.Delete(t.list, 0, t.head), 0
	}
}

// truncate releases the batches that extend past offset.
func (t *tail) truncate(offset int64, out *event.Buf) {
	n := len(t.list)
	for n > t.head && t.list[n-1].next > offset {
		n--
		t.release(&t.list[n], out)
	}
	t.list = t.list[:n]
}

// from returns the batches that end after byte pos of segment base, including those of later segments.
func (t *tail) from(base, pos int64) []tailBatch {
	l := t.live()
	return l[sort.Search(len(l), func(i int) bool {
		return l[i].file.base > base || l[i].file.base == base && l[i].end() > pos
	}):]
}

// copyTo fills dst with the bytes of f from pos on.
func (t *tail) copyTo(dst []byte, f *segmentFile, pos int64) (n int) {
	l := t.from(f.base, pos)
	for i := 0; i < len(l) && n < len(dst) && l[i].file == f && l[i].pos <= pos+int64(n); i++ {
		n += copy(dst[n:], l[i].batch[pos+int64(n)-l[i].pos:])
	}
	return n
}
