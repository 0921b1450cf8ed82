package replica

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Action is what a follower must do to its log after a fetch response.
type Action uint8

// Actions.
const (
	Drop     Action = iota // ignore the stale, failed or invalid response and fetch again
	Append                 // append the batches, if any, then call UpdateHighWatermark
	Truncate               // truncate the log and epoch cache to To, even if To is the log end; fetch again
	Reset                  // discard the whole log and restart it at To, the leader's log start offset
	Stop                   // the replica went offline; Reason describes both logs
)

// String returns the name used in traces.
func (a Action) String() string {
	return [...]string{"drop", "append", "truncate", "reset", "stop"}[a]
}

// FetchDecision is the result of OnFetchResponse.
type FetchDecision struct {
	Action        Action
	To            int64 // for Truncate and Reset
	HighWatermark int64 // for Append: the leader's high watermark
	// Reason is diagnostic text. With Reset, it is set only if committed records are being discarded.
	Reason string
}

// NextFetch returns the state to send in the next fetch. ok is false if there is no leader to fetch from, which
// includes one that has restarted within its epoch.
func (r *Replica) NextFetch() (f FetchState, ok bool) {
	if r.role == Follower {
		r.checkGrowth()
	}
	if r.role != Follower || r.assignment.Leader < 0 || r.leaderRestarted {
		return FetchState{}, false
	}
	f = FetchState{Node: r.cfg.Self, BrokerEpoch: r.brokerEpoch, ReplicaState: event.ReplicaState{
		TP: r.assignment.TP, LeaderEpoch: r.assignment.LeaderEpoch, Offset: r.log.End(),
		LastEpoch: r.lastFetchedEpoch(), LogStart: r.log.Start(),
		Flushed: r.log.Flushed(), HighWatermark: r.hw,
	}}
	f.Restarted = r.unconfirmed || r.restarted && 0 <= f.LastEpoch && f.LastEpoch < f.LeaderEpoch
	if r.cfg.DetectsRollback && 0 < f.LastEpoch && f.LastEpoch < f.LeaderEpoch {
		previous := f.LastEpoch - 1
		if r.askedEpoch >= 0 {
			previous = min(previous, r.askedEpoch)
		}
		if epoch, end := r.log.EndOffsetFor(previous); epoch >= 0 && end > 0 {
			f.PreviousEpoch, f.PreviousEnd = epoch, end
		}
	}
	unclean := r.assignment.UncleanEpoch
	if r.cfg.DetectsRollback && f.LastEpoch < 0 && 0 < f.Offset && 0 < unclean && unclean <= r.log.LastEpoch() {
		f.PreviousEpoch, f.PreviousEnd = r.log.LastEpoch(), f.Offset
	}
	return f, true
}

// MayHaveStaleState reports whether the log is empty, and the records that it has deleted may be ones that an unclean
// election has replaced. Unless the log has already matched or been reset in this epoch, the follower must then request
// a reset instead of reporting its position.
func (r *Replica) MayHaveStaleState() bool {
	return r.MayDiscardCommitted() && r.log.End() == r.log.Start() && r.log.End() > 0
}

// lastFetchedEpoch returns the epoch of the last record, or -1 if the log is empty.
func (r *Replica) lastFetchedEpoch() int32 {
	if r.log.End() == r.log.Start() {
		return -1
	}
	return r.log.LastEpoch()
}

