package store

import (
	"cmp"
	"errors"
	"math/bits"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// scrubber reads every segment once per Config.ScrubPeriod, to find corruption before the records are needed (DISK8).
// It issues one read at a time and yields to other reads.
//
//	round    [ p0: 0, 40, 90 ][ p1: 0 ][ p2: 0, 70 ] . . . . idle . . . . [ p0: ...
//	         |<------------------------ Config.ScrubPeriod ------------->|
//
// A fast pass checks each batch's CRC and the running checksum at the end of the segment. This avoids loading the
// index, which takes 8 MiB per GiB and would stay in memory. If the fast pass fails, a precise pass reads the segment
// from mark to mark like an ordinary read. Only the precise pass records damage.
//
// Any fully written segment is scrubbed, even if it is active or cached. Segments after known damage are skipped,
// since they are not served.
//
// Progress is not persisted. Each incarnation starts at a different place, so that frequent restarts still cover
// everything; see scrubStartByte.
type scrubber struct {
	*env
	disk     *diskIO
	parts    *partitionSet
	writer   *logWriter
	segments *segmentWriter
	reader   *logReader

	dueAt      event.Time    // when the next step is due
	roundStart event.Time    // start of the current or next round
	first      scrubPosition // where this incarnation's rounds start and end
	next       scrubPosition
	wrapped    bool    // the round has wrapped from the last partition to the first
	cursor     *cursor // over the current segment, or nil
	reading    bool    // a read is in flight
	verified   []Scrubbed
	stats      ScrubStats
}

// scrubPosition selects the first segment of tp whose base offset is at least from, or else the next partition's
// first.
type scrubPosition struct {
	tp   event.TP
	from int64
}

// scrubMaxYield is the longest that a scrub read waits for other reads. A disk that is always busy must be scrubbed
// too.
const scrubMaxYield = 100 * event.Millisecond

// scrubMinReadCost is the minimum number of bytes charged to the rate limit per read, since small reads still cost a
// seek.
const scrubMinReadCost = 64 << 10

// scrubStartDelayDivisor delays the first round by this fraction of the period: ten minutes for seven days.
const scrubStartDelayDivisor = 1000

// maxScrubResults bounds the results kept for TakeScrubbed, which is never called on the metadata store.
const maxScrubResults = 64

// start schedules the first round and chooses where it begins.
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
			all += f.Size()
		}
	}
	before := scrubStartByte(incarnation, all)
	for _, p := range sc.parts.live {
		for _, f := range p.files {
			before -= f.Size()
			if before < 0 {
				sc.first = scrubPosition{p.tp, f.base}
				sc.next = sc.first
				return
			}
		}
	}
}

// scrubStartByte returns the byte, out of all, at which an incarnation starts scrubbing. It uses the bit-reversed
// incarnation number as a fraction (the van der Corput sequence), so an aligned group of 2^k consecutive incarnations
// starts once in each 1/2^k of the data. If each scrubs that share plus one segment, together they cover everything.
// This assumes that no incarnation is skipped and the data does not shift.
func scrubStartByte(incarnation uint64, all int64) int64 {
	share, _ := bits.Mul64(bits.Reverse64(incarnation), uint64(max(all, 0)))
	return int64(share)
}

// nextDeadline returns when the next step is due. Scrubbing pauses on a full disk, where its read could delay a
// removal.
func (sc *scrubber) nextDeadline() event.Time {
	switch {
	case sc.cfg.ScrubPeriod == 0 || sc.state != Ready || sc.reading || sc.disk.isFull():
		return event.Never
	case sc.reader.inFlight > 0:
		return sc.dueAt + scrubMaxYield
	}
	return sc.dueAt
}

// advance selects one segment or emits one read, if a step is due.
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

// nextSegment moves to the next segment. At the end of a round it schedules the next round and returns nil.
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
		if mutant.Enabled(mutant.ScrubNeverRests) {
			sc.dueAt = sc.now
		}
		sc.roundStart = sc.dueAt
		return nil, nil
	}
	sc.next = scrubPosition{p.tp, f.base + 1}
	return p, f
}

// peekSegment returns the first segment at or after sc.next, or nil.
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

// scrubSegment sets up a cursor from byte pos to the current end of f. It makes a precise pass if asked to, or if the
// final checksum is unknown.
func (sc *scrubber) scrubSegment(p *Partition, f *segmentFile, pos int64, precise bool) {
	w := sc.reader.newCursor(p, f.base, pos)
	end, sum, valid := f.Size(), p.segment(f).ChecksumAt(f.Size()), true
	to := p.segment(f).End
	precise = precise || sum == 0
	w.singleSegment, w.diskEnd, w.ignoreMarks, w.headersOnly = true, end, !precise, !precise
	w.visit = func(b record.Batch, _, _ int64) bool {
		valid = precise || record.Verify(b) == nil
		return valid
	}
	w.nextReadSize = func(next int64) int64 {
		w.want = max(w.want, next)
		return 0 // one read per step
	}
	w.done = func(err error, out *event.Buf) {
		sc.reading = false
		sc.dueAt += event.Time(max(w.pos-pos, scrubMinReadCost)) * event.Second / event.Time(max(sc.cfg.ScrubRate, 1))
		sc.stats.Bytes += uint64(w.pos - pos)
		pos = w.pos
		switch {
		case errors.Is(err, errInvalidated), errors.Is(err, errPrevented):
			sc.cursor = nil
		case err == nil && valid && pos < end:
		case err == nil && valid && (precise || w.checksum == sum):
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

// recheckSegment starts the precise pass. It begins where a read of the log start offset would, because corruption in
// trimmed records is not damage.
func (sc *scrubber) recheckSegment(p *Partition, f *segmentFile, out *event.Buf) {
	start := p.log.Start()
	if start <= f.base {
		sc.scrubSegment(p, f, 0, true)
		return
	}
	sc.cursor = nil
	if start >= p.log.End() {
		return
	}
	out.Hit("store/scrub-skipped-deleted")
	sc.reading = true
	sc.reader.locate(p, start, func(base, pos int64, err error, _ *event.Buf) {
		sc.reading = false
		if err == nil && p.file(base) == f && f.isFullyWritten() {
			sc.scrubSegment(p, f, pos, true)
		}
	}, out)
}

// Scrubbed is the offset range [From, To) of a segment that the scrubber found intact.
type Scrubbed struct {
	TP       event.TP
	From, To int64
}

// TakeScrubbed returns the segments found intact since the last call, up to the first 64.
func (s *Store) TakeScrubbed() []Scrubbed {
	list := s.scrub.verified
	s.scrub.verified = nil
	return list
}

// ScrubStats counts the scrubber's work since the store was opened.
type ScrubStats struct {
	Bytes    uint64
	Segments uint64     // segments found intact
	Found    uint64     // segments found corrupt
	Ended    event.Time // end of the last round, or startup time; 0 if scrubbing is disabled
}
