package store

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// indexer loads, rebuilds and saves segment indexes. Its state is per segment, in segmentFile.
type indexer struct {
	*env
	disk     *diskIO
	parts    *partitionSet
	hard     *hardStateWriter
	segments interface {
		addInFlight(delta int)
		beginOp(p *Partition, f *segmentFile) (end func(*event.Buf))
		enqueue(p *Partition)
	}
	ckpt interface {
		isFinal() bool
		noteFileProgress(p *Partition, f *segmentFile)
	}
	reader interface {
		newCursor(p *Partition, base, pos int64) *cursor
		noteBadRead()
		pin(f *segmentFile)
		unpin(p *Partition, f *segmentFile)
	}
}

// An index file's payload, little-endian: the partition; base, end, size and running sum of what it speaks of; number of entries, and each
// as offset, position, the largest timestamp and the running sum before it. It speaks of a segment, or of its first bytes (index_save.go), and is a
// hint: who finds it missing or bad, or wants what lies behind it, walks the segment.

const (
	indexHeaderSize = 56
	indexEntrySize  = 32
	minIndexVersion = 4 // since then there are partitions and sums in it; an older one is made anew
)

func encodeIndex(tp event.TP, g *log.Segment) []byte {
	p := make([]byte, 0, indexHeaderSize+len(g.Index.Entries)*indexEntrySize)
	p = AppendInt64(AppendTP(p, tp), g.Base, g.End, g.Size, int64(g.Sum))
	p = AppendUint32(p, uint32(len(g.Index.Entries)))
	for _, e := range g.Index.Entries {
		p = AppendInt64(p, e.Offset, e.Pos, e.MaxTimestamp, int64(e.Sum))
	}
	return p
}

// decodeIndex reads the index of the segment g of tp, which may speak of its first bytes only: those below size. Its Sum is that of them.
func decodeIndex(file []byte, tp event.TP, g *log.Segment) (x log.Index, size int64, err error) {
	p, err := Unwrap(MagicIndex, file)
	if err != nil {
		return x, 0, err
	}
	if v := VersionOf(file); v < minIndexVersion {
		return x, 0, fmt.Errorf("it is of format %d, which has no sums", v)
	}
	f := Decoder{Rest: p}
	owner, base, end, size, sum := f.TP(), f.Int64(), f.Int64(), f.Int64(), f.Uint64()
	if owner != tp || size == g.Size && g.Sum != 0 && sum != g.Sum || base != g.Base || end <= base || end > g.End || size <= 0 || size > g.Size || (end == g.End) != (size == g.Size) {
		return x, 0, errors.New("it is the index of another segment")
	}
	x.Sum = sum
	last := log.IndexEntry{Offset: g.Base, MaxTimestamp: -1}
	for n := f.Count(indexEntrySize); n > 0; n-- {
		e := log.IndexEntry{Offset: f.Int64(), Pos: f.Int64(), MaxTimestamp: f.Int64(), Sum: f.Uint64()}
		if e.Offset <= last.Offset || e.Pos <= last.Pos || e.MaxTimestamp < last.MaxTimestamp || e.Offset >= end || e.Pos >= size {
			return x, 0, errors.New("its entries are out of order")
		}
		if e.Sum == 0 && g.Sum != 0 {
			return x, 0, errors.New("it lacks sums that are known")
		}
		x.Entries, last = append(x.Entries, e), e
	}
	return x, size, f.Err
}

// locate finds where a walk to offset begins, once the index of its segment is known.
func (lr *logReader) locate(p *Partition, offset int64, then func(base, pos int64, reason string, out *event.Buf), out *event.Buf) {
	if b := p.tail.containing(offset); b != nil {
		then(b.file.base, b.pos, cursorDone, out)
		return
	}
	segment, pos := p.log.Locate(offset)
	g := &p.log.Segments()[segment]
	f := p.files[segment]
	if offset <= g.Base || !g.Unmarked(pos, lr.cfg.IndexInterval) {
		then(g.Base, pos, cursorDone, out)
		return
	}
	generation := p.log.Generation()
	lr.indexes.require(p, f, func(reason string, out *event.Buf) {
		if p.deleted || p.log.Generation() != generation {
			then(0, 0, cursorInvalidated, out)
			return
		}
		if reason != cursorDone && p.intactEnd() <= offset {
			then(0, 0, reason, out)
			return
		}
		segment, pos := p.log.Locate(offset)
		then(p.log.Segments()[segment].Base, pos, cursorDone, out)
	}, out)
}

// needIndex makes the part of f's index known that is not. One job serves all who wait.
func (ix *indexer) require(p *Partition, f *segmentFile, then func(reason string, out *event.Buf), out *event.Buf) {
	f.indexWaiters = append(f.indexWaiters, then)
	if !f.indexing {
		ix.load(p, f, out)
	}
}

