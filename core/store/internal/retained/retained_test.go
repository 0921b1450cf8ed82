package retained

import (
	"bytes"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/journal"
)

const block = event.BlockSize

func TestRanges_RemoveSplitsAndKeepsTheSetUntilSaved(t *testing.T) {
	var all Sets
	var rs Ranges
	set := &Set{}
	all.Add(set)
	rs.Add(Range{From: block, To: 9 * block, Set: set})
	rs.Remove(3*block, 5*block)
	want := Ranges{{From: block, To: 3 * block, Set: set}, {From: 5 * block, To: 9 * block, Set: set}}
	if !slices.Equal(rs, want) || set.Live != 6*block {
		t.Fatalf("got %+v with %d live bytes", rs, set.Live)
	}
	rs.Truncate(0)
	if len(rs) > 0 || set.Live != 0 || set.IsFree(1) {
		t.Errorf("after a truncation: %+v with %d live bytes, free: %t", rs, set.Live, set.IsFree(1))
	}
}

func TestTable_ReturnsOnlyIntactCoveringPieces(t *testing.T) {
	pieces := []Piece{{Pos: 10, Len: 5, Chunk: 7, Offset: 100, CRC: 1}, {Pos: 15, Len: 9, Chunk: 2, Offset: 40, CRC: 2}}
	index, table := AppendTable([]byte("other"), pieces)
	data := index[table.At:]
	if got, ok := table.Pieces(data, 15, 24); !ok || !slices.Equal(got, pieces[1:]) {
		t.Errorf("got %+v, %t", got, ok)
	}
	for _, outside := range [][2]int64{{9, 12}, {20, 25}} {
		if _, ok := table.Pieces(data, outside[0], outside[1]); ok {
			t.Errorf("the table claims to cover %v", outside)
		}
	}
	data[9]++
	if _, ok := table.Pieces(data, 10, 24); ok {
		t.Error("a corrupt table was accepted")
	}
}

func TestSnapshot_RoundTripsAndRejectsPrefixes(t *testing.T) {
	set := &Set{ID: 3, Chunks: []int64{4, 1}, IndexSize: block, Created: 5}
	s := Snapshot{
		Ring: journal.Layout{Members: []int64{0, 2}, Next: 6}, Sets: []*Set{set},
		Segments: []Segment{{Base: 8, Ranges: Ranges{{From: block, To: 2 * block, Set: set, Table: Table{Size: 24}}}}},
	}
	p := s.Encode(12)
	got, err := Decode(p)
	if err != nil || got.Sets[0].Created != -7 || !bytes.Equal(got.Encode(0), p) {
		t.Fatalf("got %+v, %v", got, err)
	}
	for n := 1; n < len(p); n++ {
		if _, err := Decode(p[:n]); err == nil {
			t.Errorf("the first %d of %d bytes were accepted", n, len(p))
		}
	}
}
