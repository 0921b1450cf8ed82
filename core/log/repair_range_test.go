package log

import "testing"

func TestSegment_RepairRange(t *testing.T) {
	s := Segment{Base: 10, End: 70, Size: 1000, Sum: 9}
	for i, pos := range []int64{90, 210, 290, 400, 650} {
		s.Index.Entries = append(s.Index.Entries, IndexEntry{Offset: 20 + 10*int64(i), Pos: pos, Sum: uint64(i + 1)})
	}
	for _, c := range []struct{ offset, reach, from, to int64 }{
		{10, 0, 0, 210},     // [0, 90) lies in the first block
		{25, 0, 0, 400},     // [90, 210) touches blocks up to byte 300
		{30, 0, 90, 400},    // [210, 290) starts in the block at 200
		{45, 0, 90, 400},    // so does [290, 400)
		{45, 300, 90, 650},  // extended by reach
		{65, 0, 400, 1000},  // to the end
		{10, 5000, 0, 1000}, // clamped to the end
	} {
		from, to := s.RepairRange(c.offset, 100, c.reach)
		if from.Pos != c.from || to.Pos != c.to {
			t.Errorf("offset %d, reach %d: got [%d, %d), want [%d, %d)",
				c.offset, c.reach, from.Pos, to.Pos, c.from, c.to)
		}
		if e := s.Index.At(to.Pos); e != nil && (to.Offset != e.Offset || to.Sum != e.Sum) ||
			e == nil && to != (Mark{70, 1000, 9}) {
			t.Errorf("offset %d: wrong end mark %+v", c.offset, to)
		}
	}
}
