package broker

import (
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
)

// heartbeatTimer schedules this broker's heartbeats to the active controller.
type heartbeatTimer struct {
	next event.Time // Never before the broker is registered
}

// brokerSession is the active controller's liveness state for one broker.
//
// A broker is fenced when its session times out, but a crash can be detected sooner because the kernel closes the
// process's sockets. So when a broker's connection closes, and after a controller failover, the controller sends it
// an Introduce request as a ping. If the connection is refused and no heartbeat arrives meanwhile, the broker is
// fenced immediately.
type brokerSession struct {
	node       event.NodeID
	lastSeen   event.Time   // last heartbeat, or when this controller took over
	contacted  bool         // the broker has contacted this controller
	gone       bool         // it announced its shutdown or is not listening
	conn       event.ConnID // connection of the last heartbeat
	needsPing  bool
	pingSeq    uint64 // sequence number of the ping in flight; 0 for none
	pingSentAt event.Time

	diskFailure *event.BrokerHeartbeat // reports offline shards that the next round must record

	metadata       metadataProgress
	unreachable    []event.NodeID // from its last heartbeat
	linksCountFrom event.Time     // reports by and about the broker are ignored until then
	demotedUntil   event.Time     // it gets no leaderships back until then

	duplicate      event.UUID // another incarnation that is trying to register with this ID
	duplicateSince event.Time // its first attempt
}

// maybeHeartbeat sends a heartbeat if one is due. The active controller sends none. It reports whether a heartbeat
// interval has begun, in which case the controller may have found a broker to be stuck.
func (mm *metadataManager) maybeHeartbeat(out *event.Buf) bool {
	p := &mm.heartbeats
	if mm.standalone() {
		p.next = event.Never
		return false
	}
	if mm.now < p.next {
		return false
	}
	p.next = mm.now + mm.times.heartbeat
	mm.probeSuspects(out)
	mm.checkFreshness(out)
	_, leads := mm.log.Leads()
	if leader := mm.log.Leader().Node; !leads && leader != event.NoNode {
		mm.active.previous = leader
		heartbeat := mm.newHeartbeat()
		heartbeat.Load = mm.load.takeReport(mm.now)
		mm.log.SendRequest(leader, heartbeat, out)
	}
	return true
}

// newHeartbeat builds a heartbeat. The broker must be registered.
func (mm *metadataManager) newHeartbeat() *event.BrokerHeartbeat {
	return &event.BrokerHeartbeat{
		Broker: mm.node, Epoch: mm.image.Broker(mm.node).Epoch, Offset: mm.image.Offset(), Offline: mm.offlineStores(),
		Unreachable: mm.suspects.unreachable(),
	}
}

// renewSession records a broker's heartbeat.
func (mm *metadataManager) renewSession(from event.ConnID, b *event.BrokerHeartbeat) *event.BrokerHeartbeatReply {
	if _, leads := mm.log.Leads(); !leads {
		return &event.BrokerHeartbeatReply{Code: event.CodeNotController}
	}
	known := mm.image.Broker(b.Broker)
	if known == nil || known.Epoch != b.Epoch {
		return &event.BrokerHeartbeatReply{Code: event.CodeStaleBrokerEpoch, Fenced: true}
	}
	s := mm.active.session(b.Broker, mm.now)
	s.metadata.observe(b.Offset, mm.image.Offset(), mm.now-s.lastSeen >= mm.times.heartbeat/2)
	s.lastSeen, s.contacted, s.gone, s.conn = mm.now, true, b.WantShutdown, from
	s.unreachable = b.Unreachable
	if b.Load != nil {
		mm.report(known, b.Load)
		mm.active.trash.sizes.Record(mm.image, b.Load.Partitions)
	}
	if known.Fenced { // A ping that was postponed during the outage is obsolete now.
		s.needsPing = false
	}
	if len(b.Offline) > len(known.Offline) {
		s.diskFailure = new(*b)
	}
	mm.active.checkVoters = mm.active.checkVoters || !isVoter(mm.log, known)
	return &event.BrokerHeartbeatReply{Fenced: known.Fenced, ShouldShutdown: known.Fenced}
}

