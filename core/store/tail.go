package store

import (
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// tail is the in-memory end of a partition's log: every batch not yet written to its segment (S-1), preceded by as
// many written ones as the cache allows. The batches are contiguous and in offset order. Each holds a reference to
// the journal frame or direct write buffer that contains it.
type tail struct {
	list []tailBatch
	head int // list[:head] has been evicted
}

// tailBatch is a batch that belongs at byte pos of file.
type tailBatch struct {
	base, next int64
	file       *segmentFile
	pos        int64
	checksum   uint64 // running checksum of the segment before this batch
	batch      record.Batch
	memory     *event.Buffer // backs batch; nil if garbage collected
	age        int32         // eviction order; see tailCache
}

func (b *tailBatch) end() int64 { return b.pos + int64(len(b.batch)) }

// live returns the batches, oldest first.
func (t *tail) live() []tailBatch { return t.list[t.head:] }

func (t *tail) push(b tailBatch) {
	b.memory.Retain()
	t.list = append(t.list, b)
}

// at returns the batch that contains byte pos of segment base, or else the next batch, or nil.
func (t *tail) at(base, pos int64) *tailBatch {
	l := t.live()
	n := sort.Search(len(l), func(i int) bool {
		return l[i].file.base > base || l[i].file.base == base && l[i].end() > pos
	})
	if n == len(l) {
		return nil
	}
	return &l[n]
}

// startingAt returns the batch with the given base offset, or nil.
func (t *tail) startingAt(offset int64) *tailBatch {
	l := t.live()
	n := sort.Search(len(l), func(i int) bool { return l[i].base >= offset })
	if n == len(l) || l[n].base != offset {
		return nil
	}
	return &l[n]
}

// containing returns the batch that contains offset, or nil.
func (t *tail) containing(offset int64) *tailBatch {
	l := t.live()
	n := sort.Search(len(l), func(i int) bool { return l[i].next > offset })
	if n == len(l) || l[n].base > offset {
		return nil
	}
	return &l[n]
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

// dropBelow releases the batches below offset and returns their total size.
func (t *tail) dropBelow(offset int64, out *event.Buf) (bytes int64) {
	for t.head < len(t.list) && t.list[t.head].next <= offset {
		bytes += int64(len(t.list[t.head].batch))
		out.Drop(t.list[t.head].memory)
		t.list[t.head] = tailBatch{}
		t.head++
	}
	if t.head > 64 && t.head > len(t.list)/2 {
		n := copy(t.list, t.list[t.head:])
		clear(t.list[n:])
		t.list, t.head = t.list[:n], 0
	}
	return bytes
}

// truncate releases the batches that extend past offset.
func (t *tail) truncate(offset int64, out *event.Buf) {
	n := len(t.list)
	for n > t.head && t.list[n-1].next > offset {
		n--
		out.Drop(t.list[n].memory)
	}
	clear(t.list[n:])
	t.list = t.list[:n]
}

// copyTo fills dst with the bytes of f from pos on.
func (t *tail) copyTo(dst []byte, f *segmentFile, pos int64) (n int) {
	l := t.live()
	i := sort.Search(len(l), func(i int) bool {
		return l[i].file.base > f.base || l[i].file.base == f.base && l[i].end() > pos
	})
	for ; i < len(l) && n < len(dst) && l[i].file == f && l[i].pos <= pos+int64(n); i++ {
		n += copy(dst[n:], l[i].batch[pos+int64(n)-l[i].pos:])
	}
	return n
}
