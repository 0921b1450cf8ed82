package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metadata/metalog"
	"github.com/highwater-log/highwater/core/metadata/raft"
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
func (mm *metadataManager) enqueueRequest(q request, out *event.Buf) {
	d := &mm.active
	busy := d.round.voterChange || slices.ContainsFunc(d.queue, func(q request) bool { return changesVoters(q.body) })
	if changesVoters(q.body) && busy {
		mm.respond(&response{q, &event.AdminReply{
			Code:   event.CodeRequestTimedOut,
			Reason: "another voter change is in progress; retry after it is committed",
		}}, -1, out)
		return
	}
	d.queue = append(d.queue, q)
}

// startVoterChange opens a round for the voter change at the head of the queue, or for an automatic replacement, in
// place of the round that has decided nothing so far.
func (mm *metadataManager) startVoterChange(out *event.Buf) {
	d := &mm.active
	if len(d.queue) > 0 && changesVoters(d.queue[0].body) {
		q := d.queue[0]
		reply, denied := d.guard.Screen(mm.image, q.client, q.body.(event.Request), out).Reply.(event.ControllerReply)
		if !denied {
			// The choice is committed first, because a leader that removes itself may commit nothing afterwards.
			if records := mm.recordVoterChoice(q.body); len(records) > 0 {
				d.round = round{open: true, end: mm.log.End(), waiting: mm.buildBatches(records), progressAt: mm.now}
				return
			}
			reply = mm.changeVoters(q.body, out)
		}
		d.queue = slices.Delete(d.queue, 0, 1)
		d.round = round{open: true, voterChange: true, end: mm.log.End(), responses: []response{{q, reply}}}
		return
	}
	if !d.checkVoters {
		return
	}
	d.checkVoters = false
	id, add, due := nextVoterReplacement(mm.image, mm.log.Replicas(), mm.log.RejoiningVoters(), mm.now-mm.times.fetch)
	if !due {
		return
	}
	end := mm.log.End()
	if add {
		out.Hit("broker/voter-back")
		mm.log.AddVoter(event.Voter{VoterID: id, Address: mm.log.Address(id.Node)}, out)
	} else {
		out.Hit("broker/voter-replaced")
		mm.log.RemoveVoter(id, true, out)
	}
	if mm.log.End() == end {
		return // retried on the broker's next heartbeat
	}
	d.round = round{open: true, voterChange: true, end: mm.log.End()}
}

// recordVoterChoice returns the records that keep self-healing from undoing an operator's AddVoter or RemoveVoter
// request. It returns none if they are committed, or if the request names no suitable member of this cluster.
func (mm *metadataManager) recordVoterChoice(body event.Body) []metadata.Record {
	var id event.VoterID
	cluster, add := "", false
	switch req := body.(type) {
	case *event.AddVoter:
		id, cluster, add = req.Voter.VoterID, req.Cluster, true
	case *event.RemoveVoter:
		id, cluster = req.Voter, req.Cluster
	}
	suitable := func(m raft.Replica) bool { return m.ID == id && m.IsVoter != add }
	if cluster != "" && cluster != mm.image.ClusterID() || !slices.ContainsFunc(mm.log.Replicas(), suitable) {
		return nil
	}
	return controller.RecordVoterChoice(mm.image, id.Node, add)
}

// changeVoters validates and applies an operator's AddVoter or RemoveVoter request.
func (mm *metadataManager) changeVoters(body event.Body, out *event.Buf) *event.AdminReply {
	reply, cluster := &event.AdminReply{}, mm.image.ClusterID()
	switch req := body.(type) {
	case *event.AddVoter:
		v := req.Voter
		if v.Address == "" {
			v.Address = mm.log.Address(v.Node)
		}
		switch {
		case req.Cluster != "" && req.Cluster != cluster:
			reply.Code, reply.Reason = clusterIDMismatch(cluster, req.Cluster)
		case v.Address == "":
			reply.Code, reply.Reason = event.CodeInvalidRequest,
				fmt.Sprintf("the inter-broker listener of node %d is unknown; start it or specify its address", v.Node)
		default:
			reply.Code, reply.Reason = mm.log.AddVoter(v, out)
		}
	case *event.RemoveVoter:
		if req.Cluster != "" && req.Cluster != cluster {
			reply.Code, reply.Reason = clusterIDMismatch(cluster, req.Cluster)
			break
		}
		reply.Code, reply.Reason = mm.log.RemoveVoter(req.Voter, false, out)
	}
	return reply
}

