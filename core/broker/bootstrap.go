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
type discovery struct {
	next  event.Time // next polling round; 0 if discovery is not running
	peers []discoveryPeer
}

// discoveryPeer tracks one configured voter. Its response may take longer than a polling round.
type discoveryPeer struct {
	event.Voter
	seq   uint64            // sequence number of the request in flight; 0 for none
	reply *event.Introduced // latest response; nil if the latest request failed
}

const discoveryInterval = 100 * event.Millisecond

func (d *discovery) nextDeadline() event.Time {
	if d.next == 0 {
		return event.Never
	}
	return d.next
}

// discoverCluster polls the configured voters until this broker can join or bootstrap a cluster.
func (mm *metadataManager) discoverCluster(out *event.Buf) bool {
	self := event.Voter{VoterID: event.VoterID{Node: mm.node, Directory: mm.store.Hard().Directory}}
	if len(mm.quorum) <= 1 {
		mm.discovery.next = 0
		mm.saveIdentity(mm.cluster, nil, out)
		return true
	}
	if first := mm.bootstrapVoters(self.VoterID); first != nil {
		out.Hit("broker/cluster-bootstrapped")
		mm.discovery = discovery{}
		mm.saveIdentity(mm.cluster, first, out)
		return true
	}
	if mm.now < mm.discovery.next {
		return false
	}
	mm.discovery.next = mm.now + discoveryInterval
	for _, v := range mm.quorum {
		switch {
		case v.Node == mm.node:
			self.Address = v.Address
		case len(mm.discovery.peers) < len(mm.quorum)-1:
			mm.discovery.peers = append(mm.discovery.peers, discoveryPeer{Voter: v})
		}
	}
	for i := range mm.discovery.peers {
		if m := &mm.discovery.peers[i]; m.seq == 0 {
			mm.requestSeq++
			m.seq = mm.requestSeq
			out.SendRequest(m.Node, m.Address, m.seq, &event.Introduce{Self: self})
		}
	}
	return false
}

// bootstrapVoters returns the initial voters if this broker should bootstrap the cluster now, and nil otherwise.
func (mm *metadataManager) bootstrapVoters(self event.VoterID) []event.Voter {
	if len(mm.discovery.peers) == 0 {
		return nil
	}
	var first []event.Voter
	for _, v := range mm.quorum {
		if v.Node == mm.node {
			first = append(first, event.Voter{VoterID: self, Address: v.Address})
			continue
		}
		i := slices.IndexFunc(mm.discovery.peers, func(m discoveryPeer) bool { return m.Node == v.Node })
		reply := mm.discovery.peers[i].reply
		if reply == nil || !reply.Cluster.IsZero() || v.Node < mm.node || reply.Self.Node != v.Node ||
			!sameNodes(reply.BootstrapVoters, mm.quorum) {
			return nil
		}
		first = append(first, event.Voter{VoterID: reply.Self.VoterID, Address: v.Address})
	}
	return first
}

// onIntroduced handles a discovery response. m is nil if the request failed.
func (mm *metadataManager) onIntroduced(seq uint64, m *event.Introduced, out *event.Buf) {
	i := slices.IndexFunc(mm.discovery.peers, func(m discoveryPeer) bool { return m.seq == seq })
	if mm.phase != discovering || i < 0 {
		return
	}
	mm.discovery.peers[i].seq, mm.discovery.peers[i].reply = 0, m
	if m == nil || m.Cluster.IsZero() {
		return
	}
	out.Hit("broker/cluster-joined")
	mm.discovery = discovery{}
	mm.saveIdentity(m.Cluster, m.BootstrapVoters, out)
}

// introduce builds the response to Introduce from the durable hard state.
func (mm *metadataManager) introduce() *event.Introduced {
	hard := mm.store.Hard()
	m := &event.Introduced{
		Self: event.Voter{VoterID: event.VoterID{Node: mm.node, Directory: hard.Directory}}, Cluster: hard.Cluster,
		BootstrapVoters: hard.BootstrapVoters,
	}
	if m.Cluster.IsZero() {
		m.BootstrapVoters = mm.quorum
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
func formatVoters(voters []event.Voter) string {
	var s []string
	for _, v := range voters {
		s = append(s, fmt.Sprintf("%d@%s", v.Node, v.Address))
	}
	return strings.Join(s, ",")
}
