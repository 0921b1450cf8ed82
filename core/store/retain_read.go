package store

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/chunkcache"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// gather reads bytes of a segment of which some are in retained chunks. It reads the table of each range, and then the
// batches that the table lists. Tables are not cached: one is a small part of the reads that it leads to.
type gather struct {
	disk    *diskIO
	segment event.File
	dst     []byte // receives the bytes from pos on
	pos     int64
	verify  bool              // check each batch against its table; other callers verify what they get
	shared  *chunkcache.Cache // if not nil, it may supply the batches
	ranges  retained.Ranges
	queue   []gatherRead
	waiting int // reads in flight
	err     error
	done    func(err error, out *event.Buf)
}

// gatherRead is one read of a chunk or of the segment file.
type gatherRead struct {
	file   event.File
	pieces []retained.Piece // ascending
}

const (
	// gatherDepth is the number of reads in flight at which a gather waits.
	gatherDepth = 32
	// Batches share a read if at most gatherGap bytes lie between them, until it has gatherBytes.
	gatherGap   = 2 * event.BlockSize
	gatherBytes = 256 << 10
	// sharedReadPercent is the share of the batches in a dense chunk that must be wanted for readers to share reads.
	sharedReadPercent = 25
)

// newChunkCache returns a cache that reads through d.
func (d *diskIO) newChunkCache() *chunkcache.Cache {
	load := func(chunk, from, to int64, done func(*event.Buffer, *event.Buf), out *event.Buf) {
		memory, file := d.cfg.Alloc(int(to-from)), chunkFile(d.cfg.Machine, chunk)
		d.readAttempt(memory.Bytes, file, from, to, 1, func(data []byte, _ error, out *event.Buf) {
			if int64(len(data)) < to-from {
				out.Drop(memory)
				memory = nil
			}
			done(memory, out)
		}, out)
	}
	return chunkcache.New(chunkcache.Config{
		WindowBytes: ceilBlock(d.cfg.MaxReadBytes), ChunkSize: d.cfg.ChunkSize, SetBytes: d.cfg.checkpointBytes(),
		MinPercent: int64(d.cfg.Retain.Percent) * sharedReadPercent / 100, Load: load,
	})
}

// run fills g.dst. ranges must be those that overlap it.
func (g *gather) run(ranges retained.Ranges, out *event.Buf) {
	out.Hit("store/read-chunks")
	g.ranges = slices.Clone(ranges)
	for _, r := range g.ranges {
		r.Set.Readers++
	}
	g.waiting++
	g.readRanges(g.ranges, g.pos, g.pos+int64(len(g.dst)), out)
	g.finishRead(nil, out)
}

// readRanges reads the bytes [from, to) from the ranges that overlap them, and the rest from the segment file.
func (g *gather) readRanges(ranges retained.Ranges, from, to int64, out *event.Buf) {
	for _, r := range ranges {
		g.queueSegment(from, r.From)
		g.readTable(r, 0, out)
		from = r.To
	}
	g.queueSegment(from, to)
}

// queueSegment queues a read of [from, to) of the segment file, unless that is empty.
func (g *gather) queueSegment(from, to int64) {
	if from < to {
		g.queue = append(g.queue, gatherRead{g.segment, []retained.Piece{{Pos: from, Offset: from, Len: to - from}}})
	}
}

// readTable reads the table of r, from the two copies in turn, and then what the table lists.
func (g *gather) readTable(r retained.Range, try int, out *event.Buf) {
	file := chunkIndexFile(g.disk.cfg.Machine, r.Set.ID)
	use := func(data []byte, err error, out *event.Buf) {
		switch {
		case g.followTable(r, data, out):
		case try+1 < 2*maxReadAttempts:
			out.Hit("store/chunk-index-retried")
			g.readTable(r, try+1, out)
			err = nil
		case err == nil:
			err = fmt.Errorf("both copies of %s are corrupt at byte %d", file.Path(), r.Table.At)
		}
		g.finishRead(err, out)
	}
	g.waiting++
	if r.Set.Index != nil {
		use(r.Set.Index[r.Table.At:][:r.Table.Size], nil, out)
		return
	}
	at := int64(r.Table.At) + int64(try%2)*r.Set.IndexSize
	g.read(file, at, at+int64(r.Table.Size), use, out)
}

