package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// ElectLeaders runs preferred or unclean leader elections (KIP-183, KIP-460). A preferred election requires the
// preferred replica to be active and in the ISR. An unclean election requires a leaderless partition and an
// explicitly named broker (REPL8). With req.All, partitions that need no election are omitted from the response.
func (c *Controller) ElectLeaders(
	im *metadata.Image, req *event.ElectLeaders,
) ([]metadata.Record, *event.ElectLeadersReply) {
	names := req.Partitions
	if req.All {
		names = nil
		for t := range im.Topics() {
			for p := range t.Partitions() {
				if req.Unclean && p.Leader == metadata.NoLeader || !req.Unclean && p.Leader != preferredLeader(p) {
					names = append(names, event.PartitionNamed{Name: t.Name, Partition: p.Number})
				}
			}
		}
	}
	minISR := im.MinISR()
	records, results := c.decideEachPartition(im, names,
		func(_ int, t *metadata.Topic, p *metadata.Partition) ([]metadata.Record, *rejection) {
			if req.Unclean {
				return electUnclean(im, minISR, t, p, req)
			}
			if !canElectPreferred(im, t, p) {
				return nil, rejectPreferredElection(im, t, p)
			}
			return electPreferred(minISR, t, p), nil
		})
	return records, &event.ElectLeadersReply{Partitions: results}
}

// ConfirmElections changes each successful result of a preferred election to an error, unless the preferred replica
// leads in im.
func ConfirmElections(im *metadata.Image, reply *event.ElectLeadersReply) {
	for i, r := range reply.Partitions {
		if r.Code != event.CodeNone {
			continue
		}
		_, p, rej := partitionNamed(im, r.PartitionNamed)
		if rej == nil && p.Leader != preferredLeader(p) {
			rej = reject(event.CodePreferredLeaderNotAvailable,
				"Preferred replica %d has not taken over in time: retry when it has caught up.", preferredLeader(p))
		}
		reply.Partitions[i] = partitionResult(r.PartitionNamed, rej)
	}
}

// preferredLeader returns the first replica that is not being removed.
func preferredLeader(p *metadata.Partition) event.NodeID {
	if len(p.Removing) == 0 {
		return p.Replicas[0]
	}
	return except(p.Replicas, p.Removing)[0]
}

// canElectPreferred reports whether the preferred leader is active, not slow and in the ISR, but does not lead.
func canElectPreferred(im *metadata.Image, t *metadata.Topic, p *metadata.Partition) bool {
	n := preferredLeader(p)
	return p.Leader != n && slices.Contains(p.ISR, n) && canHost(im, n, t.TP(p.Number)) && !avoidsSlow(im, n)
}

func rejectPreferredElection(im *metadata.Image, t *metadata.Topic, p *metadata.Partition) *rejection {
	switch n := preferredLeader(p); {
	case p.Leader == metadata.NoLeader:
		return checkUncleanElection(im, t, p, event.NoNode)
	case p.Leader == n:
		return reject(event.CodeElectionNotNeeded, "Preferred replica %d is already the leader.", n)
	case !im.Broker(n).IsActive():
		return reject(event.CodePreferredLeaderNotAvailable, "Preferred replica %d is fenced or shutting down.", n)
	case avoidsSlow(im, n):
		return reject(event.CodePreferredLeaderNotAvailable,
			"Preferred replica %d is demoted, because its disk is slow: see highwater cluster status.", n)
	default:
		return reject(event.CodePreferredLeaderNotAvailable,
			"Preferred replica %d is not in the ISR: retry when it has caught up.", n)
	}
}

// electUnclean makes req.Leader the leader of a leaderless partition, even if it lacks committed records.
func electUnclean(
	im *metadata.Image, minISR metadata.MinISR, t *metadata.Topic, p *metadata.Partition, req *event.ElectLeaders,
) ([]metadata.Record, *rejection) {
	n := req.Leader
	if req.All {
		n = event.NoNode // data loss must be requested for each partition explicitly
	}
	if rej := checkUncleanElection(im, t, p, n); rej != nil {
		return nil, rej
	}
	s := newPartitionChange(minISR, t, p)
	if !p.AwaitsISR || !s.electFromELR(im, []event.NodeID{n}) {
		s.setUncleanLeader(n)
	}
	return s.appendIfChanged(nil), nil
}

