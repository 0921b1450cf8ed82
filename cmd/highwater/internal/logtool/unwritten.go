package logtool

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math"
	"path/filepath"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// The file of an active segment can be longer than its batches. The rest is preallocated zeros, or the content of the
// deleted segment whose file it was. Only the store knows where the batches end.

// errUnwrittenEnd describes such a file.
var errUnwrittenEnd = errors.New("the rest of the file is preallocated, or is left from a deleted segment")

// baseOffset returns the offset in the name of a segment file, or 0 if it has none.
func baseOffset(path string) int64 {
	const digits = 20
	name := filepath.Base(path)
	base, _ := strconv.ParseInt(name[:min(len(name), digits)], 10, 64)
	return base
}

// isUnwrittenAfter reports whether the next valid batch after a bad one at position is from an earlier segment. If
// there is none, it reports whether the file ends with a block of zeros.
func (r *segmentReader) isUnwrittenAfter(position, base int64) bool {
	in := bufio.NewReaderSize(io.NewSectionReader(r.file, position+1, math.MaxInt64-position-1), 1<<20)
	for at := position + 1; ; at++ {
		head, err := in.Peek(record.HeaderSize)
		if err != nil {
			return errors.Is(err, io.EOF) && r.isZeroBlock(at+int64(len(head))-event.BlockSize)
		}
		if r.isBatch(head, at) {
			return record.Batch(head).BaseOffset() < base
		}
		_, _ = in.Discard(1) // Peek has buffered the byte.
	}
}

// isBatch reports whether a valid batch with the header head is at the given position.
func (r *segmentReader) isBatch(head record.Batch, position int64) bool {
	const magicAt, magic = 16, 2
	size := head.Size()
	if head[magicAt] != magic || size < record.HeaderSize || size > maxBatchBytes || head.BaseOffset() < 0 {
		return false
	}
	b := make(record.Batch, size)
	_, err := r.file.ReadAt(b, position)
	return err == nil && b.ComputeCRC() == b.CRC()
}

func (r *segmentReader) isZeroBlock(position int64) bool {
	block := make([]byte, event.BlockSize)
	_, err := r.file.ReadAt(block, position)
	return err == nil && len(bytes.Trim(block, "\x00")) == 0
}
