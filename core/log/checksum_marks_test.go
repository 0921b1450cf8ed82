package log

import (
	"testing"

	"github.com/highwater-log/highwater/core/record"
)

// Each mark has the checksum of the preceding batches, also after a checkpoint, an index rebuild or a truncation.
func TestSegment_MarksHoldRunningChecksums(t *testing.T) {
	l, x := New(settings, 0), NewScanner(settings.IndexInterval)
	sums := map[int64]uint64{0: record.InitialChecksum}
	add := func(n int64) {
		for range n {
			b := header(l.End(), l.End()+1, 61+l.End(), 0, -1)
			x.Batch(b, l.Active().Size)
			before := sums[l.Active().Size]
			l.Append(b)
			sums[l.Active().Size] = b.RunningChecksum(before)
		}
	}
	check := func(when string, maxGap int64) {
		t.Helper()
		g := l.Active()
		for pos := int64(0); pos < g.Size; {
			at, sum := g.NextMark(pos)
			if at <= pos || at-pos > maxGap || sum != sums[at] || g.ChecksumAt(at) != sum {
				t.Fatalf("%s: NextMark(%d) = %d, checksum %x; want checksum %x", when, pos, at, sum, sums[at])
			}
			pos = at
		}
	}
	near := 2*settings.IndexInterval + 100
	add(20)
	check("appended", near)
	known := l.Active().Size
	l, _, err := Decode(settings, l.AppendTo(nil))
	if err != nil {
		t.Fatal(err)
	}
	index := x.Index
	check("from a checkpoint", known)
	add(20)
	check("appended after a checkpoint", known)
	l.CompleteIndex(0, index)
	check("with its index", near)
	to := l.Active().Index.Entries[3]
	l.Truncate(to.Offset, to.Pos, l.Active().ChecksumAt(to.Pos))
	check("truncated", near)
	add(3)
	check("appended after a truncation", near)
}

// A segment from a format without running checksums gets one when its index is rebuilt.
func TestCompleteIndex_SetsMissingChecksum(t *testing.T) {
	l, x := New(settings, 0), NewScanner(settings.IndexInterval)
	for i := range int64(9) {
		b := header(i, i+1, 61, 0, -1)
		x.Batch(b, l.Active().Size)
		l.Append(b)
	}
	want := l.Active().Sum
	a := l.Active()
	a.Sum, a.Index = 0, Index{From: a.Size}
	if at, sum := a.NextMark(0); at != a.Size || sum != 0 {
		t.Errorf("unexpected mark or checksum at byte %d", at)
	}
	l.CompleteIndex(0, x.Index)
	if a.Sum != want || a.Sum == 0 {
		t.Errorf("got checksum %x, want %x", a.Sum, want)
	}
}

// A range's checksum depends only on the batches in it.
func TestLog_RangeChecksum(t *testing.T) {
	sum := uint64(record.InitialChecksum)
	far := settings
	far.IndexInterval = 200 // some batches have no mark
	l := New(far, 0)
	for i := range int64(40) {
		b := header(i, i+1, 61, 0, -1)
		if i == 20 {
			l.Roll()
			sum = record.InitialChecksum
		}
		l.Append(b)
		sum = b.RunningChecksum(sum)
	}
	first := l.Segments()[0]
	entry := first.Index.Entries[1]
	for _, test := range []struct {
		from, to int64
		want     uint64
	}{
		{20, 40, sum}, {0, 20, first.Sum}, {0, entry.Offset, entry.Sum},
		{0, entry.Offset + 1, 0}, {0, 40, 0}, {20, 50, 0}, {1, 20, 0}, {20, 20, 0}, {40, 41, 0},
	} {
		if got := l.RangeChecksum(test.from, test.to); got != test.want {
			t.Errorf("[%d, %d): got checksum %x, want %x", test.from, test.to, got, test.want)
		}
	}
}

func TestIndex_StaysEvenIfEachRestartAppendsOneBatch(t *testing.T) {
	for _, size := range []int64{61, settings.IndexInterval + 61} {
		l := New(settings, 0)
		for range 40 {
			saved := l.Active().Index
			var err error
			l, _, err = Decode(settings, l.AppendTo(nil))
			if err != nil {
				t.Fatal(err)
			}
			l.Append(header(l.End(), l.End()+1, size, 0, -1))
			l.CompleteIndex(0, saved)
		}
		g := l.Active()
		for pos := int64(0); pos < g.Size; {
			at, _ := g.NextMark(pos)
			if at-pos > settings.IndexInterval+size || at-pos < settings.IndexInterval && at < g.Size {
				t.Fatalf("batches of %d bytes: the mark after byte %d is at byte %d", size, pos, at)
			}
			pos = at
		}
	}
}
