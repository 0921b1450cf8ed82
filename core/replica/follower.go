package replica

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Action is what a follower has to do with its log after an answer.
type Action uint8

// Actions.
const (
	Drop     Action = iota // nothing: the answer is late, from another epoch, or damaged on the way; fetch again
	Append                 // append the batches (perhaps none), then call Learn with HighWatermark
	Truncate               // cut the log to To, trimming the epoch cache even where To is the log end, then fetch again
	Reset                  // the leader no longer has what follows this log, or it was given up: drop everything and begin at To
	Stop                   // the replica went offline, Why names both logs
)

// String names an action in traces.
func (a Action) String() string {
	return [...]string{"drop", "append", "truncate", "reset", "stop"}[a]
}

// Order is the follower's decision over one answer.
type Order struct {
	Action        Action
	To            int64 // Truncate, Reset
	HighWatermark int64 // Append: the leader's, for Learn
	// Why is for people. With Reset it says that records are dropped which were known to be committed; "" where that is not so.
	Reason string
}

// NextFetch is what this follower tells its leader with the next fetch. ok is false while there is nobody to ask.
func (r *Replica) NextFetch() (f FetchState, ok bool) {
	if r.role != Follower || r.a.Leader < 0 || r.distrusted {
		return FetchState{}, false
	}
	return FetchState{Node: r.cfg.Self, BrokerEpoch: r.brokerEpoch, ReplicaState: event.ReplicaState{
		TP: r.a.TP, LeaderEpoch: r.a.LeaderEpoch, Offset: r.log.End(), LastEpoch: r.lastFetched(), LogStart: r.log.Start(),
		Flushed: r.log.Flushed(), HighWatermark: r.hw,
	}}, true
}

// lastFetched is the epoch of the last record; -1 in an empty log.
func (r *Replica) lastFetched() int32 {
	if r.log.End() == r.log.Start() {
		return -1
	}
	return r.log.LastEpoch()
}

// OnFetchAnswer decides what an answer means. batches are whole, their checksums verified. An answer is about the log as it was
// when it was asked for: one to another log, be it as long as this one, is late. It could cut off what was flushed since.
func (r *Replica) OnFetchResponse(now event.Time, ans FetchResponse, batches []record.Batch) Order {
	if r.role != Follower || r.distrusted || ans.LeaderEpoch != r.a.LeaderEpoch || !r.matchesLogEnd(ans) {
		return Order{Reason: "late"}
	}
	if r.leaderBroker < 0 {
		r.leaderBroker = ans.LeaderBrokerEpoch
	}
	restarted := r.leaderBroker != ans.LeaderBrokerEpoch
	if mutant.Enabled(mutant.VariantRestartUnseen) {
		restarted = false
	}
	if restarted {
		r.distrusted = true
		return Order{Reason: fmt.Sprintf("leader of epoch %d restarted inside it: broker epoch %d, now %d",
			r.a.LeaderEpoch, r.leaderBroker, ans.LeaderBrokerEpoch)}
	}
	if mutant.Enabled(mutant.ReplicaDivergingTells) {
		r.Learn(ans.HighWatermark)
	}
	switch {
	case ans.Code == event.CodeOffsetOutOfRange && (ans.LogStart >= r.log.End() || r.forsaken()):
		return Order{Action: Reset, To: ans.LogStart}
	case ans.Code != event.CodeNone:
		return Order{Reason: "refused"}
	case ans.Diverging:
		return r.diverge(now, ans)
	}
	next := r.log.End()
	epoch := r.log.LastEpoch()
	for _, b := range batches {
		gap := b.BaseOffset() != next
		if mutant.Enabled(mutant.ReplicaAppendsGap) {
			gap = false
		}
		if gap || b.LeaderEpoch() < epoch || b.LeaderEpoch() > r.a.LeaderEpoch {
			return Order{Reason: fmt.Sprintf("batch at %d of epoch %d does not follow the log end %d of epoch %d",
				b.BaseOffset(), b.LeaderEpoch(), next, epoch)}
		}
		next, epoch = b.NextOffset(), b.LeaderEpoch()
	}
	return Order{Action: Append, HighWatermark: ans.HighWatermark}
}

