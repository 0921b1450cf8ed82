package metalog

import "github.com/highwater-log/highwater/core/event"

// Address returns a node's inter-broker address, or "" if it is unknown. The first source that has one wins:
//
//  1. The configuration, so that an operator can always correct an address.
//  2. For the current leader, the message that named it. The local log may end before that node joined.
//  3. The node's broker registration.
//  4. The current voter set, then the bootstrap voters.
func (l *Log) Address(n event.NodeID) string {
	if a := addressIn(l.cfg.Configured, n); a != "" {
		return a
	}
	if l.hint.address != "" && l.hint.Node == n && l.hint.Leader == l.raft.Leader() {
		return l.hint.address
	}
	if a := l.cfg.RegisteredAddress(n); a != "" {
		return a
	}
	if a := addressIn(l.Voters(), n); a != "" {
		return a
	}
	return addressIn(l.cfg.BootstrapVoters, n)
}

func addressIn(nodes []event.Voter, n event.NodeID) string {
	for _, v := range nodes {
		if v.Node == n {
			return v.Address
		}
	}
	return ""
}

// leaderHint is a leader's address as reported by another node.
type leaderHint struct {
	event.Leader
	address string
}

// namedLeader returns the leader that p.LeaderAddress refers to, if p names one.
func namedLeader(p *event.Packet) (leader event.Leader, ok bool) {
	switch m := p.Message.(type) {
	case event.BeginQuorumEpoch:
		return event.Leader{Node: p.From.Node, Epoch: m.LeaderEpoch}, true
	case interface{ Hint() event.Leader }:
		return m.Hint(), m.Hint().Node != event.NoNode
	}
	return leader, false
}

// receive passes a packet to Raft. If Raft accepts the leader that the packet names, its address is saved before the
// first fetch is sent there.
func (l *Log) receive(p event.Packet, out *event.Buf) {
	outputs := l.raft.Receive(l.now, p)
	leader, ok := namedLeader(&p)
	if ok && leader == l.raft.Leader() && p.Cluster == l.cfg.Cluster && p.LeaderAddress != "" {
		l.hint = leaderHint{leader, p.LeaderAddress}
	}
	l.applyOutputs(outputs, out)
}

// AnnounceLeader sends BeginQuorumEpoch to an observer if this node is the leader. Raft announces itself only to
// voters, and polling for the leader can take an observer longer than its broker session lasts.
func (l *Log) AnnounceLeader(to event.NodeID, out *event.Buf) {
	if epoch, leads := l.raft.Leads(); leads {
		l.send(event.Packet{
			Cluster: l.cfg.Cluster, From: l.cfg.Self, To: event.VoterID{Node: to},
			Message: event.BeginQuorumEpoch{LeaderEpoch: epoch},
		}, out)
	}
}

// SendRequest sends any request to another node and returns the request number.
func (l *Log) SendRequest(to event.NodeID, body event.Body, out *event.Buf) uint64 {
	*l.cfg.RequestCounter++
	out.SendRequest(to, l.Address(to), *l.cfg.RequestCounter, body)
	return *l.cfg.RequestCounter
}
