package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// ElectLeaders decides a request of an operator (KIP-183, KIP-460): partitions are led by the first of their replicas again, where that is up and in
// sync. Nobody is elected who may lack what is committed, but for one whom the operator names, where nobody leads (REPL8). Where all are asked for, nothing
// is said of those that are led as they should be.
func (c *Controller) ElectLeaders(im *metadata.Image, req *event.ElectLeaders) ([]metadata.Record, *event.ElectLeadersReply) {
	names := req.Partitions
	if req.All {
		names = nil
		for t := range im.Topics() {
			for p := range t.Partitions() {
				if req.Unclean && p.Leader == metadata.NoLeader || !req.Unclean && p.Leader != preferred(p) {
					names = append(names, event.PartitionNamed{Name: t.Name, Partition: p.Number})
				}
			}
		}
	}
	least := im.MinISR()
	records, answers := c.each(im, names, func(_ int, t *metadata.Topic, p *metadata.Partition) ([]metadata.Record, *refusal) {
		if req.Unclean {
			return surrender(im, least, t, p, req)
		}
		if !mayReturn(im, p) {
			return nil, refuseReturn(im, t, p)
		}
		return lead(least, t, p), nil
	})
	return records, &event.ElectLeadersReply{Partitions: answers}
}

// preferred is who should lead a partition: the first replica, but for one that is about to leave.
func preferred(p *metadata.Partition) event.NodeID {
	if len(p.Removing) == 0 {
		return p.Replicas[0]
	}
	return except(p.Replicas, p.Removing)[0]
}

// mayReturn reports whether the preferred leader of a partition does not lead it, and could.
func mayReturn(im *metadata.Image, p *metadata.Partition) bool {
	n := preferred(p)
	return p.Leader != n && slices.Contains(p.ISR, n) && up(im.Broker(n))
}

func refuseReturn(im *metadata.Image, t *metadata.Topic, p *metadata.Partition) *refusal {
	switch n := preferred(p); {
	case p.Leader == metadata.NoLeader:
		return refuseUnclean(im, t, p, event.NoNode)
	case p.Leader == n:
		return refuse(event.CodeElectionNotNeeded, "Broker %d leads it already.", n)
	case !up(im.Broker(n)):
		return refuse(event.CodePreferredLeaderNotAvailable, "Broker %d should lead it, and is away.", n)
	default:
		return refuse(event.CodePreferredLeaderNotAvailable, "Broker %d should lead it, and has not caught up yet.", n)
	}
}

// surrender has the broker that an operator names lead a partition that nobody leads, whatever it lacks.
func surrender(im *metadata.Image, least metadata.MinISR, t *metadata.Topic, p *metadata.Partition, req *event.ElectLeaders) ([]metadata.Record, *refusal) {
	n := req.Leader
	if req.All {
		n = event.NoNode // records are given up for partitions that somebody names
	}
	if no := refuseUnclean(im, t, p, n); no != nil {
		return nil, no
	}
	s := stand(least, t, p)
	s.surrender(n)
	return s.settle(nil), nil
}

// refuseUnclean says why n is not to lead a partition although it may lack records, and what to do instead.
func refuseUnclean(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, n event.NodeID) *refusal {
	has := slices.Concat(p.ISR, p.ELR)
	switch {
	case p.Leader != metadata.NoLeader:
		return refuse(event.CodeElectionNotNeeded, "Broker %d leads it, and has all that is committed.", p.Leader)
	case n != event.NoNode && !slices.Contains(p.Replicas, n):
		return refuse(event.CodeInvalidRequest, "Broker %d has nothing of it: its replicas are %v.", n, p.Replicas)
	case n != event.NoNode && !up(im.Broker(n)):
		return refuse(event.CodeEligibleLeadersNotAvailable, "Broker %d is away.", n)
	case n != event.NoNode:
		return nil
	case len(has) == 0:
		return refuse(event.CodeEligibleLeadersNotAvailable, "All who had its records have lost them. To go on with what another replica has: "+
			"highwater cluster elect %s:%d --unclean-leader BROKER.", t.Name, p.Number)
	}
	return refuse(event.CodeEligibleLeadersNotAvailable, "Start one of brokers %v, who have all its records. If their disks are gone, go on with what another "+
		"replica has: highwater cluster elect %s:%d --unclean-leader BROKER.", has, t.Name, p.Number)
}

// lead has the preferred leader of a partition lead it.
func lead(least metadata.MinISR, t *metadata.Topic, p *metadata.Partition) []metadata.Record {
	s := stand(least, t, p)
	s.leader = preferred(p)
	return s.settle(nil)
}

// Rebalance gives partitions back to their preferred leaders, unasked: to those that could have led them already when before was the image, and have
// not been started again since. So nobody gets them who comes and goes. There are most of them at a time.
func (c *Controller) Rebalance(im, before *metadata.Image, most int) (records []metadata.Record) {
	least := im.MinISR()
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if len(records) == most {
				return records
			}
			if p.Reassigned() || !mayReturn(im, p) {
				continue
			}
			n := preferred(p)
			_, was := before.Partition(event.TP{Topic: t.ID, Partition: p.Number})
			if was != nil && preferred(was) == n && mayReturn(before, was) && before.Broker(n).Epoch == im.Broker(n).Epoch {
				records = append(records, lead(least, t, p)...)
			}
		}
	}
	return records
}

// Arrivals ends moves whose last replica came to be in sync by an election, and not by a proposal: no leader has a reason to propose anything then.
func (c *Controller) Arrivals(im *metadata.Image) (records []metadata.Record) {
	least := im.MinISR()
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if p.Reassigned() {
				s := stand(least, t, p)
				s.arrive(im)
				records = s.settle(records)
			}
		}
	}
	return records
}
