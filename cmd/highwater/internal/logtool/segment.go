package logtool

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/files"
)

// maxBatchBytes is the largest batch that a segment can hold. A larger length field indicates corruption.
const maxBatchBytes = 128 << 20

// damageError reports segment bytes that are not a valid batch.
type damageError struct {
	position int64
	reason   error
}

func (d *damageError) Error() string { return fmt.Sprintf("at byte %d: %v", d.position, d.reason) }
func (d *damageError) Unwrap() error { return d.reason }

// errPartialBatch means that a file ends in a partial batch or zero padding. This is normal for the last segment
// after an unclean shutdown, when the journal holds the rest.
var errPartialBatch = errors.New("the file ends inside a batch")

// translateEOF maps end-of-file errors to errPartialBatch and returns I/O errors unchanged.
func translateEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errPartialBatch
	}
	return err
}

// segmentReader reads the batches of one segment file, in order.
type segmentReader struct {
	file     *os.File
	in       *bufio.Reader
	position int64 // of the next batch
	limit    int64 // byte position to stop at; -1 for the end of the file
	alone    bool  // the file has a hole, and is read without its store
	buf      []byte
}

func openSegment(s segment) (*segmentReader, error) {
	fill, err := s.findRetained()
	if err != nil {
		return nil, err
	}
	file, err := os.Open(s.path)
	if err != nil {
		return nil, err
	}
	var in io.Reader = file
	if fill != nil {
		in = &filledFile{file: file, fill: fill}
	}
	return &segmentReader{
		file: file, in: bufio.NewReaderSize(in, 1<<20), limit: s.written, alone: s.store == nil && isSparse(file),
	}, nil
}

// findRetained returns the function that fills the holes of s, or nil if s is outside a store.
func (s segment) findRetained() (files.FillFunc, error) {
	if s.store == nil {
		return files.FindRetained(s.path)
	}
	return func(p []byte, pos int64) (int, error) { return s.store.Retained.Fill(p, pos, s.read) }, nil
}

// isSparse reports whether less space is allocated for a file than its size needs.
func isSparse(file *os.File) bool {
	info, err := file.Stat()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Blocks*512 < info.Size()
}

// filledFile reads a segment file, and takes the bytes of its holes from retained journal chunks.
type filledFile struct {
	file     *os.File
	fill     files.FillFunc
	position int64
	err      error // why the bytes at position are unavailable
}

func (f *filledFile) Read(p []byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	n, err := f.file.Read(p)
	n, f.err = f.fill(p[:n], f.position)
	f.position += int64(n)
	return n, err
}

func (r *segmentReader) close() error { return r.file.Close() }

// next returns the next batch, valid until the following call, and its byte position. The error is io.EOF after the
// last batch, and otherwise a *damageError.
func (r *segmentReader) next() (b record.Batch, position int64, err error) {
	position = r.position
	if position == r.limit {
		return nil, position, io.EOF
	}
	size, err := r.peekSize()
	if errors.Is(err, io.EOF) && r.limit < 0 {
		return nil, position, io.EOF
	}
	if err == nil {
		b, err = r.readBatch(size)
	}
	if err != nil {
		if r.alone && !errors.Is(err, errPartialBatch) {
			err = fmt.Errorf("%w (the file is sparse, so records may be in the journal: pass the data directory)", err)
		}
		return nil, position, &damageError{position, err}
	}
	r.position += int64(size)
	return b, position, nil
}

// peekSize returns the size of the next batch in bytes.
func (r *segmentReader) peekSize() (int, error) {
	head, err := r.in.Peek(record.HeaderSize)
	switch {
	case len(head) == 0 && r.limit < 0:
		return 0, err
	case len(head) == 0:
		return 0, translateEOF(err)
	case len(bytes.Trim(head, "\x00")) == 0:
		return 0, r.checkPadding()
	case err != nil:
		return 0, translateEOF(err)
	}
	size := int64(int32(binary.BigEndian.Uint32(head[8:]))) + 12
	if size < record.HeaderSize || size > maxBatchBytes {
		return 0, record.ErrLength
	}
	if r.limit >= 0 && r.position+size > r.limit {
		return 0, errPartialBatch
	}
	return int(size), nil
}

// checkPadding returns errPartialBatch if only zeros remain. Data after the zeros means that a batch was overwritten.
func (r *segmentReader) checkPadding() error {
	for {
		c, err := r.in.ReadByte()
		if err != nil {
			return translateEOF(err)
		}
		if c != 0 {
			return record.ErrLength
		}
	}
}

func (r *segmentReader) readBatch(size int) (record.Batch, error) {
	r.buf = slices.Grow(r.buf[:0], size)
	p := r.buf[:size]
	if _, err := io.ReadFull(r.in, p); err != nil {
		return nil, translateEOF(err)
	}
	b, _, err := record.Parse(p)
	if err == nil {
		err = record.Verify(b)
	}
	return b, err
}
