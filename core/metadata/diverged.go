package metadata

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// HasDiverged reports whether broker n may have the only copy of some committed records of p. An operator who
// unregisters the broker gives them up.
func (im *Image) HasDiverged(p *Partition, n event.NodeID) bool {
	return slices.Contains(p.Diverged, n) && im.Broker(n) != nil
}

// nextDiverged returns the diverged replicas of p, which r has derived from old. A divergence ends when the replica
// joins the ISR, is elected or is removed, and when an unclean election has decided which log continues.
func nextDiverged(old, p *Partition, r *PartitionChangeRecord) (diverged []event.NodeID) {
	if r.Diverged != nil {
		return r.Diverged
	}
	for _, n := range old.Diverged {
		joins := slices.Contains(p.ISR, n) && !slices.Contains(old.ISR, n)
		if !joins && r.Leader != n && slices.Contains(p.Replicas, n) && r.UncleanEpoch == 0 {
			diverged = append(diverged, n)
		}
	}
	return diverged
}
