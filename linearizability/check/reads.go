package check

import (
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// checkReads checks that each fetch returned contiguous records from the requested offset, all below the high
// watermark (committed-reads).
func (l *partition) checkReads() {
	for _, op := range l.ops {
		if op.Kind != history.Fetch || op.Outcome != history.OK {
			continue
		}
		want := op.Offset
		for _, r := range op.Records {
			if r.Offset != want {
				l.violated(property.CommittedReads, op, "read offset %d, want %d", r.Offset, want)
				break
			}
			if r.Offset >= op.HighWatermark {
				l.violated(property.CommittedReads, op, "read offset %d at or above the high watermark %d", r.Offset,
					op.HighWatermark)
				break
			}
			want++
		}
	}
}

// checkFinal checks that the final reads contain every acknowledged record (lost-record) and have no gap (no-gaps). It
// skips partitions without final reads, such as those of deleted topics.
func (l *partition) checkFinal(intactEnd int64) {
	final := make(map[int64]history.Value)
	var start, end int64
	var lastRead *history.Op
	for _, op := range l.ops {
		if op.Kind != history.Fetch || !op.Final || op.Outcome != history.OK || op.Code != 0 {
			continue
		}
		lastRead = op
		start, end = max(start, op.LogStart), max(end, op.HighWatermark)
		for _, r := range op.Records {
			final[r.Offset] = r.Value
		}
	}
	if lastRead == nil {
		return
	}
	end = min(end, intactEnd)
	for offset := start; offset < end; offset++ {
		if _, ok := final[offset]; !ok {
			l.violated(property.NoGaps, lastRead, "the final log [%d, %d) has no record at %d", start, end, offset)
			break
		}
	}
	for _, op := range l.ops {
		if !op.Acked() {
			continue
		}
		for i, v := range op.Values {
			offset := op.Offset + int64(i)
			if offset < start || offset >= intactEnd {
				continue // trimmed (see checkStart) or reported as lost
			}
			switch got, ok := final[offset]; {
			case !ok:
				l.conflict(property.LostRecord, op, lastRead,
					"%v was acknowledged at %d and is lost: the final log ends at %d", v, offset, end)
			case got != v:
				l.conflict(property.LostRecord, op, lastRead, "%v was acknowledged at %d, where the final log holds %v",
					v, offset, got)
			}
		}
	}
}
