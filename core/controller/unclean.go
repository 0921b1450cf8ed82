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
			active := func(n event.NodeID) bool { return canHost(im, n, event.TP{Topic: t.ID, Partition: p.Number}) }
			complete := slices.Concat(p.ISR, p.ELR)
			candidates := slices.Concat(except(p.Replicas, p.Adding), p.Adding) // new replicas have the least data
			i := slices.IndexFunc(candidates, active)
			if i < 0 || slices.ContainsFunc(complete, active) {
				continue
			}
			s := newPartitionChange(minISR, t, p)
			s.setUncleanLeader(candidates[i])
			records = s.appendIfChanged(records)
			notices = append(notices, fmt.Sprintf("broker %d becomes leader of %s-%d in place of %v, because %s=true",
				s.leader, t.Name, p.Number, complete, metadata.UncleanElection))
		}
	}
	return records, notices
}