// followTable starts the reads that the table of r calls for, and reports whether data is that table.
func (g *gather) followTable(r retained.Range, data []byte, out *event.Buf) bool {
	from, to := max(r.From, g.pos), min(r.To, g.pos+int64(len(g.dst)))
	if r.Set.Level > 0 {
		members, ok := r.MemberRanges(data, from, to)
		if ok {
			out.Hit("store/read-merged-set")
			g.readRanges(members, from, to, out)
		}
		return ok
	}
	pieces, ok := r.Table.Pieces(data, from, to)
	if !ok {
		return false
	}
	if !g.verify {
		last := len(pieces) - 1
		pieces[0] = pieces[0].Clip(from, to)
		pieces[last] = pieces[last].Clip(from, to)
	}
	if g.shared != nil && !r.Set.Erasing {
		reader := chunkcache.Reader{
			TP: g.segment.TP(), Segment: g.segment.Base, Pos: to, Set: r.Set.ID, Rest: retained.RestOf(data, to),
		}
		var pending int
		pieces, pending = g.shared.Read(g.disk.now, &reader, pieces, g, out)
		g.waiting += pending
	}
	g.queuePieces(pieces)
	return true
}

// Fill implements chunkcache.Sink.
func (g *gather) Fill(part retained.Piece, data []byte) { copy(g.dst[part.Pos-g.pos:], data) }

// Complete implements chunkcache.Sink.
func (g *gather) Complete(part retained.Piece, data []byte, out *event.Buf) {
	if data == nil {
		g.queuePieces([]retained.Piece{part})
	}
	g.Fill(part, data)
	g.finishRead(nil, out)
}

// queuePieces queues the reads for pieces, which are in the order of their segment.
func (g *gather) queuePieces(pieces []retained.Piece) {
	for len(pieces) > 0 {
		first, n := pieces[0], 1
		for n < len(pieces) && pieces[n].Chunk == first.Chunk && pieces[n].Offset-first.Offset < gatherBytes &&
			pieces[n].Offset-pieces[n-1].Offset-pieces[n-1].Len <= gatherGap {
			n++
		}
		g.queue = append(g.queue, gatherRead{chunkFile(g.disk.cfg.Machine, first.Chunk), pieces[:n]})
		pieces = pieces[n:]
	}
}

// read passes exactly the bytes [from, to) of file to then, or a failure. They are valid during the call.
func (g *gather) read(file event.File, from, to int64, then readFunc, out *event.Buf) {
	memory := g.disk.cfg.Alloc(int(ceilBlock(to) - floorBlock(from)))
	g.disk.readAttempt(memory.Bytes, file, from, to, 1, func(data []byte, err error, out *event.Buf) {
		if err == nil && int64(len(data)) < to-from {
			err = fmt.Errorf("read %s at %d: short read, %d of %d bytes", file.Path(), from, len(data), to-from)
		}
		then(data, err, out)
		out.Drop(memory)
	}, out)
}

// finishRead accounts for a completed read, and starts further ones or ends the gather.
func (g *gather) finishRead(err error, out *event.Buf) {
	g.waiting--
	g.err = cmp.Or(g.err, err)
	for g.err == nil && len(g.queue) > 0 && g.waiting < gatherDepth {
		g.start(g.queue[0], out)
		g.queue = g.queue[1:]
	}
	if g.waiting > 0 {
		return
	}
	for _, r := range g.ranges {
		r.Set.EndRead(g.err != nil && !errors.Is(g.err, errPrevented))
	}
	g.done(g.err, out)
}