// matchesLogEnd reports whether the log still ends at the offset and epoch that the fetch was sent with. The offset
// alone is not enough: the log may have been truncated and refilled to the same length, and acting on the stale
// response could then truncate records that this follower has already acknowledged.
func (r *Replica) matchesLogEnd(ans FetchResponse) bool {
	if mutant.Enabled(mutant.ReplicaAppendsGap) {
		return true
	}
	if mutant.Enabled(mutant.ReplicaLateResponse) {
		return ans.Offset == r.log.End()
	}
	return ans.Offset == r.log.End() && ans.LastEpoch == r.lastFetched()
}

// diverge finds the offset to cut to: the end, here, of the largest epoch that both logs may share (KIP-279). Where
// this log knows the leader's epoch, the shorter of the two ends; where it does not, its own end of the next lower one,
// and the next fetch compares again. Where they share no epoch at all, only what is known to be committed can stay.
// Each cut keeps everything that the logs share.
func (r *Replica) diverge(now event.Time, ans FetchResponse) Order {
	to := r.truncationOffset(ans)
	if mutant.Enabled(mutant.ReplicaCutToWatermark) {
		to = r.hw
	}
	if mutant.Enabled(mutant.ReplicaCutByOffset) {
		to = min(r.log.End(), ans.DivergingEnd)
	}
	if mutant.Enabled(mutant.ReplicaCutTooFar) {
		to = max(r.hw, to-1)
	}
	if to >= r.hw {
		return Order{Action: Truncate, To: to}
	}
	logs := fmt.Sprintf("high watermark %d: this log is [%d, %d) with last epoch %d, the leader %d of epoch %d has epoch %d end at %d",
		r.hw, r.log.Start(), r.log.End(), r.log.LastEpoch(), r.a.Leader, r.a.LeaderEpoch, ans.DivergingEpoch, ans.DivergingEnd)
	if r.forsaken() {
		return Order{Action: Reset, To: ans.LogStart, Reason: logs}
	}
	r.fatal = true
	r.become(now, Offline, "refusing to cut the log below its "+logs)
	return Order{Action: Stop, Reason: r.reason}
}

// truncationOffset returns the end of the largest leader epoch that both logs may share (KIP-101, KIP-279).
// Truncating there keeps every record that the logs have in common.
func (r *Replica) truncationOffset(ans FetchResponse) int64 {
	epoch, end := r.log.EndOffsetFor(ans.DivergingEpoch)
	noCommonEpoch := epoch < 0 || ans.DivergingEpoch < 0
	switch {
	case noCommonEpoch && r.forsaken():
		return r.log.Start() // after an unclean election, even committed records may differ
	case noCommonEpoch:
		return min(r.hw, ans.DivergingEnd) // only records known to be committed can stay
	case epoch == ans.DivergingEpoch:
		return min(end, ans.DivergingEnd)
	}
	// This log lacks the diverging epoch. Fall back to the next lower one; the next fetch compares again.
	return end
}

// forsaken reports whether an operator has given up records that may be here, known to be committed (REPL8). Then the leader's log counts, whatever it
// lacks, and nobody counts on this one.
func (r *Replica) forsaken() bool { return r.a.Recovering && !r.counts() }

// Learn takes the leader's high watermark after the batches that came with it were appended: what this log does not
// hold yet is not known to be committed here.
func (r *Replica) Learn(leaderHW int64) {
	if r.role != Follower {
		return
	}
	if leaderHW = min(leaderHW, r.log.End()); r.forsaken() && leaderHW < r.hw {
		r.hw = max(leaderHW, r.log.Start()) // what was committed before is not, until it is again
	}
	r.setHW(max(r.hw, leaderHW))
	r.check()
}

// OnTrimmed tells the replica that the start of its log may have moved. Below it everything is committed, or was given up
// for lost: then the log goes on at the start, and so does the epoch of a leader that has appended nothing yet.
func (r *Replica) OnTrimmed() {
	start := r.log.Start()
	r.setHW(max(r.hw, start))
	if r.role == Leader && r.log.LastEpoch() < r.a.LeaderEpoch {
		r.epochStart = max(r.epochStart, start)
	}
}
