package store

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A valid CRC and the expected offset do not prove that a batch belongs where it was read. It could come from another
// log through a misdirected write, or predate a truncation. Each segment therefore has a running checksum over its
// batch headers, which is known at certain batch boundaries, called marks (see core/log). A cursor delivers a batch
// only after the headers up to the next mark have produced the expected checksum:
//
//	marks    a                          b                         c
//	file     [ batch ][ batch ][ batch ][ batch of another log    ][ batch ]
//	          \_______ verified _______/ \________ damage _______/
//
// Marks come from appends, from the index file, and from the checkpoint, which has one for the end of each segment.
// An index rebuild is verified against the mark at its end, after which its entries are marks too.

// verifyState is the running checksum state of a cursor.
type verifyState struct {
	checksum        uint64 // running checksum of the batches before pos; 0 if unknown
	verifiedTo      int64  // headers below this position are verified
	readEnd         int64  // end of the current read
	readEndChecksum uint64 // expected checksum at readEnd
	ignoreMarks     bool   // do not compare with marks, as when rebuilding them
	headersOnly     bool   // do not verify batches; the caller checks the final checksum
	prefetchSum     byte   // keeps the compiler from removing the loads of prefetch
}

// cursorStart returns the running checksum and the offset at the batch boundary pos of segment base. If hinted is
// true, offset is only a lower bound.
func (p *Partition) cursorStart(base, pos int64) (sum uint64, offset int64, hinted bool) {
	f := p.file(base)
	if f == nil || pos == 0 {
		return record.InitialChecksum, base, false
	}
	if b := p.tail.at(base, pos); b != nil && b.file == f && b.pos == pos {
		return b.checksum, b.base, false
	}
	if e := p.segment(f).Index.At(pos); e != nil && e.Sum != 0 {
		return e.Sum, e.Offset, false
	}
	return 0, base, true
}

// checksumAt returns the running checksum at byte pos of f, or 0 if it is unknown.
func (p *Partition) checksumAt(f *segmentFile, pos int64) uint64 {
	if b := p.tail.at(f.base, pos); b != nil && b.file == f && b.pos == pos {
		return b.checksum
	}
	return p.segment(f).ChecksumAt(pos)
}

// awaitIndex reports whether the cursor lacks marks near its position. If so, it loads the index and then resumes the
// cursor.
func (c *cursor) awaitIndex(f *segmentFile, out *event.Buf) bool {
	near := c.reader.cfg.IndexInterval
	if g := c.p.segment(f); c.ignoreMarks || g.Index.Sum == 0 || !g.Unmarked(c.pos, near) {
		return false
	}
	c.reader.indexes.require(c.p, f, func(err error, out *event.Buf) {
		if err != nil && !errors.Is(err, errInvalidated) && c.p.segment(f).Unmarked(c.pos, near) {
			c.done(err, out)
			return
		}
		c.run(out)
	}, out)
	return true
}

// planRead returns the end of the next read: the first mark that covers the wanted bytes, or the previous mark if
// that would exceed Config.MaxReadBytes or cross evicted index entries. A narrow read also ends at the previous mark:
// the next one may be in the unreadable block, and a failure marks everything that the read covers as damaged.
func (c *cursor) planRead(f *segmentFile) int64 {
	limit := c.diskEnd
	if limit == 0 {
		limit = c.p.tail.firstPos(f, f.Size())
	}
	end := min(limit, c.pos+max(c.want, record.HeaderSize))
	c.verifiedTo, c.readEndChecksum = c.pos, 0
	if !c.ignoreMarks {
		g := c.p.segment(f)
		at, sum := g.NextMark(end - 1)
		far := at-c.pos > c.reader.cfg.MaxReadBytes || g.Unmarked(end-1, c.reader.cfg.IndexInterval)
		if low := g.LastMark(end); (far || c.narrow) && low > c.pos {
			at, sum = low, g.ChecksumAt(low)
		}
		if sum != 0 {
			end = min(at, limit)
		}
		c.readEndChecksum = c.p.checksumAt(f, end)
	}
	c.readEnd = end
	return end
}

// bytesToNextMark returns the minimum size of the next read.
func (c *cursor) bytesToNextMark() int64 {
	at, _ := c.p.segment(c.p.file(c.base)).NextMark(c.pos)
	return at - c.pos
}

// verifyToNextMark checks the headers in data, which starts at pos, against the next mark.
func (c *cursor) verifyToNextMark(data []byte, f *segmentFile) error {
	g := c.p.segment(f)
	at, want := g.NextMark(c.pos)
	if c.readEnd > c.pos && c.readEnd <= at {
		at, want = c.readEnd, c.readEndChecksum
	}
	if c.checksum == 0 {
		c.checksum = c.p.checksumAt(f, c.pos)
	}
	c.verifiedTo = at
	if c.ignoreMarks || want == 0 || c.checksum == 0 {
		return nil
	}
	sum, rest := c.checksum, data[:min(at-c.pos, int64(len(data)))]
	for len(rest) >= record.HeaderSize {
		b := record.Batch(rest)
		n := b.Size()
		if n < record.HeaderSize || n > len(rest) {
			break
		}
		sum, rest = b.RunningChecksum(sum), rest[n:]
	}
	if sum == want && len(rest) == 0 {
		return nil
	}
	return mismatchError(at)
}

// prefetch brings the next batches in data into the processor's cache, and returns their size. After a disk read they
// are in none, and the CRC reads three places in turn, which hardware does not predict. One sequential pass first takes
// a third off the time.
func (c *cursor) prefetch(data []byte) int64 {
	const cacheLine, minBytes = 64, 128 << 10
	size, sum := minBytes, byte(0)
	if len(data) >= record.HeaderSize {
		size = max(size, record.Batch(data).Size())
	}
	data = data[:min(size, len(data))]
	for i := 0; i < len(data); i += cacheLine {
		sum += data[i]
	}
	c.prefetchSum = sum
	return int64(len(data))
}

func mismatchError(to int64) error {
	return fmt.Errorf("running checksum mismatch: the batches up to byte %d are not those that were written there", to)
}
