package store

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// IndexInspection checks the batches of a segment against its index file and the checkpoint.
type IndexInspection struct {
	Covers  int64            // bytes of the segment that the index covers
	entries []log.IndexEntry // not yet checked
	max     int64            // largest timestamp so far
	sum     uint64           // running checksum so far; 0 if not tracked
	end     int64            // position at which the checkpoint expects endSum; 0 for none
	endSum  uint64
}

// Unindexed returns an IndexInspection that checks a segment against the checkpoint only.
func Unindexed(seg *SegmentInspection) *IndexInspection {
	x := &IndexInspection{max: -1, sum: record.InitialChecksum}
	if seg.Sum != 0 {
		x.end, x.endSum = seg.Written, seg.Sum
	}
	return x
}

// InspectIndex decodes an index file. It returns an error if the file is torn or corrupt. That does not prevent a
// broker from starting, since indexes can be rebuilt.
func InspectIndex(seg *SegmentInspection, file []byte) (*IndexInspection, error) {
	x, covers, err := decodeIndex(file, seg.File.TP(), &log.Segment{Base: seg.Base, End: seg.End, Size: seg.Size})
	if err != nil {
		return nil, err
	}
	held := Unindexed(seg)
	held.Covers, held.entries = covers, x.Entries
	return held, nil
}

// Batch checks the batch at byte pos. It must be called for every batch of the segment, in order.
func (x *IndexInspection) Batch(b record.Batch, pos int64) error {
	if err := x.checkEntry(b, pos); err != nil {
		return err
	}
	if pos+int64(len(b)) == x.end && x.sum != 0 && x.sum != x.endSum {
		return errors.New(
			"running checksum differs from the checkpoint: this or an earlier batch is not the one that was written")
	}
	return nil
}

func (x *IndexInspection) checkEntry(b record.Batch, pos int64) error {
	before, sum, base := x.max, x.sum, b.BaseOffset()
	x.max, x.sum = max(x.max, b.MaxTimestamp()), b.RunningChecksum(x.sum)
	if len(x.entries) == 0 || x.entries[0].Pos > pos {
		return nil
	}
	e := x.entries[0]
	x.entries = x.entries[1:]
	switch {
	case e.Pos != pos || e.Offset != base:
		return fmt.Errorf("its index has offset %d at byte %d, but the segment has offset %d at byte %d",
			e.Offset, e.Pos, base, pos)
	case e.MaxTimestamp < before:
		return fmt.Errorf("its index has maximum timestamp %d before byte %d, but the segment has %d",
			e.MaxTimestamp, e.Pos, before)
	case e.Sum != sum && e.Sum != 0 && sum != 0:
		x.sum = b.RunningChecksum(e.Sum) // resynchronize, to find later mismatches too
		return fmt.Errorf("running checksum differs from the index: an earlier batch is not the one that was written")
	}
	return nil
}
