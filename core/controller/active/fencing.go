package active

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// A broker is fenced when its session times out, but a crash can be detected sooner because the kernel closes the
// process's sockets. So when a broker's connection closes, and after a controller failover, the controller pings it. If
// the connection is refused and no heartbeat arrives meanwhile, the broker is fenced immediately.

// fencingChange fences or unfences one broker.
type fencingChange struct {
	node  event.NodeID
	fence bool
}

// checkSessions returns the brokers to fence because they are silent or gone, and those to unfence.
func (c *Controller) checkSessions(out *event.Buf) (changes []fencingChange) {
	if c.isStandalone() {
		return nil
	}
	e, im := &c.epoch, c.in.Image
	e.nextExpiry = event.Never
	for b := range im.Brokers() {
		s := c.session(b.Node)
		if b.Node == c.node {
			s.contacted = c.in.Local.Serving
		} else if !b.Fenced {
			c.maybePing(s, out)
		}
		expiry := c.expiryOf(s)
		missing := c.in.Now >= expiry || s.gone
		switch {
		case missing && !b.Fenced, !missing && b.Fenced && s.contacted:
			changes = append(changes, fencingChange{node: b.Node, fence: missing})
			s.linksCountFrom = c.in.Now + linkGrace
		case !missing:
			e.nextExpiry = min(e.nextExpiry, expiry)
		}
	}
	if len(e.sessions) > im.BrokerCount() { // Every registered broker has a session by now.
		e.sessions = slices.DeleteFunc(e.sessions, func(s session) bool { return im.Broker(s.node) == nil })
	}
	return changes
}

// expiryOf returns when s times out unless it is renewed.
func (c *Controller) expiryOf(s *session) event.Time {
	switch {
	case s.node == c.node:
		return event.Never
	case s.node == c.previous && !s.contacted: // The old controller was already silent for a fetch timeout.
		return s.lastSeen + max(c.cfg.SessionTimeout-c.cfg.FetchTimeout, c.cfg.HeartbeatInterval)
	}
	return s.lastSeen + c.cfg.SessionTimeout
}

// decideFencing fences or unfences the next broker that checkSessions has found, and reports whether there was one.
func (c *Controller) decideFencing(out *event.Buf) bool {
	r := &c.epoch.round
	if len(r.fencings) == 0 {
		return false
	}
	change := r.fencings[0]
	r.fencings = r.fencings[1:]
	c.decideByScan(func(im *metadata.Image, _ *event.Buf) []metadata.Record {
		return c.decider.Fence(im, change.node, change.fence)
	}, out)
	return true
}

// NoteLeader records that the local broker follows the active controller n. If the local broker takes over, it fences n
// sooner than other silent brokers.
func (c *Controller) NoteLeader(n event.NodeID) { c.previous = n }

// OnConnClosed schedules a ping of the broker whose last heartbeat came on conn, if there is one.
func (c *Controller) OnConnClosed(conn event.ConnID) {
	for i := range c.epoch.sessions {
		if s := &c.epoch.sessions[i]; s.conn == conn && s.contacted {
			s.connected = false
			s.needsPing = true
		}
	}
}

// maybePing sends a scheduled ping unless one is in flight. A new controller also announces itself to observers.
func (c *Controller) maybePing(s *session, out *event.Buf) {
	if !s.needsPing || s.pingSeq != 0 {
		return
	}
	isObserver := !slices.ContainsFunc(c.quorum.Voters(), func(v event.Voter) bool { return v.Node == s.node })
	s.needsPing = false
	s.pingSentAt = c.in.Now
	s.pingSeq = c.owner.Ping(s.node, isObserver && !s.contacted, out)
}

// OnPingResponse handles a KindResponse event, and reports whether it was the result of a ping. A lost ping is retried,
// because it may have used a connection that was already broken; only a refused connection proves that the broker is
// down.
func (c *Controller) OnPingResponse(ev *event.Event, out *event.Buf) bool {
	seq := ev.RequestID.Seq
	i := slices.IndexFunc(c.epoch.sessions, func(s session) bool { return s.pingSeq == seq })
	if i < 0 || seq == 0 {
		return false
	}
	s := &c.epoch.sessions[i]
	s.pingSeq = 0
	reply, responded := ev.Body.(*event.Introduced)
	switch {
	case responded:
		s.responder = reply.Incarnation
	case ev.Status != event.StatusNotFound:
		out.Hit("broker/introduce-failed")
		s.needsPing = true
	case s.lastSeen <= s.pingSentAt:
		out.Hit("broker/broker-unreachable")
		s.gone = true
	}
	return true
}
