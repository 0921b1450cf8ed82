package controller

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Links describes the broken links between active brokers. The zero value means that all links work.
type Links struct {
	Broken []event.Link
	// Stuck are the brokers that send heartbeats but apply no metadata, so they learn of no new leader or ISR.
	Stuck []event.NodeID
	// Demoted are the brokers that should lead nothing. Leaders send each other markers, verifications and share state,
	// so at least one end of each broken link is demoted. A demoted broker still follows the leaders that it can reach.
	Demoted []event.NodeID
}

// NewLinks chooses the brokers to demote: stuck, and a vertex cover of broken. It repeatedly takes the broker with the
// most links that are not covered yet. Among equals it prefers one of previous, so that leaderships move once, and then
// the one that cannot be reached, which can still follow.
//
// If more than half of the active brokers would be demoted, the cause is more likely overload than the network, and
// moving leaderships would add to it. NewLinks then demotes none.
func NewLinks(im *metadata.Image, broken []event.Link, stuck, previous []event.NodeID) Links {
	demoted := slices.Clone(stuck)
	covered := func(l event.Link) bool { return slices.Contains(demoted, l.From) || slices.Contains(demoted, l.To) }
	for rest := slices.DeleteFunc(slices.Clone(broken), covered); len(rest) > 0; {
		demoted = append(demoted, nextToDemote(rest, previous))
		rest = slices.DeleteFunc(rest, covered)
	}
	active := 0
	for b := range im.Brokers() {
		if b.IsActive() {
			active++
		}
	}
	if 2*len(demoted) > active {
		return Links{Broken: broken, Stuck: stuck}
	}
	return Links{Broken: broken, Stuck: stuck, Demoted: demoted}
}

func nextToDemote(broken []event.Link, previous []event.NodeID) event.NodeID {
	type candidate struct {
		node                     event.NodeID
		links, previous, inbound int
	}
	var candidates []candidate
	find := func(n event.NodeID) *candidate {
		i := slices.IndexFunc(candidates, func(c candidate) bool { return c.node == n })
		if i < 0 {
			i = len(candidates)
			candidates = append(candidates, candidate{node: n})
		}
		return &candidates[i]
	}
	for _, l := range broken {
		find(l.From).links++
		find(l.To).links++
		find(l.To).inbound++
	}
	for _, n := range previous {
		find(n).previous = 1
	}
	return slices.MaxFunc(candidates, func(a, b candidate) int {
		return cmp.Or(a.links-b.links, a.previous-b.previous, a.inbound-b.inbound, cmp.Compare(a.node, b.node))
	}).node
}

// IsCutOff reports whether n is demoted, and several brokers cannot reach it. One broken link does not show which of
// its ends is at fault.
func (l Links) IsCutOff(n event.NodeID) bool {
	inbound := 0
	for _, link := range l.Broken {
		if link.To == n {
			inbound++
		}
	}
	return inbound > 1 && slices.Contains(l.Demoted, n)
}

func (l Links) isBroken(from, to event.NodeID) bool {
	return slices.Contains(l.Broken, event.Link{From: from, To: to})
}

// isConnected reports whether broken links leave the partition its minimum ISR with n as the leader.
func (l Links) isConnected(im *metadata.Image, s *partitionChange, n event.NodeID) bool {
	connected, cutOff := 0, 0
	for _, replica := range s.old.Replicas {
		switch {
		case l.isBroken(replica, n):
			cutOff++
		case s.canHost(im, replica):
			connected++
		}
	}
	return cutOff == 0 || connected >= s.minISR
}

// canLead reports whether n is connected and not demoted.
func (l Links) canLead(im *metadata.Image, s *partitionChange, n event.NodeID) bool {
	return !slices.Contains(l.Demoted, n) && l.isConnected(im, s, n)
}

// AvoidBrokenLinks moves each leadership that links do not allow to an ISR or ELR member that they do allow (C-15). A
// partition without such a replica keeps its leader, unless only a demoted replica can commit. Replicas that cannot
// reach the new leader, or will not learn of it, leave the ISR at once, because commits would otherwise wait for them.
// A stopping broker gets no leadership, because HandOverAll would return it at once.
func (c *Controller) AvoidBrokenLinks(im *metadata.Image, links Links) (records []metadata.Record) {
	if mutant.Enabled(mutant.LinksElectStopping) {
		im = im.WithStopping(nil)
	}
	minISR := im.MinISR()
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			s := newPartitionChange(minISR, t, p)
			if p.Leader == metadata.NoLeader || links.canLead(im, s, p.Leader) {
				continue
			}
			cannotLead := func(n event.NodeID) bool { return im.IsStopping(n) || !links.canLead(im, s, n) }
			s.electLeader(im, slices.DeleteFunc(slices.Clone(p.Replicas), cannotLead))
			if s.leader == metadata.NoLeader && !links.isConnected(im, s, p.Leader) {
				cannotCommit := func(n event.NodeID) bool { return im.IsStopping(n) || !links.isConnected(im, s, n) }
				s.electLeader(im, slices.DeleteFunc(slices.Clone(p.Replicas), cannotCommit))
			}
			if s.leader == metadata.NoLeader {
				continue
			}
			for _, n := range p.ISR {
				if links.isBroken(n, s.leader) || n != s.leader && slices.Contains(links.Stuck, n) {
					s.shrinkISR(n)
				}
			}
			records = s.appendIfChanged(records)
		}
	}
	return records
}
