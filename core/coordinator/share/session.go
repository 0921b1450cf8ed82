package share

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// session is a member's share session with this broker. It ends with the connection of its last ShareFetch.
type session struct {
	manager   *Manager
	group     *group
	member    string
	principal string // that opened it
	conn      event.ConnID

	nextEpoch  int32             // what the member's next request must have
	partitions map[event.TP]bool // those that the member fetches from
	rotation   int               // counts fetches, so that each starts with another partition
	fetch      *request          // the latest fetch while it is in progress; no other request may acquire records
	charged    account           // counted in Manager.memory
	closed     bool
}

// findSession returns the session that req names, or nil.
func (m *Manager) findSession(req *event.ShareFetch) *session {
	if g := m.groups[req.Group]; g != nil {
		return g.sessions[req.Member]
	}
	return nil
}

// checkSession returns why req may not use the session s, or the zero Failure. s is nil if the member has none.
func (m *Manager) checkSession(s *session, req *event.ShareFetch) event.Failure {
	opening := req.Epoch == event.EpochJoin
	continuing := !opening && req.Epoch != event.EpochLeave
	switch {
	case opening && req.AcknowledgeOnly:
		return failure(event.CodeInvalidShareSessionEpoch,
			"ShareAcknowledge cannot open a share session: send ShareFetch with epoch 0 first.")
	case m.image == nil, s == nil && !opening:
		return failure(event.CodeShareSessionNotFound,
			"The member has no share session on broker %d: open one with epoch 0.", m.cfg.Node)
	case continuing && req.Epoch != s.nextEpoch:
		return failure(event.CodeInvalidShareSessionEpoch,
			"The share session expects epoch %d, not %d: open it again with epoch 0.", s.nextEpoch, req.Epoch)
	}
	return m.checkLimits(s, req)
}

// checkLimits returns why req may not extend s, or create it if it is nil, or else the zero Failure.
func (m *Manager) checkLimits(s *session, req *event.ShareFetch) event.Failure {
	share, principal := m.cfg.Pools.At(m.image), principalOf(req)
	if s != nil {
		principal = s.principal
	}
	if s == nil && !m.sessions.Admit(share, principal, 1) {
		return failure(event.CodeShareSessionLimitReached,
			"Shard %d of broker %d has %d share sessions, %d of this principal: close some consumers, or raise %s.",
			m.cfg.Worker, m.cfg.Node, m.sessions.Used(), m.sessions.Held(principal), maxSessionsConfig)
	}
	added := int64(addedBytes(s, req))
	if m.cfg.Memory > 0 && !m.memory.Admit(share, principal, added) {
		return failure(event.CodeShareSessionLimitReached,
			"Shard %d of broker %d uses %d of its %d bytes for share groups, %d for this principal, and the request "+
				"needs %d more: close some consumers, or raise %s.",
			m.cfg.Worker, m.cfg.Node, m.memory.Used(), m.cfg.Memory, m.memory.Held(principal), added, memoryMaxConfig)
	}
	return event.Failure{}
}

func principalOf(req *event.ShareFetch) string {
	if req.Identity == nil {
		return ""
	}
	return req.Identity.Principal
}

// addedBytes estimates the memory that req adds by extending s, or by creating it if it is nil.
func addedBytes(s *session, req *event.ShareFetch) int {
	bytes := 0
	if s == nil {
		bytes = sessionSize + len(req.Group) + len(req.Member)
	}
	if req.AcknowledgeOnly {
		return bytes
	}
	for i := range req.Partitions {
		if s == nil || !s.partitions[req.Partitions[i].TP] {
			bytes += itemSize + partitionSize + len(req.Group)
		}
	}
	return bytes
}

func (m *Manager) newSession(req *event.ShareFetch) *session {
	g := m.openGroup(req.Group)
	s := &session{manager: m, group: g, member: req.Member, principal: principalOf(req)}
	g.principal = s.principal
	g.sessions[s.member] = s
	m.sessions.Add(s.principal, 1)
	return s
}

// accept advances the session by a request that has passed checkSession.
func (s *session) accept(req *event.ShareFetch, conn event.ConnID) {
	opening := req.Epoch == event.EpochJoin
	if opening { // A member that reopens its session starts without partitions, but keeps its locks.
		s.partitions = map[event.TP]bool{}
	}
	moved := !req.AcknowledgeOnly && conn != s.conn
	if opening || moved {
		s.unbind()
		s.bind(conn)
	}
	s.nextEpoch = req.Epoch%math.MaxInt32 + 1 // The epoch wraps to 1, because 0 opens a session.
}

// bind makes the session end when conn closes.
func (s *session) bind(conn event.ConnID) {
	m := s.manager
	s.conn = conn
	m.byConn[conn] = append(m.byConn[conn], s)
}

func (s *session) unbind() {
	m := s.manager
	m.byConn[s.conn] = slices.DeleteFunc(m.byConn[s.conn], func(other *session) bool { return other == s })
	if len(m.byConn[s.conn]) == 0 {
		delete(m.byConn, s.conn)
	}
}

// recharge updates the memory that is counted for the session.
func (s *session) recharge() {
	s.manager.charge(&s.charged, s.principal, sessionSize+len(s.group.name)+len(s.member)+itemSize*len(s.partitions))
}

// setFetch makes r, which may be nil, the only request that may acquire records. It wakes the previous one, so that
// it responds.
func (s *session) setFetch(r *request) {
	if s.fetch != nil {
		s.manager.wake(&s.fetch.task)
	}
	s.fetch = r
}

// close ends the session and releases its records. Its requests in progress still respond.
func (s *session) close() {
	m, g := s.manager, s.group
	if g.sessions[s.member] != s {
		invariant.Violated("SG-9: the session of member %s in share group %s is closed twice", s.member, g.name)
	}
	for _, p := range g.sortedPartitions() {
		p.releaseLocksOf(s)
		for _, r := range p.requests {
			if r.session == s {
				r.discardRecords()
			}
		}
	}

	s.closed = true
	s.setFetch(nil)
	s.unbind()
	m.charge(&s.charged, "", 0)
	m.sessions.Add(s.principal, -1)
	delete(g.sessions, s.member)
	g.dropIfUnused()
}

func failure(code event.Code, format string, args ...any) event.Failure {
	return event.Failure{Code: code, Reason: fmt.Sprintf(format, args...)}
}
