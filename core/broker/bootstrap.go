package broker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// discovery is the state of a broker with a new directory that is looking for its cluster. A wiped directory also
// looks new, so a cluster must not be bootstrapped while one may exist. The voter with the lowest ID bootstraps only
// when the latest response from every other configured voter shows a new directory. The others then learn the cluster
// ID from any member.
//
//	broker 1 (new)        broker 2 (new)        broker 3 (new)
//	  | --Introduce--------> |                     |
//	  | --Introduce------------------------------> |
//	  | <----- new --------- | <------- new ------ |
//	  saves: cluster c, bootstrap voters 1, 2, 3
//	  | <--------Introduce-- |                     |
//	  | -- c, 1, 2, 3 -----> saves the same        |
//
// A broker that later returns with a new directory is not among the bootstrap voters and starts as an observer.
type join struct {
	next event.Time // next polling round; 0 if discovery is not running
	met  []met
}

// discoveryPeer tracks one configured voter. Its response may take longer than a polling round.
type met struct {
	event.Voter
	asks uint64            // sequence number of the request in flight; 0 for none
	says *event.Introduced // latest response; nil if the latest request failed
}

const seekEvery = 100 * event.Millisecond

func (j *join) due() event.Time {
	if j.next == 0 {
		return event.Never
	}
	return j.next
}

// discoverCluster polls the configured voters until this broker can join or bootstrap a cluster.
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

// bootstrapVoters returns the initial voters if this broker should bootstrap the cluster now, and nil otherwise.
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

// onIntroduced handles a discovery response. m is nil if the request failed.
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

// introduce builds the response to Introduce from the durable hard state.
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

// formatVoters formats voters in the syntax of controller.quorum.voters.
func listed(voters []event.Voter) string {
	var s []string
	for _, v := range voters {
		s = append(s, fmt.Sprintf("%d@%s", v.Node, v.Address))
	}
	return strings.Join(s, ",")
}
