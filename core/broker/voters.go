package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metalog"
	"github.com/highwater-log/highwater/core/raft"
)

// The voter set changes by one voter per round (KIP-853), on an operator's request or automatically when a broker
// returns with a new directory:
//
//	voters 1 2 3          broker 3 returns with an empty disk as 3', an observer
//	voters 1 2 3   + 3'   3' registers and catches up, which proves that 3 is gone
//	voters 1 2     + 3'   3 is removed; the log records the pending replacement, in case the leader changes
//	voters 1 2 3'         3' is added
//
// No node votes twice: votes belong to directories, a candidate counts only the voters in its own log, and no voter
// set has both 3 and 3'. Availability does not drop either: the removal needs both 1 and 2, as did every record while
// 3 was down.

func changesVoters(body event.Body) bool {
	switch body.(type) {
	case *event.AddVoter, *event.RemoveVoter:
		return true
	}
	return false
}

// enqueueRequest queues a request for the next round. It rejects a voter change while another is in progress.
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

// startVoterChange opens a round for the voter change at the head of the queue, or for an automatic replacement. It
// reports whether it did.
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
		return false // retried on the broker's next heartbeat
	}
	d.round = round{open: true, revotes: true, end: h.log.End()}
	return true
}

// changeVoters validates and applies an operator's AddVoter or RemoveVoter request.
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

// nextVoterReplacement returns the next step in replacing a voter whose broker has a new directory. The broker must
// be unfenced and registered with that directory, and must have been caught up after since. The old voter must not
// have fetched after since.
func comeback(im *metadata.Image, members []raft.Replica, awaited []event.NodeID, since event.Time) (id event.VoterID, add, due bool) {
	for _, m := range members {
		b := im.Broker(m.ID.Node)
		if m.Votes || m.Caught < max(since, 0) || b == nil || b.Fenced || !keeps(b, m.ID) {
			continue
		}
		if slices.Contains(awaited, m.ID.Node) {
			return m.ID, true, true // finish this replacement before starting another
		}
		for _, old := range members {
			if old.Votes && old.ID.Node == m.ID.Node && old.Fetched < max(since, 0) {
				id, due = old.ID, true
			}
		}
	}
	return id, false, due
}

// hasDirectory reports whether b is registered with id's metadata directory.
func keeps(b *metadata.Broker, id event.VoterID) bool {
	return len(b.Directories) > 0 && b.Directories[0] == id.Directory
}

// isVoter reports whether b's registered metadata directory is a voter.
func votes(l *metalog.Log, b *metadata.Broker) bool {
	return slices.ContainsFunc(l.Voters(), func(v event.Voter) bool { return v.Node == b.Node && keeps(b, v.VoterID) })
}

// describeQuorum returns this broker's view of the quorum, which is complete only on the leader.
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

// wallMillis converts a monotonic time to Unix milliseconds. A negative time means never and yields -1.
func (h *home) millis(at event.Time) int64 {
	if at < 0 {
		return -1
	}
	return h.wall - int64((h.now-at)/event.Millisecond)
}
