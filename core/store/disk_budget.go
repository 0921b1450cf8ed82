package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// spaceBudget limits what a store commits of its share of the disk's free space
// (docs/internals/design/storage.md#full-disks). Unwritten batches, which need that space later, space that is
// allocated ahead, and new chunks of the journal all count:
//
//	committed   0 ----------------- 1/4 ----------------- 1/2 of the share ------------------------>
//	            preallocates, and   allocates nothing     exhausted: frees what it has allocated ahead,
//	            keeps spares        more ahead            and its unwritten batches must fit in the reserve
//
// The budget never rejects a batch, so a wrong measurement costs only speed. The zero value has no limit.
type spaceBudget struct {
	known     bool
	share     int64 // bytes, at the last measurement
	committed int64 // bytes that were unwritten or allocated ahead then, and all that were added since
	ahead     int64 // the part of committed that is allocated ahead
	journal   int64 // bytes of the journal that the measurement or committed includes
	low       bool  // see Store.SetLowSpace
}

// lowSpaceDivisor lowers the limits on what is allocated ahead while the disk is nearly full, so that this space starts
// no self-healing. A large disk still has enough for fast writes.
const lowSpaceDivisor = 8

// allocate records that n bytes are allocated ahead.
func (b *spaceBudget) allocate(n int64) {
	b.committed += n
	b.ahead += n
}

// onAppend records a batch of n bytes, and the present size of the journal. Padded frames can make the journal grow
// several times as fast as the log.
func (b *spaceBudget) onAppend(n, journal int64) {
	if mutant.Enabled(mutant.JournalGrowthUncounted) {
		b.journal = journal
	}
	b.committed += n + max(journal-b.journal, 0)
	b.journal = journal
}

func (b *spaceBudget) isExhausted() bool { return b.known && b.committed >= b.share/2 }

// allows reports whether n more bytes may be allocated ahead.
func (b *spaceBudget) allows(n int64) bool {
	if mutant.Enabled(mutant.PreallocationUnbounded) {
		return true
	}
	return !b.known || b.committed+n <= b.share/4 && (!b.low || b.ahead+n <= b.share/4/lowSpaceDivisor)
}

// SetFreeSpace gives a Ready store its share of the disk's free space, in bytes. The caller repeats it about once a
// second. It visits every partition.
func (s *Store) SetFreeSpace(share int64) {
	b, ahead := &s.disk.budget, s.PreallocatedBytes()
	*b = spaceBudget{
		known: true, share: share, committed: s.parts.unwritten, journal: s.journal.Allocated(), low: b.low,
	}
	b.allocate(ahead)
	s.segments.hasPreallocated = ahead > 0
}

// SpaceDemand returns the bytes that count against the share of the last SetFreeSpace. They may exceed it.
func (s *Store) SpaceDemand() int64 { return s.disk.budget.committed }

// PreallocatedBytes returns the disk space that is allocated ahead: spare segments, and the ends of active ones. It
// visits every partition.
func (s *Store) PreallocatedBytes() (n int64) {
	for _, p := range s.Partitions() {
		for _, f := range p.obsolete {
			if f.spare {
				n += f.Length()
			}
		}
		n += p.preallocatedBytes()
	}
	return n
}

// preallocatedBytes returns the space after the end of the active segment that may be freed. In a damaged partition,
// those bytes may help a repair.
func (p *Partition) preallocatedBytes() int64 {
	if len(p.damage) > 0 {
		return 0
	}
	f := p.active()
	return max(f.Length()-max(f.UsedLength(), ceilBlock(f.Size())), 0)
}

// isShortOfSpace reports whether the store must free what it has allocated ahead.
func (d *diskIO) isShortOfSpace() bool {
	b := &d.budget
	return b.isExhausted() || b.known && b.low && b.ahead > b.share/2/lowSpaceDivisor || d.isFull()
}

func (s *Store) mustReleasePreallocated() bool {
	return s.segments.hasPreallocated && s.state == Ready && s.disk.isShortOfSpace()
}

// releasePreallocated frees the space after the end of each active segment.
func (sw *segmentWriter) releasePreallocated(out *event.Buf) {
	sw.hasPreallocated = false
	if mutant.Enabled(mutant.PreallocationNotReleased) {
		return
	}
	for _, p := range sw.parts.live {
		if p.preallocatedBytes() > 0 {
			out.Hit("store/preallocation-released")
			p.active().excessBlocks = true
			sw.enqueue(p)
		}
	}
}

// exceedsReserve reports whether so many bytes are unwritten that a checkpoint must write them now, because only the
// reserve is certain to be there for them. Most of it is left for partial blocks, indexes and directories.
func (d *diskIO) exceedsReserve(unwritten int64) bool {
	if mutant.Enabled(mutant.UnwrittenExceedsReserve) {
		return false
	}
	switch {
	case d.cfg.DiskReserve == 0:
		return false
	case d.isFull():
		return unwritten >= d.minimumReserve()/4
	}
	return d.budget.isExhausted() && unwritten >= d.cfg.DiskReserve/4
}