// onConnClosed schedules a ping of the broker whose heartbeat connection has closed.
func (ac *activeController) onConnClosed(c event.ConnID) {
	for i := range ac.sessions {
		if s := &ac.sessions[i]; s.conn == c && s.contacted {
			s.needsPing = true
		}
	}
}

// maybePing sends a scheduled ping unless one is in flight. A new controller also announces itself to observers.
func (mm *metadataManager) maybePing(s *brokerSession, out *event.Buf) {
	if !s.needsPing || s.pingSeq != 0 {
		return
	}
	if !s.contacted && !hasNode(mm.log.Voters(), s.node) {
		mm.log.AnnounceLeader(s.node, out)
	}
	s.needsPing, s.pingSentAt = false, mm.now
	s.pingSeq = mm.log.SendRequest(s.node, &event.Introduce{Self: mm.self(), Cluster: mm.cluster}, out)
}

// onPingResponse handles the result of a ping and reports whether ev was one. A lost ping is retried, because it may
// have used a connection that was already broken; only a refused connection proves that the broker is down.
func (mm *metadataManager) onPingResponse(ev *event.Event, out *event.Buf) bool {
	seq := ev.RequestID.Seq
	i := slices.IndexFunc(mm.active.sessions, func(s brokerSession) bool { return s.pingSeq == seq })
	if i < 0 || seq == 0 {
		return false
	}
	s := &mm.active.sessions[i]
	s.pingSeq = 0
	switch {
	case ev.Body != nil:
	case ev.Status != event.StatusNotFound:
		out.Hit("broker/introduce-failed")
		s.needsPing = true
	case s.lastSeen <= s.pingSentAt:
		out.Hit("broker/broker-unreachable")
		s.gone = true
	}
	return true
}

// session returns a broker's session, creating it if needed. A new session gets the full timeout, because a new
// controller knows nothing of earlier heartbeats.
func (ac *activeController) session(n event.NodeID, now event.Time) *brokerSession {
	i := sort.Search(len(ac.sessions), func(i int) bool { return ac.sessions[i].node >= n })
	if i == len(ac.sessions) || ac.sessions[i].node != n {
		ac.sessions = slices.Insert(ac.sessions, i, brokerSession{node: n, lastSeen: now, needsPing: true})
	}
	return &ac.sessions[i]
}

// confirmDuplicate reports whether the registered broker has stayed alive for a full session timeout since another
// incarnation first claimed its ID. The wait is needed because heartbeats from a killed process may still be in
// flight. Only the controller's clock is used.
func (mm *metadataManager) confirmDuplicate(s *brokerSession, other event.UUID) bool {
	if s.duplicate != other {
		s.duplicate, s.duplicateSince = other, mm.now
	}
	if s.node == mm.node {
		s.lastSeen = mm.now
	}
	return s.lastSeen >= s.duplicateSince+mm.times.session
}

// fencingChange fences or unfences one broker.
type fencingChange struct {
	node  event.NodeID
	fence bool
}

// checkSessions returns the brokers to fence because they are silent or gone, and those to unfence.
func (mm *metadataManager) checkSessions(out *event.Buf) (changes []fencingChange) {
	if mm.standalone() {
		return nil
	}
	d := &mm.active
	d.nextExpiry = event.Never
	for b := range mm.image.Brokers() {
		s := d.session(b.Node, mm.now)
		end := s.lastSeen + mm.times.session
		if b.Node == d.previous && !s.contacted { // the old controller was already silent for a fetch timeout
			end -= mm.times.fetch
		}
		if b.Node == mm.node {
			s.contacted, end = mm.phase == serving, event.Never
		} else if !b.Fenced {
			mm.maybePing(s, out)
		}
		missing := mm.now >= end || s.gone
		switch {
		case missing && !b.Fenced || !missing && b.Fenced && s.contacted:
			changes = append(changes, fencingChange{node: b.Node, fence: missing})
			s.linksCountFrom = mm.now + mm.times.linkGrace
		case !missing:
			d.nextExpiry = min(d.nextExpiry, end)
		}
	}
	if len(d.sessions) > mm.image.BrokerCount() { // every registered broker has a session by now
		d.sessions = slices.DeleteFunc(d.sessions, func(s brokerSession) bool { return mm.image.Broker(s.node) == nil })
	}
	return changes
}