func (g *gather) start(x gatherRead, out *event.Buf) {
	from, last := x.pieces[0].Offset, x.pieces[len(x.pieces)-1]
	g.waiting++
	g.read(x.file, from, last.Offset+last.Len, func(data []byte, err error, out *event.Buf) {
		for i := 0; i < len(x.pieces) && err == nil; i++ {
			p := x.pieces[i]
			if g.verify && record.Checksum(data[p.Offset-from:][:p.Len]) != p.CRC {
				err = fmt.Errorf("the batch at byte %d of %s does not match its checksum", p.Offset, x.file.Path())
			}
			p = p.Clip(g.pos, g.pos+int64(len(g.dst)))
			copy(g.dst[p.Pos-g.pos:], data[p.Offset-from:][:p.Len])
		}
		g.finishRead(err, out)
	}, out)
}

// retainedRanges returns the ranges that overlap [from, to) of file, if that is a segment in a log.
func (ps *partitionSet) retainedRanges(file event.File, from, to int64) retained.Ranges {
	if file.Kind != event.FileSegment {
		return nil
	}
	i, found := ps.search(file.TP())
	if !found {
		return nil
	}
	if f := ps.live[i].fileNamed(file); f != nil {
		return f.Ranges().Overlapping(from, to)
	}
	return nil
}

// RetainedRanges lets an offline tool read the parts of a segment that are stored in retained journal chunks. The
// segment file has holes there.
type RetainedRanges struct {
	machine event.Machine
	ranges  retained.Ranges
}

// ReadFunc reads up to n bytes of a file, starting at byte at.
type ReadFunc func(file event.File, at, n int64) ([]byte, error)

// RetainedPiece is Len bytes that belong at byte Pos of a segment, and are stored at byte Offset of File.
type RetainedPiece struct {
	File             event.File
	Pos, Offset, Len int64
}

// Pieces returns where the retained bytes in [from, to) of the segment are stored, in order. It returns an error if
// neither copy of an index is usable.
func (rr RetainedRanges) Pieces(from, to int64, read ReadFunc) (list []RetainedPiece, err error) {
	for _, r := range rr.ranges.Overlapping(from, to) {
		pieces, err := rr.piecesOf(r, max(from, r.From), min(to, r.To), read)
		list = append(list, pieces...)
		if err != nil {
			return list, err
		}
	}
	return list, nil
}

func (rr RetainedRanges) piecesOf(r retained.Range, from, to int64, read ReadFunc) (list []RetainedPiece, _ error) {
	file := chunkIndexFile(rr.machine, r.Set.ID)
	for copy := range int64(2) {
		data, err := read(file, int64(r.Table.At)+copy*r.Set.IndexSize, int64(r.Table.Size))
		if err != nil {
			continue
		}
		if r.Set.Level > 0 {
			if members, ok := r.MemberRanges(data, from, to); ok {
				return RetainedRanges{rr.machine, members}.Pieces(from, to, read)
			}
		} else if pieces, ok := r.Table.Pieces(data, from, to); ok {
			for _, p := range pieces {
				p = p.Clip(from, to)
				list = append(list, RetainedPiece{chunkFile(rr.machine, p.Chunk), p.Pos, p.Offset, p.Len})
			}
			return list, nil
		}
	}
	return nil, fmt.Errorf("both copies of %s are missing or corrupt at byte %d", file.Path(), r.Table.At)
}

// Fill puts the retained bytes into p, which holds the segment file's bytes from pos on. It returns how many leading
// bytes of p are then valid, and an error if those are not all. It does not verify batches.
func (rr RetainedRanges) Fill(p []byte, pos int64, read ReadFunc) (n int, err error) {
	end := pos + int64(len(p))
	for _, r := range rr.ranges.Overlapping(pos, end) {
		valid := max(pos, r.From)
		pieces, err := rr.Pieces(valid, min(end, r.To), read)
		for _, x := range pieces {
			data, err := read(x.File, x.Offset, x.Len)
			if err == nil && int64(len(data)) < x.Len {
				err = fmt.Errorf("%s is missing, or ends before byte %d", x.File.Path(), x.Offset+x.Len)
			}
			if err != nil {
				return int(x.Pos - pos), err
			}
			copy(p[x.Pos-pos:], data)
			valid = x.Pos + x.Len
		}
		if err != nil {
			return int(valid - pos), err
		}
	}
	return len(p), nil
}
