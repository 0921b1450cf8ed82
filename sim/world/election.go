package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// electionDeadline is how long the quorum may lack a leader once all voters are up and connected. It allows one
// second to detect a silent leader, plus a few split votes of a second or two each.
const electionDeadline = 15 * event.Second

// checkElection fails the run if a healthy quorum elects no leader in time (quorum-election).
func (w *World) checkElection() {
	if len(w.nodes) == 1 || w.leaderSeen {
		return
	}
	if w.healthySince == 0 {
		if !w.allNodes((*node).healthy) {
			return
		}
		w.healthySince = w.now
	}
	for _, n := range w.nodes {
		if _, leads := w.Leads(n.id); leads {
			w.leaderSeen = true
			return
		}
	}
	if w.now > w.healthySince+electionDeadline {
		w.Failf(property.QuorumElection,
			"the metadata quorum has no leader, expected one within %d s of all voters being up and connected",
			electionDeadline/event.Second)
	}
}

// healthy reports whether the node is running and no fault keeps it from taking part in the quorum.
func (n *node) healthy() bool {
	if !n.up || n.halted != 0 || n.readOnly || n.swapped != nil || n.w.now < n.pausedUntil {
		return false
	}
	return len(n.workers) > 0 && n.w.now >= n.workers[0].pausedUntil && n.clock.until == 0
}
