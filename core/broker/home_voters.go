package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metalog"
	"github.com/highwater-log/highwater/core/raft"
)

// Voters change one at a time, each in a round of its own (KIP-853). Operators ask for it; and a broker that has lost its directory gets its vote
// back by itself:
//
//	voters 1 2 3          broker 3 comes back with nothing, as 3'. What 3 had promised is gone, so 3' has no vote
//	voters 1 2 3   + 3'   it follows, registers, and fetches the whole log: now 3 is gone for good
//	voters 1 2     + 3'   3 is removed. The log says that node 3 is awaited, for whoever leads next
//	voters 1 2 3'         3' is added
//
// No vote counts twice: votes are those of directories, a candidate counts the voters of its log only, and no log ever has both 3 and 3'. The
// first change needs most of 1 and 2, as every record did while 3 was away; so nothing can be committed less than before.

// changesVoters reports whether a request is about who votes.
func changesVoters(body event.Body) bool {
	switch body.(type) {
	case *event.AddVoter, *event.RemoveVoter:
		return true
	}
	return false
}

// ask gives the active controller something to decide. One that asks for another change of the voters while one is under way is told so at once.
func (h *home) ask(q request, out *event.Buf) {
	d := &h.desk
	busy := d.round.revotes || slices.ContainsFunc(d.queue, func(q request) bool { return changesVoters(q.body) })
	if changesVoters(q.body) && busy {
		h.tell(&answer{q, &event.Decided{
			Code: event.CodeRequestTimedOut, Reason: "another change of the voters is under way: try again when it is committed",
		}}, -1, out)
		return
	}
	d.queue = append(d.queue, q)
}

// revote begins a round with one change of the voters, if one is due: what the first request wants, or what a broker needs that came back with
// another directory.
func (h *home) revote(out *event.Buf) bool {
	d := &h.desk
	if len(d.queue) > 0 && changesVoters(d.queue[0].body) {
		q := d.queue[0]
		d.queue = slices.Delete(d.queue, 0, 1)
		says := h.changeVoters(q.body, out)
		d.round = round{open: true, revotes: true, end: h.log.End(), answers: []answer{{q, says}}}
		return true
	}
	if !d.comeback {
		return false
	}
	d.comeback = false
	id, add, due := comeback(h.image, h.log.Replicas(), h.log.Awaited(), h.now-h.times.fetch)
	if !due {
		return false
	}
	end := h.log.End()
	if add {
		out.Hit("broker/voter-back")
		h.log.AddVoter(event.Voter{VoterID: id, Address: h.log.Address(id.Node)}, out)
	} else {
		out.Hit("broker/voter-replaced")
		h.log.RemoveVoter(id, true, out)
	}
	if h.log.End() == end {
		return false // not now: its next heartbeat brings it up again
	}
	d.round = round{open: true, revotes: true, end: h.log.End()}
	return true
}

// changeVoters does what an operator asks for, unless it is not to be done.
func (h *home) changeVoters(body event.Body, out *event.Buf) *event.Decided {
	says, cluster := &event.Decided{}, h.image.ClusterID()
	switch req := body.(type) {
	case *event.AddVoter:
		v := req.Voter
		if v.Address == "" {
			v.Address = h.log.Address(v.Node)
		}
		switch {
		case req.Cluster != "" && req.Cluster != cluster:
			says.Code, says.Reason = otherCluster(cluster, req.Cluster)
		case v.Address == "":
			says.Code, says.Reason = event.CodeInvalidRequest, fmt.Sprintf("it is not known where node %d listens for other brokers: name the address too", v.Node)
		default:
			says.Code, says.Reason = h.log.AddVoter(v, out)
		}
	case *event.RemoveVoter:
		if req.Cluster != "" && req.Cluster != cluster {
			says.Code, says.Reason = otherCluster(cluster, req.Cluster)
			break
		}
		says.Code, says.Reason = h.log.RemoveVoter(req.Voter, false, out)
	}
	return says
}

func otherCluster(is, asked string) (event.Code, string) {
	return event.CodeInconsistentClusterID, fmt.Sprintf("this is cluster %s, not %s", is, asked)
}

// comeback finds the next change of the voters that a broker with another directory than before needs, if there is any. It must be up, with that
// directory by its own registration, and have had the whole log since the time given; the voter that it replaces must have been silent for as long.
func comeback(im *metadata.Image, members []raft.Replica, awaited []event.NodeID, since event.Time) (id event.VoterID, add, due bool) {
	for _, m := range members {
		b := im.Broker(m.ID.Node)
		if m.Votes || m.Caught < max(since, 0) || b == nil || b.Fenced || !keeps(b, m.ID) {
			continue
		}
		if slices.Contains(awaited, m.ID.Node) {
			return m.ID, true, true // before anybody else is removed
		}
		for _, old := range members {
			if old.Votes && old.ID.Node == m.ID.Node && old.Fetched < max(since, 0) {
				id, due = old.ID, true
			}
		}
	}
	return id, false, due
}

// keeps reports whether a broker is registered with the directory that id names.
func keeps(b *metadata.Broker, id event.VoterID) bool {
	return len(b.Directories) > 0 && b.Directories[0] == id.Directory
}

// votes reports whether a broker's directory is that of a voter.
func votes(l *metalog.Log, b *metadata.Broker) bool {
	return slices.ContainsFunc(l.Voters(), func(v event.Voter) bool { return v.Node == b.Node && keeps(b, v.VoterID) })
}

// describeQuorum is what this broker knows of the quorum: all of it where it leads.
func (h *home) describeQuorum() *event.DescribeQuorumReply {
	r := &event.DescribeQuorumReply{Leader: h.log.Leader(), HighWatermark: h.log.HighWatermark()}
	for _, m := range h.log.Replicas() {
		to := event.QuorumMember{
			Voter: event.Voter{VoterID: m.ID, Address: h.log.Address(m.ID.Node)}, End: m.End, Fetched: h.millis(m.Fetched), Caught: h.millis(m.Caught),
		}
		if m.Votes {
			r.Voters = append(r.Voters, to)
		} else {
			r.Observers = append(r.Observers, to)
		}
	}
	return r
}

// millis is a moment by the clock that people read; -1 for one that never was.
func (h *home) millis(at event.Time) int64 {
	if at < 0 {
		return -1
	}
	return h.wall - int64((h.now-at)/event.Millisecond)
}
