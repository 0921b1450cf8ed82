package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A future replica follows the leader like a replica outside the ISR. It replaces its broker's current replica by the
// rules of an ISR expansion: it must have caught up, and nothing is committed without it from the proposal until the
// controller's decision.

// futureID returns the ID under which the leader tracks the future replica of broker n. It is negative.
func futureID(n event.NodeID) event.NodeID { return ^n }

func (p *peer) isFuture() bool { return p.node < 0 }

// FollowerID returns FetchState.Node for a fetch from a shard of broker n.
func (r *Replica) FollowerID(n event.NodeID, shard uint8) event.NodeID {
	if slices.Contains(r.assignment.Futures, event.FutureReplica{Node: n, Shard: shard}) {
		return futureID(n)
	}
	return n
}

// proposeSwitch makes the pending proposal one to switch to a future replica, and reports whether any is ready.
func (r *Replica) proposeSwitch(now event.Time) bool {
	for _, f := range r.assignment.Futures {
		p := r.peer(futureID(f.Node))
		ready := r.canExpandISR(now, p)
		if ready && f.Node == r.cfg.Self {
			ready = r.handOverToFuture(now, p)
		}
		if mutant.Enabled(mutant.MovedReplicaTrusted) {
			ready = p.matched
		}
		if ready {
			r.pendingISR.p.Kind = event.ProposeSwitch
			r.pendingISR.p.Future = event.ISRMember{Node: f.Node, BrokerEpoch: p.brokerEpoch}
			return true
		}
	}
	return false
}
