package store

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// An index file's payload, little-endian: the partition; base, end, size and running sum of what it speaks of; number of entries, and each
// as offset, position, the largest timestamp and the running sum before it. It speaks of a segment, or of its first bytes (index_save.go), and is a
// hint: who finds it missing or bad, or wants what lies behind it, walks the segment.

const (
	indexHead      = 56
	indexEntrySize = 32
	indexFormat    = 4 // since then there are partitions and sums in it; an older one is made anew
)

func encodeIndex(tp event.TP, g *log.Segment) []byte {
	p := make([]byte, 0, indexHead+len(g.Index.Entries)*indexEntrySize)
	p = put64(putTP(p, tp), g.Base, g.End, g.Size, int64(g.Sum))
	p = put32(p, uint32(len(g.Index.Entries)))
	for _, e := range g.Index.Entries {
		p = put64(p, e.Offset, e.Pos, e.MaxTimestamp, int64(e.Sum))
	}
	return p
}

// decodeIndex reads the index of the segment g of tp, which may speak of its first bytes only: those below size. Its Sum is that of them.
func decodeIndex(file []byte, tp event.TP, g *log.Segment) (x log.Index, size int64, err error) {
	p, err := unwrap(magicIndex, file)
	if err != nil {
		return x, 0, err
	}
	if v := formatOf(file); v < indexFormat {
		return x, 0, fmt.Errorf("it is of format %d, which has no sums", v)
	}
	f := fields{p: p}
	whose, base, end, size, sum := f.tp(), f.int64(), f.int64(), f.int64(), f.uint64()
	if whose != tp || size == g.Size && g.Sum != 0 && sum != g.Sum || base != g.Base || end <= base || end > g.End || size <= 0 || size > g.Size || (end == g.End) != (size == g.Size) {
		return x, 0, errors.New("it is the index of another segment")
	}
	x.Sum = sum
	last := log.IndexEntry{Offset: g.Base, MaxTimestamp: -1}
	for n := f.count(indexEntrySize); n > 0; n-- {
		e := log.IndexEntry{Offset: f.int64(), Pos: f.int64(), MaxTimestamp: f.int64(), Sum: f.uint64()}
		if e.Offset <= last.Offset || e.Pos <= last.Pos || e.MaxTimestamp < last.MaxTimestamp || e.Offset >= end || e.Pos >= size {
			return x, 0, errors.New("its entries are out of order")
		}
		if e.Sum == 0 && g.Sum != 0 {
			return x, 0, errors.New("it lacks sums that are known")
		}
		x.Entries, last = append(x.Entries, e), e
	}
	return x, size, f.err
}

// locate finds where a walk to offset begins, once the index of its segment is known.
func (s *Store) locate(p *Partition, offset int64, then func(base, pos int64, reason string, out *event.Buf), out *event.Buf) {
	if b := p.tail.holding(offset); b != nil {
		then(b.file.base, b.pos, walkEnded, out)
		return
	}
	segment, pos := p.log.Locate(offset)
	g := &p.log.Segments()[segment]
	f := p.files[segment]
	if offset <= g.Base || !g.Unmarked(pos, s.cfg.IndexInterval) {
		then(g.Base, pos, walkEnded, out)
		return
	}
	generation := p.log.Generation()
	s.needIndex(p, f, func(reason string, out *event.Buf) {
		if p.dead || p.log.Generation() != generation {
			then(0, 0, walkMoved, out)
			return
		}
		if reason != walkEnded && p.intact() <= offset {
			then(0, 0, reason, out)
			return
		}
		segment, pos := p.log.Locate(offset)
		then(p.log.Segments()[segment].Base, pos, walkEnded, out)
	}, out)
}

// needIndex makes the part of f's index known that is not. One job serves all who wait.
func (s *Store) needIndex(p *Partition, f *segfile, then func(reason string, out *event.Buf), out *event.Buf) {
	f.waiting = append(f.waiting, then)
	if !f.indexing {
		s.learnIndex(p, f, out)
	}
}

