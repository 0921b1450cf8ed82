package replica

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// decideTruncation implements follower truncation when the leader reports a diverging epoch. A follower never
// truncates below its high watermark: it goes offline instead or, after an unclean election, resets its log.
func (r *Replica) decideTruncation(now event.Time, resp FetchResponse) FetchDecision {
	if resp.DivergingEpoch < 0 && r.hw < resp.LogStart && !r.MayDiscardCommitted() {
		// No local record is in the leader's log. Truncating to the high watermark would end this log below offsets
		// that were committed and then deleted, and this replica would use them again if it were elected next.
		return FetchDecision{Action: Reset, To: resp.LogStart}
	}
	to := r.truncationOffset(resp)
	if mutant.Enabled(mutant.ReplicaTruncateToWatermark) {
		to = r.hw
	}
	if mutant.Enabled(mutant.ReplicaTruncateByOffset) {
		to = min(r.log.End(), resp.DivergingEnd)
	}
	if mutant.Enabled(mutant.ReplicaTruncateTooFar) {
		to = max(r.hw, to-1)
	}
	if to >= r.hw {
		return FetchDecision{Action: Truncate, To: to}
	}
	logs := fmt.Sprintf("high watermark %d: the local log is [%d, %d) with last epoch %d, but leader %d (epoch %d) "+
		"reports that epoch %d ends at %d",
		r.hw, r.log.Start(), r.log.End(), r.log.LastEpoch(), r.assignment.Leader, r.assignment.LeaderEpoch,
		resp.DivergingEpoch, resp.DivergingEnd)
	if r.MayDiscardCommitted() {
		switch {
		case r.assignment.Recovering:
		case r.hw <= resp.LogStart:
			logs = "" // A new replica that falls behind retention has no loss to report.
		default:
			logs += "; this replica is being added: unless its log predates an unclean election, the leader has " +
				"lost records"
		}
		return FetchDecision{Action: Reset, To: resp.LogStart, Reason: logs}
	}
	r.fatal = true
	r.divergedAt = to
	r.transitionTo(now, Offline, "cannot truncate the log below its "+logs)
	return FetchDecision{Action: Stop, Reason: r.reason}
}

// truncationOffset returns the end of the largest leader epoch that both logs may share (KIP-101, KIP-279).
// Truncating there keeps every record that the logs have in common.
func (r *Replica) truncationOffset(resp FetchResponse) int64 {
	epoch, end := r.log.EndOffsetFor(resp.DivergingEpoch)
	noCommonEpoch := epoch < 0 || resp.DivergingEpoch < 0
	switch {
	case noCommonEpoch && r.MayDiscardCommitted():
		return r.log.Start() // after an unclean election, even committed records may differ
	case noCommonEpoch:
		return min(r.hw, resp.DivergingEnd) // only records known to be committed can stay
	case epoch == resp.DivergingEpoch:
		return min(end, resp.DivergingEnd)
	}
	// This log lacks the diverging epoch. Fall back to the next lower one; the next fetch compares again.
	return end
}

// MayDiscardCommitted reports whether the leader's log overrides even committed local records (REPL8). That applies to
// a replica in neither the ISR nor the ELR, while the partition is recovering from an unclean leader election or the
// replica is being added. An added replica may have a log from before such an election, if it was removed and added
// again before it had deleted that log. So may a future replica, because the recovery does not wait for it.
func (r *Replica) MayDiscardCommitted() bool {
	a := &r.assignment
	return (a.Recovering || a.IsFuture || slices.Contains(a.Adding, r.cfg.Self)) && !r.inISROrELR()
}
