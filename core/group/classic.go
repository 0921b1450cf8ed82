package group

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
)

// Group states, with the names that clients expect.
const (
	stateEmpty      = "Empty"
	statePreparing  = "PreparingRebalance"
	stateCompleting = "CompletingRebalance"
	stateStable     = "Stable"
	stateDead       = "Dead"
)

// classicGroup is the membership of a group that uses JoinGroup and SyncGroup, or that only stores offsets.
type classicGroup struct {
	*group
	state          string
	stateChangedAt int64 // Unix milliseconds; -1 if unknown
	generation     int32
	protocolType   string // empty until a member joins
	protocol       string
	leader         *classicMember // nil if the leader has left
	stored         bool           // the log has a record for the group
	newStaticID    bool           // a static member has a member ID that the record lacks

	members    []*classicMember // in join order
	byID       map[string]*classicMember
	byInstance map[string]*classicMember
	pending    map[string]*coordinator.Timer // member IDs that were issued but not used yet (KIP-394)
	support    protocolSupport
	size       int // sum of the members' sizes
	joined     int // members with a waiting JoinGroup
	unsynced   int // members that have not sent SyncGroup in this generation

	phase    coordinator.Timer // ends the initial delay, the join phase or the sync phase
	delaying bool              // in the initial delay
	grew     bool              // a member was added during the current part of the initial delay
}

type classicMember struct {
	event.Member
	client                 event.Client
	sessionMs, rebalanceMs int32
	protocols              protocols
	assignment             []byte
	joinCall, syncCall     *coordinator.Call // waiting requests, or nil
	unsynced               bool
	session                coordinator.Timer
}

// size returns an upper bound on the member's part of the group record, without its assignment.
func (m *classicMember) size() int {
	return len(m.MemberID) + len(m.InstanceID) + len(m.client.ClientID) + len(m.client.ClientHost) +
		m.protocols.size() + fixedFields
}

func newClassicGroup(g *group) *classicGroup {
	return &classicGroup{group: g, state: stateEmpty, stateChangedAt: -1}
}

func (g *classicGroup) empty() bool { return g.state == stateEmpty }

func (g *classicGroup) unused() bool { return g.empty() && !g.stored && len(g.pending) == 0 }

func (g *classicGroup) listing() event.ListedGroup {
	return event.ListedGroup{ID: g.id, ProtocolType: g.protocolType, State: g.state, Type: "classic"}
}

func (g *classicGroup) setState(state string) { g.state, g.stateChangedAt = state, g.rt.Wall() }

// store writes the group's record. It returns false if the record is too large.
func (g *classicGroup) store() bool {
	key, value := groupKey(keyClassicGroup, g.id), g.encode()
	if len(key)+len(value) > g.rt.MaxRecord() {
		return false
	}
	g.rt.Write(key, value)
	g.stored, g.newStaticID = true, false
	g.recharge()
	return true
}

func (g *classicGroup) resume() {
	for _, m := range g.members {
		g.renewSession(m)
	}
	if !g.empty() && g.leader == nil { // stored during a rebalance
		g.rebalance()
	}
}

func (g *classicGroup) erase() {
	g.rt.Cancel(&g.phase)
	for _, id := range slices.Sorted(maps.Keys(g.pending)) {
		g.removePending(id)
	}
	for _, m := range g.members {
		g.rt.Cancel(&m.session)
		g.failCalls(m, event.CodeRebalanceInProgress)
	}
	if g.stored {
		g.rt.Write(groupKey(keyClassicGroup, g.id), nil)
	}
}

func (g *classicGroup) add(m *classicMember) {
	g.members = append(g.members, m)
	g.index(m)
}

// index adds m to the lookup tables and totals. unindex must precede any change to its IDs or protocols.
func (g *classicGroup) index(m *classicMember) {
	if g.byID == nil {
		g.byID, g.byInstance = map[string]*classicMember{}, map[string]*classicMember{}
	}
	g.byID[m.MemberID] = m
	if m.InstanceID != "" {
		g.byInstance[m.InstanceID] = m
	}
	g.support.add(m.protocols, 1)
	g.size += m.size()
}

