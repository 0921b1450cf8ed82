package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// electionDeadline is how long the quorum may lack a leader once all voters are up and connected. It allows one
// second to detect a silent leader, plus a few split votes of a second or two each.
const electionDeadline = 15 * event.Second

// CheckElection fails the cluster if a healthy quorum elects no leader in time (quorum-election).
func (cl *Cluster) CheckElection() {
	if len(cl.nodes) == 1 || cl.leaderSeen {
		return
	}
	if cl.healthySince == 0 {
		if !cl.allNodes((*node).healthy) {
			return
		}
		cl.healthySince = cl.now
	}
	for _, n := range cl.nodes {
		if _, leads := cl.Leads(n.id); leads {
			cl.Count(property.QuorumElection)
			cl.leaderSeen = true
			return
		}
	}
	if cl.now > cl.healthySince+electionDeadline {
		cl.Failf(property.QuorumElection,
			"the metadata quorum has no leader, expected one within %d s of all voters being up and connected",
			electionDeadline/event.Second)
	}
}

// healthy reports whether the node is running and no fault keeps it from taking part in the quorum.
func (n *node) healthy() bool {
	if !n.up || n.halted != 0 || n.readOnly || n.swapped != nil || n.cl.now < n.pausedUntil {
		return false
	}
	return len(n.workers) > 0 && n.cl.now >= n.workers[0].pausedUntil && n.clock.until == 0
}
