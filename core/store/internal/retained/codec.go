package retained

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Snapshot is the last section of a checkpoint image, present once the store has retained a chunk. The format is in
// docs/internals/formats/retained-chunks.md.
type Snapshot struct {
	Ring     journal.Layout
	Sets     []*Set
	Segments []Segment
}

// Segment identifies a segment, and lists its ranges and the frames that have copies of its records.
type Segment struct {
	TP       event.TP
	Base     int64
	Revision uint32
	Frames   Frames
	Ranges   Ranges
}

// Minimum encoded sizes in bytes.
const (
	setSize     = 56
	segmentSize = 52
	rangeSize   = 44

	legacySetSize     = 28
	legacySegmentSize = 36
	legacyRangeSize   = 36
)

// marker begins the section. The format before it began with the positive Layout.Next.
const marker = -2

// Encode returns the encoding of s, which is empty if no chunk was ever retained. It saves the ages of removals at now.
func (s *Snapshot) Encode(now event.Time) []byte {
	if s.Ring.Next == 0 {
		return nil
	}
	p := appendRuns(format.AppendInt64(nil, marker, s.Ring.Next), s.Ring.Members)
	p = format.AppendUint32(p, uint32(len(s.Sets)))
	for _, set := range s.Sets {
		p = format.AppendInt64(appendFrames(appendSet(p, set), set.Removed), int64(now-set.RemovedAt))
	}
	p = format.AppendUint32(p, uint32(len(s.Segments)))
	for _, g := range s.Segments {
		p = format.AppendUint32(format.AppendInt64(format.AppendTP(p, g.TP), g.Base), g.Revision)
		p = format.AppendUint32(appendFrames(p, g.Frames), uint32(len(g.Ranges)))
		for _, r := range g.Ranges {
			p = appendRange(p, r)
		}
	}
	return p
}

// appendSet appends what a merge does not change.
func appendSet(p []byte, s *Set) []byte {
	p = appendFrames(format.AppendInt64(p, s.ID, s.IndexSize), s.Frames)
	p = appendTable(format.AppendUint32(p, uint32(s.Level)), s.Members)
	return appendRuns(appendRuns(p, s.Chunks), s.MemberIDs)
}

func decodeSet(f *format.Decoder) *Set {
	return &Set{
		ID: f.Int64(), IndexSize: f.Int64(), Frames: decodeFrames(f), Level: int(f.Uint32()), Members: decodeTable(f),
		Chunks: decodeRuns(f), MemberIDs: decodeRuns(f),
	}
}

func appendRange(p []byte, r Range) []byte {
	return format.AppendInt64(appendTable(format.AppendInt64(p, r.From, r.To, r.Set.ID), r.Table), r.Bytes)
}

// decodeRange returns a range without its set, and the ID of that.
func decodeRange(f *format.Decoder) (r Range, set int64) {
	r, set = decodeLegacyRange(f)
	r.Bytes = f.Int64()
	return r, set
}

func decodeLegacyRange(f *format.Decoder) (r Range, set int64) {
	r.From, r.To, set, r.Table = f.Int64(), f.Int64(), f.Int64(), decodeTable(f)
	r.Bytes = r.To - r.From
	return r, set
}

func appendTable(p []byte, t Table) []byte {
	return format.AppendUint32(format.AppendUint32(format.AppendUint32(p, t.At), t.Size), t.CRC)
}

func decodeTable(f *format.Decoder) Table {
	return Table{At: f.Uint32(), Size: f.Uint32(), CRC: f.Uint32()}
}

func appendFrames(p []byte, frames Frames) []byte {
	return format.AppendInt64(p, int64(frames.First), int64(frames.End))
}

func decodeFrames(f *format.Decoder) Frames { return Frames{f.Uint64(), f.Uint64()} }

// appendRuns appends ascending numbers as a byte string: for each run of consecutive ones, the varints of its distance
// from the previous run and of its length.
func appendRuns(p []byte, numbers []int64) []byte {
	var runs []byte
	for next := int64(0); len(numbers) > 0; {
		n := 1
		for n < len(numbers) && numbers[n] == numbers[0]+int64(n) {
			n++
		}
		runs = binary.AppendUvarint(binary.AppendUvarint(runs, uint64(numbers[0]-next)), uint64(n))
		next, numbers = numbers[0]+int64(n), numbers[n:]
	}
	return format.AppendBytes(p, runs)
}

