package store

import (
	"errors"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// logReader is the read path. It serves batches from memory or from segment files, verifies what it reads from
// disk, and records the damage that it finds.
type logReader struct {
	*env
	disk     *diskIO
	parts    *partitionSet
	segments *segmentWriter
	indexes  *indexer
	ckpt     *checkpointer

	cache     readCache
	completed []ReadDone         // for the next TakeReads
	inFlight  int                // reads of segment and index files
	queued    []func(*event.Buf) // waiting for one of Config.MaxReads; they have no read buffer yet
	maxExcess int64              // see Usage.ReadExcess
	badReads  uint64             // read attempts that failed or did not verify
}

// Read reads whole batches as specified by r. If no disk access is needed, it returns the result with now set;
// otherwise TakeReads returns it later. The read fails if it starts in or after a damaged range (but see
// Read.Beyond), or if a truncation or deletion interrupts it.
func (s *Store) Read(r Read, out *event.Buf) (done ReadDone, now bool) {
	if mutant.Enabled(mutant.FullDiskFailsReads) {
		if s.Full() && r.Cached && !r.Beyond {
			return ReadDone{Read: r, Code: event.CodeKafkaStorageError}, true
		}
	}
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
	if batches := p.tail.fromOffset(r.From); len(batches) > 0 && len(p.damage) == 0 && !batches[0].file.Unresolved() {
		return lr.readTail(p, r, batches, out), true
	}
	x := &readOp{request: r, version: p.logVersion()}
	lr.locate(p, r.From, func(base, pos int64, err error, out *event.Buf) {
		x.begin(lr, p, base, pos, err, out)
	}, out)
	x.async = true
	return x.result, x.finished
}

// typicalTailRead is the most batches for which readTail makes room in advance.
const typicalTailRead = 16

// readTail serves r from batches, which begin with the one at r.From. Followers and consumers that keep up read this
// way, and a cursor would cost more than the few batches that they get.
func (lr *logReader) readTail(p *Partition, r Read, batches []tailBatch, out *event.Buf) ReadDone {
	if r.Cached && !r.Beyond {
		p.cacheUntil = lr.now + lr.cfg.CacheReadAge
	}
	x := readOp{request: r, result: ReadDone{Pos: batches[0].pos}}
	if n := min(len(batches), typicalTailRead); n > 1 {
		x.result.Batches, x.result.Held = make([][]byte, 0, n), make([]*event.Buffer, 0, n)
	}
	for i := range batches {
		more := x.visit(batches[i].batch, batches[i].memory)
		if !more {
			break
		}
	}
	x.finish(lr, p, nil, out)
	return x.result
}

// validateRead checks r against the log, and lowers r.To to the end of the intact range.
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
			continue // only the first batch of this range is known to be bad
		}
		if r.From >= d.From {
			return event.CodeKafkaStorageError
		}
		r.To = min(r.To, d.From)
	}
	return event.CodeNone
}

// lowestReadable returns the lowest valid value of r.From.
func (p *Partition) lowestReadable(r *Read) int64 {
	if r.Beyond {
		return min(p.log.Start(), p.log.Segments()[0].Base)
	}
	return p.log.Start()
}

// TakeReads returns the reads and timestamp lookups completed since the last call.
func (s *Store) TakeReads() []ReadDone {
	list := s.reader.completed
	s.reader.completed = nil
	return list
}

// readOp is a Read in progress.
type readOp struct {
	request  Read
	version  logVersion
	skipped  int64 // bytes of empty batches
	allEmpty bool  // the requested range has only empty batches
	overruns bool  // the first batch ends after the requested range
	result   ReadDone
	bytes    int64
	// The result ends before the offset next, at byte pos of the segment base.
	next, base, pos int64
	finished        bool
	async           bool // Store.Read has returned, so the result goes to TakeReads
}

func (x *readOp) begin(s *logReader, p *Partition, base, pos int64, err error, out *event.Buf) {
	if x.request.From < p.lowestReadable(&x.request) {
		err = errInvalidated
	}
	if err != nil {
		x.finish(s, p, err, out)
		return
	}
	if mutant.Enabled(mutant.ReadIgnoresIndex) {
		pos = 0
	}
	w := s.newCursor(p, base, pos)
	if x.request.Beyond {
		w.deletedFrom = x.request.From
	}
	w.want = min(max(x.request.Bytes, 0)+s.cfg.IndexInterval+record.HeaderSize, s.cfg.MaxReadBytes)
	w.shares = true
	w.cached = x.request.Cached && s.cache.isEnabled() && len(p.damage) == 0
	if x.request.Cached && !x.request.Background && (!x.request.Beyond || p.tail.containing(x.request.From) == nil) {
		p.cacheUntil = s.now + s.cfg.CacheReadAge // a follower that keeps up never needs the cache
	}
	var reader *scan
	if w.cached {
		reader = s.beginScan(w, x.request.From)
	}
	var skipped *span
	w.visit = func(b record.Batch, _, pos int64) bool {
		if x.bytes+x.skipped == 0 {
			x.result.Pos = pos
		}
		before := x.bytes
		more := x.visit(b, w.memory)
		if x.bytes == before {
			return more
		}
		if more && w.span != nil && w.span.dense && w.span != skipped {
			skipped = w.span
			more = x.takeToMark(w)
		}
		if w.span != nil {
			s.cache.noteServed(w.span, x.bytes-before)
		}
		x.next, x.base, x.pos = w.offset, w.base, w.pos
		return more
	}
	w.nextReadSize = func(next int64) int64 {
		if w.offset < x.request.From {
			return max(x.request.Bytes, next) // the next batch may have to be skipped, however large
		}
		if capacity := x.remaining(next); x.bytes == 0 || w.bytesToNextMark() <= capacity {
			return capacity
		}
		return 0 // a read must extend to the next mark to be verifiable
	}
	w.done = func(err error, out *event.Buf) {
		if !w.narrow && len(p.damage) == 0 {
			s.maxExcess = max(s.maxExcess, w.fileBytes-x.skipped-max(x.request.Bytes, x.bytes))
		}
		if w.cached && err == nil && x.bytes > 0 {
			s.continueScan(p, reader, x, out)
		}
		x.finish(s, p, err, out)
	}
	w.run(out)
}

