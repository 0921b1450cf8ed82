package retained

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/journal"
)

func TestFormats_AreFrozen(t *testing.T) {
	index, table := AppendTable(nil, []Piece{{Pos: 1, Len: 2, Chunk: 3, Offset: 4, CRC: 5}})
	var all Sets
	var ranges Ranges
	for id := range int64(2) {
		set := &Set{ID: id, Chunks: []int64{4 + id, 9 + id}, IndexSize: block, Frames: Frames{7, 8 + uint64(id)}}
		all.Add(set)
		ranges.Add(Range{From: 2 * id * block, To: (2*id + 1) * block, Bytes: block, Set: set, Table: table})
	}
	merged := all.Merge(slices.Clone(all.List), slices.Values([]*Ranges{&ranges}))
	merged.IndexSize, merged.Removed, merged.RemovedAt = 3*block, Frames{11, 12}, 13
	snapshot := Snapshot{
		Ring: journal.Layout{Members: []int64{0, 2}, Next: 14}, Sets: all.List,
		Segments: []Segment{{
			TP: event.TP{Topic: event.UUID{15}, Partition: 16}, Base: 17, Revision: 18, Frames: Frames{19, 20},
			Ranges: ranges,
		}},
	}
	golden.Frozen(t, "testdata/frozen.txt",
		fmt.Sprintf("index %x\nmerged-index %x\nsnapshot %x\n", index, merged.Index, snapshot.Encode(50)))
}
