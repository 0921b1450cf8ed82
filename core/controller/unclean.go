package controller

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// ElectUnclean gives each leaderless partition with unclean.leader.election.enable=true its first active replica as
// leader. notices describes the elections for the operator.
func (c *Controller) ElectUnclean(im *metadata.Image) (records []metadata.Record, notices []string) {
	if im.LeaderlessCount() == 0 { // Otherwise each change of the metadata would cost a pass over all topics.
		return nil, nil
	}
	settings, minISR := c.cfg.Settings.At(im, c.cfg.Node), im.MinISR()
	for t := range im.Topics() {
		allowed := settings.AllowsUncleanElection(im, t)
		if mutant.Enabled(mutant.UncleanUnrequested) {
			allowed = true
		}
		if !allowed {
			continue
		}
		for p := range t.Partitions() {
			if p.Leader != metadata.NoLeader {
				continue
			}
			s := newPartitionChange(minISR, t, p)
			if p.AwaitsISR && s.electFromELR(im, p.Replicas) {
				records = s.appendIfChanged(records)
				continue
			}
			active := func(n event.NodeID) bool { return canHost(im, n, event.TP{Topic: t.ID, Partition: p.Number}) }
			complete := slices.Concat(p.ISR, p.ELR)
			candidates := slices.Concat(except(p.Replicas, p.Adding), p.Adding) // new replicas have the least data
			i := slices.IndexFunc(candidates, active)
			if i < 0 || slices.ContainsFunc(complete, active) {
				continue
			}
			s.setUncleanLeader(candidates[i])
			records = s.appendIfChanged(records)
			notices = append(notices, fmt.Sprintf("broker %d becomes leader of %s-%d in place of %v, because %s=true",
				s.leader, t.Name, p.Number, complete, metadata.UncleanElection))
		}
	}
	return records, notices
}

// forceLeader elects req.Leader uncleanly, provided that the partition is as the caller saw it.
func forceLeader(im *metadata.Image, req *event.ForceLeader) ([]metadata.Record, *rejection) {
	t, p := im.Partition(req.TP)
	switch {
	case p == nil:
		return nil, reject(event.CodeUnknownTopicID, "Partition %s does not exist.", req.TP)
	case p.LeaderEpoch != req.LeaderEpoch || !slices.Equal(p.ISR, req.ISR):
		if mutant.Enabled(mutant.ForceIgnoresISR) {
			if p.LeaderEpoch == req.LeaderEpoch && canHost(im, req.Leader, req.TP) {
				break
			}
		}
		return nil, reject(event.CodeInvalidUpdateVersion,
			"Partition %s-%d has changed, and now has leader epoch %d and the ISR %v: compare its logs again.",
			t.Name, p.Number, p.LeaderEpoch, p.ISR)
	case !slices.Contains(p.Replicas, req.Leader) || !canHost(im, req.Leader, req.TP):
		return nil, reject(event.CodeEligibleLeadersNotAvailable,
			"Broker %d has no online replica of %s-%d, whose replicas are %v: see highwater cluster status.",
			req.Leader, t.Name, p.Number, p.Replicas)
	}
	s := newPartitionChange(im.MinISR(), t, p)
	s.setUncleanLeader(req.Leader)
	return s.appendIfChanged(nil), nil
}
