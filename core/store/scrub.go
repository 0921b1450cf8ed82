package store

import (
	"cmp"
	"math/bits"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Rot that nobody reads is found when the records are needed, and that is too late. So the store reads everything itself, once in
// Config.ScrubPeriod (DISK8): one segment after the other, a read at a time, while nobody else reads.
//
//	round    [ p0: 0, 40, 90 ][ p1: 0 ][ p2: 0, 70 ] . . . . rest . . . . [ p0: ...
//	         |<------------------------ Config.ScrubPeriod ------------->|
//	segment  [ read ][ read ][ read ]   each batch has its checksum, and all together the running sum that was written
//	            \ not so: the whole segment again, from mark to mark as a reader goes. Its verdict counts, and no other
//
// Why not from mark to mark at once: marks are in the index, 8 MiB of it for a segment of 1 GiB, and what is known of an index stays in
// memory. Of a sound segment the sum at its end says as much.
//
// A segment has its turn as soon as its file has all of it, sealed or not. What memory keeps for readers is read all the same: it says nothing
// of the file. What lies behind damage is left out, as readers are not given it.
//
// Where a round has come to is known to this process only. So that a store which is often opened anew reads more than its first segments, each
// incarnation begins elsewhere: see scrubShare.
type scrubber struct {
	*env
	disk   *diskIO
	parts  *partitionSet
	writer interface {
		capacity() int64
		stagePartialBlock(p *Partition, f *segmentFile, out *event.Buf)
	}
	segments interface {
		beginOp(p *Partition, f *segmentFile) (end func(*event.Buf))
	}
	reader interface {
		isBusy() bool
		locate(p *Partition, offset int64, then func(base, pos int64, reason string, out *event.Buf), out *event.Buf)
		newCursor(p *Partition, base, pos int64) *cursor
	}

	dueAt      event.Time    // when the next step is due
	roundStart event.Time    // the round under way, or the next one
	first      scrubPosition // where the rounds of this process begin, and end
	next       scrubPosition
	wrapped    bool    // the round has gone on from the last partition to the first one
	cursor     *cursor // over the segment at hand, nil for none
	reading    bool    // a read of it is under way
	verified   []Scrubbed
	stats      ScrubStats
}

// scrubPlace is the first segment of the partition, or a later one, whose base is at least from.
type scrubPosition struct {
	tp   event.TP
	from int64
}

// scrubPatience is how long a read waits for others at most: somebody always reads from a busy disk, and its rot has to be found too.
const scrubMaxYield = 100 * event.Millisecond

// scrubLeast is what a read counts for at least, in bytes: a thousand small segments are a thousand ways for a disk.
const scrubMinReadCost = 64 << 10

// scrubRest is the part of a period for which a start is left alone: ten minutes of seven days.
const scrubStartDelayDivisor = 1000

// scrubTold is how many sound segments are remembered until somebody takes them: of the metadata log, nobody does.
const maxScrubResults = 64

// scrubFrom begins the first round of this process.
func (sc *scrubber) start(now event.Time, incarnation uint64, out *event.Buf) {
	if sc.cfg.ScrubPeriod == 0 {
		return
	}
	sc.stats.Ended, sc.dueAt = now, now+sc.cfg.ScrubPeriod/scrubStartDelayDivisor
	sc.roundStart = sc.dueAt
	all := int64(0)
	for _, p := range sc.parts.live {
		out.Touch(1)
		for _, f := range p.files {
			all += f.size
		}
	}
	before := scrubStartByte(incarnation, all)
	for _, p := range sc.parts.live {
		for _, f := range p.files {
			if before -= f.size; before < 0 {
				sc.first = scrubPosition{p.tp, f.base}
				sc.next = sc.first
				return
			}
		}
	}
}

// scrubShare is how many bytes of all lie before the place where an incarnation begins to read: its number with the bits in reverse, as a
// fraction. Incarnations that follow each other halve the largest gap again and again (van der Corput): of 2^k, from a multiple of 2^k on, each
// begins in another 2^k-th. So if each of them reads a 2^k-th of all bytes and a segment more, they have read everything together. That
// holds for numbers without a gap, and bytes that stay where they are; and one that ends before its first segment is read has read nothing.
func scrubStartByte(incarnation uint64, all int64) int64 {
	share, _ := bits.Mul64(bits.Reverse64(incarnation), uint64(max(all, 0)))
	return int64(share)
}

// scrubDue is when the next step is due. On a full file system none is: a removal would wait for its read.
func (sc *scrubber) nextDeadline() event.Time {
	switch {
	case sc.cfg.ScrubPeriod == 0 || sc.state != Ready || sc.reading || sc.disk.isFull():
		return event.Never
	case sc.reader.isBusy():
		return sc.dueAt + scrubMaxYield
	}
	return sc.dueAt
}

// scrubOn takes the next step, if it is due: it looks at one segment, or orders one read.
func (sc *scrubber) advance(out *event.Buf) {
	if sc.now < sc.nextDeadline() {
		return
	}
	if sc.cursor == nil {
		if p, f := sc.nextSegment(out); f != nil && f.isFullyWritten() && p.segment(f).End <= p.intactEnd() {
			sc.scrubSegment(p, f, 0, false)
		}
		return
	}
	sc.reading, sc.dueAt = true, sc.now
	sc.cursor.run(out)
}

// inFile reports whether the file has every byte of the segment, and none is being written.
func (f *segmentFile) isFullyWritten() bool {
	return f.size > 0 && f.exists && f.written == f.size && !f.busy && !f.headSuspect && !f.unresolved
}

// scrubNext is the next segment of the round; nil where it ends.
func (sc *scrubber) nextSegment(out *event.Buf) (*Partition, *segmentFile) {
	p, f := sc.peekSegment()
	if f == nil && !sc.wrapped {
		sc.wrapped, sc.next = true, scrubPosition{}
		p, f = sc.peekSegment()
	}
	if f == nil || sc.wrapped && cmp.Or(p.tp.Compare(sc.first.tp), cmp.Compare(f.base, sc.first.from)) >= 0 {
		out.Hit("store/scrub-ended-a-round")
		sc.wrapped, sc.next, sc.stats.Ended = false, sc.first, sc.now
		sc.dueAt = max(sc.now, sc.roundStart+sc.cfg.ScrubPeriod)
		sc.roundStart = sc.dueAt
		return nil, nil
	}
	sc.next = scrubPosition{p.tp, f.base + 1}
	return p, f
}

// scrubAhead is the first segment that is not before the next place, nil for none.
func (sc *scrubber) peekSegment() (*Partition, *segmentFile) {
	next := sc.next
	i, found := sc.parts.search(next.tp)
	if found {
		p := sc.parts.live[i]
		if n := sort.Search(len(p.files), func(i int) bool { return p.files[i].base >= next.from }); n < len(p.files) {
			return p, p.files[n]
		}
		i++
	}
	if i == len(sc.parts.live) {
		return nil, nil
	}
	return sc.parts.live[i], sc.parts.live[i].files[0]
}

// scrubSegment begins a walk over the segment of f, as it is now, from byte pos on. judges: from mark to mark, because something was wrong, or because
// nobody knows the sum.
func (sc *scrubber) scrubSegment(p *Partition, f *segmentFile, pos int64, precise bool) {
	w := sc.reader.newCursor(p, f.base, pos)
	end, sum, valid := f.size, p.segment(f).SumAt(f.size), true
	to := p.segment(f).End
	precise = precise || sum == 0
	w.singleSegment, w.diskEnd, w.ignoreMarks, w.headersOnly = true, end, !precise, !precise
	w.visit = func(b record.Batch, _, _ int64) bool {
		valid = precise || b.NextOffset() <= p.log.Start() || record.Verify(b) == nil
		return valid
	}
	w.nextReadSize = func(next int64) int64 {
		w.want = max(w.want, next)
		return 0 // the next read is another step
	}
	w.done = func(_ *cursor, reason string, out *event.Buf) {
		sc.reading = false
		sc.dueAt += event.Time(max(w.pos-pos, scrubMinReadCost)) * event.Second / event.Time(max(sc.cfg.ScrubRate, 1))
		sc.stats.Bytes += uint64(w.pos - pos)
		pos = w.pos
		switch {
		case reason == cursorInvalidated:
			sc.cursor = nil
		case reason == cursorDone && valid && pos < end:
		case reason == cursorDone && valid && (precise || w.checksum == sum):
			sc.cursor = nil
			sc.stats.Segments++
			if len(sc.verified) < maxScrubResults {
				sc.verified = append(sc.verified, Scrubbed{p.tp, f.base, to})
			}
			sc.scrubPartialBlock(p, f, out)
		case !precise:
			out.Hit("store/scrub-doubted")
			sc.recheckSegment(p, f, out)
		default:
			out.Hit("store/scrub-found")
			sc.cursor = nil
			sc.stats.Found++
		}
	}
	sc.cursor = w
}

// scrubAgain has a segment judged that was doubted, from where a reader would begin: what has become of deleted records before that is nobody's damage.
func (sc *scrubber) recheckSegment(p *Partition, f *segmentFile, out *event.Buf) {
	start := p.log.Start()
	if start <= f.base {
		sc.scrubSegment(p, f, 0, true)
		return
	}
	if sc.cursor = nil; start >= p.log.End() {
		return
	}
	out.Hit("store/scrub-skipped-deleted")
	sc.reading = true
	sc.reader.locate(p, start, func(base, pos int64, reason string, _ *event.Buf) {
		if sc.reading = false; reason == cursorDone && p.file(base) == f && f.isFullyWritten() {
			sc.scrubSegment(p, f, pos, true)
		}
	}, out)
}

// Scrubbed is what a segment began with when all of that was found to be on the disk as it was written.
type Scrubbed struct {
	TP       event.TP
	From, To int64
}

// TakeScrubbed lists what was found sound since the last call, or the first of it.
func (s *Store) TakeScrubbed() []Scrubbed {
	list := s.scrub.verified
	s.scrub.verified = nil
	return list
}

// ScrubStats are what a store has read to find rot, since its start.
type ScrubStats struct {
	Bytes    uint64
	Segments uint64     // that were sound
	Found    uint64     // that were not
	Ended    event.Time // the last whole round; before that, the start. 0 where there are none
}