// checkUncleanElection returns why n cannot be elected uncleanly, or nil if it can.
func checkUncleanElection(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, n event.NodeID) *rejection {
	electable := slices.Concat(p.ISR, p.ELR)
	switch {
	case p.Leader != metadata.NoLeader:
		if mutant.Enabled(mutant.UncleanDeposesLeader) {
			if slices.Contains(p.Replicas, n) && canHost(im, n, t.TP(p.Number)) {
				return nil
			}
		}
		return reject(event.CodeElectionNotNeeded,
			"No election is needed: broker %d is the leader and has all committed records.", p.Leader)
	case n != event.NoNode && !slices.Contains(p.Replicas, n):
		return reject(event.CodeInvalidRequest, "Broker %d is not a replica of the partition: its replicas are %v.",
			n, p.Replicas)
	case n != event.NoNode && !im.Broker(n).IsActive():
		return reject(event.CodeEligibleLeadersNotAvailable, "Broker %d is fenced or shutting down.", n)
	case n != event.NoNode && !canHost(im, n, t.TP(p.Number)):
		return reject(event.CodeEligibleLeadersNotAvailable, "The replica on broker %d is on an offline disk.", n)
	case n != event.NoNode:
		return nil
	case p.AwaitsISR:
		return reject(event.CodeEligibleLeadersNotAvailable,
			"Start broker %d: it has stopped with records that were acknowledged with acks=1, and that brokers %v may "+
				"lack. To give up only those records, elect one of them with: highwater cluster elect %s:%d "+
				"--unclean-leader BROKER.", p.ISR[0], p.ELR, t.Name, p.Number)
	case len(electable) == 0:
		return reject(event.CodeEligibleLeadersNotAvailable,
			"No eligible leader: no replica is known to hold all committed records. To accept data loss, run: "+
				"highwater cluster elect %s:%d --unclean-leader BROKER.", t.Name, p.Number)
	}
	return reject(event.CodeEligibleLeadersNotAvailable,
		"Start one of brokers %v, which hold all committed records. If their disks are lost, accept data loss with: "+
			"highwater cluster elect %s:%d --unclean-leader BROKER.", electable, t.Name, p.Number)
}

// electPreferred returns the record that moves leadership to the preferred leader.
func electPreferred(minISR metadata.MinISR, t *metadata.Topic, p *metadata.Partition) []metadata.Record {
	s := newPartitionChange(minISR, t, p)
	s.leader = preferredLeader(p)
	return s.appendIfChanged(nil)
}

// Rebalance elects the preferred leaders of at most limit partitions. To avoid flapping brokers, a preferred leader
// must also have been electable in the earlier image before, and must not have restarted since. It skips those that
// are stopping, or that links do not allow to lead.
func (c *Controller) Rebalance(im, before *metadata.Image, links Links, limit int) (records []metadata.Record) {
	minISR := im.MinISR()
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if len(records) == limit {
				return records
			}
			if p.IsReassigning() || p.Handover.Pending || !canElectPreferred(im, t, p) {
				continue
			}
			n := preferredLeader(p)
			if im.IsStopping(n) || !links.canLead(im, newPartitionChange(minISR, t, p), n) {
				continue
			}
			_, old := before.Partition(event.TP{Topic: t.ID, Partition: p.Number})
			if old != nil && preferredLeader(old) == n && canElectPreferred(before, t, old) &&
				before.Broker(n).Epoch == im.Broker(n).Epoch {
				records = append(records, electPreferred(minISR, t, p)...)
			}
		}
	}
	return records
}

// CompleteReassignments completes reassignments whose last target replica entered the ISR through an election. No
// AlterPartition request follows in that case to complete them.
func (c *Controller) CompleteReassignments(im *metadata.Image) (records []metadata.Record) {
	minISR := im.MinISR()
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if p.IsReassigning() && !p.Handover.Pending {
				s := newPartitionChange(minISR, t, p)
				s.maybeCompleteReassignment(im)
				records = s.appendIfChanged(records)
			}
		}
	}
	return records
}
