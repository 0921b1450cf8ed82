package reference

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
)

// Timeouts of simulated brokers.
const (
	isrCheckInterval   = replicaLag / 16
	sessionTimeout     = 1500 * event.Millisecond
	quorumFetchTimeout = event.Second
)

// noteProposals tracks for how long the controller has left the ISR changes of a shard undecided. Its leaders may then
// reject writes as cut off.
func (m *Model) noteProposals(ev *event.Event, effects []event.Effect) {
	w := &m.node.workers[m.worker]
	if w.undecidedSince != 0 && m.now >= w.undecidedSince+replicaLag {
		w.withoutController = m.clock
	}
	if reply, ok := ev.Body.(*event.AlterPartitionReply); ok {
		w.proposing = false
		if reply.Code == event.CodeNone {
			w.undecidedSince = 0
		}
	}
	for i := range effects {
		if _, ok := effects[i].Body.(*event.AlterPartition); ok {
			w.proposing, w.proposedAt = true, m.now
			w.undecidedSince = cmp.Or(w.undecidedSince, m.now)
		}
	}
	if ev.Kind == event.KindTick && !w.proposing && m.now >= w.proposedAt+isrCheckInterval {
		w.undecidedSince = 0 // The shard has not repeated its proposals, so it no longer waits for the controller.
	}
}

// checkQuorumContact checks that a quorum leader resigns when no majority of the voters reaches it.
func (m *Model) checkQuorumContact(ev *event.Event, voters []event.Voter) {
	sessions, silent := m.node.fencing.sessions, 0
	if p, ok := ev.Body.(*event.Packet); ok && p.From.Node >= 0 {
		sessions[p.From.Node].contact = m.now
	}
	for _, v := range voters {
		if v.Node != m.node.id && m.now > sessions[v.Node].contact+3*quorumFetchTimeout {
			silent++
		}
	}
	if 2*silent >= len(voters) {
		m.failf(property.FailureDetection,
			"still leads the quorum although %d of %d voters have been silent for three fetch timeouts", silent,
			len(voters))
	}
}

// fencingState is what an active controller has observed of the brokers in its epoch.
type fencingState struct {
	epoch    int32
	sessions []sessionModel // by node; nil unless the node leads
	active   bool           // the controller has had nothing left to commit at some point
}

// sessionModel bounds the time at which a broker's session was last renewed.
type sessionModel struct {
	contact          event.Time // last quorum message
	earliest, latest event.Time
	mayFence         bool // since the controller was last idle, it had a reason to fence the broker
	mayBeGone        bool // since the last heartbeat, a connection was refused or the broker announced its shutdown
}

// checkFencing checks that an idle controller has fenced every broker whose session has expired.
func (m *Model) checkFencing(ev *event.Event, effects []event.Effect) {
	f, im := &m.node.fencing, m.broker().Image()
	epoch, leads := m.broker().Leads()
	if !leads || im == nil || len(m.nodes) == 1 {
		f.sessions = nil
		return
	}
	if f.sessions == nil || f.epoch != epoch {
		initial := sessionModel{contact: m.now, earliest: m.now - quorumFetchTimeout}
		*f = fencingState{epoch: epoch, sessions: slices.Repeat([]sessionModel{initial}, len(m.nodes))}
	}
	f.observe(ev, effects, im)
	l, st := m.broker().Quorum()
	if st.State() == store.Ready {
		m.checkQuorumContact(ev, l.Voters())
	}
	idle := im.Offset()+1 == l.End() && im.Epoch() == epoch && st.State() == store.Ready && m.broker().ControllerIdle()
	for id := range f.sessions {
		s, b := &f.sessions[id], im.Broker(event.NodeID(id))
		s.mayFence = s.mayFence && !idle || s.mayBeGone || m.now >= s.earliest+sessionTimeout
		if b == nil || b.Fenced || b.Node == m.node.id || !f.active {
			s.latest = m.now
		} else if idle && m.now > s.latest+sessionTimeout {
			m.failf(property.FailureDetection,
				"controller has had no heartbeat from broker %d for %d ms, expected it to be fenced", id,
				(m.now-s.latest)/event.Millisecond)
		}
	}
	if idle && !f.active {
		m.cl.Count(property.FailureDetection) // The sessions are judged from here on.
		f.active = true
	}
}

func (f *fencingState) observe(ev *event.Event, effects []event.Effect, im *metadata.Image) {
	if beat, ok := ev.Body.(*event.BrokerHeartbeat); ok {
		if b := im.Broker(beat.Broker); b != nil && b.Epoch == beat.Epoch {
			s := &f.sessions[beat.Broker]
			s.earliest, s.latest, s.mayBeGone = ev.Now, ev.Now, beat.WantShutdown
		}
	}
	// Neither a registration response nor a failed request names its broker.
	registered := false
	for i := range effects {
		_, ok := effects[i].Body.(*event.RegisterBrokerReply)
		registered = registered || ok
	}
	for i := range f.sessions {
		s := &f.sessions[i]
		s.mayBeGone = s.mayBeGone || ev.Kind == event.KindResponse && ev.Status == event.StatusNotFound
		if registered {
			s.latest = ev.Now
		}
	}
}

// checkFenced checks that the controller had a reason for each broker that its batch fences.
func (m *Model) checkFenced(before, im *metadata.Image) {
	f := &m.node.fencing
	for id, s := range f.sessions {
		old, b := before.Broker(event.NodeID(id)), im.Broker(event.NodeID(id))
		if f.epoch == im.Epoch() && old != nil && b != nil && b.Fenced && !old.Fenced && b.Epoch == old.Epoch &&
			!s.mayFence {
			m.failf(property.FailureDetection, "controller fences broker %d, whose session was renewed %d ms ago",
				id, (m.now-s.earliest)/event.Millisecond)
		}
	}
}