func (g *classicGroup) unindex(m *classicMember) {
	delete(g.byID, m.MemberID)
	delete(g.byInstance, m.InstanceID)
	g.support.add(m.protocols, -1)
	g.size -= m.size()
}

// removeIf removes the matching members. The caller then advances the rebalance.
func (g *classicGroup) removeIf(match func(*classicMember) bool) {
	g.members = slices.DeleteFunc(g.members, func(m *classicMember) bool {
		if !match(m) {
			return false
		}
		g.failCalls(m, event.CodeUnknownMemberID)
		g.rt.Cancel(&m.session)
		g.unindex(m)
		if g.leader == m {
			g.leader = nil
		}
		return true
	})
}

// failCalls fails the waiting requests of m.
func (g *classicGroup) failCalls(m *classicMember, code event.Code) {
	if m.joinCall != nil {
		g.joined--
	}
	g.fail(m.joinCall, code)
	g.fail(m.syncCall, code)
	m.joinCall, m.syncCall = nil, nil
}

// renewSession restarts the session timeout. A member cannot heartbeat while it waits for a response, so it does not
// expire then; the response renews the session.
func (g *classicGroup) renewSession(m *classicMember) {
	g.rt.Schedule(&m.session, millis(m.sessionMs), func() {
		if m.joinCall == nil && m.syncCall == nil {
			g.removeIf(func(x *classicMember) bool { return x == m })
			g.rebalance()
		}
	})
}

// member looks up a member. A static member that another process has replaced is fenced.
func (g *classicGroup) member(id event.Member) (*classicMember, event.Code) {
	m := g.byID[id.MemberID]
	if id.InstanceID != "" {
		m = g.byInstance[id.InstanceID]
	}
	switch {
	case m == nil:
		return nil, event.CodeUnknownMemberID
	case m.MemberID != id.MemberID:
		g.confirmLeader() // G-10
		return nil, event.CodeFencedInstanceID
	}
	return m, event.CodeNone
}

// currentMember is like member, but also checks the generation.
func (g *classicGroup) currentMember(id event.Member, generation int32) (*classicMember, event.Code) {
	m, code := g.member(id)
	if m != nil && generation != g.generation {
		return nil, event.CodeIllegalGeneration
	}
	return m, code
}

func (g *classicGroup) heartbeat(req *event.Heartbeat) event.Code {
	m, code := g.currentMember(req.Member, req.Generation)
	if m == nil {
		return code
	}
	g.renewSession(m)
	if g.state == statePreparing {
		return event.CodeRebalanceInProgress
	}
	return event.CodeNone
}

func (g *classicGroup) leave(members []event.Member) []event.Code {
	codes, leaving := make([]event.Code, len(members)), map[*classicMember]bool{}
	for i, id := range members {
		if g.removePending(id.MemberID) {
			continue
		}
		if m := g.byInstance[id.InstanceID]; m != nil && id.MemberID == "" {
			id = m.Member
		}
		var m *classicMember
		m, codes[i] = g.member(id)
		if m != nil {
			leaving[m] = true
		}
	}
	if len(leaving) > 0 {
		g.removeIf(func(m *classicMember) bool { return leaving[m] })
		g.rebalance()
	}
	g.completeJoinIfReady()
	return codes
}

func (g *classicGroup) checkCommit(req *event.OffsetCommit, transactional bool) event.Code {
	if req.Generation < 0 && g.empty() {
		return event.CodeNone
	}
	m, code := g.currentMember(req.Member, req.Generation)
	if m == nil {
		return code
	}
	if transactional { // sent by a producer, which neither rejoins nor shows that the consumer is alive
		return event.CodeNone
	}
	if g.state == stateCompleting {
		return event.CodeRebalanceInProgress
	}
	g.renewSession(m)
	return event.CodeNone
}

func (g *classicGroup) subscriptions() (topics map[string]bool, known bool) {
	if g.empty() || g.protocolType != consumerProtocolType {
		return nil, g.empty()
	}
	topics = map[string]bool{}
	for _, m := range g.members {
		d := newDecoder(m.protocols.metadata(g.protocol))
		_, names := subscribedTopics(d)
		if d.Err() != nil {
			return nil, false
		}
		for _, name := range names {
			topics[name] = true
		}
	}
	return topics, true
}
