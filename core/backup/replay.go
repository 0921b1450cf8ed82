package backup

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
)

// ErrDamaged is wrapped by the error for a chunk that does not have the bytes that were stored.
var ErrDamaged = errors.New("is damaged")

// Batches verifies the bytes of c and splits them. The batches alias data.
func (c *Chunk) Batches(data []byte) (batches []record.Batch, err error) {
	if sum := record.Checksum(data); int64(len(data)) != c.Size || sum != c.Checksum {
		return nil, fmt.Errorf("object %s %w: from byte %d it has %d bytes with checksum %08x, not %d with %08x",
			c.Object, ErrDamaged, c.At, len(data), sum, c.Size, c.Checksum)
	}
	next := c.Base
	for len(data) > 0 {
		var b record.Batch
		b, data, err = record.Parse(data)
		if err != nil || b.BaseOffset() < next || b.NextOffset() <= b.BaseOffset() || b.NextOffset() > c.Next {
			return nil, fmt.Errorf("object %s %w: from byte %d it does not have batches for the offsets %d to %d",
				c.Object, ErrDamaged, c.At, c.Base, c.Next-1)
		}
		next = b.NextOffset()
		batches = append(batches, b)
	}
	return batches, nil
}

// Replay turns the chunks of a log into the batches of the restored log. Empty batches cover the offsets that
// compaction has removed or the cut leaves out.
type Replay struct {
	log *Log
	// End is where the restored log ends so far. To continue an interrupted restore, set it before the first chunk.
	End            int64
	Records, Bytes int64 // of the stored batches so far; a marker is not a record
	whole          int64 // the cut leaves out nothing below this offset
}

// NewReplay returns a Replay of the cut of l.
func NewReplay(l *Log) *Replay { return &Replay{log: l, whole: l.Cut.firstLeftOut()} }

// firstLeftOut returns the lowest offset at which the cut may leave out a batch.
func (c *Cut) firstLeftOut() int64 {
	first := c.End
	for _, producer := range slices.Sorted(maps.Keys(c.Omit)) {
		first = min(first, c.Omit[producer])
	}
	return first
}

// Needs reports whether c may have batches that remain to be restored.
func (r *Replay) Needs(c *Chunk) bool { return c.Next > r.End && c.Base < r.log.Cut.End }

// IsWhole reports whether the restored log has every batch of c.
func (r *Replay) IsWhole(c *Chunk) bool { return c.Base >= r.log.Start && c.Next <= r.whole }

// Count accounts for a chunk that IsWhole, in place of Add.
func (r *Replay) Count(c *Chunk) {
	r.End = c.Next
	r.Records += c.Records
	r.Bytes += c.Size
}

// Add returns what to append for the batches of the next chunk.
func (r *Replay) Add(batches []record.Batch) (appends []record.Batch) {
	for _, b := range batches {
		if b.NextOffset() <= max(r.End, r.log.Start) || !r.log.Cut.keeps(b) {
			continue
		}
		appends = append(r.fill(appends, b.BaseOffset()), b)
		r.End = b.NextOffset()
		r.Bytes += int64(len(b))
		if !b.Control() {
			r.Records += countFrom(b, r.log.Start)
		}
	}
	return appends
}

// countFrom returns the number of records of b from an offset on. For a batch that begins below that offset and is both
// compressed and compacted, it returns an upper bound.
func countFrom(b record.Batch, offset int64) int64 {
	bound := min(int64(b.Count()), b.NextOffset()-offset)
	if b.BaseOffset() >= offset || b.Codec() != record.CodecNone {
		return bound
	}
	n := int64(0)
	err := b.WalkStored(b.Records(), func(r *record.Record) error {
		if b.BaseOffset()+int64(r.Index) >= offset {
			n++
		}
		return nil
	})
	if err != nil {
		return bound
	}
	return n
}

// Finish returns the last batches to append, which bring a log without records to its start offset. Any other log ends
// with a batch that consumers receive, because they cannot cross a gap at the end.
func (r *Replay) Finish() []record.Batch { return r.fill(nil, max(r.End, r.log.Start)) }

func (r *Replay) fill(appends []record.Batch, to int64) []record.Batch {
	if to < r.End {
		invariant.Violated("BA-5: a replayed batch starts at offset %d, but the log ends at %d", to, r.End)
	}
	for r.End < to {
		filler := record.Filler(r.End, min(to, r.End+record.MaxFillerOffsets), -1)
		appends = append(appends, filler)
		r.End = filler.NextOffset()
	}
	return appends
}

// Clamp returns the offset to restore for a committed one. Call it after Finish.
func (r *Replay) Clamp(offset int64) int64 { return min(offset, r.End) }
