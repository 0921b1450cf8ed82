package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// MinISR returns the effective min.insync.replicas. Nothing is committed while the ISR is smaller (REPL17).
func (r *Replica) MinISR() int {
	if mutant.Enabled(mutant.ReplicaNoMinimum) {
		return 1
	}
	return quorum.MinISR(int(r.assignment.Limits.MinInsyncReplicas), len(r.assignment.Replicas))
}

// EnoughReplicas reports whether the committed ISR has MinISR members. If not, acks=all is rejected before appending.
func (r *Replica) EnoughReplicas() bool { return len(r.assignment.ISR) >= r.MinISR() }

// advanceHW moves the leader's high watermark to the minimum flushed offset in the maximal ISR (committed plus
// proposed members). The committed ISR must include the leader and have MinISR members, and every member of the
// maximal ISR must have fetched with a matching log in this epoch. A follower that is about to join counts
// like a proposed member; see join_wait.go.
func (r *Replica) advanceHW() {
	if r.role != Leader || !slices.Contains(r.assignment.ISR, r.cfg.Self) || r.IsComparing() {
		return
	}
	r.members = append(r.members[:0], quorum.Member{Node: r.cfg.Self, Committed: true, Flushed: r.log.Flushed()})
	if mutant.Enabled(mutant.ReplicaLeaderUnflushed) {
		r.members[0].Flushed = r.log.End()
	}
	for i := range r.peers {
		p := &r.peers[i]
		m := quorum.Member{
			Node: p.node, Committed: slices.Contains(r.assignment.ISR, p.node),
			Proposed: r.inProposedISR(p.node) || p.join.isWaiting(), Flushed: quorum.Unknown,
		}
		if p.matched {
			m.Flushed = p.flushed
		}
		if mutant.Enabled(mutant.ReplicaLeavingUncounted) {
			if r.pendingISR.inFlight && !m.Proposed {
				continue
			}
		}
		r.members = append(r.members, m)
	}
	hw, ok := quorum.HighWatermark(r.members, r.MinISR())
	if !ok || hw <= r.hw {
		return
	}
	if hw > r.log.Flushed() || !r.EnoughReplicas() {
		invariant.Violated("R-2: high watermark advances to %d, past flushed offset %d or below min ISR",
			hw, r.log.Flushed())
	}
	r.setHW(hw)
	r.confirmByFollowers()
}

// LowWatermark returns the minimum log start offset in the maximal ISR, below which no future leader serves records.
// It returns 0 if a member's offset is unknown, or if the ISR is below MinISR and an ELR member could be elected.
func (r *Replica) LowWatermark() int64 {
	if !r.EnoughReplicas() {
		return 0
	}
	start := r.log.Start()
	for i := range r.peers {
		if mutant.Enabled(mutant.TrimUnfollowed) {
			break
		}
		if p := &r.peers[i]; slices.Contains(r.assignment.ISR, p.node) || r.inProposedISR(p.node) {
			if !p.matched {
				return 0
			}
			start = min(start, p.logStart)
		}
	}
	return start
}

// inProposedISR reports whether n is in the ISR of the pending proposal.
func (r *Replica) inProposedISR(n event.NodeID) bool {
	if mutant.Enabled(mutant.ReplicaJoiningUncounted) {
		return false
	}
	return r.pendingISR.inFlight && r.pendingISR.has(n)
}
