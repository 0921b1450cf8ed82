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
		next.MemberID = g.group.coordinator.newMemberID(cmp.Or(req.InstanceID, req.ClientID))
	}

	growth := next.size()
	if m != nil {
		growth -= m.size()
	}
	if len(g.group.id)+len(req.ProtocolType)+g.size+growth > g.runtime.LargestRecord() {
		return event.CodeUnknownServer // Kafka's code for a group that is too large to store
	}
	if !g.group.canGrow(growth) {
		return event.CodeGroupMaxSizeReached
	}

	switch {
	case needsMemberID(req):
		return g.issueMemberID(call, next.MemberID, req.SessionTimeoutMs)
	case m == nil:
		g.removePending(next.MemberID)
		g.protocolType = req.ProtocolType
		g.grew = true
		if req.InstanceID != "" {
			g.newStaticID = true
		}
		g.add(next)
		g.awaitJoin(next, call)
	case req.MemberID == "":
		g.replaceStatic(m, next, call, req.CanSkipAssignment)
	case g.missedJoinResponse(m, next.protocols):
		g.runtime.Reply(call, g.joinReply(m))
	default:
		g.update(m, next)
		g.awaitJoin(m, call)
	}
	return event.CodeNone
}

// needsMemberID reports whether req is the first join of a dynamic member that must join again with an ID (KIP-394).
func needsMemberID(req *event.JoinGroup) bool {
	return req.MemberID == "" && req.InstanceID == "" && req.RequireMemberID
}

// missedJoinResponse reports whether a JoinGroup from m only repeats the one that started this generation. The leader
// of a stable group is an exception: it rejoins with the same protocols to assign again.
func (g *classicGroup) missedJoinResponse(m *classicMember, requested protocols) bool {
	if !m.protocols.equal(requested) {
		return false
	}
	return g.state == stateCompleting || g.state == stateStable && m != g.leader
}

// admit validates req and returns the member that it updates or replaces, or nil for a new member.
func (g *classicGroup) admit(req *event.JoinGroup) (*classicMember, event.Code) {
	_, hasCommonProtocol := g.support.firstCommon(req.Protocols, len(g.members))
	typeMatches := req.ProtocolType != "" && (g.empty() || req.ProtocolType == g.protocolType)
	if !hasCommonProtocol || !typeMatches {
		return nil, event.CodeInconsistentGroupProtocol
	}

	usesPendingID := g.pending[req.MemberID] != nil && req.InstanceID == ""
	if req.MemberID != "" && !usesPendingID {
		return g.member(req.Member)
	}

	replaced := g.byInstance[req.InstanceID]
	if replaced == nil && len(g.members) >= g.cfg.maxClassicSize {
		g.removePending(req.MemberID)
		g.completeJoinIfReady()
		return nil, event.CodeGroupMaxSizeReached
	}
	return replaced, event.CodeNone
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
	g.runtime.Schedule(g.pending[id], millis(sessionMs), func() {
		g.removePending(id)
		g.completeJoinIfReady()
		g.group.dropIfUnused()
		g.group.recharge()
	})
	// The join phase now waits for this ID, so a failed write must not replace the response with an error.
	g.runtime.ReplyNow(call, &event.JoinGroupReply{Code: event.CodeMemberIDRequired, Generation: -1, MemberID: id})
	return event.CodeNone
}

// removePending forgets a member ID that was issued but not used. It does nothing for any other ID.
func (g *classicGroup) removePending(id string) {
	if expiry := g.pending[id]; expiry != nil {
		g.runtime.Cancel(expiry)
		delete(g.pending, id)
	}
}

// update copies the fields that JoinGroup sets from next to m.
func (g *classicGroup) update(m, next *classicMember) {
	g.unindex(m)
	m.MemberID = next.MemberID
	m.client = next.client
	m.protocols = next.protocols
	m.sessionMs = next.sessionMs
	m.rebalanceMs = next.rebalanceMs
	g.index(m)
}

// replaceStatic gives a restarted static member a new ID and fences the old one. A stable group keeps its assignment
// unless its protocol would change (KIP-345) or the old process was to start the next rebalance.
func (g *classicGroup) replaceStatic(m, next *classicMember, call *coordinator.Call, canSkipAssignment bool) {
	oldID := m.MemberID
	settled := g.state == stateStable && !g.awaitsRevocation(m)
	g.failCalls(m, event.CodeFencedInstanceID)
	g.update(m, next)
	g.newStaticID = true

	if !settled || g.selectProtocol() != g.protocol {
		g.awaitJoin(m, call)
		return
	}
	stored := g.store()
	if !stored {
		g.awaitJoin(m, call)
		return
	}

	g.renewSession(m)
	reply := g.joinReply(m)
	if m == g.leader {
		if canSkipAssignment {
			reply.SkipAssignment = true
		} else {
			// An older client must not learn that it leads, or it would compute an assignment.
			reply.Leader = oldID
			reply.Members = nil
		}
	}
	g.runtime.Reply(call, reply)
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
		g.beginJoinPhase()
	}
	g.completeJoinIfReady()
}