// maxNumbers bounds the memory that a list of runs can claim. As many chunks hold 64 TiB.
const maxNumbers = 1 << 22

var errInvalid = errors.New("the list of retained chunks is invalid")

func decodeRuns(f *format.Decoder) (numbers []int64) {
	for runs, next := f.Bytes(), int64(0); len(runs) > 0; {
		gap, n := binary.Uvarint(runs)
		length, m := binary.Uvarint(runs[max(n, 0):])
		if n <= 0 || m <= 0 || gap >= 1<<40 || length > uint64(maxNumbers-len(numbers)) {
			f.Err = errInvalid
			return nil
		}
		runs = runs[n+m:]
		next += int64(gap)
		for range length {
			numbers = append(numbers, next)
			next++
		}
	}
	return numbers
}

// Decode is the inverse of Encode at time 0. The sets have no live bytes until their ranges are added to segments.
func Decode(p []byte) (s Snapshot, err error) {
	if len(p) == 0 {
		return s, nil
	}
	f := &format.Decoder{Rest: p}
	first := f.Int64()
	legacy := first != marker
	if legacy {
		s.decodeLegacySets(f, first)
	} else {
		s.decodeSets(f)
	}
	if err := s.decodeSegments(f, legacy); err != nil {
		return s, err
	}
	if f.Err == nil && (len(f.Rest) > 0 || s.Ring.Next <= 0) {
		return s, errInvalid
	}
	return s, f.Err
}

func (s *Snapshot) decodeSets(f *format.Decoder) {
	s.Ring = journal.Layout{Next: f.Int64(), Members: decodeRuns(f)}
	for range f.Count(setSize) {
		set := decodeSet(f)
		set.Removed, set.RemovedAt = decodeFrames(f), -event.Time(f.Int64())
		s.Sets = append(s.Sets, set)
	}
}

// decodeLegacySets reads the format of commit dbf40078, which did not track removals. Each set therefore counts as if
// one of its records had been removed when it was retained.
func (s *Snapshot) decodeLegacySets(f *format.Decoder, next int64) {
	numbers := func() (list []int64) {
		for range f.Count(8) {
			list = append(list, f.Int64())
		}
		slices.Sort(list)
		return list
	}
	s.Ring = journal.Layout{Next: next, Members: numbers()}
	for range f.Count(legacySetSize) {
		s.Sets = append(s.Sets, &Set{
			ID: f.Int64(), IndexSize: f.Int64(), RemovedAt: -event.Time(f.Int64()), Chunks: numbers(),
			Frames: Frames{End: 1}, Removed: Frames{End: 1},
		})
	}
}

func (s *Snapshot) decodeSegments(f *format.Decoder, legacy bool) error {
	sets := map[int64]*Set{} // never iterated
	for _, set := range s.Sets {
		sets[set.ID] = set
	}
	minSegment, minRange, decode := segmentSize, rangeSize, decodeRange
	if legacy {
		minSegment, minRange, decode = legacySegmentSize, legacyRangeSize, decodeLegacyRange
	}
	for range f.Count(minSegment) {
		g := Segment{TP: f.TP(), Base: f.Int64(), Revision: f.Uint32()}
		if !legacy {
			g.Frames = decodeFrames(f)
		}
		for range f.Count(minRange) {
			r, id := decode(f)
			r.Set = sets[id]
			if r.Set == nil || !g.Ranges.accepts(r) || int64(r.Table.At)+int64(r.Table.Size) > r.Set.IndexSize {
				return fmt.Errorf("segment %d of %s-%d has an invalid retained range [%d, %d)",
					g.Base, g.TP.Topic, g.TP.Partition, r.From, r.To)
			}
			g.Ranges = append(g.Ranges, r)
		}
		s.Segments = append(s.Segments, g)
	}
	return nil
}