// OnFetchResponse decides how the follower applies a fetch response. The caller must have verified that the batches
// are complete and that their checksums match.
//
// A response is used only if it is for this partition and the current leader epoch and log end, and the leader
// has not restarted within the epoch (REPL16).
func (r *Replica) OnFetchResponse(now event.Time, resp FetchResponse, batches []record.Batch) FetchDecision {
	if resp.TP != r.assignment.TP {
		return FetchDecision{Reason: fmt.Sprintf("the response is for %s, and not for %s", resp.TP, r.assignment.TP)}
	}
	if r.role == Follower {
		r.checkGrowth()
	}
	sameLeader := r.role == Follower && resp.LeaderEpoch == r.assignment.LeaderEpoch && !r.leaderRestarted
	// Any replica that knows the current epoch fences a request of an earlier one, so this may not be from the leader.
	fenced := resp.Code == event.CodeFencedLeaderEpoch
	if !sameLeader || fenced || !r.matchesLogEnd(resp) {
		return FetchDecision{Reason: "stale response"}
	}
	if r.leaderBrokerEpoch < 0 {
		r.leaderBrokerEpoch = resp.LeaderBrokerEpoch
	}
	restarted := r.leaderBrokerEpoch != resp.LeaderBrokerEpoch
	if mutant.Enabled(mutant.VariantRestartUnseen) {
		restarted = false
	}
	if restarted {
		r.leaderRestarted = true
		return FetchDecision{Reason: fmt.Sprintf(
			"leader restarted within epoch %d: its broker epoch changed from %d to %d",
			r.assignment.LeaderEpoch, r.leaderBrokerEpoch, resp.LeaderBrokerEpoch)}
	}
	if mutant.Enabled(mutant.ReplicaDivergingWatermark) {
		r.UpdateHighWatermark(resp.HighWatermark)
	}
	switch {
	case resp.Code == event.CodeOffsetOutOfRange && (resp.LogStart >= r.log.End() || r.MayDiscardCommitted()):
		return FetchDecision{Action: Reset, To: resp.LogStart}
	case resp.Code == event.CodeOffsetNotAvailable && resp.Diverging:
		r.prepareComparison(&resp)
		return FetchDecision{Reason: "the leader may be behind this replica"}
	case resp.Code != event.CodeNone:
		return FetchDecision{Reason: "error response"}
	case resp.Diverging:
		return r.decideTruncation(now, resp)
	case len(batches) == 0 && hasBatch(resp.Records):
		return FetchDecision{Reason: "the response has Records, but no batches were passed: pass them as batches"}
	}
	r.unconfirmed = r.unconfirmed && !resp.Complete
	return r.decideAppend(resp, batches)
}

func hasBatch(records [][]byte) bool {
	for range record.Batches(records) {
		return true
	}
	return false
}

// decideAppend accepts batches that continue the log without a gap, in non-decreasing epochs up to the current one.
func (r *Replica) decideAppend(resp FetchResponse, batches []record.Batch) FetchDecision {
	next := r.log.End()
	epoch := r.log.LastEpoch()
	for _, b := range batches {
		gap := b.BaseOffset() != next
		if mutant.Enabled(mutant.ReplicaAppendsGap) {
			gap = false
		}
		if gap || b.LeaderEpoch() < epoch || b.LeaderEpoch() > r.assignment.LeaderEpoch {
			return FetchDecision{Reason: fmt.Sprintf(
				"batch at %d of epoch %d does not follow the log end %d of epoch %d",
				b.BaseOffset(), b.LeaderEpoch(), next, epoch)}
		}
		next, epoch = b.NextOffset(), b.LeaderEpoch()
	}
	r.knownEnd = next
	return FetchDecision{Action: Append, HighWatermark: resp.HighWatermark}
}

// matchesLogEnd reports whether the log still ends at the offset and epoch that the fetch was sent with. The offset
// alone is not enough: the log may have been truncated and refilled to the same length, and acting on the stale
// response could then truncate records that this follower has already acknowledged.
func (r *Replica) matchesLogEnd(resp FetchResponse) bool {
	if mutant.Enabled(mutant.ReplicaAppendsGap) {
		return true
	}
	if mutant.Enabled(mutant.ReplicaLateResponse) {
		return resp.Offset == r.log.End()
	}
	return resp.Offset == r.log.End() && resp.LastEpoch == r.lastFetchedEpoch()
}

// UpdateHighWatermark adopts the leader's high watermark, capped at the local log end. Call it after appending the
// batches of the same response.
func (r *Replica) UpdateHighWatermark(leaderHW int64) {
	if r.role != Follower {
		return
	}
	r.confirmByLeader(leaderHW)
	leaderHW = min(leaderHW, r.log.End())
	if r.assignment.Recovering && r.MayDiscardCommitted() && leaderHW < r.hw {
		r.hw = max(leaderHW, r.log.Start()) // an unclean election can lower the high watermark
	}
	r.setHW(max(r.hw, leaderHW))
	r.checkInvariants()
}

// OnTrimmed must be called when the log start offset may have advanced. Records below it were committed or declared
// lost, so the high watermark moves up to it, as does the epoch start of a leader that has not appended yet.
func (r *Replica) OnTrimmed() {
	start := r.log.Start()
	r.setHW(max(r.hw, start))
	r.knownEnd = max(r.knownEnd, start)
	if r.role == Leader && r.log.LastEpoch() < r.assignment.LeaderEpoch {
		r.epochStart = max(r.epochStart, start)
	}
}
