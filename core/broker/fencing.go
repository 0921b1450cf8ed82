package broker

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// heartbeatTimer schedules this broker's heartbeats to the active controller.
type pulse struct {
	next event.Time // Never before the broker is registered
}

// brokerSession is the active controller's liveness state for one broker.
//
// A broker is fenced when its session times out, but a crash can be detected sooner because the kernel closes the
// process's sockets. So when a broker's connection closes, and after a controller failover, the controller sends it
// an Introduce request as a ping. If the connection is refused and no heartbeat arrives meanwhile, the broker is
// fenced immediately.
type sighted struct {
	node  event.NodeID
	at    event.Time   // last heartbeat, or when this controller took over
	here  bool         // the broker has contacted this controller
	gone  bool         // it announced its shutdown or is not listening
	conn  event.ConnID // connection of the last heartbeat
	doubt bool
	asks  uint64 // sequence number of the ping in flight; 0 for none
	since event.Time

	rival event.UUID // another incarnation that is trying to register with this ID
	came  event.Time // its first attempt
}

// maybeHeartbeat sends a heartbeat if one is due. The active controller sends none.
func (h *home) beat(out *event.Buf) {
	p := &h.pulse
	if len(h.quorum) <= 1 {
		p.next = event.Never
		return
	}
	if h.now < p.next {
		return
	}
	p.next = h.now + h.times.heartbeat
	_, leads := h.log.Leads()
	if leader := h.log.Leader().Node; !leads && leader != event.NoNode {
		h.desk.before = leader
		h.log.Ask(leader, h.heartbeat(), out)
	}
}

// newHeartbeat builds a heartbeat. The broker must be registered.
func (h *home) heartbeat() *event.BrokerHeartbeat {
	return &event.BrokerHeartbeat{Broker: h.node, Epoch: h.image.Broker(h.node).Epoch, Offset: h.image.Offset()}
}

// renewSession records a broker's heartbeat.
func (h *home) onHeartbeat(from event.ConnID, b *event.BrokerHeartbeat) *event.BrokerHeartbeatReply {
	if _, leads := h.log.Leads(); !leads {
		return &event.BrokerHeartbeatReply{Code: event.CodeNotController}
	}
	known := h.image.Broker(b.Broker)
	if known == nil || known.Epoch != b.Epoch {
		return &event.BrokerHeartbeatReply{Code: event.CodeStaleBrokerEpoch, Fenced: true}
	}
	s := h.desk.sight(b.Broker, h.now)
	s.at, s.here, s.gone, s.conn = h.now, true, b.WantStop, from
	h.desk.comeback = h.desk.comeback || !votes(h.log, known)
	return &event.BrokerHeartbeatReply{Fenced: known.Fenced, MayStop: known.Fenced}
}

// onConnClosed schedules a ping of the broker whose heartbeat connection has closed.
func (d *desk) missConnection(c event.ConnID) {
	for i := range d.seen {
		if s := &d.seen[i]; s.conn == c && s.here {
			s.doubt = true
		}
	}
}

// maybePing sends a scheduled ping unless one is in flight.
func (h *home) askWho(s *sighted, out *event.Buf) {
	if !s.doubt || s.asks != 0 {
		return
	}
	self := event.Voter{VoterID: event.VoterID{Node: h.node, Directory: h.store.Hard().Directory}, Address: h.log.Address(h.node)}
	s.doubt, s.since = false, h.now
	s.asks = h.log.Ask(s.node, &event.Introduce{Self: self, Cluster: h.cluster}, out)
}

// onPingResponse handles the result of a ping and reports whether ev was one. A lost ping is retried, because it may
// have used a connection that was already broken; only a refused connection proves that the broker is down.
func (h *home) onWho(ev *event.Event, out *event.Buf) bool {
	seq := ev.RequestID.Seq
	i := slices.IndexFunc(h.desk.seen, func(s sighted) bool { return s.asks == seq })
	if i < 0 || seq == 0 {
		return false
	}
	s := &h.desk.seen[i]
	s.asks = 0
	switch {
	case ev.Body != nil:
	case ev.Status != event.StatusNotFound:
		out.Hit("broker/who-unanswered")
		s.doubt = true
	case s.at <= s.since:
		out.Hit("broker/found-dead")
		s.gone = true
	}
	return true
}

// session returns a broker's session, creating it if needed. A new session gets the full timeout, because a new
// controller knows nothing of earlier heartbeats.
func (d *desk) sight(n event.NodeID, now event.Time) *sighted {
	i, found := slices.BinarySearchFunc(d.seen, n, func(s sighted, n event.NodeID) int { return cmp.Compare(s.node, n) })
	if !found {
		d.seen = slices.Insert(d.seen, i, sighted{node: n, at: now, doubt: true})
	}
	return &d.seen[i]
}

// confirmDuplicate reports whether the registered broker has stayed alive for a full session timeout since another
// incarnation first claimed its ID. The wait is needed because heartbeats from a killed process may still be in
// flight. Only the controller's clock is used.
func (h *home) rivals(s *sighted, other event.UUID) bool {
	if s.rival != other {
		s.rival, s.came = other, h.now
	}
	if s.node == h.node {
		s.at = h.now
	}
	return s.at >= s.came+h.times.session
}

// fencingChange fences or unfences one broker.
type fencing struct {
	node  event.NodeID
	fence bool
}

// checkSessions returns the brokers to fence because they are silent or gone, and those to unfence.
func (h *home) watch(out *event.Buf) (changes []fencing) {
	if len(h.quorum) <= 1 {
		return nil
	}
	d := &h.desk
	d.next = event.Never
	for b := range h.image.Brokers() {
		s := d.sight(b.Node, h.now)
		end := s.at + h.times.session
		if b.Node == d.before && !s.here { // the old controller was already silent for a fetch timeout
			end -= h.times.fetch
		}
		if b.Node == h.node {
			s.here, end = h.phase == serving, event.Never
		} else if !b.Fenced {
			h.askWho(s, out)
		}
		missing := h.now >= end || s.gone
		switch {
		case missing && !b.Fenced || !missing && b.Fenced && s.here:
			changes = append(changes, fencing{node: b.Node, fence: missing})
		case !missing:
			d.next = min(d.next, end)
		}
	}
	return changes
}
