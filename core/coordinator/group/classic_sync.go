package group

import (
	"cmp"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

func (g *classicGroup) sync(call *coordinator.Call, req *event.SyncGroup) event.Code {
	m, code := g.currentMember(req.Member, req.Generation)
	switch {
	case m == nil:
		return code
	case !syncMatches(req, g.protocolType, g.protocol):
		return event.CodeInconsistentGroupProtocol
	case g.state == statePreparing:
		return event.CodeRebalanceInProgress
	}

	if m.unsynced {
		m.unsynced = false
		g.unsynced--
		if g.unsynced < 0 {
			invariant.Violated("G-11: group %q counts more SyncGroup requests than members in generation %d",
				g.group.id, g.generation)
		}
		if g.unsynced == 0 {
			g.runtime.Cancel(&g.phase)
		}
	}

	g.failCalls(m, event.CodeRebalanceInProgress) // this request replaces an earlier one
	m.syncCall = call
	if g.state == stateStable {
		g.completeSync(m)
	} else if m == g.leader {
		g.assign(req.Assignments)
	}
	return event.CodeNone
}

// syncMatches reports whether req names the given protocol, or none (KIP-559).
func syncMatches(req *event.SyncGroup, protocolType, protocol string) bool {
	return cmp.Or(req.ProtocolType, protocolType) == protocolType && cmp.Or(req.Protocol, protocol) == protocol
}

// assign stores the leader's assignment and passes it to the waiting members. Omitted members get an empty one.
func (g *classicGroup) assign(assignments []event.MemberAssignment) {
	oldFootprint := g.footprint()
	previous := make([][]byte, len(g.members))
	for i, m := range g.members {
		previous[i] = m.assignment
		m.assignment = nil
	}
	for _, a := range assignments {
		if m := g.byID[a.MemberID]; m != nil {
			m.assignment = a.Assignment
			if mutant.Enabled(mutant.GroupSharesAssignment) {
				m.assignment = assignments[0].Assignment
			}
		}
	}

	g.setState(stateStable)
	stored := false
	if g.group.canGrow(g.footprint() - oldFootprint) {
		stored = g.store()
	}
	if !stored {
		// The assignment does not fit in memory or in a record, so no member may use it.
		for i, m := range g.members {
			m.assignment = previous[i]
			g.failCalls(m, event.CodeUnknownServer)
			g.renewSession(m)
		}
		g.rebalance()
		return
	}

	for _, m := range g.members {
		if m.syncCall != nil {
			g.completeSync(m)
		}
	}
}

// completeSync responds to the waiting SyncGroup of m with its assignment.
func (g *classicGroup) completeSync(m *classicMember) {
	g.runtime.Reply(m.syncCall,
		&event.SyncGroupReply{ProtocolType: g.protocolType, Protocol: g.protocol, Assignment: m.assignment})
	m.syncCall = nil
	g.renewSession(m)
}
