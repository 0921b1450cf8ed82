package broker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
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
// A broker that later returns with a new directory is not among the bootstrap voters and starts as an observer. So
// does a broker that is not among its own configured voters; it never bootstraps, and joins after the first election.
//
// A standalone directory that is first started with voters also waits until all the others show a new directory. It
// then keeps its cluster ID and becomes the only bootstrap voter.
type discovery struct {
	next  event.Time // next polling round
	peers []discoveryPeer
}

// discoveryPeer tracks one configured voter. Its response may take longer than a polling round.
type discoveryPeer struct {
	event.Voter
	seq   uint64            // sequence number of the request in flight; 0 for none
	reply *event.Introduced // latest response; nil if the latest request failed
}

const discoveryInterval = 100 * event.Millisecond

// newDiscovery returns the state for polling all configured voters except self.
func newDiscovery(now event.Time, self event.NodeID, quorum []event.Voter) discovery {
	d := discovery{next: now}
	for _, v := range quorum {
		if v.Node != self {
			d.peers = append(d.peers, discoveryPeer{Voter: v})
		}
	}
	return d
}

// discoverCluster polls the configured voters until this broker can join or bootstrap a cluster.
func (mm *metadataManager) discoverCluster(out *event.Buf) bool {
	self := mm.self()
	if mm.standalone() {
		mm.saveIdentity(mm.cluster, nil, out)
		return true
	}
	if first := mm.bootstrapVoters(self); first != nil {
		out.Hit("broker/cluster-bootstrapped")
		mm.discovery = discovery{}
		mm.saveIdentity(cmp.Or(mm.store.Hard().Cluster, mm.cluster), first, out)
		return true
	}
	if mm.now < mm.discovery.next {
		return false
	}
	mm.discovery.next = mm.now + discoveryInterval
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
func (mm *metadataManager) bootstrapVoters(self event.Voter) []event.Voter {
	if !hasNode(mm.quorum, mm.node) || mm.hadCluster() {
		return nil
	}
	first := []event.Voter{self}
	for _, p := range mm.discovery.peers {
		r := p.reply
		if r == nil || !r.Cluster.IsZero() || r.Self.Node != p.Node || !sameNodes(r.BootstrapVoters, mm.quorum) {
			return nil
		}
		first = append(first, event.Voter{VoterID: r.Self.VoterID, Address: p.Address})
	}
	if !mm.store.Hard().Cluster.IsZero() {
		return first[:1] // the empty directories must not form a majority without the existing log
	}
	if slices.ContainsFunc(first, func(v event.Voter) bool { return v.Node < mm.node }) {
		return nil
	}
	return first
}

// hadCluster reports whether the metadata store replaces another. The broker may then join a cluster, but create none.
func (mm *metadataManager) hadCluster() bool {
	if mutant.Enabled(mutant.ReplacementBootstraps) {
		return false
	}
	return mm.failures.replacement.Unconfirmed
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
	if own := mm.store.Hard().Cluster; !own.IsZero() {
		mm.discovery = discovery{}
		mm.halt(event.HaltRefused, fmt.Sprintf("the data directory belongs to a standalone broker, but broker %d is "+
			"already in cluster %s. To join that cluster, use an empty directory. To grow this one, start the other "+
			"brokers with empty directories", m.Self.Node, metadata.IDString(m.Cluster)), out)
		return
	}
	if len(m.BootstrapVoters) == 0 {
		return // the responder is still standalone, or its cluster has had no election yet
	}
	out.Hit("broker/cluster-joined")
	mm.discovery = discovery{}
	mm.saveIdentity(m.Cluster, m.BootstrapVoters, out)
}

// introduce builds the response to Introduce from the durable hard state.
func (mm *metadataManager) introduce(sender event.NodeID, out *event.Buf) *event.Introduced {
	hard := mm.store.Hard()
	m := &event.Introduced{
		Self: event.Voter{VoterID: event.VoterID{Node: mm.node, Directory: hard.Directory}}, Cluster: hard.Cluster,
		BootstrapVoters: hard.BootstrapVoters, Incarnation: mm.incarnation, WallMs: mm.wall,
	}
	if m.Cluster.IsZero() {
		if !mm.hadCluster() { // Without the list, the sender does not bootstrap.
			m.BootstrapVoters = mm.quorum
		}
	} else if hard.Term == 0 && len(hard.BootstrapVoters) > 1 && !hasNode(hard.BootstrapVoters, sender) {
		// Until the first election this may be the only record of the cluster. If it were wiped, the voters would
		// bootstrap another, without asking the sender.
		out.Hit("broker/observer-waits-for-election")
		m.BootstrapVoters = nil
	}
	return m
}

// sameNodes reports whether two lists name the same brokers.
func sameNodes(a, b []event.Voter) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(v event.Voter) bool { return !hasNode(b, v.Node) })
}

func hasNode(list []event.Voter, n event.NodeID) bool {
	return slices.ContainsFunc(list, func(v event.Voter) bool { return v.Node == n })
}

// formatVoters formats voters in the syntax of controller.quorum.voters.
func formatVoters(voters []event.Voter) string {
	var s []string
	for _, v := range voters {
		s = append(s, fmt.Sprintf("%d@%s", v.Node, v.Address))
	}
	return strings.Join(s, ",")
}
