package group

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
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
	group   *group
	runtime *coordinator.Partition
	cfg     *Config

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
	unsynced               bool              // has not sent SyncGroup in this generation
	session                coordinator.Timer
}

// size returns an upper bound on the member's part of the group record, without its assignment.
func (m *classicMember) size() int {
	return len(m.MemberID) + len(m.InstanceID) + len(m.client.ClientID) + len(m.client.ClientHost) +
		m.protocols.size() + fixedFields
}

func newClassicGroup(g *group) *classicGroup {
	return &classicGroup{group: g, runtime: g.runtime, cfg: g.coordinator.cfg, state: stateEmpty, stateChangedAt: -1}
}

func (g *classicGroup) empty() bool { return g.state == stateEmpty }

// unused reports whether nothing would be lost by forgetting the membership.
func (g *classicGroup) unused() bool { return g.empty() && !g.stored && len(g.pending) == 0 }

func (g *classicGroup) listing() event.ListedGroup {
	return event.ListedGroup{ID: g.group.id, ProtocolType: g.protocolType, State: g.state, Type: "classic"}
}

func (g *classicGroup) setState(next string) {
	if !canChangeState(g.state, next) {
		invariant.Violated("G-11: classic group %q changes from %s to %s", g.group.id, g.state, next)
	}
	g.state = next
	g.stateChangedAt = g.runtime.Date()
}

// canChangeState reports whether the state diagram of a classic group has a transition.
func canChangeState(from, to string) bool {
	switch to {
	case statePreparing:
		return from != statePreparing
	case stateCompleting:
		return from == statePreparing || from == stateEmpty // a converted KIP-848 group starts here
	case stateStable:
		return from == stateCompleting
	}
	return to == stateEmpty && from == statePreparing
}

// store writes the group's record. It returns false if the record is too large.
func (g *classicGroup) store() bool {
	g.group.checkCurrent(g)
	key := groupKey(keyClassicGroup, g.group.id)
	value := g.encode()
	if len(key)+len(value) > g.runtime.LargestRecord() {
		return false
	}

	g.group.write(key, value)
	g.stored = true
	g.newStaticID = false
	g.group.recharge()
	return true
}

func (g *classicGroup) resume() {
	for _, m := range g.members {
		g.renewSession(m)
	}
	if !g.empty() && g.leader == nil { // the record was stored during a rebalance
		g.rebalance()
	}
}

func (g *classicGroup) erase() {
	g.runtime.Cancel(&g.phase)
	for _, id := range slices.Sorted(maps.Keys(g.pending)) {
		g.removePending(id)
	}
	for _, m := range g.members {
		g.runtime.Cancel(&m.session)
		g.failCalls(m, event.CodeRebalanceInProgress)
	}
	if g.stored {
		g.runtime.Write(groupKey(keyClassicGroup, g.group.id), nil)
	}
}

func (g *classicGroup) add(m *classicMember) {
	g.members = append(g.members, m)
	g.index(m)
}

// index adds m to the lookup tables and totals. unindex must precede any change to its IDs or protocols.
func (g *classicGroup) index(m *classicMember) {
	if g.byID == nil {
		g.byID = map[string]*classicMember{}
		g.byInstance = map[string]*classicMember{}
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
		g.runtime.Cancel(&m.session)
		g.unindex(m)
		if g.leader == m {
			g.leader = nil
		}
		return true
	})
}

// failCalls responds to the waiting JoinGroup and SyncGroup requests of m with code.
func (g *classicGroup) failCalls(m *classicMember, code event.Code) {
	if m.joinCall != nil {
		g.joined--
	}
	g.group.coordinator.fail(m.joinCall, code)
	if mutant.Enabled(mutant.GroupAbandonsSync) {
		m.syncCall = nil
	}
	g.group.coordinator.fail(m.syncCall, code)
	m.joinCall = nil
	m.syncCall = nil
}

// renewSession restarts the session timeout. A member cannot heartbeat while it waits for a response, so it does not
// expire then; the response renews the session.
func (g *classicGroup) renewSession(m *classicMember) {
	g.runtime.Schedule(&m.session, millis(m.sessionMs), func() {
		if m.joinCall != nil || m.syncCall != nil {
			return
		}
		g.removeIf(func(other *classicMember) bool { return other == m })
		g.rebalance()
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
		g.group.coordinator.runtime.ConfirmLeader() // G-10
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
	codes := make([]event.Code, len(members))
	leaving := map[*classicMember]bool{}
	for i, id := range members {
		if g.pending[id.MemberID] != nil {
			g.removePending(id.MemberID)
			continue
		}
		// An administrator may remove a static member by its instance ID alone.
		if static := g.byInstance[id.InstanceID]; static != nil && id.MemberID == "" {
			id = static.Member
		}
		m, code := g.member(id)
		codes[i] = code
		if m != nil {
			leaving[m] = true
		}
	}

	if len(leaving) > 0 {
		g.removeIf(func(m *classicMember) bool { return leaving[m] })
		g.rebalance()
	}
	g.completeJoinIfReady() // the join phase may have been waiting for a pending member
	return codes
}

func (g *classicGroup) checkCommit(req *event.OffsetCommit, transactional bool) event.Code {
	if req.Generation < 0 && g.empty() {
		return event.CodeNone // the client uses the group only to store offsets
	}
	m, code := g.currentMember(req.Member, req.Generation)
	if m == nil {
		return code
	}

	// A transactional commit comes from a producer, which neither rejoins nor shows that the consumer is alive.
	if transactional {
		return event.CodeNone
	}
	if g.state == stateCompleting {
		return event.CodeRebalanceInProgress
	}
	g.renewSession(m)
	return event.CodeNone
}

func (g *classicGroup) subscriptions() (topics map[string]bool, known bool) {
	if g.empty() {
		return nil, true
	}
	if g.protocolType != consumerProtocolType {
		return nil, false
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
