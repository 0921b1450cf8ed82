package broker

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// pulse is how a broker says that it lives: to the active controller, which fences who is silent.
type pulse struct {
	next event.Time // Never before the broker is registered
}

// sighted is when the active controller heard of a broker last.
//
// Who is silent is missed after a while. But a process that has died has its connections closed by its kernel, and nobody listens at its port: so
// when the connection of a broker ends, and when another controller takes over, the broker is asked who it is. If the attempt is refused, and it says
// nothing meanwhile, it is gone.
type sighted struct {
	node  event.NodeID
	at    event.Time   // or when this broker became the active controller
	here  bool         // it was heard of since
	gone  bool         // it said that it is about to stop, or nobody listens where it was
	conn  event.ConnID // on which it was heard of last
	doubt bool         // it should be asked
	asks  uint64       // the question that it was asked, 0 for none
	since event.Time   // when it was

	rival event.UUID // another process that wants to be this broker,
	came  event.Time // and when it said so first
}

// beat sends a heartbeat when one is due. The active controller needs none of its own.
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

// heartbeat is what this broker says of itself; it is registered.
func (h *home) heartbeat() *event.BrokerHeartbeat {
	return &event.BrokerHeartbeat{Broker: h.node, Epoch: h.image.Broker(h.node).Epoch, Offset: h.image.Offset()}
}

// leave says good-bye before a clean stop: the quorum gets another leader at once, and this broker is fenced before it is missed.
func (h *home) leave(out *event.Buf) {
	if len(h.quorum) <= 1 {
		return
	}
	_, leads := h.log.Leads()
	if leader := h.log.Leader().Node; h.phase == serving && !leads && leader != event.NoNode {
		b := h.heartbeat()
		b.WantStop = true
		h.log.Ask(leader, b, out)
	}
	h.log.Resign(h.now, out)
}

// onHeartbeat notes that a broker lives.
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

// missConnection has the broker asked whose connection has ended.
func (d *desk) missConnection(c event.ConnID) {
	for i := range d.seen {
		if s := &d.seen[i]; s.conn == c && s.here {
			s.doubt = true
		}
	}
}

// ask asks a broker in doubt who it is.
func (h *home) askWho(s *sighted, out *event.Buf) {
	if !s.doubt || s.asks != 0 {
		return
	}
	self := event.Voter{VoterID: event.VoterID{Node: h.node, Directory: h.store.Hard().Directory}, Address: h.log.Address(h.node)}
	s.doubt, s.since = false, h.now
	s.asks = h.log.Ask(s.node, &event.Introduce{Self: self, Cluster: h.cluster}, out)
}

// onWho takes what became of that, and reports whether this was such a question. One that is lost may have gone into a connection that had ended as
// well: only an attempt to make a new one tells whether anybody listens there.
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

// sight finds what is known of a broker. One that was never heard of has all its time before it: a new controller knows nothing of the past.
func (d *desk) sight(n event.NodeID, now event.Time) *sighted {
	i, found := slices.BinarySearchFunc(d.seen, n, func(s sighted, n event.NodeID) int { return cmp.Compare(s.node, n) })
	if !found {
		d.seen = slices.Insert(d.seen, i, sighted{node: n, at: now, doubt: true})
	}
	return &d.seen[i]
}

// rivals reports whether the process that is a broker lives, and another one wants to be it. Who was killed just now may still be heard of for a
// moment, so that takes as long as anybody may be silent. Nobody else's clock counts.
func (h *home) rivals(s *sighted, other event.UUID) bool {
	if s.rival != other {
		s.rival, s.came = other, h.now
	}
	if s.node == h.node {
		s.at = h.now
	}
	return s.at >= s.came+h.times.session
}

// fencing is a change that the active controller makes by itself.
type fencing struct {
	node  event.NodeID
	fence bool // or unfence
}

// watch finds the brokers that are silent for too long, and those that came back.
func (h *home) watch(out *event.Buf) (changes []fencing) {
	if len(h.quorum) <= 1 {
		return nil
	}
	d := &h.desk
	d.next = event.Never
	for b := range h.image.Brokers() {
		s := d.sight(b.Node, h.now)
		end := s.at + h.times.session
		if b.Node == d.before && !s.here { // this broker leads because it was silent for that long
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
