package active

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quorum"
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

// voterChange adds or removes one voter.
type voterChange struct {
	voter   event.Voter // Its address is optional.
	add     bool
	cluster string // the cluster ID that an operator expects, or ""
}

// asVoterChange returns the change that q asks for, if it is an AddVoter or RemoveVoter request.
func asVoterChange(q Request) (change voterChange, ok bool) {
	switch req := q.Body.(type) {
	case *event.AddVoter:
		return voterChange{voter: req.Voter, add: true, cluster: req.Cluster}, true
	case *event.RemoveVoter:
		return voterChange{voter: event.Voter{VoterID: req.Voter}, cluster: req.Cluster}, true
	}
	return voterChange{}, false
}

func changesVoters(q Request) bool {
	_, ok := asVoterChange(q)
	return ok
}

func (v voterChange) namesOtherCluster(im *metadata.Image) bool {
	return v.cluster != "" && v.cluster != im.ClusterID()
}

// startVoterChange opens a round for the voter change at the head of the queue, or for an automatic replacement, in
// place of the round that has decided nothing so far.
func (c *Controller) startVoterChange(out *event.Buf) {
	switch e := &c.epoch; {
	case len(e.queue) > 0 && changesVoters(e.queue[0]):
		c.decideVoterRequest(out)
	case e.checkVoters:
		e.checkVoters = false
		c.replaceVoter(out)
	}
}

// awaitVoterChange replaces the open round with one that only waits until the whole log is committed.
func (c *Controller) awaitVoterChange() {
	c.epoch.round = round{open: true, voterChange: true, end: c.quorum.End()}
}

// decideVoterRequest decides the first queued request, which must be a voter change.
func (c *Controller) decideVoterRequest(out *event.Buf) {
	q := c.epoch.queue[0]
	screened := c.guard.Screen(c.in.Image, q.Client, q.Body.(event.Request), out)
	reply, denied := screened.Reply.(event.ControllerReply)
	if !denied {
		change, _ := asVoterChange(q)
		// The choice is committed first, because a leader that removes itself may commit nothing afterwards.
		if records := c.recordVoterChoice(change); len(records) > 0 {
			batches := c.packRecords(records)
			c.epoch.round = round{open: true, end: c.quorum.End(), waiting: batches, progressAt: c.in.Now}
			return
		}
		code, reason := c.changeVoters(change, out)
		reply = &event.AdminReply{Code: code, Reason: reason}
	}
	c.awaitVoterChange()
	c.holdResponse(reply)
}

// recordVoterChoice returns the records that keep self-healing from undoing an operator's change. It returns none if
// they are committed, or if the change names no suitable member of this cluster.
func (c *Controller) recordVoterChoice(change voterChange) []metadata.Record {
	suitable := func(m quorum.Replica) bool { return m.ID == change.voter.VoterID && m.IsVoter != change.add }
	if change.namesOtherCluster(c.in.Image) || !slices.ContainsFunc(c.quorum.Replicas(), suitable) {
		return nil
	}
	return controller.RecordVoterChoice(c.in.Image, change.voter.Node, change.add)
}

// changeVoters validates and appends a change that an operator or the Healer asks for, or returns why it cannot.
func (c *Controller) changeVoters(change voterChange, out *event.Buf) (code event.Code, reason string) {
	if change.namesOtherCluster(c.in.Image) {
		return event.CodeInconsistentClusterID,
			fmt.Sprintf("cluster ID mismatch: this is cluster %s, not %s", c.in.Image.ClusterID(), change.cluster)
	}
	v := change.voter
	if !change.add {
		return c.quorum.RemoveVoter(v.VoterID, false, out)
	}
	v.Address = cmp.Or(v.Address, c.quorum.Address(v.Node))
	if v.Address == "" {
		return event.CodeInvalidRequest,
			fmt.Sprintf("the inter-broker listener of node %d is unknown; start it or specify its address", v.Node)
	}
	return c.quorum.AddVoter(v, out)
}

