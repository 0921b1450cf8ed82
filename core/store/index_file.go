package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// indexer loads, rebuilds and saves segment indexes. Its state is per segment, in segmentFile.
type indexer struct {
	*env
	disk     *diskIO
	parts    *partitionSet
	hard     *hardStateWriter
	cache    indexCache
	segments *segmentWriter
	ckpt     *checkpointer
	reader   *logReader
}

// The payload of an index file is little-endian. The header holds the partition; the base offset, end offset, size
// and running checksum of the indexed bytes; and the entry count. Each entry holds an offset, its position, and the
// maximum timestamp and running checksum before it.
//
// The file covers a segment or a prefix of it. It is only a hint: whatever is missing or invalid is rebuilt by
// scanning the segment.

const (
	indexHeaderSize = 56
	indexEntrySize  = 32
)

func encodeIndex(tp event.TP, g *log.Segment) []byte {
	p := make([]byte, 0, indexHeaderSize+len(g.Index.Entries)*indexEntrySize)
	p = format.AppendInt64(format.AppendTP(p, tp), g.Base, g.End, g.Size, int64(g.Sum))
	p = format.AppendUint32(p, uint32(len(g.Index.Entries)))
	for _, e := range g.Index.Entries {
		p = format.AppendInt64(p, e.Offset, e.Pos, e.MaxTimestamp, int64(e.Sum))
	}
	return p
}

// decodeIndex decodes an index file and validates it against segment g of tp. The index, and x.Sum, cover the first
// size bytes of the segment.
func decodeIndex(file []byte, tp event.TP, g *log.Segment) (x log.Index, size int64, err error) {
	p, err := format.Unwrap(format.MagicIndex, file)
	if err != nil {
		return x, 0, err
	}
	f := format.Decoder{Rest: p}
	owner, base, end, size, sum := f.TP(), f.Int64(), f.Int64(), f.Int64(), f.Uint64()
	if owner != tp || size == g.Size && g.Sum != 0 && sum != g.Sum || base != g.Base || end <= base || end > g.End ||
		size <= 0 || size > g.Size || (end == g.End) != (size == g.Size) {
		return x, 0, errors.New("index belongs to another segment")
	}
	x.Sum = sum
	last := log.IndexEntry{Offset: g.Base, MaxTimestamp: -1}
	n := f.Count(indexEntrySize)
	x.Entries = slices.Grow(x.Entries, n)
	for ; n > 0; n-- {
		e := log.IndexEntry{Offset: f.Int64(), Pos: f.Int64(), MaxTimestamp: f.Int64(), Sum: f.Uint64()}
		if e.Offset <= last.Offset || e.Pos <= last.Pos || e.MaxTimestamp < last.MaxTimestamp || e.Offset >= end ||
			e.Pos >= size {
			return x, 0, errors.New("index entries are out of order")
		}
		if e.Sum == 0 && g.Sum != 0 {
			return x, 0, errors.New("index entry has no running checksum")
		}
		x.Entries, last = append(x.Entries, e), e
	}
	return x, size, f.Err
}

// require loads the missing part of the index of f and calls then. Concurrent callers share one load.
func (ix *indexer) require(p *Partition, f *segmentFile, then func(err error, out *event.Buf), out *event.Buf) {
	f.indexWaiters = append(f.indexWaiters, then)
	if !f.indexing {
		ix.load(p, f, out)
	}
}

// load reads the index file of f and passes what it does not cover to handleIncomplete.
func (ix *indexer) load(p *Partition, f *segmentFile, out *event.Buf) {
	f.indexing = true
	if f.hasReusableIndex() {
		ix.loadReusable(p, f, out)
		return
	}
	if !f.indexed {
		ix.handleIncomplete(p, f, log.Index{}, out)
		return
	}
	if ix.reader.isSaturated() {
		ix.reader.awaitSlot(func(out *event.Buf) {
			if p.deleted || p.file(f.base) != f {
				ix.finishLoad(p, f, errInvalidated, out)
				return
			}
			ix.load(p, f, out)
		}, out)
		return
	}
	g := p.segment(f)
	bound := int64(format.EnvelopeSize+indexHeaderSize) + (g.Size/ix.cfg.IndexInterval+1)*indexEntrySize
	generation := p.log.Generation()
	ix.reader.pin(f)
	file := ix.path(p, event.FileIndex, f.base)
	ix.disk.readInto(nil, file, 0, bound, func(data []byte, err error, out *event.Buf) {
		ix.reader.unpin(p, f)
		if p.deleted || p.log.Generation() != generation || p.file(f.base) != f {
			ix.finishLoad(p, f, errInvalidated, out)
			return
		}
		if errors.Is(err, errPrevented) && len(f.indexWaiters) > 0 {
			ix.finishLoad(p, f, err, out)
			return
		}
		ix.disk.failIfPrevented(err, out) // The file was read in order to rewrite it.
		g := p.segment(f)
		x, covers, err := decodeIndex(data, p.tp, g)
		if err != nil { // A failed read has no data, so it ends here too.
			out.Hit("store/index-bad")
			f.indexed = false
			ix.handleIncomplete(p, f, log.Index{}, out)
			return
		}
		f.indexedBytes = covers
		if covers < g.Index.From {
			ix.handleIncomplete(p, f, x, out)
			return
		}
		if covers > g.Index.From {
			x.Sum = 0 // it is not the checksum at Index.From
		}
		p.log.CompleteIndex(f.base, x)
		ix.finishLoad(p, f, nil, out)
	}, out)
}

