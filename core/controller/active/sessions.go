package active

import (
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
)

// session is what the active controller knows of one broker beyond the image.
type session struct {
	node      event.NodeID
	lastSeen  event.Time   // the time of the last heartbeat, or when this controller took over
	contacted bool         // The broker has contacted this controller.
	gone      bool         // The broker has announced its exit or is not listening.
	conn      event.ConnID // the connection of the last heartbeat
	connected bool         // That connection is open.
	// commitsOnly is set while the broker says that it has received no write with acks=1.
	commitsOnly bool

	needsPing  bool
	pingSeq    uint64 // the sequence number of the ping in flight; 0 for none
	pingSentAt event.Time
	responder  event.UUID // the incarnation that has responded to the last ping, or zero

	diskFailure *event.BrokerHeartbeat // a report of offline shards that the next round must record

	metadata       metadataProgress
	unreachable    []event.NodeID // from the last heartbeat
	linksCountFrom event.Time     // Link reports by and about the broker are ignored until then.
	demotedUntil   event.Time     // The broker gets no leaderships back until then.

	diskFull bool // from the last load report

	claims []claim // the other processes that have tried to register with this ID, the most recent last
}

// session returns a broker's session, creating it if needed. A new session gets the full timeout, because a new
// controller knows nothing of earlier heartbeats. The result is valid until another session is created or removed.
func (c *Controller) session(n event.NodeID) *session {
	e := &c.epoch
	i := sort.Search(len(e.sessions), func(i int) bool { return e.sessions[i].node >= n })
	if i == len(e.sessions) || e.sessions[i].node != n {
		e.sessions = slices.Insert(e.sessions, i, session{node: n, lastSeen: c.in.Now, needsPing: true})
	}
	return &e.sessions[i]
}

// OnHeartbeat renews the session of the broker that has sent h on conn, and returns the response (KIP-631). It retains
// the contents of h. WantShutdown from an active broker starts its controlled shutdown; from an inactive one it means
// that the broker is exiting.
func (c *Controller) OnHeartbeat(in Input, conn event.ConnID, h *event.BrokerHeartbeat) *event.BrokerHeartbeatReply {
	c.setInput(in)
	if !c.leads() {
		return &event.BrokerHeartbeatReply{Code: event.CodeNotController}
	}
	b := in.Image.Broker(h.Broker)
	if b == nil || b.Epoch != h.Epoch {
		return &event.BrokerHeartbeatReply{Code: event.CodeStaleBrokerEpoch, Fenced: true}
	}

	s := c.session(b.Node)
	s.metadata.observe(h.Offset, in.Image.Offset(), in.Now-s.lastSeen >= c.cfg.HeartbeatInterval/2)
	c.renewSession(s)
	s.gone = h.WantShutdown && !b.IsActive()
	s.conn = conn
	s.connected = true
	s.commitsOnly = !h.LeaderAcks
	s.unreachable = h.Unreachable
	if b.Fenced { // A ping that was postponed during the outage is obsolete now.
		s.needsPing = false
	}
	if len(h.Offline) > len(b.Offline) {
		s.diskFailure = new(*h)
	}

	if h.WantShutdown && b.IsActive() {
		c.queueShutdown(b, h.Stop)
	}
	if h.Load != nil {
		c.recordLoad(b, h.Load)
		c.epoch.trash.sizes.Record(in.Image, h.Load.Partitions)
	}
	if !c.isVoter(b) {
		c.epoch.checkVoters = true
	}
	return &event.BrokerHeartbeatReply{Fenced: b.Fenced, ShouldShutdown: b.Fenced || s.gone}
}

// renewSession records that the broker of s has just contacted this controller.
func (c *Controller) renewSession(s *session) {
	s.lastSeen = c.in.Now
	s.contacted = true
	if s.node == c.previous { // Its silence has ended, so a later epoch must give it a full session.
		c.previous = event.NoNode
	}
}

// noteRegistration restarts the session of a broker whose registration was accepted. If the ID is in use, it changes
// reply to a retriable error until the ID's holder is known to be alive.
func (c *Controller) noteRegistration(req *event.RegisterBroker, reply *event.RegisterBrokerReply) {
	s := c.session(req.Broker)
	switch reply.Code {
	case event.CodeNone:
		c.renewSession(s)
		s.gone = false
		s.unreachable = nil
		s.linksCountFrom = c.in.Now + linkGrace
		s.metadata = metadataProgress{}
		s.dropClaimsOf(req)
	case event.CodeDuplicateBrokerRegistration:
		confirmed := c.confirmDuplicate(s, req)
		if !confirmed {
			reply.Code = event.CodeBrokerIDNotRegistered
		}
	}
}
