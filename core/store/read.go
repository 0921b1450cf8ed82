package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// logReader is the read path. It serves batches from memory or from segment files, verifies what it reads from
// disk, and records the damage that it finds.
type logReader struct {
	*env
	disk     *diskIO
	parts    *partitionSet
	segments interface {
		enqueue(p *Partition)
	}
	indexes interface {
		require(p *Partition, f *segmentFile, then func(reason string, out *event.Buf), out *event.Buf)
	}

	completed []ReadDone // for the next TakeReads
	inFlight  int        // reads of segment and index files
	badReads  uint64     // read attempts that failed or did not verify
}

// Read returns the batches from the one that holds r.From on, whole ones only, up to r.Bytes and never beyond r.To. now
// is true where memory had the answer; otherwise it is among TakeReads later. A read that a truncation or deletion
// overtakes ends with an error, so do reads at or behind a damaged range.
func (s *Store) Read(r Read, out *event.Buf) (done ReadDone, now bool) {
	return s.reader.read(r, out)
}

func (lr *logReader) read(r Read, out *event.Buf) (done ReadDone, now bool) {
	p := lr.parts.get(r.TP)
	if code := lr.validateRead(p, &r); code != event.CodeNone {
		return ReadDone{Read: r, Code: code}, true
	}
	if r.From >= r.To {
		return ReadDone{Read: r}, true
	}
	x := &readOp{request: r}
	lr.locate(p, r.From, func(base, pos int64, reason string, out *event.Buf) {
		x.begin(lr, p, base, pos, reason, out)
	}, out)
	x.async = true
	return x.result, x.finished
}

// readable checks r against the log, and bounds it by what is intact.
func (lr *logReader) validateRead(p *Partition, r *Read) event.Code {
	switch {
	case p == nil:
		return event.CodeUnknownTopicOrPartition
	case r.From < p.lowestReadable(r) || r.From > p.log.End():
		return event.CodeOffsetOutOfRange
	}
	r.To = min(r.To, p.log.End())
	for _, d := range p.damage {
		if r.Beyond && (d.To <= r.From || d.From < r.From && !d.Kept) {
			continue // what lies behind the first batch that cannot be read may be whole: the walk will tell
		}
		if r.From >= d.From {
			return event.CodeKafkaStorageError
		}
		r.To = min(r.To, d.From)
	}
	return event.CodeNone
}

// lowest is the first offset that r may ask for.
func (p *Partition) lowestReadable(r *Read) int64 {
	if r.Beyond {
		return min(p.log.Start(), p.log.Segments()[0].Base)
	}
	return p.log.Start()
}

// TakeReads are the answers that have arrived since the last call.
func (s *Store) TakeReads() []ReadDone {
	list := s.reader.completed
	s.reader.completed = nil
	return list
}

// reader is one Read on its way.
type readOp struct {
	request  Read
	result   ReadDone
	bytes    int64
	finished bool
	async    bool // the caller has gone: the answer goes to TakeReads
}

func (x *readOp) begin(s *logReader, p *Partition, base, pos int64, reason string, out *event.Buf) {
	if x.request.From < p.lowestReadable(&x.request) {
		reason = cursorInvalidated
	}
	if reason != cursorDone {
		x.finish(s, p, reason, out)
		return
	}
	w := s.newCursor(p, base, pos)
	if x.request.Beyond {
		w.deletedFrom = x.request.From
	}
	w.want = min(max(x.request.Bytes, 0)+s.cfg.IndexInterval+record.HeaderSize, s.cfg.MaxReadBytes)
	w.visit = func(b record.Batch, _, _ int64) bool { return x.visit(b, w.memory) }
	w.nextReadSize = func(next int64) int64 {
		if w.offset < x.request.From {
			return max(x.request.Bytes, next) // it may be one to be passed over, however large
		}
		if capacity := x.remaining(next); x.bytes == 0 || w.bytesToNextMark() <= capacity {
			return capacity
		}
		return 0 // what lies before the next mark is read whole or not at all
	}
	w.done = func(_ *cursor, reason string, out *event.Buf) { x.finish(s, p, reason, out) }
	w.run(out)
}

// visit takes b if it is wanted and fits, and keeps its memory.
func (x *readOp) visit(b record.Batch, memory *event.Buffer) (more bool) {
	r := &x.request
	switch {
	case b.NextOffset() <= r.From:
		return true
	case b.NextOffset() > r.To || x.remaining(int64(len(b))) == 0:
		return false
	}
	x.bytes += int64(len(b))
	x.result.Batches = appendContiguous(x.result.Batches, b)
	if mutant.Enabled(mutant.ReadReleased) {
		memory = nil
	}
	if n := len(x.result.Held); memory != nil && (n == 0 || x.result.Held[n-1] != memory) {
		memory.Retain()
		x.result.Held = append(x.result.Held, memory)
	}
	return x.bytes < r.Bytes && b.NextOffset() < r.To
}

// room is how many bytes more are wanted: 0 if a batch of so many does not fit.
func (x *readOp) remaining(next int64) int64 {
	left := x.request.Bytes - x.bytes
	if next > left && (x.bytes > 0 || !x.request.Whole) {
		return 0
	}
	return max(left, next)
}

// Drop lets go of the answer's bytes.
func (d *ReadDone) Drop(out *event.Buf) {
	for _, memory := range d.Held {
		out.Drop(memory)
	}
	d.Batches, d.Held = nil, nil
}

// join adds b to the pieces: to the last one if it lies right behind it in memory.
func appendContiguous(pieces [][]byte, b record.Batch) [][]byte {
	if n := len(pieces); n > 0 {
		last := pieces[n-1]
		if k := len(last); cap(last) >= k+len(b) && &last[:k+1][k] == &b[0] {
			pieces[n-1] = last[:k+len(b)]
			return pieces
		}
	}
	return append(pieces, b)
}

func (x *readOp) finish(s *logReader, p *Partition, reason string, out *event.Buf) {
	x.finished = true
	x.result.Read = x.request
	switch {
	case reason == cursorDone || len(x.result.Batches) > 0 && reason != cursorInvalidated:
	case reason == cursorInvalidated && p.deleted:
		x.result.Code = event.CodeUnknownTopicOrPartition
		x.result.Drop(out)
	case x.request.From < p.log.Start():
		out.Hit("store/read-trimmed")
		x.result.Code = event.CodeOffsetOutOfRange
		x.result.Drop(out)
	case reason == cursorInvalidated:
		x.result.Code = event.CodeNotLeaderOrFollower
		x.result.Drop(out)
	default:
		x.result.Code = event.CodeKafkaStorageError
	}
	if x.async {
		s.completed = append(s.completed, x.result)
	}
}

func (lr *logReader) noteBadRead() { lr.badReads++ }

// isBusy reports whether a read of a segment or index file is in flight.
func (lr *logReader) isBusy() bool { return lr.inFlight > 0 }
