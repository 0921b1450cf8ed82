package log

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/record"
)

// Encoding of a Log in a checkpoint. Integers are little-endian, and 8 bytes unless noted:
//
//	version (1), start, end, generation
//	epoch count (4), then for each: epoch (4), start
//	segment count (4), then for each: Base, End, Size, MaxTimestamp, First, -1 - idle milliseconds, Sum
//	version 4, used only for compacted logs: the fields of Compaction, then each segment's Revision
//
// The flushed end is omitted because a checkpoint covers only durable data. Indexes are rebuilt.

const (
	codecVersion     = 3
	compactedVersion = 4
	epochSize        = 12
	segmentSize      = 56
)

var errShort = errors.New("log state: unexpected end of data") //pure:ok sentinel error

// AppendTo appends the encoding of l to dst.
func (l *Log) AppendTo(dst []byte) []byte {
	version := byte(codecVersion)
	if l.compaction != (Compaction{}) {
		version = compactedVersion
	}
	dst = slices.Grow(dst, 1+3*8+4+len(l.epochs)*epochSize+4+len(l.segments)*segmentSize)
	dst = append(dst, version)
	dst = appendInts(dst, l.start, l.end, l.generation)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(l.epochs)))
	for _, e := range l.epochs {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(e.Epoch))
		dst = appendInts(dst, e.Start)
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(l.segments)))
	for i := range l.segments {
		s := &l.segments[i]
		idle := -1 - s.idle.ms
		if s.idle.end != s.End {
			idle = -1
		}
		dst = appendInts(dst, s.Base, s.End, s.Size, s.MaxTimestamp, s.First, idle, int64(s.Sum))
	}
	if version == compactedVersion {
		dst = l.appendCompaction(dst)
	}
	return dst
}

// Decode decodes the output of AppendTo from the front of p and returns the remaining bytes. It returns an error for
// state that would violate the package's invariants, and allocates in proportion to len(p).
func Decode(settings Settings, p []byte) (l *Log, rest []byte, err error) {
	d := decoder{p: p}
	version := d.byte()
	if d.err == nil && (version < codecVersion || version > compactedVersion) {
		return nil, nil, fmt.Errorf("log state: unsupported version %d; this build reads %d and %d",
			version, codecVersion, compactedVersion)
	}
	l = &Log{settings: settings, start: d.int64(), end: d.int64(), generation: d.int64()}
	l.flushed = l.end
	n := d.count(epochSize)
	l.epochs = slices.Grow(l.epochs, n)
	for range n {
		l.epochs = append(l.epochs, EpochEntry{Epoch: int32(d.uint32()), Start: d.int64()})
	}
	n = d.count(segmentSize)
	l.segments = slices.Grow(l.segments, n)
	for range n {
		s := Segment{
			Base: d.int64(), End: d.int64(), Size: d.int64(), MaxTimestamp: d.int64(),
			First: d.int64(),
		}
		idle := d.int64()
		if idle < -1 { // Builds before commit f4488a1f stored a reading of the wall clock, which is ignored.
			s.idle = idleTime{end: s.End, ms: -1 - idle}
		}
		s.Sum = d.uint64()
		if s.Size == 0 {
			s.Sum = record.InitialChecksum
		}
		s.Index.From, s.Index.Sum = s.Size, s.Sum
		l.segments = append(l.segments, s)
	}
	if version == compactedVersion {
		l.decodeCompaction(&d)
	}
	if d.err != nil {
		return nil, nil, d.err
	}
	if err := l.Validate(); err != nil {
		return nil, nil, err
	}
	return l, d.p, nil
}

// Validate checks l against the package's invariants. State that fails cannot be decoded again.
func (l *Log) Validate() error {
	if l.start < 0 || l.start > l.end || l.generation < 0 || len(l.segments) == 0 {
		return fmt.Errorf("log state: invalid bounds: start %d, end %d, %d segments", l.start, l.end, len(l.segments))
	}
	for i, e := range l.epochs {
		if e.Epoch < 0 || e.Start < 0 || e.Start > l.end ||
			i > 0 && (e.Epoch <= l.epochs[i-1].Epoch || e.Start <= l.epochs[i-1].Start) {
			return fmt.Errorf("log state: epoch %d at %d is out of order", e.Epoch, e.Start)
		}
	}
	at := int64(0)
	for i := range l.segments {
		s := &l.segments[i]
		last := i == len(l.segments)-1
		if s.Base < at || s.End < s.Base || s.Size < 0 || (s.End == s.Base) != (s.Size == 0) || s.Size == 0 && !last {
			return fmt.Errorf("log state: invalid segment [%d, %d) of %d bytes after offset %d",
				s.Base, s.End, s.Size, at)
		}
		at = s.End
	}
	if at != l.end {
		return fmt.Errorf("log state: last segment ends at %d, but the log end offset is %d", at, l.end)
	}
	return nil
}

func appendInts(dst []byte, v ...int64) []byte {
	for _, n := range v {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}

// decoder reads fixed-size fields. Once the input runs out, it sets err and returns zeros.
type decoder struct {
	p   []byte
	err error
}

func (d *decoder) take(n int) []byte {
	if len(d.p) < n {
		d.err = errShort
		d.p = nil
		return make([]byte, n)
	}
	b := d.p[:n]
	d.p = d.p[n:]
	return b
}

func (d *decoder) byte() byte     { return d.take(1)[0] }
func (d *decoder) uint32() uint32 { return binary.LittleEndian.Uint32(d.take(4)) }
func (d *decoder) uint64() uint64 { return binary.LittleEndian.Uint64(d.take(8)) }
func (d *decoder) int64() int64   { return int64(d.uint64()) }

// count reads an item count, and checks that the input holds that many items of size bytes.
func (d *decoder) count(size int) int {
	n := int64(d.uint32())
	if n*int64(size) > int64(len(d.p)) {
		d.err = errShort
		return 0
	}
	return int(n)
}
