package broker

import (
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// rebalancer is the state of the active controller's periodic leader rebalance.
type tending struct {
	next event.Time
	seen *metadata.Image // image at the previous check; nil before the first
}

// maxRebalancePartitions limits the leader changes per check, because each briefly interrupts its partition.
const returnedAtOnce = 256

// rebalanceLeaders periodically restores preferred leaders, and completes reassignments that no other event would
// complete.
func (h *home) tend(im *metadata.Image, out *event.Buf) []metadata.Record {
	t, c := &h.desk.tending, h.desk.controller
	if h.now < t.next {
		return nil
	}
	if len(h.quorum) <= 1 {
		t.next = event.Never
		return nil
	}
	before := t.seen
	t.next, t.seen = h.now+h.times.tend, h.image
	records := c.Arrivals(im)
	if before == nil || !h.settings.At(im, h.node).Bool("auto.leader.rebalance.enable") {
		return records
	}
	returned := c.Rebalance(controller.Draft(im, records), before, returnedAtOnce)
	if len(returned) > 0 {
		out.Hit("broker/leaders-returned")
	}
	return append(records, returned...)
}