// learnIndex looks for it in f's index file, and walks over what that lacks.
func (s *Store) learnIndex(p *Partition, f *segfile, out *event.Buf) {
	f.indexing = true
	if !f.indexed {
		s.missIndex(p, f, log.Index{}, out)
		return
	}
	g := p.segment(f)
	bound := int64(envelopeSize+indexHead) + (g.Size/s.cfg.IndexInterval+1)*indexEntrySize
	generation := p.log.Generation()
	s.hold(f)
	s.fetch(s.path(p, event.FileIndex, f.base), 0, bound, func(data []byte, reason string, out *event.Buf) {
		s.letGo(p, f)
		if p.dead || p.log.Generation() != generation || p.file(f.base) != f {
			s.indexKnown(p, f, walkMoved, out)
			return
		}
		g := p.segment(f)
		x, covers, err := decodeIndex(data, p.tp, g)
		if reason != "" || err != nil {
			out.Hit("store/index-bad")
			f.indexed = false
			s.missIndex(p, f, log.Index{}, out)
			return
		}
		if f.covers = covers; covers < g.Index.From {
			s.missIndex(p, f, x, out)
			return
		}
		if covers > g.Index.From {
			x.Sum = 0 // it is not that at From
		}
		p.log.KnowIndex(f.base, x)
		s.indexKnown(p, f, walkEnded, out)
	}, out)
}

// scanIndex makes f's index known by a walk over what x does not know. Where the sum at its end is known, the headers alone are
// looked at: they are right if they lead there.
func (s *Store) scanIndex(p *Partition, f *segfile, x log.Index, out *event.Buf) {
	out.Hit("store/index-rebuilt")
	s.scan(p, f, x, 1, out)
}

func (s *Store) scan(p *Partition, f *segfile, x log.Index, try int, out *event.Buf) {
	from, want := p.segment(f).Index.From, p.segment(f).Index.Sum
	if n := len(x.Entries); want != 0 && n > 0 && x.Entries[n-1].Sum == 0 {
		x = log.Index{} // it would lead nowhere
	}
	scan, offset, pos := log.Resume(s.cfg.IndexInterval, f.base, x)
	misled := false
	w := s.newWalk(p, f.base, pos)
	w.only, w.scans, w.skims, w.offset, w.hinted, w.want = true, true, want != 0, offset, pos > 0, min(from-pos, w.want)
	w.room = func(int64) int64 { return max(from-w.pos, 0) }
	w.visit = func(b record.Batch, _, at int64) bool {
		switch {
		case at == 0 && pos > 0: // nothing was at pos
			scan, pos, f.indexed = log.NewScanner(s.cfg.IndexInterval), 0, false
		case at == pos && pos > 0 && b.BaseOffset() != offset: // no index says where a segment begins
			misled, f.indexed = true, false
			return false
		case at >= from:
			return false
		}
		scan.Batch(b, at)
		return true
	}
	w.done = func(_ *walk, reason string, out *event.Buf) {
		if misled {
			out.Hit("store/index-misled")
			s.scan(p, f, log.Index{}, 1, out)
			return
		}
		if reason == walkEnded && w.skims && scan.Index.Sum != want {
			reason = misplaced(from)
		}
		switch {
		case reason == walkEnded:
			p.log.KnowIndex(f.base, scan.Index)
			f.unindexed = false
		case reason == walkMoved:
			f.due, f.unindexed = false, false
		case w.skims && try < readTries:
			s.badReads++
			s.scan(p, f, x, try+1, out)
			return
		default:
			f.due, f.unindexed = false, true
			if w.skims {
				s.loseMarks(p, f, x, offset, pos, reason, out)
			}
		}
		s.indexKnown(p, f, reason, out)
	}
	w.run(out)
}

// loseMarks gives up the batches of f from pos on, up to where marks are known again: nobody can say whose they are.
func (s *Store) loseMarks(p *Partition, f *segfile, x log.Index, offset, pos int64, reason string, out *event.Buf) {
	out.Hit("store/misplaced")
	s.badReads++
	p.log.KnowPart(f.base, x)
	p.hurt(Damage{From: offset, To: p.segment(f).End, Reason: fmt.Sprintf("cannot be read: %s from byte %d on: %s",
		s.path(p, event.FileSegment, f.base).Path(), pos, reason)})
}

// indexKnown tells those who wait, and has the file written if it is to be.
func (s *Store) indexKnown(p *Partition, f *segfile, reason string, out *event.Buf) {
	f.indexing = false
	waiting := f.waiting
	f.waiting = nil
	for _, then := range waiting {
		then(reason, out)
	}
	if !p.dead && p.file(f.base) == f {
		p.keepBusy(f)
		s.driveIndex(p, f, out)
	}
}
