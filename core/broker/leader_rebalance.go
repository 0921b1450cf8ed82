package broker

import (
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

// maxRebalancePartitions limits the leader changes per check, because each briefly interrupts its partition.
const maxRebalancePartitions = 256

// rebalanceLeaders periodically restores preferred leaders, and completes reassignments that no other event would
// complete.
func (mm *metadataManager) rebalanceLeaders(draft *metadata.Image, out *event.Buf) {
	t, c := &mm.active.rebalancer, mm.active.controller
	if mm.now < t.next {
		return
	}
	if mm.standalone() {
		t.next = event.Never
		return
	}
	before := t.lastImage
	t.next, t.lastImage = mm.now+mm.times.rebalance, mm.image
	enabled := before != nil && mm.settings.At(draft, mm.node).Bool(metadata.AutoLeaderRebalance)
	links := controller.Links{Broken: mm.active.links.Broken, Demoted: mm.recentlyDemoted()}
	if mutant.Enabled(mutant.RebalanceIgnoresLinks) {
		links = controller.Links{}
	}
	mm.decideByScan(func(im *metadata.Image, notes *event.Buf) []metadata.Record {
		records := c.CompleteReassignments(im)
		if !enabled {
			return records
		}
		notes.Touch(controller.ScanCost(im))
		returned := c.Rebalance(controller.Draft(im, records), before, links, maxRebalancePartitions)
		if len(returned) > 0 {
			notes.Hit("broker/leaders-returned")
		}
		return append(records, returned...)
	}, out)
}
