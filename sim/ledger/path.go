package ledger

import (
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Batch is a batch that a leader appended.
type Batch struct {
	Header     record.Batch // without the records
	Base, Next int64
	Epoch      int32
	Checksum   uint32     // of the whole batch
	Timestamps []int64    // by record; nil if the ledger has no codec
	AppendedAt event.Time // simulated time
	Path       Path       // ends with this batch

	extended bool // another path has taken the spare capacity of this one
}

// Path is a log from offset 0, including deleted records. It has a gap where a leader's empty log started inside a
// deleted batch. It must not be modified.
type Path []*Batch

// End returns the offset after the last batch.
func (p Path) End() int64 {
	if len(p) == 0 {
		return 0
	}
	return p[len(p)-1].Next
}

// FirstGap returns the lowest offset that is in no batch of p.
func (p Path) FirstGap() (offset int64) {
	for _, b := range p {
		if b.Base > offset {
			break
		}
		offset = b.Next
	}
	return offset
}

// From returns the batches that end after offset.
func (p Path) From(offset int64) Path {
	return p[sort.Search(len(p), func(i int) bool { return p[i].Next > offset }):]
}

// Below returns the batches that end at or before offset.
func (p Path) Below(offset int64) Path { return p[:len(p)-len(p.From(offset))] }

// HasPrefix reports whether p starts with q. Both must start at offset 0.
func (p Path) HasPrefix(q Path) bool {
	return len(q) == 0 || len(q) <= len(p) && p[len(q)-1] == q[len(q)-1]
}

// Measure returns the size in bytes and the largest timestamp, or -1.
func (p Path) Measure() (size, maxTimestamp int64) {
	maxTimestamp = -1
	for _, b := range p {
		size += int64(b.Header.Size())
		maxTimestamp = max(maxTimestamp, b.Header.MaxTimestamp())
	}
	return size, maxTimestamp
}

// Common returns the longest prefix of both paths.
func (p Path) Common(q Path) Path {
	return p[:sort.Search(min(len(p), len(q)), func(i int) bool { return p[i] != q[i] })]
}

// extend sets the path of b, which follows p. The first successor of a batch shares its array.
func (p Path) extend(b *Batch) {
	n := len(p)
	b.Path = p[:n:n]
	if n > 0 && !p[n-1].extended {
		b.Path = p[n-1].Path
		p[n-1].extended = true
	}
	b.Path = append(b.Path, b)
}