// learnIndex looks for it in f's index file, and walks over what that lacks.
func (ix *indexer) load(p *Partition, f *segmentFile, out *event.Buf) {
	f.indexing = true
	if !f.indexed {
		ix.handleIncomplete(p, f, log.Index{}, out)
		return
	}
	g := p.segment(f)
	bound := int64(EnvelopeSize+indexHeaderSize) + (g.Size/ix.cfg.IndexInterval+1)*indexEntrySize
	generation := p.log.Generation()
	ix.reader.pin(f)
	ix.disk.read(ix.path(p, event.FileIndex, f.base), 0, bound, func(data []byte, reason string, out *event.Buf) {
		ix.reader.unpin(p, f)
		if p.deleted || p.log.Generation() != generation || p.file(f.base) != f {
			ix.finishLoad(p, f, cursorInvalidated, out)
			return
		}
		g := p.segment(f)
		x, covers, err := decodeIndex(data, p.tp, g)
		if reason != "" || err != nil {
			out.Hit("store/index-bad")
			f.indexed = false
			ix.handleIncomplete(p, f, log.Index{}, out)
			return
		}
		if f.indexedBytes = covers; covers < g.Index.From {
			ix.handleIncomplete(p, f, x, out)
			return
		}
		if covers > g.Index.From {
			x.Sum = 0 // it is not that at From
		}
		p.log.KnowIndex(f.base, x)
		ix.finishLoad(p, f, cursorDone, out)
	}, out)
}

// scanIndex makes f's index known by a walk over what x does not know. Where the sum at its end is known, the headers alone are
// looked at: they are right if they lead there.
func (ix *indexer) rebuild(p *Partition, f *segmentFile, x log.Index, out *event.Buf) {
	out.Hit("store/index-rebuilt")
	ix.scan(p, f, x, 1, out)
}

func (ix *indexer) scan(p *Partition, f *segmentFile, x log.Index, try int, out *event.Buf) {
	from, want := p.segment(f).Index.From, p.segment(f).Index.Sum
	if n := len(x.Entries); want != 0 && n > 0 && x.Entries[n-1].Sum == 0 {
		x = log.Index{} // it would lead nowhere
	}
	scan, offset, pos := log.Resume(ix.cfg.IndexInterval, f.base, x)
	badHint := false
	w := ix.reader.newCursor(p, f.base, pos)
	w.singleSegment, w.ignoreMarks, w.headersOnly, w.offset, w.hinted, w.want = true, true, want != 0, offset, pos > 0, min(from-pos, w.want)
	w.nextReadSize = func(int64) int64 { return max(from-w.pos, 0) }
	w.visit = func(b record.Batch, _, at int64) bool {
		switch {
		case at == 0 && pos > 0: // nothing was at pos
			scan, pos, f.indexed = log.NewScanner(ix.cfg.IndexInterval), 0, false
		case at == pos && pos > 0 && b.BaseOffset() != offset: // no index says where a segment begins
			badHint, f.indexed = true, false
			return false
		case at >= from:
			return false
		}
		scan.Batch(b, at)
		return true
	}
	w.done = func(_ *cursor, reason string, out *event.Buf) {
		if badHint {
			out.Hit("store/index-misled")
			ix.scan(p, f, log.Index{}, 1, out)
			return
		}
		if reason == cursorDone && w.headersOnly && scan.Index.Sum != want {
			reason = mismatchReason(from)
		}
		switch {
		case reason == cursorDone:
			p.log.KnowIndex(f.base, scan.Index)
			f.unindexed = false
		case reason == cursorInvalidated:
			f.indexDue, f.unindexed = false, false
		case w.headersOnly && try < maxReadAttempts:
			ix.reader.noteBadRead()
			ix.scan(p, f, x, try+1, out)
			return
		default:
			f.indexDue, f.unindexed = false, true
			if w.headersOnly {
				ix.markUnverifiable(p, f, x, offset, pos, reason, out)
			}
		}
		ix.finishLoad(p, f, reason, out)
	}
	w.run(out)
}

// loseMarks gives up the batches of f from pos on, up to where marks are known again: nobody can say whose they are.
func (ix *indexer) markUnverifiable(p *Partition, f *segmentFile, x log.Index, offset, pos int64, reason string, out *event.Buf) {
	out.Hit("store/misplaced")
	ix.reader.noteBadRead()
	p.log.KnowPart(f.base, x)
	p.markDamaged(Damage{From: offset, To: p.segment(f).End, Reason: fmt.Sprintf("cannot be read: %s from byte %d on: %s",
		ix.path(p, event.FileSegment, f.base).Path(), pos, reason)})
}

// indexKnown tells those who wait, and has the file written if it is to be.
func (ix *indexer) finishLoad(p *Partition, f *segmentFile, reason string, out *event.Buf) {
	f.indexing = false
	waiting := f.indexWaiters
	f.indexWaiters = nil
	for _, then := range waiting {
		then(reason, out)
	}
	if !p.deleted && p.file(f.base) == f {
		p.markBusy(f)
		ix.advance(p, f, out)
	}
}
