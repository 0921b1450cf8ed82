package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// MinISR is m: how many members the committed ISR needs so that anything may be committed (REPL17).
func (r *Replica) MinISR() int {
	if mutant.Enabled(mutant.ReplicaNoMinimum) {
		return 1
	}
	return quorum.MinISR(int(r.a.Limits.MinInsyncReplicas), len(r.a.Replicas))
}

// EnoughReplicas reports whether the committed ISR has its m members: without them acks=all is refused before the
// append.
func (r *Replica) EnoughReplicas() bool { return len(r.a.ISR) >= r.MinISR() }

// advance moves the leader's high watermark to the least flushed end over the maximal ISR, if the committed ISR is
// large enough and every member of the maximal one has shown a matching log in this epoch. A leader that is
// not in sync itself commits nothing.
func (r *Replica) advance() {
	if r.role != Leader || !slices.Contains(r.a.ISR, r.cfg.Self) {
		return
	}
	r.members = append(r.members[:0], quorum.Member{Node: r.cfg.Self, Committed: true, Flushed: r.log.Flushed()})
	if mutant.Enabled(mutant.ReplicaLeaderUnflushed) {
		r.members[0].Flushed = r.log.End()
	}
	for i := range r.peers {
		p := &r.peers[i]
		m := quorum.Member{
			Node: p.node, Committed: slices.Contains(r.a.ISR, p.node), Proposed: r.proposed(p.node), Flushed: quorum.Unknown,
		}
		if p.matched {
			m.Flushed = p.flushed
		}
		if mutant.Enabled(mutant.ReplicaLeavingUncounted) {
			if r.change.inFlight && !m.Proposed {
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
		invariant.Violated("R-2: high watermark to %d with flushed end %d", hw, r.log.Flushed())
	}
	r.setHW(hw)
}

// Begun is the offset that the log begins with at every member of the maximal in-sync set, as far as this leader knows: whoever leads next shows
// nothing from below it. While too few are in sync, somebody may lead next who is not.
func (r *Replica) Begun() int64 {
	if !r.EnoughReplicas() {
		return 0
	}
	start := r.log.Start()
	for i := range r.peers {
		if mutant.Enabled(mutant.TrimUnfollowed) {
			break
		}
		if p := &r.peers[i]; slices.Contains(r.a.ISR, p.node) || r.proposed(p.node) {
			if !p.matched {
				return 0
			}
			start = min(start, p.start)
		}
	}
	return start
}

// proposed reports whether n is in the ISR that is proposed and not answered.
func (r *Replica) proposed(n event.NodeID) bool {
	if mutant.Enabled(mutant.ReplicaJoiningUncounted) {
		return false
	}
	return r.change.inFlight && r.change.has(n)
}
