package check

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// earliest is the ListOffsets timestamp for the start of a log.
const earliest = -2

// outOfRange is Kafka's OFFSET_OUT_OF_RANGE.
const outOfRange = 1

// checkStart checks that the log start offset never decreases, that records below it are not returned again, and that
// it does not exceed what DeleteRecords requested. The upper bound is skipped if retention applies or a loss was
// reported.
//
// Across leader changes only an acknowledged DeleteRecords is binding, because a new leader may still have records
// that retention deleted on the old one.
func (l *partition) checkStart(lossReported, hasRetention bool) {
	returned := slices.Clone(l.ops)
	slices.SortStableFunc(returned, func(a, b *history.Op) int { return cmp.Compare(a.Return, b.Return) })
	reported, next := int64(0), 0
	deletions := slices.DeleteFunc(slices.Clone(l.ops), func(op *history.Op) bool {
		return op.Kind != history.DeleteRecords || op.Outcome == history.Fail
	})
	for _, op := range l.ops {
		for ; next < len(returned) && returned[next].Return < op.Invoke; next++ {
			if start, ok := reportedStart(returned[next]); ok &&
				(!l.leaderChanged && !returned[next].Follower || returned[next].Kind == history.DeleteRecords) {
				reported = max(reported, start)
			}
		}
		start, ok := reportedStart(op)
		if ok && start < reported && !l.mayBeStale(op) {
			l.violated(property.LogStart, op, "log start offset decreased to %d from %d", start, reported)
		}
		if op.Kind == history.Fetch && op.Outcome == history.OK {
			if op.Offset < reported && !l.mayBeStale(op) {
				l.violated(property.LogStart, op, "read from offset %d after log start offset %d was reported",
					op.Offset, reported)
			}
			if op.LogStart > op.HighWatermark {
				l.violated(property.LogStart, op, "log start offset %d is above the high watermark %d",
					op.LogStart, op.HighWatermark)
			}
		}
		if lossReported || hasRetention {
			continue
		}
		wanted := requestedStart(deletions, op.Return)
		if ok && start > wanted {
			l.violated(property.LogStart, op, "log start offset is %d, but DeleteRecords requested at most %d", start,
				wanted)
		}
		if op.Kind == history.Fetch && op.Code == outOfRange && op.Return > 0 && op.Offset >= wanted &&
			!l.mayBeStale(op) {
			l.violated(property.LogStart, op,
				"offset %d is out of range, but DeleteRecords requested a log start of at most %d", op.Offset, wanted)
		}
	}
}

// reportedStart returns the log start offset in op's response, if there is one.
func reportedStart(op *history.Op) (int64, bool) {
	switch {
	case op.Return == 0 || op.Outcome != history.OK || op.Code != 0:
	case op.Kind == history.Fetch, op.Kind == history.DeleteRecords:
		return op.LogStart, true
	case op.Kind == history.ListOffsets && op.Timestamp == earliest:
		return op.Offset, true
	}
	return 0, false
}

// requestedStart returns the highest log start offset requested before the given logical time. A request to delete up
// to the high watermark counts as the offset in its response, or as unbounded if it got none.
func requestedStart(deletions []*history.Op, before uint64) (start int64) {
	for _, op := range deletions {
		switch {
		case op.Invoke >= before:
		case op.Offset >= 0:
			start = max(start, op.Offset)
		case op.Outcome == history.OK:
			start = max(start, op.LogStart)
		default:
			return math.MaxInt64
		}
	}
	return start
}
