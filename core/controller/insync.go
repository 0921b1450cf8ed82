package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// standing is who of a partition's replicas has everything of it that is committed, and who leads, while that is decided anew.
//
//	           leave, propose
//	in sync ------------------> eligible      while fewer than m are in sync, nothing is committed: who left since then lacks nothing
//	   ^                           |          (KIP-966). With m of them that ends, and nobody is eligible any more
//	   +---------------------------+
//	        elect, propose
//
// No other place knows how one in-sync set follows from another.
type standing struct {
	topic   *metadata.Topic
	was     *metadata.Partition
	m       int // as many must be in sync so that anything is committed
	leader  event.NodeID
	renewed bool           // the leader has a new epoch, although it is the same
	isr     []event.NodeID // empty only where everybody who had the partition has lost it
	elr     []event.NodeID // empty if isr has m members
	lossy   bool           // the leader may lack what was committed: an operator wants it so
	place   place
}

func stand(least metadata.MinISR, t *metadata.Topic, p *metadata.Partition) *standing {
	return &standing{topic: t, was: p, m: least.Of(t, p), leader: p.Leader, isr: p.ISR, elr: p.ELR, place: placeOf(p)}
}

// begin is how a new partition stands. Nobody lacks anything of an empty log: in sync is who is up, and the first of them leads.
func begin(im *metadata.Image, least metadata.MinISR, t *metadata.Topic, replicas []event.NodeID) *standing {
	s := stand(least, t, &metadata.Partition{Replicas: replicas, ISR: replicas, Leader: metadata.NoLeader})
	s.become(slices.DeleteFunc(slices.Clone(replicas), func(n event.NodeID) bool { return !up(im.Broker(n)) }))
	s.elect(im, replicas)
	return s
}

// become makes isr the in-sync set. Who was in it, or eligible, stays eligible as long as nothing is committed.
func (s *standing) become(isr []event.NodeID) {
	underMinISR := len(isr) < s.m
	if mutant.Enabled(mutant.StandingKept) {
		underMinISR = true
	}
	elr := []event.NodeID{}
	for _, n := range s.place.replicas {
		if underMinISR && !slices.Contains(isr, n) && s.has(n) {
			elr = append(elr, n)
		}
	}
	s.isr, s.elr = isr, elr
}

// has reports whether n has everything that is committed.
func (s *standing) has(n event.NodeID) bool {
	return slices.Contains(s.isr, n) || slices.Contains(s.elr, n)
}

// leave takes a replica out of the in-sync set that cannot be reached. The last one stays: what is committed next is not committed without it.
func (s *standing) leave(n event.NodeID) {
	if len(s.isr) > 1 && slices.Contains(s.isr, n) {
		s.become(without(s.isr, n))
	}
}

// lose says that a replica has nothing any more. If others have the partition, one of them is in sync.
func (s *standing) lose(n event.NodeID) {
	isr, elr := without(s.isr, n), without(s.elr, n)
	if mutant.Enabled(mutant.StandingWiped) {
		elr = s.elr
	}
	s.isr, s.elr = isr, elr
	if len(s.isr) == 0 && len(s.elr) > 0 {
		s.become(s.elr[:1:1])
	}
}

// surrender has n lead, and nobody else count, whatever n lacks (REPL8).
func (s *standing) surrender(n event.NodeID) {
	s.leader, s.isr, s.elr, s.lossy = n, []event.NodeID{n}, []event.NodeID{}, true
}

func without(set []event.NodeID, n event.NodeID) []event.NodeID {
	return slices.DeleteFunc(slices.Clone(set), func(m event.NodeID) bool { return m == n })
}

// elect gives the partition a leader out of candidates, the preferred one first: one who is up and in sync, or else one who is up and eligible, and
// is in sync alone then. Otherwise nobody leads.
func (s *standing) elect(im *metadata.Image, candidates []event.NodeID) {
	if mutant.Enabled(mutant.VariantLastLeads) {
		candidates = slices.Clone(candidates)
		slices.Reverse(candidates)
	}
	s.leader = metadata.NoLeader
	for _, set := range [2][]event.NodeID{s.isr, s.elr} {
		for _, n := range candidates {
			eligible := slices.Contains(set, n)
			if mutant.Enabled(mutant.StandingOutsider) {
				eligible = true
			}
			if eligible && up(im.Broker(n)) {
				if s.leader = n; !slices.Contains(s.isr, n) {
					s.become([]event.NodeID{n})
				}
				return
			}
		}
	}
}

// record says what is decided. Naming a leader raises the leader epoch, so it is named only where it changes, or where a replica goes: that one may come
// back with nothing, and what it said before may still be on its way. It was said in another epoch then.
func (s *standing) record() *metadata.PartitionChangeRecord {
	r := &metadata.PartitionChangeRecord{
		Partition: s.was.Number, Topic: s.topic.ID, Leader: metadata.LeaderUnchanged, Recovering: metadata.RecoveringUnchanged,
	}
	gone := slices.ContainsFunc(s.was.Replicas, func(n event.NodeID) bool { return !slices.Contains(s.place.replicas, n) })
	if s.renewed || gone || s.leader != s.was.Leader {
		r.Leader = s.leader
	}
	if !slices.Equal(s.isr, s.was.ISR) {
		r.ISR = s.isr
	}
	if !slices.Equal(s.elr, s.was.ELR) {
		r.ELR = s.elr
	}
	switch all := len(s.isr) == len(s.place.replicas); {
	case s.lossy && !all:
		r.Recovering = 1
	case s.was.Recovering && all: // each has what the leader has, and nothing else
		r.Recovering = 0
	}
	s.place.note(r, s.was)
	return r
}

// settle adds the record of what is decided to others, if anything changes.
func (s *standing) settle(records []metadata.Record) []metadata.Record {
	if r := s.record(); r.Leader != metadata.LeaderUnchanged || r.ISR != nil || r.ELR != nil || r.Replicas != nil || r.Adding != nil || r.Removing != nil {
		return append(records, r)
	}
	return records
}
