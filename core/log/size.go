package log

// Position bounds the byte position, within its segment, of the batch that contains Offset.
type Position struct {
	Offset   int64
	Min, Max int64
}

// IsExact reports whether the byte position is known.
func (p Position) IsExact() bool { return p.Min == p.Max }

// Position returns what the index entries in memory tell about offset, which is first clamped to the log.
func (l *Log) Position(offset int64) Position {
	offset = min(max(offset, l.start), l.end)
	s := &l.segments[l.Find(offset)]
	switch {
	case offset <= s.Base:
		return Position{Offset: offset}
	case offset >= s.End:
		return Position{Offset: offset, Min: s.Size, Max: s.Size}
	}
	p := Position{Offset: offset, Min: s.Index.floor(offset), Max: s.Index.ceiling(offset)}
	if p.Max < 0 {
		p.Max = s.Size
	}
	return p
}

// SizeBounds returns bounds on the size in bytes of the batches between two positions. Both are positive if from has
// the lower offset, and 0 otherwise.
func (l *Log) SizeBounds(from, to Position) (lower, upper int64) {
	if from.Offset >= to.Offset {
		return 0, 0
	}
	whole := int64(0)
	for i, last := l.Find(from.Offset), l.Find(to.Offset); i < last; i++ {
		whole += l.segments[i].Size
	}
	return max(whole+to.Min-from.Max, 1), max(whole+to.Max-from.Min, 1)
}

// BytesBetween returns a lower bound on the size of the batches in [from, to). It is positive if the range overlaps
// the log.
func (l *Log) BytesBetween(from, to int64) int64 {
	lower, _ := l.SizeBounds(l.Position(from), l.Position(to))
	return lower
}

// Bytes is BytesBetween for the whole log.
func (l *Log) Bytes() int64 {
	if l.start >= l.end {
		return 0
	}
	whole, first := int64(0), 0
	for first+1 < len(l.segments) && l.segments[first+1].Base <= l.start {
		first++
	}
	for i := first; i < len(l.segments); i++ {
		whole += l.segments[i].Size
	}
	if l.start <= l.segments[first].Base {
		return max(whole, 1)
	}
	return max(whole-l.Position(l.start).Max, 1)
}
