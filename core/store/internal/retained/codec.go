package retained

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Snapshot is the last section of a checkpoint image, present once the store has retained a chunk. The format is in
// docs/internals/formats/checkpoint.md.
type Snapshot struct {
	Ring     journal.Layout
	Sets     []*Set
	Segments []Segment
}

// Segment identifies a segment and lists its ranges.
type Segment struct {
	TP       event.TP
	Base     int64
	Revision uint32
	Ranges   Ranges
}

// Minimum encoded sizes in bytes.
const (
	setSize     = 28
	segmentSize = 36
	rangeSize   = 36
)

// Encode returns the encoding of s, which is empty if no chunk was ever retained. It saves the sets' ages at now.
func (s *Snapshot) Encode(now event.Time) []byte {
	if s.Ring.Next == 0 {
		return nil
	}
	p := appendNumbers(format.AppendInt64(nil, s.Ring.Next), s.Ring.Members)
	p = format.AppendUint32(p, uint32(len(s.Sets)))
	for _, set := range s.Sets {
		p = appendNumbers(format.AppendInt64(p, set.ID, set.IndexSize, int64(now-set.Created)), set.Chunks)
	}
	p = format.AppendUint32(p, uint32(len(s.Segments)))
	for _, g := range s.Segments {
		p = format.AppendUint32(format.AppendInt64(format.AppendTP(p, g.TP), g.Base), g.Revision)
		p = format.AppendUint32(p, uint32(len(g.Ranges)))
		for _, r := range g.Ranges {
			p = format.AppendInt64(p, r.From, r.To, r.Set.ID)
			p = format.AppendUint32(format.AppendUint32(format.AppendUint32(p, r.Table.At), r.Table.Size), r.Table.CRC)
		}
	}
	return p
}

func appendNumbers(p []byte, numbers []int64) []byte {
	return format.AppendInt64(format.AppendUint32(p, uint32(len(numbers))), numbers...)
}

func decodeNumbers(f *format.Decoder) (numbers []int64) {
	for range f.Count(8) {
		numbers = append(numbers, f.Int64())
	}
	return numbers
}

// Decode is the inverse of Encode at time 0. The sets have no live bytes until their ranges are added to segments.
func Decode(p []byte) (s Snapshot, err error) {
	if len(p) == 0 {
		return s, nil
	}
	f := &format.Decoder{Rest: p}
	s.Ring.Next = f.Int64()
	s.Ring.Members = decodeNumbers(f)
	sets := map[int64]*Set{} // never iterated
	for range f.Count(setSize) {
		set := &Set{ID: f.Int64(), IndexSize: f.Int64(), Created: -event.Time(f.Int64()), Chunks: decodeNumbers(f)}
		s.Sets, sets[set.ID] = append(s.Sets, set), set
	}
	for range f.Count(segmentSize) {
		g := Segment{TP: f.TP(), Base: f.Int64(), Revision: f.Uint32()}
		for range f.Count(rangeSize) {
			r := Range{From: f.Int64(), To: f.Int64(), Set: sets[f.Int64()]}
			r.Table = Table{At: f.Uint32(), Size: f.Uint32(), CRC: f.Uint32()}
			if r.Set == nil || !g.Ranges.accepts(r) || int64(r.Table.At)+int64(r.Table.Size) > r.Set.IndexSize {
				return s, fmt.Errorf("segment %d of %s-%d has an invalid retained range [%d, %d)",
					g.Base, g.TP.Topic, g.TP.Partition, r.From, r.To)
			}
			g.Ranges = append(g.Ranges, r)
		}
		s.Segments = append(s.Segments, g)
	}
	if f.Err == nil && (len(f.Rest) > 0 || s.Ring.Next <= 0) {
		return s, errors.New("the list of retained chunks is invalid")
	}
	return s, f.Err
}
