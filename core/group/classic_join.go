package group

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// maxPending limits the unused member IDs of a group.
const maxPending = 10_000

func (g *classicGroup) join(call *coordinator.Call, req *event.JoinGroup) event.Code {
	m, code := g.admit(req)
	if code != event.CodeNone {
		return code
	}
	next := &classicMember{
		Member: req.Member, client: req.Client, protocols: req.Protocols,
		sessionMs: req.SessionTimeoutMs, rebalanceMs: req.RebalanceTimeoutMs,
	}
	if req.MemberID == "" {
		next.MemberID = g.newMemberID(cmp.Or(req.InstanceID, req.ClientID))
	}
	growth := next.size()
	if m != nil {
		growth -= m.size()
	}
	switch {
	case len(g.id)+len(req.ProtocolType)+g.size+growth > g.rt.MaxRecord():
		return event.CodeUnknownServer // Kafka's code for a group that is too large to store
	case !g.rt.CanGrow(growth):
		return event.CodeGroupMaxSizeReached
	case req.Member == event.Member{} && req.RequireMemberID:
		return g.issueMemberID(call, next.MemberID, req.SessionTimeoutMs)
	case m == nil:
		g.removePending(next.MemberID)
		g.protocolType, g.grew = req.ProtocolType, true
		g.newStaticID = g.newStaticID || req.InstanceID != ""
		g.add(next)
		g.awaitJoin(next, call)
	case req.MemberID == "":
		g.replaceStatic(m, next, call, req.CanSkipAssignment)
	case m.protocols.equal(next.protocols) && (g.state == stateCompleting || g.state == stateStable && m != g.leader):
		g.rt.Reply(call, g.joinReply(m)) // the member missed the response
	default:
		g.update(m, next)
		g.awaitJoin(m, call)
	}
	return event.CodeNone
}

// admit validates req and returns the member that it updates or replaces, or nil for a new member.
func (g *classicGroup) admit(req *event.JoinGroup) (*classicMember, event.Code) {
	_, common := g.support.firstCommon(req.Protocols, len(g.members))
	switch {
	case !common || req.ProtocolType == "" || !g.empty() && req.ProtocolType != g.protocolType:
		return nil, event.CodeInconsistentGroupProtocol
	case req.MemberID != "" && (g.pending[req.MemberID] == nil || req.InstanceID != ""):
		return g.member(req.Member)
	case g.byInstance[req.InstanceID] == nil && len(g.members) >= g.cfg.maxClassicSize:
		g.removePending(req.MemberID)
		g.completeJoinIfReady()
		return nil, event.CodeGroupMaxSizeReached
	}
	return g.byInstance[req.InstanceID], event.CodeNone
}

// issueMemberID makes the client join again with an ID, so that its retries do not each add a member (KIP-394).
func (g *classicGroup) issueMemberID(call *coordinator.Call, id string, sessionMs int32) event.Code {
	if len(g.pending) >= maxPending {
		return event.CodeGroupMaxSizeReached
	}
	if g.pending == nil {
		g.pending = map[string]*coordinator.Timer{}
	}
	g.pending[id] = &coordinator.Timer{}
	g.rt.Schedule(g.pending[id], millis(sessionMs), func() {
		g.removePending(id)
		g.completeJoinIfReady()
		g.dropIfUnused()
		g.recharge()
	})
	g.rt.Reply(call, &event.JoinGroupReply{Code: event.CodeMemberIDRequired, Generation: -1, MemberID: id})
	return event.CodeNone
}

// removePending reports whether id was pending.
func (g *classicGroup) removePending(id string) bool {
	t := g.pending[id]
	if t != nil {
		g.rt.Cancel(t)
		delete(g.pending, id)
	}
	return t != nil
}

// update copies the fields that JoinGroup sets from next to m.
func (g *classicGroup) update(m, next *classicMember) {
	g.unindex(m)
	m.MemberID, m.client, m.protocols = next.MemberID, next.client, next.protocols
	m.sessionMs, m.rebalanceMs = next.sessionMs, next.rebalanceMs
	g.index(m)
}

// replaceStatic gives a restarted static member a new ID and fences the old one. A stable group keeps its assignment
// unless its protocol would change (KIP-345) or the old process was to start the next rebalance.
func (g *classicGroup) replaceStatic(m, next *classicMember, call *coordinator.Call, canSkipAssignment bool) {
	oldID, settled := m.MemberID, g.state == stateStable && !g.awaitsRevocation(m)
	g.failCalls(m, event.CodeFencedInstanceID)
	g.update(m, next)
	g.newStaticID = true
	if !settled || g.selectProtocol() != g.protocol || !g.store() {
		g.awaitJoin(m, call)
		return
	}
	g.renewSession(m)
	reply := g.joinReply(m)
	if m == g.leader && canSkipAssignment {
		reply.SkipAssignment = true
	} else if m == g.leader { // an older client must not learn that it leads, or it would assign
		reply.Leader, reply.Members = oldID, nil
	}
	g.rt.Reply(call, reply)
}

