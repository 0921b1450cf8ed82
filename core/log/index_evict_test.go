package log

import "testing"

func TestIndex_EvictKeepsWindowUntilTruncation(t *testing.T) {
	l := New(Settings{SegmentBytes: 1 << 20, IndexInterval: 100}, 0)
	for i := range int64(20) {
		l.Append(header(i, i+1, 100, 0, i))
	}
	s := l.Active()
	s.Index.Evict(1500, 500, 3)
	for pos := int64(0); pos < s.Size; pos += 100 {
		if want := pos < 500 || pos >= 700 && pos < 1500; s.Unmarked(pos, 100) != want {
			t.Errorf("Unmarked(%d) = %t, want %t", pos, !want, want)
		}
	}
	l.Truncate(18, 1800, s.ChecksumAt(1800))
	if got := l.Active().Index.Entries[0].Pos; got != 1500 {
		t.Errorf("the first entry after a truncation is at byte %d, want 1500", got)
	}
}
