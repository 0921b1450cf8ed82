package backup

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/record"
)

// Reader returns the verified batches of a chunk. They are valid until the next call.
type Reader func(*Chunk) ([]record.Batch, error)

// Until returns the earlier state of a complete snapshot at a time in Unix milliseconds. The result shares its chunks,
// and can only be restored.
//
// The seeds are the transactions that committed by then, and in each log the other batches before the first with a
// later timestamp. inexact describes each log in which compaction or deletion may have removed records of that state
// before they were copied.
func (s *Snapshot) Until(ms int64, read Reader) (earlier *Snapshot, inexact []string, err error) {
	if ms >= s.TimeMs {
		return s, nil, nil
	}
	earlier = &Snapshot{Cluster: s.Cluster, TimeMs: ms}
	for _, t := range s.Topics {
		copied := new(*t)
		copied.Logs = nil
		for _, l := range t.Logs {
			copied.Logs = append(copied.Logs, &Log{Start: l.Start, Chunks: l.Chunks, Gaps: l.Gaps, Cut: l.Cut})
		}
		earlier.Topics = append(earlier.Topics, copied)
	}

	c := newCutter(earlier, map[int64]Stamp{})
	for _, scan := range c.scans {
		scan.decided, scan.limit = math.MaxInt64, scan.log.Cut.End
	}
	firstLate := make([]int64, len(c.scans))
	for i, scan := range c.scans {
		firstLate[i], err = c.scanUntil(scan, ms, read)
		if err != nil {
			return nil, nil, err
		}
	}
	c.addDependencies()

	for i, scan := range c.scans {
		scan.narrowCut()
		if scan.mayLackRecords(firstLate[i]) {
			inexact = append(inexact, fmt.Sprintf("%s was compacted with later records before it was copied", scan))
		}
	}
	earlier.Offsets = c.offsets()
	return earlier, append(inexact, earlier.findDeletedInput(s.Offsets)...), nil
}

// scanUntil observes the batches in the current cut of a log. It returns the offset of the first batch outside
// transactions that is later than ms, or the end of the cut.
func (c *cutter) scanUntil(s *scan, ms int64, read Reader) (firstLate int64, err error) {
	cut := &s.log.Cut
	firstLate = cut.End
	for i := range s.log.Chunks {
		chunk := &s.log.Chunks[i]
		plain := !chunk.Transactional && s.topic.IsRestored()
		switch {
		case chunk.Base >= cut.End, plain && chunk.Base > firstLate:
			continue
		case plain && chunk.MaxTimestamp <= ms:
			s.end = max(s.end, chunk.Next)
			continue
		}

		batches, err := read(chunk)
		if err != nil {
			return 0, err
		}
		for _, b := range batches {
			if !cut.keeps(b) {
				continue
			}
			seed := b.MaxTimestamp() <= ms
			if !b.Transactional() && !seed && b.NextOffset() > s.log.Start {
				firstLate = min(firstLate, b.BaseOffset())
			}
			if err := c.observe(s, b, seed && (b.Transactional() || b.BaseOffset() < firstLate)); err != nil {
				return 0, err
			}
		}
	}
	return firstLate, nil
}

// narrowCut replaces the cut of a log with the part of it that the scan has chosen.
func (s *scan) narrowCut() {
	outer := s.log.Cut
	cut := s.cut(min(max(s.end, s.consumed), outer.End))
	for _, producer := range slices.Sorted(maps.Keys(outer.Omit)) {
		if _, found := cut.Omit[producer]; !found {
			put(&cut.Omit, producer, outer.Omit[producer])
		}
	}
	s.log.Cut = cut
}

// mayLackRecords reports whether something that the cut leaves out may have displaced records that it would have.
func (s *scan) mayLackRecords(firstLate int64) bool {
	leftOut := firstLate
	for i := range s.pending {
		if e := &s.pending[i]; e.commit && !e.included {
			leftOut = min(leftOut, e.First)
		}
	}
	// The records that a gap at the end of the cut once had may have been seeds.
	reach := max(s.log.Cut.End, leftOut)
	return slices.ContainsFunc(s.log.Gaps, func(g Gap) bool { return g.First < reach && leftOut < g.Below })
}

// findDeletedInput describes the logs that no longer have records which a group has consumed since the time of s. later
// has the offsets after that.
func (s *Snapshot) findDeletedInput(later []Offset) (inexact []string) {
	for _, now := range later {
		_, l := s.locate(&now)
		i, found := slices.BinarySearchFunc(s.Offsets, now, compareOffsets)
		if found && l != nil && s.Offsets[i].Offset < min(l.Start, now.Offset) {
			inexact = append(inexact, fmt.Sprintf("%s-%d starts at offset %d, but group %q was then at %d",
				now.Topic, now.Partition, l.Start, now.Group, s.Offsets[i].Offset))
		}
	}
	return inexact
}
