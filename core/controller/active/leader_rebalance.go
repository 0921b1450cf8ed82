package active

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// rebalancer is the state of the active controller's periodic leader rebalance.
type rebalancer struct {
	next      event.Time
	lastImage *metadata.Image // image at the previous check; nil before the first
}

// rebalanceInterval is the time between two checks.
const rebalanceInterval = 5 * event.Second

// maxRebalancePartitions limits the leader changes per check, because each briefly interrupts its partition.
const maxRebalancePartitions = 256

// rebalanceLeaders periodically restores preferred leaders, completes reassignments that no other event would
// complete, and ends the handovers that have lasted for a whole interval.
func (c *Controller) rebalanceLeaders(out *event.Buf) {
	r := &c.epoch.rebalancer
	if c.in.Now < r.next {
		return
	}
	if c.isStandalone() {
		r.next = event.Never
		return
	}
	before := r.lastImage
	r.next = c.in.Now + rebalanceInterval
	r.lastImage = c.in.Image
	enabled := c.settingsAt(c.epoch.round.draft).Bool(metadata.AutoLeaderRebalance)
	links := controller.Links{Broken: c.epoch.links.Broken, Demoted: c.recentlyDemoted()}
	for i := range c.epoch.sessions {
		if s := &c.epoch.sessions[i]; s.diskFull { // It would hand each leadership over again.
			links.Demoted = append(links.Demoted, s.node)
		}
	}
	if mutant.Enabled(mutant.RebalanceIgnoresLinks) {
		links = controller.Links{}
	}
	c.decideByScan(func(im *metadata.Image, notes *event.Buf) []metadata.Record {
		records := c.decider.CompleteReassignments(im)
		if before == nil {
			return records
		}
		notes.Touch(controller.ScanCost(im))
		expired := c.decider.ExpireHandovers(im, before)
		if len(expired) > 0 {
			notes.Hit("controller/handover-expired")
		}
		if !enabled {
			return append(records, expired...)
		}
		notes.Touch(controller.ScanCost(im))
		draft := controller.Draft(im, records)
		returned := c.decider.Rebalance(draft, before, links, maxRebalancePartitions)
		if len(returned) > 0 {
			notes.Hit("broker/leaders-returned")
		}
		return slices.Concat(records, expired, withHandovers(draft, returned))
	}, out)
}
