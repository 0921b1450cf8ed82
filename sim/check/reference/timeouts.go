package reference

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
)

// Timeouts of simulated brokers.
const (
	isrCheckInterval   = replicaLag / 16
	sessionTimeout     = 1500 * event.Millisecond
	quorumFetchTimeout = event.Second
)

// checkISRShrink checks that a leader proposes to remove a lagging follower within one check interval.
func (m *Model) checkISRShrink(ev *event.Event, effects []event.Effect) {
	w := &m.node.workers[m.worker]
	if w.undecidedSince != 0 && m.now >= w.undecidedSince+replicaLag {
		w.withoutController = m.clock
	}
	switch body := ev.Body.(type) {
	case *event.AlterPartitionReply:
		w.proposing = false
		if body.Code == event.CodeNone {
			w.undecidedSince = 0
		}
	case *event.ReplicaFetch:
		m.noteFetch(body)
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
	if ev.Kind != event.KindTick || w.proposing || m.now < w.nextISRCheck {
		return
	}
	w.nextISRCheck = m.now + isrCheckInterval
	w.mayLag = slices.DeleteFunc(w.mayLag, func(r *replicaModel) bool {
		s := r.current()
		r.mayLag = s.Role == replica.Leader && !s.Stopping
		if r.mayLag && r.proposed <= s.PartitionEpoch && !r.excluded {
			// Followers only advance, so a state in which none lags at this age passes until it changes.
			r.mayLag = s.since > m.now-replicaLag-isrCheckInterval
			m.checkLag(r, s)
		}
		return !r.mayLag
	})
}

// followerProgress is the latest position that a leader has accepted from a follower.
type followerProgress struct {
	at      event.Time // when it last changed
	epoch   int32
	flushed int64
}

// noteFetch records the positions in a fetch that the current node has just handled. A deposed leader can still receive
// old fetches.
func (m *Model) noteFetch(f *event.ReplicaFetch) {
	for i := range f.Partitions {
		got := &f.Partitions[i]
		if p := m.partitions[got.TP]; p != nil {
			m.noteProgress(p, f, got)
			received := p.on(f.Node).received
			received[got.LeaderEpoch] = max(received[got.LeaderEpoch], got.Flushed)
			if got.Space != event.SpaceAmple {
				p.on(f.Node).fullIn = max(p.on(f.Node).fullIn, got.LeaderEpoch+1)
			}
		}
	}
}

// noteProgress records that a follower works, if the leader has accepted a new position from it. A leader rejects the
// position of a log that has diverged, and a fetch that is out of sequence. The follower then has to report again, and
// that report shows that it still works, even if its offset is no higher.
func (m *Model) noteProgress(p *partition, f *event.ReplicaFetch, got *event.ReplicaState) {
	leader := p.on(m.node.id)
	view, hosted := m.broker().Shard(m.worker).Replica(got.TP)
	if s := leader.current(); !hosted || s.Role != replica.Leader || s.Epoch != got.LeaderEpoch || got.Flushed < 0 {
		return
	}
	if slices.Contains(view.Replica.Assignment().Futures, event.FutureReplica{Node: f.Node, Shard: f.From}) {
		leader.worker.followerProgress[f.Node] = m.now // The offsets of a copy between disks are not modelled.
		return
	}
	known, isKnown := leader.progress[f.Node]
	isNew := !isKnown || known.epoch != got.LeaderEpoch || known.flushed != got.Flushed
	if !isNew || view.Replica.FollowerFlushed(f.Node) != got.Flushed {
		return
	}
	leader.progress[f.Node] = followerProgress{at: m.now, epoch: got.LeaderEpoch, flushed: got.Flushed}
	leader.worker.followerProgress[f.Node] = m.now
	if 0 < got.Flushed && got.Flushed <= p.on(f.Node).received[got.LeaderEpoch] {
		m.cl.Hit("check/ignored-report-repeated")
	}
}

// checkLag checks the ISR of a leader that has no proposal pending.
func (m *Model) checkLag(r *replicaModel, s *state) {
	for _, old := range slices.Backward(r.states) {
		if old.Role != s.Role || old.Epoch != s.Epoch || old.PartitionEpoch != s.PartitionEpoch {
			return
		}
		if old.since > m.now-replicaLag-isrCheckInterval {
			continue
		}
		for _, id := range s.isr {
			m.cl.Count(property.FailureDetection)
			flushed, fetched := r.on(id).received[s.Epoch]
			if id != m.node.id && (!fetched || flushed < old.End && !m.mayDelayCommits(r, s, id)) {
				m.failf(property.FailureDetection,
					"%s: broker %d (fetched: %t, offset %d) has been behind offset %d for %d ms, expected a proposal "+
						"to remove it from the ISR: %s", r, id, fetched, flushed, old.End,
					(m.now-old.since)/event.Millisecond, s)
			}
		}
		return
	}
}

// Limits on the waits that a follower may cause although it works.
const (
	// maxCommitStall is for how long a partition may commit nothing.
	maxCommitStall = 5*replicaLag + 2*isrCheckInterval
	// A record may wait for maxAvoidableWait if the other members would commit every record within promptCommit.
	maxAvoidableWait = 3*replicaLag + 2*isrCheckInterval
	promptCommit     = replicaLag / 4
)

// commitStall is a high watermark that waits for a follower, and the first check that has found it so.
type commitStall struct {
	epoch, partitionEpoch int32
	highWatermark         int64
	since                 event.Time
}

// mayDelayCommits reports whether what the producers of r see is acceptable, although follower id lags. Overload may
// slow their writes down, but a broker that has stopped must not, and the writes must neither stop nor wait for long if
// they need not.
func (m *Model) mayDelayCommits(r *replicaModel, s *state, id event.NodeID) bool {
	workedAt, hasWorked := r.worker.followerProgress[id]
	hasStopped := !hasWorked || m.now >= workedAt+replicaLag+isrCheckInterval
	if r.stall != (commitStall{s.Epoch, s.PartitionEpoch, s.HW, r.stall.since}) || r.stall.since == 0 {
		r.stall = commitStall{s.Epoch, s.PartitionEpoch, s.HW, m.now}
	}
	flushed := r.on(id).received[s.Epoch]
	advancedAt := r.progress[id].at
	stalls := flushed <= s.HW && m.now >= max(r.stall.since, advancedAt+replicaLag)+maxCommitStall
	waitsInVain := flushed < m.endBefore(r, s, maxAvoidableWait) &&
		committableWithout(r, s, id) >= max(s.epochStart, m.endBefore(r, s, promptCommit))
	if hasStopped || stalls || waitsInVain {
		return false
	}
	m.cl.Hit("check/lagging-follower-kept")
	r.mayLag = true
	return true
}

// endBefore returns the log end offset that the leader had the given time ago, or 0 if its epoch is younger.
func (m *Model) endBefore(r *replicaModel, s *state, ago event.Time) int64 {
	for _, old := range slices.Backward(r.states) {
		if old.Epoch == s.Epoch && old.since <= m.now-ago {
			return old.End
		}
	}
	return 0
}

// committableWithout returns the offset up to which enough followers in the ISR, other than id, have flushed for a
// commit on the minimum ISR and on two brokers. It returns -1 if there are too few.
func committableWithout(r *replicaModel, s *state, id event.NodeID) int64 {
	var offsets []int64
	for _, other := range s.isr {
		if flushed, fetched := r.on(other).received[s.Epoch]; fetched && other != id && other != s.leader {
			offsets = append(offsets, flushed)
		}
	}
	needed := max(s.minISR, 2) - 1
	if len(offsets) < needed {
		return -1
	}
	slices.Sort(offsets)
	return offsets[len(offsets)-needed]
}

// checkRemoval checks that a follower leaves the ISR only over records that are old enough. It has all those that the
// leader committed in its epoch.
func (m *Model) checkRemoval(r *replicaModel, s *state, id event.NodeID) {
	m.cl.Count(property.FailureDetection)
	lagged := slices.ContainsFunc(r.states, func(old *state) bool {
		return old.Epoch == s.Epoch && old.End > s.HW && old.since <= m.now-replicaLag+isrCheckInterval
	})
	if !lagged && s.HW > s.epochStart {
		m.unless(m.lostCopy(id, r.partition)).failf(property.FailureDetection,
			"%s: leader removes broker %d from the ISR before it has lagged for long enough: %s", r, id, s)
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
	f.active = f.active || idle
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