// awaitJoin holds call until the join phase ends.
func (g *classicGroup) awaitJoin(m *classicMember, call *coordinator.Call) {
	g.failCalls(m, event.CodeRebalanceInProgress)
	m.joinCall = call
	g.joined++
	g.rebalance()
}

// rebalance starts the join phase if necessary, and ends it if all members have joined.
func (g *classicGroup) rebalance() {
	if g.state != statePreparing {
		for _, m := range g.members {
			if m.syncCall != nil {
				g.failCalls(m, event.CodeRebalanceInProgress)
				g.renewSession(m)
			}
		}
		g.delaying = g.empty() && g.cfg.initialDelay > 0
		if g.delaying {
			g.delayJoin(g.cfg.initialDelay, g.rebalanceTimeout())
		} else {
			g.rt.Schedule(&g.phase, g.rebalanceTimeout(), g.completeJoin)
		}
		g.setState(statePreparing)
	}
	g.completeJoinIfReady()
}

// delayJoin extends the first join phase for as long as new members arrive, up to limit (KIP-134).
func (g *classicGroup) delayJoin(delay, limit event.Time) {
	g.grew = false
	g.rt.Schedule(&g.phase, delay, func() {
		if left := limit - delay; g.grew && left > 0 {
			g.delayJoin(min(delay, left), left)
		} else {
			g.completeJoin()
		}
	})
}

func (g *classicGroup) rebalanceTimeout() event.Time {
	var ms int32
	for _, m := range g.members {
		ms = max(ms, m.rebalanceMs)
	}
	return millis(ms)
}

func (g *classicGroup) completeJoinIfReady() {
	if g.state == statePreparing && !g.delaying && g.joined == len(g.members) && len(g.pending) == 0 {
		g.completeJoin()
	}
}

// completeJoin starts the next generation. Static members that did not rejoin stay until their sessions expire.
func (g *classicGroup) completeJoin() {
	g.rt.Cancel(&g.phase)
	g.delaying = false
	g.removeIf(func(m *classicMember) bool { return m.joinCall == nil && m.InstanceID == "" })
	if len(g.members) == 0 {
		g.generation, g.protocol = g.generation+1, ""
		g.members, g.byID, g.byInstance, g.support = nil, nil, nil, nil
		g.setState(stateEmpty)
		g.store() // smaller than the group was when its last member joined
		return
	}
	if g.joined == 0 { // no member can lead; the lower limit keeps a zero timeout from spinning
		g.rt.Schedule(&g.phase, max(g.rebalanceTimeout(), event.Second), g.completeJoin)
		return
	}
	if g.leader == nil || g.leader.joinCall == nil {
		g.leader = g.members[slices.IndexFunc(g.members, func(m *classicMember) bool { return m.joinCall != nil })]
	}
	g.protocol = g.selectProtocol()
	if mutant.Enabled(mutant.GroupStaticIDUnwritten) {
		g.newStaticID = false
	}
	if g.stored && g.newStaticID {
		g.store() // or the next coordinator would fence the new ID, which is fatal to the client (G-7)
	}
	g.generation++
	g.setState(stateCompleting)
	g.joined, g.unsynced = 0, len(g.members)
	for _, m := range g.members {
		m.unsynced = true
		if m.joinCall != nil {
			g.rt.Reply(m.joinCall, g.joinReply(m))
			m.joinCall = nil
			g.renewSession(m)
		}
	}
	g.rt.Schedule(&g.phase, g.rebalanceTimeout(), func() {
		g.removeIf(func(m *classicMember) bool { return m.unsynced })
		g.rebalance()
	})
}

// selectProtocol returns the common protocol that most members prefer.
func (g *classicGroup) selectProtocol() (best string) {
	votes := map[string]int{}
	for _, m := range g.members {
		name, ok := g.support.firstCommon(m.protocols, len(g.members))
		if !ok {
			invariant.Violated("G-4: the members of group %q have no common protocol", g.id)
		}
		votes[name]++
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

func (g *classicGroup) joinReply(m *classicMember) *event.JoinGroupReply {
	reply := &event.JoinGroupReply{
		Generation: g.generation, ProtocolType: g.protocolType, Protocol: g.protocol, Leader: g.leader.MemberID,
		MemberID: m.MemberID,
	}
	if m == g.leader {
		for _, x := range g.members {
			reply.Members = append(reply.Members,
				event.ClassicMember{Member: x.Member, Metadata: x.protocols.metadata(g.protocol)})
		}
	}
	return reply
}
