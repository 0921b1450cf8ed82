package sweep

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Range is the seeds from From to To, inclusive.
type Range struct{ From, To uint64 }

// List is a sequence of ascending, disjoint ranges.
type List []Range

// ParseList parses comma-separated seeds and ranges, such as "3,7,100-200". A seed that is listed twice runs once.
func ParseList(text string) (List, error) {
	var ranges List
	for item := range strings.SplitSeq(text, ",") {
		a, b, isRange := strings.Cut(strings.TrimSpace(item), "-")
		if !isRange {
			b = a
		}
		from, errFrom := strconv.ParseUint(a, 10, 63)
		to, errTo := strconv.ParseUint(b, 10, 63)
		if errFrom != nil || errTo != nil || from > to {
			return nil, fmt.Errorf("%q is neither a seed N nor a range A-B with A <= B < 2^63", item)
		}
		ranges = append(ranges, Range{from, to})
	}
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	l := ranges[:1]
	for _, r := range ranges[1:] {
		if last := &l[len(l)-1]; r.From <= last.To {
			last.To = max(last.To, r.To)
		} else {
			l = append(l, r)
		}
	}
	return l, nil
}

// String is the inverse of ParseList.
func (l List) String() string {
	items := make([]string, len(l))
	for i, r := range l {
		items[i] = strconv.FormatUint(r.From, 10)
		if r.To != r.From {
			items[i] += "-" + strconv.FormatUint(r.To, 10)
		}
	}
	return strings.Join(items, ",")
}

// MarshalText implements encoding.TextMarshaler.
func (l List) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *List) UnmarshalText(text []byte) (err error) {
	*l, err = ParseList(string(text))
	return err
}

// Len returns the number of seeds in shard s of the list.
func (l List) Len(s Shard) uint64 {
	var total uint64
	for _, r := range l {
		total += r.To - r.From + 1
	}
	first, step := s.stride()
	return (total + step - 1 - first) / step
}

// At returns the seed with the given zero-based index in shard s, and false past the end.
func (l List) At(s Shard, index uint64) (uint64, bool) {
	first, step := s.stride()
	index = first + index*step
	for _, r := range l {
		if index <= r.To-r.From {
			return r.From + index, true
		}
		index -= r.To - r.From + 1
	}
	return 0, false
}

// Through returns the start of the list, up to and including a seed.
func (l List) Through(seed uint64) (start List) {
	for _, r := range l {
		if r.From <= seed {
			start = append(start, Range{r.From, min(r.To, seed)})
		}
	}
	return start
}

// Shard is share number Index, starting at 1, of Count equal shares of a list. Seeds are assigned round-robin. The
// zero value is the whole list.
type Shard struct{ Index, Count uint16 }

func (s Shard) stride() (first, step uint64) {
	return uint64(max(1, s.Index)) - 1, uint64(max(1, s.Count))
}

// String formats s as in "2/4".
func (s Shard) String() string { return fmt.Sprintf("%d/%d", max(1, s.Index), max(1, s.Count)) }

// MarshalText implements encoding.TextMarshaler.
func (s Shard) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Shard) UnmarshalText(text []byte) error {
	a, b, _ := strings.Cut(string(text), "/")
	index, errIndex := strconv.ParseUint(a, 10, 16)
	count, errCount := strconv.ParseUint(b, 10, 16)
	if errIndex != nil || errCount != nil || index < 1 || index > count {
		return fmt.Errorf("%q is not a shard: use I/N with 1 <= I <= N <= 65535, such as 2/4", text)
	}
	*s = Shard{uint16(index), uint16(count)}
	return nil
}