func clusterIDMismatch(own, got string) (event.Code, string) {
	return event.CodeInconsistentClusterID, fmt.Sprintf("cluster ID mismatch: this is cluster %s, not %s", own, got)
}

// nextVoterReplacement returns the next step in replacing a voter whose broker has a new directory. The broker must
// be unfenced and registered with that directory, and must have been caught up after since. The old voter must not
// have fetched after since.
func nextVoterReplacement(
	im *metadata.Image, members []raft.Replica, awaited []event.NodeID, since event.Time,
) (id event.VoterID, add, due bool) {
	for _, m := range members {
		b := im.Broker(m.ID.Node)
		if m.IsVoter || m.LastCaughtUp < max(since, 0) || b == nil || b.Fenced || !hasDirectory(b, m.ID) {
			continue
		}
		if slices.Contains(awaited, m.ID.Node) {
			return m.ID, true, true // finish this replacement before starting another
		}
		for _, old := range members {
			if !old.IsVoter {
				break // voters come first
			}
			if old.ID.Node == m.ID.Node && old.LastFetch < max(since, 0) {
				id, due = old.ID, true
			}
		}
	}
	return id, false, due
}

// hasDirectory reports whether b is registered with id's metadata directory.
func hasDirectory(b *metadata.Broker, id event.VoterID) bool {
	return len(b.Directories) > 0 && b.Directories[0] == id.Directory
}

// isVoter reports whether b's registered metadata directory is a voter.
func isVoter(l *metalog.Log, b *metadata.Broker) bool {
	return slices.ContainsFunc(l.Voters(), func(v event.Voter) bool {
		return v.Node == b.Node && hasDirectory(b, v.VoterID)
	})
}

// awaitsVote reports whether this broker's directory has yet to replace an earlier one as a voter.
func (mm *metadataManager) awaitsVote() bool {
	for _, v := range mm.log.Voters() {
		if v.Node == mm.node {
			return v.VoterID != mm.self().VoterID
		}
	}
	return slices.Contains(mm.log.RejoiningVoters(), mm.node)
}

// describeQuorum returns this broker's view of the quorum, which is complete only on the leader.
func (mm *metadataManager) describeQuorum() *event.DescribeQuorumReply {
	r := &event.DescribeQuorumReply{
		Leader: mm.log.Leader(), HighWatermark: mm.log.HighWatermark(), BrokenLinks: mm.active.links.Broken,
		Healing: mm.active.healing.healer.Status(),
	}
	for _, m := range mm.log.Replicas() {
		b := mm.image.Broker(m.ID.Node)
		if !m.IsVoter && m.LastFetch < max(mm.now-mm.times.fetch, 0) && (b == nil || !hasDirectory(b, m.ID)) {
			continue // a replaced directory or an unregistered broker
		}
		to := event.QuorumMember{
			Voter: event.Voter{VoterID: m.ID, Address: mm.log.Address(m.ID.Node)}, End: m.End,
			LastFetchMs: mm.wallMillis(m.LastFetch), LastCaughtUpMs: mm.wallMillis(m.LastCaughtUp),
		}
		if m.IsVoter {
			r.Voters = append(r.Voters, to)
		} else {
			r.Observers = append(r.Observers, to)
		}
	}
	return r
}

// wallMillis converts a monotonic time to Unix milliseconds. A negative time means never and yields -1.
func (mm *metadataManager) wallMillis(at event.Time) int64 {
	if at < 0 {
		return -1
	}
	return mm.wall - int64((mm.now-at)/event.Millisecond)
}