// visit adds b to the result if it is in range and fits, and retains its buffer.
func (x *readOp) visit(b record.Batch, memory *event.Buffer) (more bool) {
	r := &x.request
	wantsEmpty := r.Beyond || r.Empty && x.bytes == 0 && b.NextOffset() == r.To
	switch {
	case b.NextOffset() <= r.From:
		return true
	case b.Count() == 0 && !wantsEmpty: // some clients cannot read the empty batches that compaction leaves
		x.skipped += int64(len(b))
		x.allEmpty = x.bytes == 0 && b.NextOffset() >= r.To
		return b.NextOffset() < r.To
	case b.NextOffset() > r.To:
		x.overruns = x.bytes == 0
		return false
	case x.remaining(int64(len(b))) == 0:
		return false
	}
	x.add(b, memory)
	return x.bytes < r.Bytes && b.NextOffset() < r.To
}

// takeToMark adds the batches of the cursor's span up to the last index entry that fits, and moves the cursor there.
// They were verified when the span was loaded, so only the few after that entry need to be visited.
func (x *readOp) takeToMark(c *cursor) (more bool) {
	r, g := &x.request, c.p.segment(c.p.file(c.base))
	e := g.Index.At(g.LastMark(min(c.pos+r.Bytes-x.bytes, c.span.end(), g.Size-1)))
	to := r.To
	if mutant.Enabled(mutant.SkipPassesLimit) {
		to = g.End
	}
	if e == nil || e.Sum == 0 || e.Pos <= c.pos || e.Offset > to {
		return true
	}
	x.add(c.span.data[c.pos-c.span.pos:e.Pos-c.span.pos], c.memory)
	c.pos, c.offset, c.checksum = e.Pos, e.Offset, e.Sum
	return x.bytes < r.Bytes && e.Offset < r.To
}

// add appends whole batches to the result, and retains their buffer.
func (x *readOp) add(batches []byte, memory *event.Buffer) {
	x.bytes += int64(len(batches))
	x.result.Batches = appendContiguous(x.result.Batches, batches)
	if mutant.Enabled(mutant.ReadReleased) {
		memory = nil
	}
	if n := len(x.result.Held); memory != nil && (n == 0 || x.result.Held[n-1] != memory) {
		memory.Retain()
		x.result.Held = append(x.result.Held, memory)
	}
}

// remaining returns how many more bytes to read, or 0 if a batch of next bytes does not fit.
func (x *readOp) remaining(next int64) int64 {
	left := x.request.Bytes - x.bytes
	if next > left && (x.bytes > 0 || !x.request.Whole) {
		return 0
	}
	return max(left, next)
}

// Drop releases the result's buffers.
func (d *ReadDone) Drop(out *event.Buf) {
	for _, memory := range d.Held {
		out.Drop(memory)
	}
	d.Batches, d.Held = nil, nil
}

// appendContiguous appends b to pieces, extending the last piece if b directly follows it in memory.
func appendContiguous(pieces [][]byte, b []byte) [][]byte {
	if n := len(pieces); n > 0 {
		last := pieces[n-1]
		if k := len(last); cap(last) >= k+len(b) && &last[:k+1][k] == &b[0] {
			pieces[n-1] = last[:k+len(b)]
			return pieces
		}
	}
	return append(pieces, b)
}