// scan completes the index by reading the part of f that x does not cover. If the running checksum at the end is known,
// it validates the batch headers, and the records are not verified.
func (ix *indexer) scan(p *Partition, f *segmentFile, x log.Index, try int, out *event.Buf) {
	out.Hit("store/index-rebuilt")
	from, want := p.segment(f).Index.From, p.segment(f).Index.Sum
	if n := len(x.Entries); want != 0 && n > 0 && x.Entries[n-1].Sum == 0 {
		x = log.Index{} // cannot resume without a checksum
	}
	scan, offset, pos := log.Resume(ix.cfg.IndexInterval, f.base, x)
	badHint := false
	w := ix.reader.newCursor(p, f.base, pos)
	w.singleSegment, w.ignoreMarks, w.headersOnly = true, true, want != 0
	w.offset, w.hinted, w.want = offset, pos > 0, min(from-pos, w.want)
	w.nextReadSize = func(int64) int64 { return max(from-w.pos, 0) }
	w.visit = func(b record.Batch, _, at int64) bool {
		switch {
		case at == 0 && pos > 0: // the cursor found no batch at pos and restarted
			scan, pos, f.indexed = log.NewScanner(ix.cfg.IndexInterval), 0, false
		case at == pos && pos > 0 && b.BaseOffset() != offset: // wrong index entry; position 0 never comes from one
			badHint, f.indexed = true, false
			return false
		case at >= from:
			return false
		}
		scan.Batch(b, at)
		return true
	}
	w.done = func(err error, out *event.Buf) {
		if badHint {
			out.Hit("store/index-misled")
			ix.scan(p, f, log.Index{}, 1, out)
			return
		}
		if err == nil && w.headersOnly && scan.Index.Sum != want {
			err = mismatchError(from)
		}
		switch {
		case err == nil:
			p.log.CompleteIndex(f.base, scan.Index)
			f.unindexed = false
		case errors.Is(err, errInvalidated):
			f.indexDue, f.unindexed = false, false
		case errors.Is(err, errPrevented):
			f.indexDue, f.unindexed = false, true
		case w.headersOnly && try < maxReadAttempts:
			ix.reader.badReads++
			ix.scan(p, f, x, try+1, out)
			return
		default:
			f.indexDue, f.unindexed = false, true
			if w.headersOnly {
				ix.markUnverifiable(p, f, x, offset, pos, err, out)
			}
		}
		ix.finishLoad(p, f, err, out)
	}
	w.run(out)
}

// markUnverifiable marks the segment as damaged from offset on, because the batches after pos do not lead to the
// expected running checksum.
func (ix *indexer) markUnverifiable(
	p *Partition, f *segmentFile, x log.Index, offset, pos int64, err error, out *event.Buf,
) {
	out.Hit("store/misplaced")
	ix.reader.badReads++
	p.log.AddIndexPrefix(f.base, x)
	p.markDamaged(Damage{From: offset, To: p.segment(f).End,
		Reason: fmt.Sprintf("cannot be read: %s from byte %d on: %s",
			ix.path(p, event.FileSegment, f.base).Path(), pos, err)})
}

// finishLoad calls the waiters, and saves the index if that is due.
func (ix *indexer) finishLoad(p *Partition, f *segmentFile, err error, out *event.Buf) {
	f.indexing = false
	ix.cache.admit(p, f)
	waiting := f.indexWaiters
	f.indexWaiters = nil
	for _, then := range waiting {
		then(err, out)
	}
	if !p.deleted && p.file(f.base) == f {
		p.markBusy(f)
		ix.advance(p, f, out)
		if f.Unresolved() { // The scan for the truncation point has waited for this load.
			ix.segments.enqueue(p)
		}
	}
}
