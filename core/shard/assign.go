package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// assignment is a message of home, with its sender.
type assignment struct {
	from    event.Machine
	message *event.ShardAssign
}

// onAssign obeys an assignment, as soon as the store can.
func (s *Shard) onAssign(from event.Machine, m *event.ShardAssign, out *event.Buf) {
	switch s.store.State() {
	case store.Ready, store.ReadOnly:
		s.assign(from, m, out)
	case store.Opening:
		s.early = append(s.early, assignment{from, m})
	}
}

// assign takes on, changes and gives up partitions. A complete list also names what must not be here: partitions whose
// deletion this broker slept through. When it is done, its sender hears so.
func (s *Shard) assign(from event.Machine, m *event.ShardAssign, out *event.Buf) {
	defer out.SendMachine(from, event.RequestID{}, &event.ShardAssigned{})
	out.Touch(len(m.Assign) + len(m.Removed))
	s.broker = m.BrokerEpoch
	for i := range m.Assign {
		s.take(&m.Assign[i], out)
	}
	for _, tp := range m.Removed {
		s.remove(tp, nobody(), out)
	}
	if !m.Full {
		return
	}
	listed := make(map[event.TP]bool, len(m.Assign))
	for i := range m.Assign {
		listed[m.Assign[i].TP] = true
	}
	for _, sp := range slices.Clone(s.store.Partitions()) {
		if !listed[sp.TP()] {
			out.Hit("shard/stray-deleted")
			s.remove(sp.TP(), nobody(), out)
		}
	}
}

// take makes one partition what the assignment says. One that is new here begins empty. One that has gone to other brokers is deleted: they have
// everything, or would not be all that have it.
func (s *Shard) take(a *event.Assignment, out *event.Buf) {
	p := s.partitions[a.TP]
	if !slices.Contains(a.Replicas, s.cfg.Node) {
		if p != nil {
			out.Hit("shard/moved-away")
			s.remove(a.TP, event.Leader{Node: a.Leader, Epoch: a.LeaderEpoch}, out)
		}
		return
	}
	if p == nil {
		sp := s.store.Get(a.TP)
		if sp == nil && s.frozen {
			return // the next start makes it
		}
		if sp == nil {
			sp = s.store.Create(a.TP, 0, out)
		}
		p = &partition{tp: a.TP, log: sp}
		p.replica = replica.New(replica.Config{Self: s.cfg.Node, Lag: s.cfg.Lag}, sp.Log(), sp.HighWater())
		s.partitions[a.TP] = p
	}
	p.name = a.Name
	p.log.SetSegments(a.Limits.SegmentBytes, a.Limits.SegmentMs)
	epoch, insync := p.replica.Epoch(), p.replica.Assignment().ISR
	p.replica.Assign(s.now, *a, s.broker)
	s.countChange(p, insync)
	if p.replica.Epoch() != epoch || p.replica.Role() != replica.Leader {
		s.abandon(p, notLeader(p.replica.LeaderHint()), out)
	}
	s.enlist(p)
	s.insync.led, s.hurt.known = nil, false
	s.release(p, out)
}

// remove deletes one partition. Whoever waits on it hears that this broker leads it no more, also where its topic is gone: another one may have
// committed what was appended here, and shown it, before that.
func (s *Shard) remove(tp event.TP, leader event.Leader, out *event.Buf) {
	if p := s.partitions[tp]; p != nil {
		delete(s.partitions, tp)
		s.desert(p)
		s.insync.led = nil
		s.abandon(p, notLeader(leader), out)
		s.orphan(p)
	}
	if !s.frozen { // else the next start finds a stray
		s.store.Delete(tp, out)
	}
}
