package operator

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/disks"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// This file checks that the commands which move replicas, leaders and votes have done what they report
// (command-outcome).

// checkMoves checks that each partition has had the replicas that a command has given it, unless it was deleted. Only
// a rebalance waits until the others are gone.
func (c *checker) checkMoves(cmd *Command, moves []admin.Assignment) {
	for _, m := range moves {
		switch cmd.Line.Do {
		case fault.DoRebalance:
			c.cl.Hit("operator/rebalanced")
		case fault.DoDrain:
			c.cl.Hit("operator/drained")
		default:
			c.cl.Hit("operator/moved")
		}
		switch {
		case c.hasHadReplicas(cmd, m, admin.NodeIDs[event.NodeID](m.Replicas)):
		case c.wasReplaced(cmd, m):
			c.cl.Exempt(property.CommandOutcome, "replaced")
		default:
			c.fail(property.CommandOutcome, cmd, nil, "%s has never had the replicas %v", &m, m.Replicas)
		}
	}
}

// hasHadReplicas reports whether the partition of m has had the replicas want while cmd ran.
func (c *checker) hasHadReplicas(cmd *Command, m admin.Assignment, want []event.NodeID) bool {
	states, deleted := c.statesDuring(cmd, m.Topic, m.Partition)
	return deleted || slices.ContainsFunc(states, func(p *metadata.Partition) bool {
		lacks := slices.ContainsFunc(want, func(n event.NodeID) bool { return !slices.Contains(p.Replicas, n) })
		return slices.Equal(p.Replicas, want) || cmd.Line.Do != fault.DoRebalance && !lacks
	})
}

// requestedMove is one partition of a reassignment that any client has sent to a broker.
type requestedMove struct {
	event.Reassignment
	node               int
	id                 event.RequestID
	received, answered event.Time // answered is Never without a response
}

func (c *checker) onRequest(cl *cluster.Cluster, node int, ev *event.Event) {
	if req, ok := ev.Body.(*event.AlterPartitionReassignments); ok {
		for _, r := range req.Partitions {
			c.moves = append(c.moves, requestedMove{r, node, ev.RequestID, cl.Now(), event.Never})
		}
	}
}

// wasReplaced reports whether a concurrent request has canceled m, or has given its partition other replicas. If both
// changes are committed together, no image shows the first.
func (c *checker) wasReplaced(cmd *Command, m admin.Assignment) bool {
	return slices.ContainsFunc(c.moves, func(other requestedMove) bool {
		overlaps := other.received <= cmd.Ended && cmd.Began <= other.answered
		// A cancellation leaves no trace in the metadata, so one without a response would overlap every later command.
		canceled := other.Cancel && other.answered != event.Never
		return overlaps && other.Name == m.Topic && other.Partition == m.Partition &&
			(canceled || !other.Cancel && c.hasHadReplicas(cmd, m, other.Replicas))
	})
}

// statesDuring returns the states that a partition has had during a command. deleted is set if it was missing at times.
func (c *checker) statesDuring(cmd *Command, topic string, n int32) (states []*metadata.Partition, deleted bool) {
	for _, im := range c.servedDuring(cmd.Began, cmd.Ended) {
		if t := im.TopicNamed(topic); t != nil && n < t.Count() {
			states = append(states, t.Partition(n))
		} else {
			deleted = true
		}
	}
	return states, deleted
}

func (c *checker) checkElections(cmd *Command, results []admin.PartitionResult) {
	for _, r := range results {
		if r.Error != "" {
			continue
		}
		c.cl.Hit("operator/leader-elected")
		states, deleted := c.statesDuring(cmd, r.Topic, r.Partition)
		preferred := func(p *metadata.Partition) bool { // A replica that is being removed loses its preference.
			staying := func(id event.NodeID) bool { return !slices.Contains(p.Removing, id) }
			return p.Leader == p.Replicas[slices.IndexFunc(p.Replicas, staying)]
		}
		switch {
		case slices.ContainsFunc(states, preferred):
		case mayHideALeader(states, deleted):
			c.cl.Hit("operator/election-overtaken")
			c.cl.Exempt(property.CommandOutcome, "election-overtaken")
		default:
			c.fail(property.CommandOutcome, cmd, nil, "%s-%d has never had its preferred leader", r.Topic, r.Partition)
		}
	}
}

// mayHideALeader reports whether a partition may have had a leader that none of its states shows. One commit can both
// elect a leader and end its epoch, or delete its topic.
func mayHideALeader(states []*metadata.Partition, deleted bool) bool {
	for i := 1; i < len(states); i++ {
		if states[i].LeaderEpoch > states[i-1].LeaderEpoch+1 {
			return true
		}
	}
	return deleted
}

func (c *checker) checkDiskMoves(cmd *Command, moves []disks.Move) {
	for _, m := range moves {
		c.cl.Hit("operator/disks-balanced")
		states, deleted := c.statesDuring(cmd, m.Topic, m.Partition)
		shard := func(p *metadata.Partition) int {
			if shard, assigned := p.AssignedShard(event.NodeID(m.Broker)); assigned {
				return int(shard)
			}
			return -1
		}
		hasMoved := func(p *metadata.Partition) bool { return shard(p) != shard(states[0]) }
		if !deleted && !slices.ContainsFunc(states, hasMoved) {
			c.fail(property.CommandOutcome, cmd, nil, "%s has never left %s on broker %d", m.Replica, m.From, m.Broker)
		}
	}
}

// checkCanceled checks that there has been a moment without a reassignment. The controller may start others afterwards.
func (c *checker) checkCanceled(cmd *Command, n CanceledMoves) {
	if n == 0 {
		return
	}
	c.cl.Hit("operator/move-canceled")
	isSettled := func(im *metadata.Image) bool {
		for t := range im.Topics() {
			for p := range t.Partitions() {
				if p.IsReassigning() {
					return false
				}
			}
		}
		return true
	}
	if !slices.ContainsFunc(c.servedDuring(cmd.Began, cmd.Ended), isSettled) {
		c.fail(property.CommandOutcome, cmd, nil, "it has canceled %d reassignments, but there has always been one", n)
	}
}

// noteVoters records the voters of a node that leads the metadata quorum.
func (c *checker) noteVoters(cl *cluster.Cluster, node int) {
	if _, leads := cl.Leads(node); !leads {
		return
	}
	log, _ := cl.Broker(node).Quorum()
	same := func(id event.NodeID, v event.Voter) bool { return id == v.Node }
	if n := len(c.voters); n > 0 && slices.EqualFunc(c.voters[n-1].value, log.Voters(), same) {
		return
	}
	var ids []event.NodeID
	for _, v := range log.Voters() {
		ids = append(ids, v.Node)
	}
	c.voters = append(c.voters, timed[[]event.NodeID]{cl.Now(), ids})
}

func (c *checker) checkVoterChange(cmd *Command, change VoterChange) {
	c.cl.Hit("operator/voter-changed")
	if !slices.ContainsFunc(during(c.voters, cmd.Began, cmd.Ended), func(ids []event.NodeID) bool {
		return slices.Contains(ids, event.NodeID(change.Node)) == change.Added
	}) {
		c.fail(property.CommandOutcome, cmd, nil, "the voters have never shown %+v", change)
	}
}
