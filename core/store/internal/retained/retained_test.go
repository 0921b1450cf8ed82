package retained

import (
	"bytes"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

const block = event.BlockSize

func TestRanges_RemoveSplitsAndKeepsTheSetUntilSaved(t *testing.T) {
	var all Sets
	var rs Ranges
	set := &Set{}
	all.Add(set)
	rs.Add(Range{From: block, To: 9 * block, Bytes: 8 * block, Set: set})
	rs.Remove(3*block, 5*block)
	want := Ranges{
		{From: block, To: 3 * block, Bytes: 2 * block, Set: set},
		{From: 5 * block, To: 9 * block, Bytes: 4 * block, Set: set},
	}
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
	set := &Set{ID: 3, Chunks: []int64{1, 4, 5}, IndexSize: block, Removed: Frames{2, 3}, RemovedAt: 5}
	r := Range{From: block, To: 2 * block, Bytes: block, Set: set, Table: Table{Size: 24}}
	s := Snapshot{
		Ring: journal.Layout{Members: []int64{0, 2}, Next: 6}, Sets: []*Set{set},
		Segments: []Segment{{Base: 8, Frames: Frames{1, 7}, Ranges: Ranges{r}}},
	}
	p := s.Encode(12)
	got, err := Decode(p)
	if err != nil || got.Sets[0].RemovedAt != -7 || !bytes.Equal(got.Encode(0), p) {
		t.Fatalf("got %+v, %v", got, err)
	}
	for n := 1; n < len(p); n++ {
		if _, err := Decode(p[:n]); err == nil {
			t.Errorf("the first %d of %d bytes were accepted", n, len(p))
		}
	}
}

// Commit dbf40078 saved the age of each set, and nothing about removals.
func TestDecode_LegacySetsExpireByAge(t *testing.T) {
	p := format.AppendInt64(format.AppendUint32(format.AppendInt64(nil, 6), 1), 2) // the ring
	p = format.AppendInt64(format.AppendUint32(p, 1), 3, block, 7)                 // set 3
	p = format.AppendInt64(format.AppendUint32(p, 2), 4, 1)                        // its chunks
	p = format.AppendUint32(format.AppendInt64(format.AppendTP(format.AppendUint32(p, 1), event.TP{}), 8), 0)
	p = appendTable(format.AppendInt64(format.AppendUint32(p, 1), block, 3*block, 3), Table{Size: 24})
	s, err := Decode(p)
	if err != nil {
		t.Fatal(err)
	}
	set, r := s.Sets[0], s.Segments[0].Ranges[0]
	if !set.HoldsRemoved() || set.RemovedAt != -7 || !slices.Equal(set.Chunks, []int64{1, 4}) || r.Bytes != 2*block {
		t.Errorf("got %+v and %+v", set, r)
	}
}

func TestNextExpiry_LeavesTimeToCopy(t *testing.T) {
	var all Sets
	for i, removedAt := range []event.Time{20 * event.Second, 10 * event.Second} {
		all.Add(&Set{ID: int64(i), Live: 3000, Removed: Frames{0, 1}, RemovedAt: removedAt})
	}
	all.Add(&Set{ID: 2, Live: 1 << 40})
	// Both sets take 60 s, and the second is due at 120 s.
	if first, begin := all.NextExpiry(0, 100*event.Second, 100); first.ID != 1 || begin != 60*event.Second {
		t.Errorf("got set %d at %d ns, want set 1 at 60 s", first.ID, begin)
	}
}

// shard imitates the checkpoints of a store with the production settings and some equally busy partitions.
type shard struct {
	Sets
	segments []*Ranges
	active   []*Ranges
	ranges   int
	merges   []time.Duration
	indexes  map[int64][]byte // of the merged sets
}

func (s *shard) allRanges(yield func(*Ranges) bool) {
	_ = slices.ContainsFunc(s.segments, func(rs *Ranges) bool { return !yield(rs) })
}

// retain adds a set of 128 MiB, and merges sets as the checkpoint would.
func (s *shard) retain() {
	n := s.NextID // Half of the chunks are not consecutive, as after recycling.
	set := &Set{ID: n, IndexSize: 64 * block, Frames: Frames{uint64(n), uint64(n + 1)}}
	for _, i := range []int64{0, 1, 2, 3, 5, 7, 9, 11} {
		set.Chunks = append(set.Chunks, 16*n+i)
	}
	s.Add(set)
	size := format.FloorBlock(128 << 20 / int64(len(s.active)))
	for i, rs := range s.active {
		if rs == nil || rs.End()+size > 1<<30 {
			rs = &Ranges{}
			s.active[i], s.segments = rs, append(s.segments, rs)
		}
		from := rs.End() + block
		rs.Add(Range{From: from, To: from + size - block, Bytes: size - block, Set: set})
	}
	s.ranges += len(s.active)
	if members := s.ChooseMerge(16, s.ranges >= 1<<15, func(*Set) bool { return true }); members != nil {
		began := time.Now()
		merged := s.Merge(members, s.allRanges)
		s.merges = append(s.merges, time.Since(began))
		s.indexes[merged.ID] = merged.Index
		merged.IndexSize, merged.Index = format.CeilBlock(int64(len(merged.Index))), nil
		s.ranges = 0
		for _, rs := range s.segments {
			s.ranges += len(*rs)
		}
	}
}

func millisOf(d time.Duration) float64 { return d.Seconds() * 1000 }

// BenchmarkRetain_10TB reports what a shard keeps in memory and in each checkpoint after it has retained 10 TB. It also
// times the steps that visit all segments: the merges on the way, and the split of the largest set.
func BenchmarkRetain_10TB(b *testing.B) {
	for _, partitions := range []int{50, 500} {
		b.Run(strconv.Itoa(partitions), func(b *testing.B) {
			var s *shard
			for b.Loop() {
				s = &shard{active: make([]*Ranges, partitions), indexes: map[int64][]byte{}}
				for range 10_000_000_000_000 / (128 << 20) {
					s.retain()
				}
			}
			snapshot := Snapshot{Ring: journal.Layout{Next: 1}, Sets: s.List}
			for _, rs := range s.segments {
				snapshot.Segments = append(snapshot.Segments, Segment{Ranges: *rs})
			}
			began := time.Now()
			size := len(snapshot.Encode(0))
			b.ReportMetric(millisOf(time.Since(began)), "encode-ms")
			slices.Sort(s.merges)
			b.ReportMetric(millisOf(s.merges[len(s.merges)/2]), "merge-p50-ms")
			b.ReportMetric(millisOf(s.merges[len(s.merges)-1]), "merge-max-ms")
			largest := slices.MaxFunc(s.List, func(a, b *Set) int { return a.Level - b.Level })
			index := s.indexes[largest.ID]
			s.indexes = nil
			var memory runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&memory)
			b.ReportMetric(float64(len(s.List)), "sets")
			b.ReportMetric(float64(s.ranges), "ranges")
			b.ReportMetric(float64(size)/1e6, "checkpoint-MB")
			b.ReportMetric(float64(memory.HeapAlloc)/1e6, "heap-MB")
			began = time.Now()
			if err := s.Split(largest, index, s.allRanges, 0); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(millisOf(time.Since(began)), "split-ms")
		})
	}
}
