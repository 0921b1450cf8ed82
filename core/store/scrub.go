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
	at     event.Time // when the next step is due
	begun  event.Time // the round under way, or the next one
	first  scrubPlace // where the rounds of this process begin, and end
	next   scrubPlace
	around bool  // the round has gone on from the last partition to the first one
	walk   *walk // over the segment at hand, nil for none
	flying bool  // a read of it is under way
	sound  []Scrubbed
	count  ScrubStats
}

// scrubPlace is the first segment of the partition, or a later one, whose base is at least from.
type scrubPlace struct {
	tp   event.TP
	from int64
}

// scrubPatience is how long a read waits for others at most: somebody always reads from a busy disk, and its rot has to be found too.
const scrubPatience = 100 * event.Millisecond

// scrubLeast is what a read counts for at least, in bytes: a thousand small segments are a thousand ways for a disk.
const scrubLeast = 64 << 10

// scrubRest is the part of a period for which a start is left alone: ten minutes of seven days.
const scrubRest = 1000

// scrubTold is how many sound segments are remembered until somebody takes them: of the metadata log, nobody does.
const scrubTold = 64

// scrubFrom begins the first round of this process.
func (s *Store) scrubFrom(now event.Time, out *event.Buf) {
	if s.cfg.ScrubPeriod == 0 {
		return
	}
	x := &s.scrub
	x.count.Ended, x.at = now, now+s.cfg.ScrubPeriod/scrubRest
	x.begun = x.at
	all := int64(0)
	for _, p := range s.parts {
		out.Touch(1)
		for _, f := range p.files {
			all += f.size
		}
	}
	before := scrubShare(s.hard.durable.Super.Incarnation, all)
	for _, p := range s.parts {
		for _, f := range p.files {
			if before -= f.size; before < 0 {
				x.first = scrubPlace{p.tp, f.base}
				x.next = x.first
				return
			}
		}
	}
}

// scrubShare is how many bytes of all lie before the place where an incarnation begins to read: its number with the bits in reverse, as a
// fraction. Incarnations that follow each other halve the largest gap again and again (van der Corput): of 2^k, from a multiple of 2^k on, each
// begins in another 2^k-th. So if each of them reads a 2^k-th of all bytes and a segment more, they have read everything together. That
// holds for numbers without a gap, and bytes that stay where they are; and one that ends before its first segment is read has read nothing.
func scrubShare(incarnation uint64, all int64) int64 {
	share, _ := bits.Mul64(bits.Reverse64(incarnation), uint64(max(all, 0)))
	return int64(share)
}

// scrubDue is when the next step is due. On a full file system none is: a removal would wait for its read.
func (s *Store) scrubDue() event.Time {
	x := &s.scrub
	switch {
	case s.cfg.ScrubPeriod == 0 || s.state != Ready || x.flying || s.Full():
		return event.Never
	case s.reading > 0:
		return x.at + scrubPatience
	}
	return x.at
}

// scrubOn takes the next step, if it is due: it looks at one segment, or orders one read.
func (s *Store) scrubOn(out *event.Buf) {
	x := &s.scrub
	if s.now < s.scrubDue() {
		return
	}
	if x.walk == nil {
		if p, f := s.scrubNext(out); f != nil && f.inFile() && p.segment(f).End <= p.intact() {
			s.scrubSegment(p, f, 0, false)
		}
		return
	}
	x.flying, x.at = true, s.now
	x.walk.run(out)
}

// inFile reports whether the file has every byte of the segment, and none is being written.
func (f *segfile) inFile() bool {
	return f.size > 0 && f.exists && f.written == f.size && !f.busy && !f.suspect && !f.unresolved
}