// replaceVoter takes the next step in replacing a voter, if one is due. A step that the quorum refuses is retried after
// the broker's next heartbeat.
func (c *Controller) replaceVoter(out *event.Buf) {
	id, add, due := c.nextVoterReplacement()
	if !due {
		return
	}
	end := c.quorum.End()
	if add {
		out.Hit("broker/voter-back")
		c.quorum.AddVoter(event.Voter{VoterID: id, Address: c.quorum.Address(id.Node)}, out)
	} else {
		out.Hit("broker/voter-replaced")
		c.quorum.RemoveVoter(id, true, out)
	}
	if c.quorum.End() != end {
		c.awaitVoterChange()
	}
}

// nextVoterReplacement returns the next step in replacing a voter whose broker has a new directory. The broker must
// be unfenced and registered with that directory, and must have been caught up recently. The old voter must not have
// fetched recently.
func (c *Controller) nextVoterReplacement() (id event.VoterID, add, due bool) {
	members := c.quorum.Replicas()
	for _, m := range members {
		b := c.in.Image.Broker(m.ID.Node)
		if m.IsVoter || !c.isRecent(m.LastCaughtUp) || !hasDirectory(b, m.ID) || b.Fenced {
			continue
		}
		if slices.Contains(c.quorum.RejoiningVoters(), m.ID.Node) {
			return m.ID, true, true // This replacement finishes before another starts.
		}
		for _, old := range members {
			if !old.IsVoter {
				break // Voters come first.
			}
			if old.ID.Node == m.ID.Node && !c.isRecent(old.LastFetch) {
				id = old.ID
				due = true
			}
		}
	}
	return id, false, due
}

// isRecent reports whether at is within the last fetch timeout. A negative time means never.
func (c *Controller) isRecent(at event.Time) bool { return at >= max(c.in.Now-c.cfg.FetchTimeout, 0) }

// hasDirectory reports whether b, which may be nil, is registered with id's metadata directory.
func hasDirectory(b *metadata.Broker, id event.VoterID) bool {
	return b != nil && len(b.Directories) > 0 && b.Directories[0] == id.Directory
}

// isVoter reports whether b's registered metadata directory is a voter.
func (c *Controller) isVoter(b *metadata.Broker) bool {
	return slices.ContainsFunc(c.quorum.Voters(), func(v event.Voter) bool {
		return v.Node == b.Node && hasDirectory(b, v.VoterID)
	})
}

// describeQuorum returns the local broker's view of the quorum, which is complete only on the leader.
func (c *Controller) describeQuorum() *event.DescribeQuorumReply {
	r := &event.DescribeQuorumReply{
		Leader: c.quorum.Leader(), HighWatermark: c.quorum.HighWatermark(), BrokenLinks: c.epoch.links.Broken,
		Healing: c.epoch.healing.healer.Status(), Duplicates: c.duplicates(),
	}
	for _, m := range c.quorum.Replicas() {
		if !m.IsVoter && !c.isRecent(m.LastFetch) && !hasDirectory(c.in.Image.Broker(m.ID.Node), m.ID) {
			continue // The directory was replaced, or its broker was unregistered.
		}
		member := event.QuorumMember{
			Voter: event.Voter{VoterID: m.ID, Address: c.quorum.Address(m.ID.Node)}, End: m.End,
			LastFetchMs: c.wallMillis(m.LastFetch), LastCaughtUpMs: c.wallMillis(m.LastCaughtUp),
		}
		if m.IsVoter {
			r.Voters = append(r.Voters, member)
		} else {
			r.Observers = append(r.Observers, member)
		}
	}
	return r
}

// wallMillis converts a monotonic time to Unix milliseconds. A negative time means never and yields -1.
func (c *Controller) wallMillis(at event.Time) int64 {
	if at < 0 {
		return -1
	}
	return c.in.WallMs - int64((c.in.Now-at)/event.Millisecond)
}
