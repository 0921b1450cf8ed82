package broker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// join is how a broker with a new directory finds its cluster. A directory that was wiped looks new too, and what it had promised is gone: so
// nobody founds a cluster while there may be one. All that were told of each other must have been there, and new, when they were asked last; then
// the one with the lowest id founds, and the others learn it from whoever knows.
//
//	broker 1 (new)        broker 2 (new)        broker 3 (new)
//	  | --Introduce--------> |                     |
//	  | --Introduce------------------------------> |
//	  | <----- new --------- | <------- new ------ |
//	  saves: cluster c, founded by 1, 2, 3
//	  | <--------Introduce-- |                     |
//	  | -- c, 1, 2, 3 -----> saves the same        |
//
// Whoever comes with a new directory later is told c, and finds that another directory of its own founded it: it has no vote.
type join struct {
	next event.Time // when those are asked again who have answered; 0 before the broker seeks
	met  []met
}

// met is another broker that this one was told of. Far ones take longer to answer than the next round takes to come.
type met struct {
	event.Voter
	asks uint64            // the question that has no answer yet, 0 for none
	says *event.Introduced // the last answer; nil if the last question was lost
}

// seekEvery is the time between two rounds of questions.
const seekEvery = 100 * event.Millisecond

func (j *join) due() event.Time {
	if j.next == 0 {
		return event.Never
	}
	return j.next
}

// seek asks whoever this broker was told of, until there is a cluster.
func (h *home) seek(out *event.Buf) bool {
	self := event.Voter{VoterID: event.VoterID{Node: h.node, Directory: h.store.Hard().Directory}}
	if len(h.quorum) <= 1 {
		h.join.next = 0
		h.found(h.cluster, nil, out)
		return true
	}
	if first := h.founders(self.VoterID); first != nil {
		out.Hit("broker/cluster-founded")
		h.join = join{}
		h.found(h.cluster, first, out)
		return true
	}
	if h.now < h.join.next {
		return false
	}
	h.join.next = h.now + seekEvery
	for _, v := range h.quorum {
		switch {
		case v.Node == h.node:
			self.Address = v.Address
		case len(h.join.met) < len(h.quorum)-1:
			h.join.met = append(h.join.met, met{Voter: v})
		}
	}
	for i := range h.join.met {
		if m := &h.join.met[i]; m.asks == 0 {
			h.asked++
			m.asks = h.asked
			out.SendRequest(m.Node, m.Address, m.asks, &event.Introduce{Self: self})
		}
	}
	return false
}

// founders are the first voters of a cluster that this broker has to found, nil where it must not.
func (h *home) founders(self event.VoterID) []event.Voter {
	if len(h.join.met) == 0 {
		return nil
	}
	var first []event.Voter
	for _, v := range h.quorum {
		if v.Node == h.node {
			first = append(first, event.Voter{VoterID: self, Address: v.Address})
			continue
		}
		i := slices.IndexFunc(h.join.met, func(m met) bool { return m.Node == v.Node })
		says := h.join.met[i].says
		if says == nil || !says.Cluster.IsZero() || v.Node < h.node || says.Self.Node != v.Node || !sameNodes(says.First, h.quorum) {
			return nil
		}
		first = append(first, event.Voter{VoterID: says.Self.VoterID, Address: v.Address})
	}
	return first
}

// onIntroduced takes the answer of a broker that was asked; nil if there is none.
func (h *home) onIntroduced(seq uint64, m *event.Introduced, out *event.Buf) {
	i := slices.IndexFunc(h.join.met, func(m met) bool { return m.asks == seq })
	if h.phase != joining || i < 0 {
		return
	}
	h.join.met[i].asks, h.join.met[i].says = 0, m
	if m == nil || m.Cluster.IsZero() {
		return
	}
	out.Hit("broker/cluster-joined")
	h.join = join{}
	h.found(m.Cluster, m.First, out)
}

// introduce says which cluster this broker is of, once that is durable.
func (h *home) introduce() *event.Introduced {
	hard := h.store.Hard()
	m := &event.Introduced{Self: event.Voter{VoterID: event.VoterID{Node: h.node, Directory: hard.Directory}}, Cluster: hard.Cluster, First: hard.First}
	if m.Cluster.IsZero() {
		m.First = h.quorum
	}
	return m
}

// sameNodes reports whether two lists name the same brokers.
func sameNodes(a, b []event.Voter) bool {
	in := func(list []event.Voter) func(event.Voter) bool {
		return func(v event.Voter) bool {
			return slices.ContainsFunc(list, func(w event.Voter) bool { return w.Node == v.Node })
		}
	}
	return len(a) == len(b) && !slices.ContainsFunc(a, func(v event.Voter) bool { return !in(b)(v) })
}

// listed writes voters as controller.quorum.voters has them.
func listed(voters []event.Voter) string {
	var s []string
	for _, v := range voters {
		s = append(s, fmt.Sprintf("%d@%s", v.Node, v.Address))
	}
	return strings.Join(s, ",")
}