// scrubNext is the next segment of the round; nil where it ends.
func (s *Store) scrubNext(out *event.Buf) (*Partition, *segfile) {
	x := &s.scrub
	p, f := s.scrubAhead()
	if f == nil && !x.around {
		x.around, x.next = true, scrubPlace{}
		p, f = s.scrubAhead()
	}
	if f == nil || x.around && cmp.Or(p.tp.Compare(x.first.tp), cmp.Compare(f.base, x.first.from)) >= 0 {
		out.Hit("store/scrub-ended-a-round")
		x.around, x.next, x.count.Ended = false, x.first, s.now
		x.at = max(s.now, x.begun+s.cfg.ScrubPeriod)
		x.begun = x.at
		return nil, nil
	}
	x.next = scrubPlace{p.tp, f.base + 1}
	return p, f
}

// scrubAhead is the first segment that is not before the next place, nil for none.
func (s *Store) scrubAhead() (*Partition, *segfile) {
	next := s.scrub.next
	i, found := s.search(next.tp)
	if found {
		p := s.parts[i]
		if n := sort.Search(len(p.files), func(i int) bool { return p.files[i].base >= next.from }); n < len(p.files) {
			return p, p.files[n]
		}
		i++
	}
	if i == len(s.parts) {
		return nil, nil
	}
	return s.parts[i], s.parts[i].files[0]
}

// scrubSegment begins a walk over the segment of f, as it is now, from byte pos on. judges: from mark to mark, because something was wrong, or because
// nobody knows the sum.
func (s *Store) scrubSegment(p *Partition, f *segfile, pos int64, judges bool) {
	x := &s.scrub
	w := s.newWalk(p, f.base, pos)
	end, sum, sound := f.size, p.segment(f).SumAt(f.size), true
	to := p.segment(f).End
	judges = judges || sum == 0
	w.only, w.disk, w.scans, w.skims = true, end, !judges, !judges
	w.visit = func(b record.Batch, _, _ int64) bool {
		sound = judges || b.NextOffset() <= p.log.Start() || record.Verify(b) == nil
		return sound
	}
	w.room = func(next int64) int64 {
		w.want = max(w.want, next)
		return 0 // the next read is another step
	}
	w.done = func(_ *walk, reason string, out *event.Buf) {
		x.flying = false
		x.at += event.Time(max(w.pos-pos, scrubLeast)) * event.Second / event.Time(max(s.cfg.ScrubRate, 1))
		x.count.Bytes += uint64(w.pos - pos)
		pos = w.pos
		switch {
		case reason == walkMoved:
			x.walk = nil
		case reason == walkEnded && sound && pos < end:
		case reason == walkEnded && sound && (judges || w.sum == sum):
			x.walk = nil
			x.count.Segments++
			if len(x.sound) < scrubTold {
				x.sound = append(x.sound, Scrubbed{p.tp, f.base, to})
			}
			s.scrubHead(p, f, out)
		case !judges:
			out.Hit("store/scrub-doubted")
			s.scrubAgain(p, f, out)
		default:
			out.Hit("store/scrub-found")
			x.walk = nil
			x.count.Found++
		}
	}
	x.walk = w
}

// scrubAgain has a segment judged that was doubted, from where a reader would begin: what has become of deleted records before that is nobody's damage.
func (s *Store) scrubAgain(p *Partition, f *segfile, out *event.Buf) {
	x, start := &s.scrub, p.log.Start()
	if start <= f.base {
		s.scrubSegment(p, f, 0, true)
		return
	}
	if x.walk = nil; start >= p.log.End() {
		return
	}
	out.Hit("store/scrub-skipped-deleted")
	x.flying = true
	s.locate(p, start, func(base, pos int64, reason string, _ *event.Buf) {
		if x.flying = false; reason == walkEnded && p.file(base) == f && f.inFile() {
			s.scrubSegment(p, f, pos, true)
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
	list := s.scrub.sound
	s.scrub.sound = nil
	return list
}

// ScrubStats are what a store has read to find rot, since its start.
type ScrubStats struct {
	Bytes    uint64
	Segments uint64     // that were sound
	Found    uint64     // that were not
	Ended    event.Time // the last whole round; before that, the start. 0 where there are none
}
