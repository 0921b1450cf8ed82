package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// timestampLookup finds a batch by timestamp. A segment's maximum timestamp is only an upper bound, because that
// batch may be truncated or above the offset limit. Several candidate segments may have to be searched:
//
//	at or after ts   those whose bound is at least ts, in offset order, until a batch matches
//	maximum          all, by descending bound, until no bound beats the best batch found
type timestampLookup struct {
	reader     *logReader
	p          *Partition
	result     ReadDone
	ts         int64
	to         int64
	max        bool
	candidates []int64 // base offsets of the segments still to search
	best       int64   // largest timestamp found so far, for max
	found      record.Batch
	startBatch record.Batch // batch that straddles the log start; its matching record may be deleted
	usedIndex  bool         // the current search skipped the start of the segment
}

// FindTimestamp finds the first batch below offset to with a timestamp at or after ts or, for event.TimestampMax, the
// first with the largest timestamp. The result, which may be empty, is returned by TakeReads. If the batch straddles
// the log start offset, its matching record may be deleted, so the next match is returned as well.
func (s *Store) FindTimestamp(tp event.TP, ts, to int64, cookie uint64, out *event.Buf) {
	if mutant.Enabled(mutant.TimestampSkipped) {
		if ts >= 0 {
			ts++
		}
	}
	s.reader.findTimestamp(tp, ts, to, cookie, out)
}

func (lr *logReader) findTimestamp(tp event.TP, ts, to int64, cookie uint64, out *event.Buf) {
	p := lr.parts.get(tp)
	l := &timestampLookup{reader: lr, p: p, ts: ts, max: ts == event.TimestampMax, best: -1}
	l.result.Read = Read{TP: tp, From: -1, To: to, Cookie: cookie}
	if p == nil {
		l.finish(event.CodeUnknownTopicOrPartition)
		return
	}
	if p.hasUnresolvedTruncation() {
		l.finish(event.CodeNotLeaderOrFollower)
		return
	}
	l.to = min(to, p.log.End())
	if whole := p.intactEnd(); whole < l.to {
		l.to = whole
	}
	segments := p.log.Segments()
	for i := range segments {
		if g := &segments[i]; g.Base < l.to && g.MaxTimestamp >= 0 && (l.max || g.MaxTimestamp >= ts) {
			l.candidates = append(l.candidates, g.Base)
		}
	}
	if l.max {
		slices.SortStableFunc(l.candidates, func(a, b int64) int {
			x, y := segments[p.log.Find(a)].MaxTimestamp, segments[p.log.Find(b)].MaxTimestamp
			return int(max(min(y-x, 1), -1))
		})
	}
	l.searchNext(out)
}

func (l *timestampLookup) searchNext(out *event.Buf) {
	if len(l.candidates) == 0 {
		l.finish(event.CodeNone)
		return
	}
	base := l.candidates[0]
	l.candidates = l.candidates[1:]
	f := l.p.file(base)
	if f == nil {
		l.finish(event.CodeNotLeaderOrFollower)
		return
	}
	g := l.p.segment(f)
	want := l.ts
	if l.max {
		if want = g.MaxTimestamp; !l.beatsBest(want, base) {
			l.searchNext(out)
			return
		}
	}
	if g.Index.From <= l.reader.cfg.IndexInterval {
		l.searchSegment(f, want, out)
		return
	}
	generation := l.p.log.Generation()
	l.reader.indexes.require(l.p, f, func(reason string, out *event.Buf) {
		if l.p.deleted || l.p.log.Generation() != generation {
			l.finish(event.CodeNotLeaderOrFollower)
			return
		}
		l.searchSegment(f, want, out)
	}, out)
}

// beatsBest reports whether timestamp ts at offset is a better maximum than the best so far. Ties go to the lower
// offset. A batch without a timestamp (-1) never wins.
func (l *timestampLookup) beatsBest(ts, offset int64) bool {
	return ts > l.best || ts == l.best && l.found != nil && offset <= l.found.BaseOffset()
}

// searchSegment searches f for timestamp want, starting at the position that its index gives.
func (l *timestampLookup) searchSegment(f *segmentFile, want int64, out *event.Buf) {
	pos := l.p.log.LocateTime(l.p.log.Find(f.base), want)
	l.usedIndex = pos > 0
	l.searchFrom(f.base, pos, want, out)
}

func (l *timestampLookup) searchFrom(base, pos, want int64, out *event.Buf) {
	hit := false
	w := l.reader.newCursor(l.p, base, pos)
	w.singleSegment = true
	w.visit = func(b record.Batch, _, _ int64) bool {
		if b.NextOffset() > l.to {
			return false
		}
		if start := l.p.log.Start(); b.NextOffset() <= start {
			return true
		} else if b.BaseOffset() < start {
			if l.max || b.MaxTimestamp() >= want {
				l.startBatch = slices.Clone(b)
			}
			return true
		}
		if ts := b.MaxTimestamp(); l.max && l.beatsBest(ts, b.BaseOffset()) || !l.max && ts >= want {
			l.best, l.found = ts, slices.Clone(b) // b's buffer may be released before TakeReads
			hit = ts >= want
		}
		return !hit
	}
	w.done = func(w *cursor, reason string, out *event.Buf) {
		switch {
		case reason == cursorInvalidated:
			l.finish(event.CodeNotLeaderOrFollower)
		case reason != cursorDone:
			l.finish(event.CodeKafkaStorageError)
		case hit && !l.max:
			l.finish(event.CodeNone)
		case !hit && l.max && l.usedIndex:
			l.usedIndex = false
			out.Hit("store/timestamp-bound-loose")
			l.searchFrom(base, 0, want, out)
		default:
			l.searchNext(out)
		}
	}
	w.run(out)
}

func (l *timestampLookup) finish(code event.Code) {
	l.result.Code = code
	if code == event.CodeNone {
		if l.startBatch != nil && (!l.max || l.startBatch.MaxTimestamp() >= l.best) {
			l.result.Batches = append(l.result.Batches, l.startBatch)
		}
		if l.found != nil {
			l.result.Batches = append(l.result.Batches, l.found)
		}
		if len(l.result.Batches) > 0 {
			l.result.From = record.Batch(l.result.Batches[0]).BaseOffset()
		}
	}
	l.reader.completed = append(l.reader.completed, l.result)
}