func (g *classicGroup) beginJoinPhase() {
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
		g.runtime.Schedule(&g.phase, g.rebalanceTimeout(), g.completeJoin)
	}
	g.setState(statePreparing)
}

// delayJoin extends the first join phase for as long as new members arrive, up to limit (KIP-134).
func (g *classicGroup) delayJoin(delay, limit event.Time) {
	g.grew = false
	g.runtime.Schedule(&g.phase, delay, func() {
		if left := limit - delay; g.grew && left > 0 {
			g.delayJoin(min(delay, left), left)
		} else {
			g.completeJoin()
		}
	})
}

// rebalanceTimeout returns the longest rebalance timeout among the members.
func (g *classicGroup) rebalanceTimeout() event.Time {
	var ms int32
	for _, m := range g.members {
		ms = max(ms, m.rebalanceMs)
	}
	return millis(ms)
}

// completeJoinIfReady ends the join phase early if it has no member left to wait for.
func (g *classicGroup) completeJoinIfReady() {
	allJoined := g.joined == len(g.members) && len(g.pending) == 0
	if g.state == statePreparing && !g.delaying && allJoined {
		g.completeJoin()
	}
}

// completeJoin starts the next generation. Static members that did not rejoin stay until their sessions expire.
func (g *classicGroup) completeJoin() {
	g.runtime.Cancel(&g.phase)
	g.delaying = false
	g.removeIf(func(m *classicMember) bool { return m.joinCall == nil && m.InstanceID == "" })
	g.checkWaitingCalls()
	if len(g.members) == 0 {
		g.becomeEmpty()
		return
	}
	if g.joined == 0 {
		// Only absent static members are left, so none can lead. The lower limit keeps a zero timeout from spinning.
		g.runtime.Schedule(&g.phase, max(g.rebalanceTimeout(), event.Second), g.completeJoin)
		return
	}

	if g.leader == nil || g.leader.joinCall == nil {
		first := slices.IndexFunc(g.members, func(m *classicMember) bool { return m.joinCall != nil })
		g.leader = g.members[first]
	}
	g.protocol = g.selectProtocol()
	if mutant.Enabled(mutant.GroupStaticIDUnwritten) {
		g.newStaticID = false
	}
	if g.stored && g.newStaticID {
		// Without this record, the next coordinator would fence the new ID, which is fatal to the client (G-7).
		g.store()
	}
	g.beginSyncPhase()
}

// checkWaitingCalls checks the requests that wait at the end of the join phase.
func (g *classicGroup) checkWaitingCalls() {
	joins, syncs := 0, 0
	for _, m := range g.members {
		if m.joinCall != nil {
			joins++
		}
		if m.syncCall != nil {
			syncs++
		}
	}
	if joins != g.joined || syncs > 0 {
		invariant.Violated("G-11: the join phase of group %q ends with %d JoinGroup (%d counted) and %d SyncGroup "+
			"requests waiting", g.group.id, joins, g.joined, syncs)
	}
}

// becomeEmpty starts a generation without members.
func (g *classicGroup) becomeEmpty() {
	if g.size != 0 || len(g.support) > 0 || len(g.byID) > 0 || len(g.byInstance) > 0 {
		invariant.Violated("G-14: empty classic group %q still counts %d bytes, %d protocols, %d IDs and %d instances",
			g.group.id, g.size, len(g.support), len(g.byID), len(g.byInstance))
	}
	g.generation++
	g.protocol = ""

	// Maps do not shrink, and an empty group may stay for days.
	g.members = nil
	g.byID = nil
	g.byInstance = nil
	g.support = nil

	g.setState(stateEmpty)
	g.store() // the record fits, because it is smaller than when the last member joined
}

// beginSyncPhase starts the next generation, and responds to the members that have joined. Members that do not send
// SyncGroup in time are removed.
func (g *classicGroup) beginSyncPhase() {
	g.generation++
	g.setState(stateCompleting)
	g.joined = 0
	g.unsynced = len(g.members)
	for _, m := range g.members {
		m.unsynced = true
		if m.joinCall != nil {
			g.runtime.Reply(m.joinCall, g.joinReply(m))
			m.joinCall = nil
			g.renewSession(m)
		}
	}

	g.runtime.Schedule(&g.phase, g.rebalanceTimeout(), func() {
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
			invariant.Violated("G-4: the members of group %q have no common protocol", g.group.id)
		}
		votes[name]++
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// joinReply returns the JoinGroup response for m. Only the leader gets the list of members.
func (g *classicGroup) joinReply(m *classicMember) *event.JoinGroupReply {
	reply := &event.JoinGroupReply{
		Generation: g.generation, ProtocolType: g.protocolType, Protocol: g.protocol, Leader: g.leader.MemberID,
		MemberID: m.MemberID,
	}
	if m == g.leader {
		for _, member := range g.members {
			reply.Members = append(reply.Members,
				event.ClassicMember{Member: member.Member, Metadata: member.protocols.metadata(g.protocol)})
		}
	}
	return reply
}