func (x *readOp) finish(s *logReader, p *Partition, err error, out *event.Buf) {
	if errors.Is(err, errInvalidated) && p.onlyReplacedSince(x.version) {
		out.Hit("store/read-restarted")
		x.result.Drop(out)
		if done, now := s.read(x.request, out); now {
			s.completed = append(s.completed, done)
		}
		return
	}
	x.finished = true
	x.result.Read = x.request
	switch {
	case x.allEmpty && len(p.damage) > 0: // a consumer cannot cross the gap, so it would never learn of the damage
		x.result.Code = event.CodeKafkaStorageError
	case x.overruns && slices.ContainsFunc(p.damage, func(d Damage) bool { return d.From == x.request.To }):
		// The damage begins inside the batch. After an empty result, the caller would repeat the read forever.
		x.result.Code = event.CodeKafkaStorageError
	case x.allEmpty: // the next record is committed, but this replica's high watermark has not reached it
		x.result.Code = event.CodeOffsetNotAvailable
	case err == nil || len(x.result.Batches) > 0 && !errors.Is(err, errInvalidated):
	case errors.Is(err, errInvalidated) && p.deleted:
		x.result.Code = event.CodeUnknownTopicOrPartition
		x.result.Drop(out)
	case x.request.From < p.log.Start():
		out.Hit("store/read-trimmed")
		x.result.Code = event.CodeOffsetOutOfRange
		x.result.Drop(out)
	case errors.Is(err, errInvalidated):
		x.result.Code = event.CodeNotLeaderOrFollower
		x.result.Drop(out)
	default:
		x.result.Code = event.CodeKafkaStorageError
	}
	for i, piece := range x.result.Batches {
		x.result.Batches[i] = slices.Clip(piece)
	}
	if x.async {
		x.copyIfSparse(s, out)
		s.completed = append(s.completed, x.result)
	}
}

// copyIfSparse moves the result to a buffer of its own if it uses little of those that it holds. Verifying a small
// batch can take a read of a large neighbor, which a response must not keep alive.
func (x *readOp) copyIfSparse(s *logReader, out *event.Buf) {
	held := int64(0)
	for _, memory := range x.result.Held {
		held += int64(len(memory.Bytes))
	}
	if held <= 3*ceilBlock(x.bytes) {
		return
	}
	out.Hit("store/read-copied")
	memory := s.cfg.Alloc(int(ceilBlock(x.bytes)))
	data := memory.Bytes[:0:x.bytes]
	for _, piece := range x.result.Batches {
		data = append(data, piece...)
	}
	x.result.Drop(out)
	x.result.Batches, x.result.Held = [][]byte{data}, []*event.Buffer{memory}
}

// Position bounds the byte position of the batch that contains offset, without I/O. It is exact for batches in memory.
func (p *Partition) Position(offset int64) log.Position {
	offset = min(max(offset, p.log.Start()), p.log.End())
	if offset < p.log.End() {
		if b := p.tail.containing(offset); b != nil {
			return log.Position{Offset: offset, Min: b.pos, Max: b.pos}
		}
	}
	return p.log.Position(offset)
}

// isSaturated reports whether a new file read must wait.
func (lr *logReader) isSaturated() bool { return lr.cfg.MaxReads > 0 && lr.inFlight >= lr.cfg.MaxReads }

// awaitSlot calls resume once a file read may start. An operation that continues from a completed read goes first, so
// few operations hold a partial result or a newly loaded index at a time.
func (lr *logReader) awaitSlot(resume func(*event.Buf), out *event.Buf) {
	out.Hit("store/read-queued")
	lr.queued = append(lr.queued, resume)
}

func (lr *logReader) resumeQueued(out *event.Buf) {
	for len(lr.queued) > 0 && !lr.isSaturated() {
		resume := lr.queued[0]
		lr.queued[0], lr.queued = nil, lr.queued[1:]
		resume(out)
	}
}

// resumeParked resumes reads that wait for a write, whose completion a failed store will ignore.
func (lr *logReader) resumeParked(out *event.Buf) {
	for _, p := range lr.parts.live {
		for _, f := range p.busy {
			parked := f.parked
			f.parked = nil
			for _, w := range parked {
				w.run(out)
			}
		}
	}
}

// locate finds the segment and position from which to scan for offset, loading the index if necessary.
func (lr *logReader) locate(
	p *Partition, offset int64, then func(base, pos int64, err error, out *event.Buf), out *event.Buf,
) {
	if b := p.tail.containing(offset); b != nil {
		then(b.file.base, b.pos, nil, out)
		return
	}
	segment, pos := p.log.Locate(offset)
	g := &p.log.Segments()[segment]
	f := p.files[segment]
	if offset <= g.Base || !g.Unmarked(pos, lr.cfg.IndexInterval) {
		then(g.Base, pos, nil, out)
		return
	}
	generation := p.log.Generation()
	lr.indexes.require(p, f, func(err error, out *event.Buf) {
		if p.deleted || p.log.Generation() != generation {
			then(0, 0, errInvalidated, out)
			return
		}
		if errors.Is(err, errPrevented) || err != nil && p.intactEnd() <= offset {
			then(0, 0, err, out)
			return
		}
		segment, pos := p.log.Locate(offset)
		then(p.log.Segments()[segment].Base, pos, nil, out)
	}, out)
}

// pin keeps f from being truncated, reused or removed during a read.
func (lr *logReader) pin(f *segmentFile) {
	f.readers++
	lr.inFlight++
}

func (lr *logReader) unpin(p *Partition, f *segmentFile) {
	lr.inFlight--
	f.readers--
	if f.readers == 0 {
		lr.segments.enqueue(p)
	}
}
