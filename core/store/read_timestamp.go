package store

import (
	"cmp"
	"errors"
	"math"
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
	version    logVersion
	ts         int64
	to         int64
	max        bool
	candidates []int64 // base offsets of the segments still to search
	best       int64   // largest timestamp found so far, for max
	found      record.Batch
	startBatch record.Batch // batch that straddles the log start; its matching record may be deleted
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
	l.version = p.logVersion()
	if p.hasUnresolvedTruncation() {
		l.finish(event.CodeNotLeaderOrFollower)
		return
	}
	l.to = min(to, p.intactEnd())
	segments := p.log.Segments()
	for i := range segments {
		if g := &segments[i]; g.Base < l.to && g.MaxTimestamp >= 0 && (l.max || g.MaxTimestamp >= ts) {
			l.candidates = append(l.candidates, g.Base)
		}
	}
	if l.max {
		slices.SortStableFunc(l.candidates, func(a, b int64) int {
			return cmp.Compare(segments[p.log.Find(b)].MaxTimestamp, segments[p.log.Find(a)].MaxTimestamp)
		})
	}
	l.searchNext(out)
}

func (l *timestampLookup) searchNext(out *event.Buf) {
	if len(l.candidates) == 0 {
		if l.found != nil && l.found.BaseOffset() < l.p.log.Start() {
			// The best record may have been deleted during the search, and the search has kept no second best.
			l.restart(out)
			return
		}
		l.finish(event.CodeNone)
		return
	}
	base := l.candidates[0]
	l.candidates = l.candidates[1:]
	f := l.p.file(base)
	if f == nil {
		l.interrupt(out)
		return
	}
	want := l.ts
	if l.max {
		want = l.p.segment(f).MaxTimestamp
	}
	l.searchSegment(f, want, math.MaxInt64, out)
}

// beatsBest reports whether timestamp ts at offset is a better maximum than the best so far. Ties go to the lower
// offset. A batch without a timestamp (-1) never wins.
func (l *timestampLookup) beatsBest(ts, offset int64) bool {
	return ts > l.best || ts == l.best && l.found != nil && offset <= l.found.BaseOffset()
}

// searchSegment searches f below byte end for timestamp want, loading its index first.
func (l *timestampLookup) searchSegment(f *segmentFile, want, end int64, out *event.Buf) {
	if l.max && !l.beatsBest(want, f.base) {
		l.searchNext(out)
		return
	}
	if l.p.segment(f).Index.From <= l.reader.cfg.IndexInterval {
		l.scan(f, want, end, out)
		return
	}
	generation := l.p.log.Generation()
	l.reader.indexes.require(l.p, f, func(err error, out *event.Buf) {
		if l.p.deleted || l.p.log.Generation() != generation {
			l.interrupt(out)
			return
		}
		l.scan(f, want, end, out)
	}, out)
}

// scanStart returns the position in f from which to scan for timestamp want, and an upper bound on the timestamps of
// the readable batches before it, or -1 if there are none.
func (l *timestampLookup) scanStart(f *segmentFile, want int64) (pos, before int64) {
	log := l.p.log
	segment := log.Find(f.base)
	pos = log.LocateTime(segment, want)
	if i, last := log.Locate(l.to - 1); i == segment {
		pos = min(pos, last)
	}
	if i, first := log.Locate(log.Start()); i == segment && pos <= first {
		return first, -1
	}
	if e := l.p.segment(f).Index.At(pos); e != nil {
		return pos, e.MaxTimestamp
	}
	return pos, -1
}

// scan reads f from the position that its index gives for want. If a search for the maximum does not find want, it
// continues with the largest timestamp of the part that it skipped.
func (l *timestampLookup) scan(f *segmentFile, want, end int64, out *event.Buf) {
	hit := false
	pos, before := l.scanStart(f, want)
	w := l.reader.newCursor(l.p, f.base, pos)
	w.singleSegment, w.want = true, min(w.want, l.reader.cfg.IndexInterval)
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
			l.best, l.found = ts, append(l.found[:0], b...) // b's buffer may be released before TakeReads
			hit = ts >= want
		}
		return !hit && w.pos < end && b.NextOffset() < l.to
	}
	w.done = func(err error, out *event.Buf) {
		switch {
		case errors.Is(err, errInvalidated):
			l.interrupt(out)
		case err != nil:
			l.finish(event.CodeKafkaStorageError)
		case hit && !l.max:
			l.finish(event.CodeNone)
		case !hit && l.max && before >= 0:
			out.Hit("store/timestamp-bound-loose")
			l.searchSegment(f, before, pos, out)
		default:
			l.searchNext(out)
		}
	}
	w.run(out)
}

// interrupt ends a lookup whose log has changed, or starts it again if the cause was compaction.
func (l *timestampLookup) interrupt(out *event.Buf) {
	if l.p.onlyReplacedSince(l.version) {
		l.restart(out)
		return
	}
	l.finish(event.CodeNotLeaderOrFollower)
}

func (l *timestampLookup) restart(out *event.Buf) {
	l.reader.findTimestamp(l.p.tp, l.ts, l.result.To, l.result.Cookie, out)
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
