package store

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// IndexInspection holds an index file to the batches of its segment.
type IndexInspection struct {
	Covers  int64            // bytes of the segment that it speaks of
	entries []log.IndexEntry // that are to come
	max     int64            // largest timestamp so far
	sum     uint64           // running sum so far, 0 if it is not looked at
	end     int64            // byte at which it has to be endSum, as the checkpoint says; 0 for none
	endSum  uint64
}

// Unindexed holds the batches of a segment without an index file to what the checkpoint says of them.
func Unindexed(seg *SegmentInspection) *IndexInspection {
	x := &IndexInspection{max: -1, sum: record.FirstSum}
	if seg.Sum != 0 {
		x.end, x.endSum = seg.Written, seg.Sum
	}
	return x
}

// InspectIndex reads an index file. One that a power cut has torn, or that is damaged, is an error: it is a hint, and a start goes
// without.
func InspectIndex(seg *SegmentInspection, file []byte) (*IndexInspection, error) {
	x, covers, err := decodeIndex(file, seg.File.TP(), &log.Segment{Base: seg.Base, End: seg.End, Size: seg.Size})
	if err != nil {
		return nil, err
	}
	held := Unindexed(seg)
	held.Covers, held.entries = covers, x.Entries
	return held, nil
}

// Batch takes the next batch of the segment, from its first one on, and says what is wrong about it, or its index.
func (x *IndexInspection) Batch(b record.Batch, pos int64) error {
	if err := x.checkEntry(b, pos); err != nil {
		return err
	}
	if pos+int64(len(b)) == x.end && x.sum != 0 && x.sum != x.endSum {
		return errors.New("the batches up to its end are not all those that were written there: the checkpoint has another sum")
	}
	return nil
}

func (x *IndexInspection) checkEntry(b record.Batch, pos int64) error {
	before, sum, base := x.max, x.sum, b.BaseOffset()
	x.max, x.sum = max(x.max, b.MaxTimestamp()), b.RunningSum(x.sum)
	if len(x.entries) == 0 || x.entries[0].Pos > pos {
		return nil
	}
	e := x.entries[0]
	x.entries = x.entries[1:]
	switch {
	case e.Pos != pos || e.Offset != base:
		return fmt.Errorf("its index has offset %d at byte %d: offset %d is at %d", e.Offset, e.Pos, base, pos)
	case e.MaxTimestamp < before:
		return fmt.Errorf("its index has no timestamp above %d before byte %d: one is %d", e.MaxTimestamp, e.Pos, before)
	case e.Sum != sum && e.Sum != 0 && sum != 0:
		x.sum = b.RunningSum(e.Sum) // to find what comes behind it, too
		return fmt.Errorf("the batches before it are not all those that were written there: its index has another sum")
	}
	return nil
}
