package check

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// checkOrder checks each operation against the highest offset acknowledged, and the highest high watermark returned,
// before its invocation (append-order, committed-reads). Only acks=all guarantees visibility to readers; acks=1 only
// orders appends.
func (l *partition) checkOrder(intactEnd int64) {
	returned := slices.Clone(l.ops)
	slices.SortStableFunc(returned, func(a, b *history.Op) int { return cmp.Compare(a.Return, b.Return) })
	var (
		appended  int64 // end of everything acknowledged, by any acks, before the current call
		committed int64 // end of everything acknowledged with acks=all
		exposed   int64 // highest high watermark returned
		next      int
	)
	for _, op := range l.ops {
		for ; next < len(returned) && returned[next].Return < op.Invoke; next++ {
			done := returned[next]
			if done.Return == 0 || done.Outcome != history.OK {
				continue
			}
			switch done.Kind {
			case history.Produce:
				if done.Acked() {
					end := done.Offset + int64(len(done.Values))
					appended = max(appended, end)
					if done.Acks == -1 {
						committed = max(committed, end)
					}
				}
			case history.Fetch:
				exposed = max(exposed, done.HighWatermark)
			case history.ListOffsets:
				if done.Timestamp == latest {
					exposed = max(exposed, done.Offset)
				}
			}
		}
		visible := min(max(committed, exposed), intactEnd) // records from intactEnd on were reported as lost
		// Even in the final reads, a new leader serves fetches before its high watermark has caught up. It lists no
		// offset until then (KIP-207).
		if l.mayBeStale(op) || l.leaderChanged && op.Kind == history.Fetch {
			visible = 0
		}
		l.checkOpOrder(op, appended, visible)
	}
}

// mayBeStale reports whether a follower or a deposed leader may have served op.
func (l *partition) mayBeStale(op *history.Op) bool {
	return (l.leaderChanged || op.Follower) && !op.Final
}

// latest is the ListOffsets timestamp for the end of a log.
const latest = -1

// checkOpOrder checks that an append got an offset of at least appended, and that a read saw an end offset of at
// least visible.
func (l *partition) checkOpOrder(op *history.Op, appended, visible int64) {
	if op.Outcome != history.OK {
		return
	}
	switch {
	case op.Acked() && op.Offset < appended:
		l.conflict(property.AppendOrder, op, l.firstToSee(appended-1),
			"appended at %d, although everything below %d was acknowledged before it was sent",
			op.Offset, appended)
	case op.Kind == history.Fetch && op.Code == 0 && op.HighWatermark < visible:
		l.conflict(property.CommittedReads, op, l.firstToSee(visible-1), "got high watermark %d after %d was visible",
			op.HighWatermark, visible)
	case op.Kind == history.ListOffsets && op.Timestamp == latest && op.Offset < visible:
		l.conflict(property.AppendOrder, op, l.firstToSee(visible-1), "got latest offset %d after %d was visible",
			op.Offset, visible)
	}
}
