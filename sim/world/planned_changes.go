package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
)

// shutdownHandoverTime is how long docs/operating/fault-model.md lets a stopping broker wait for its successors.
const shutdownHandoverTime = 5 * event.Second

// PlannedChanges finds the partitions whose leaders have changed only as planned. They must keep the records that were
// acknowledged with acks=1, even if followers and controllers have crashed. Its maps are never iterated.
type PlannedChanges struct {
	// undisturbed is set while no fault of a disk or a link may have deposed a leader whose broker is registered.
	undisturbed bool
	healed      bool // The replicas have converged, so the final restart of all brokers explains no loss.
	failedOver  map[event.TP]bool
	stoppingAt  map[event.NodeID]event.Time // when each running process was asked to stop
	image       *metadata.Image
}

// KeepsLeaderAcks reports whether no leader of tp has failed.
func (c *PlannedChanges) KeepsLeaderAcks(tp event.TP) bool { return c.undisturbed && !c.failedOver[tp] }

// Attach returns the hooks with which c follows the run of h. Without them, every leader counts as failed.
func (c *PlannedChanges) Attach(h *fault.Header) Hooks {
	degrades := h.Capacity != nil && h.Capacity.Degradation != nil
	*c = PlannedChanges{
		undisturbed: h.Outage == nil && h.Healing == nil && h.Mirror == nil && !degrades, // These inject faults too.
		failedOver:  map[event.TP]bool{}, stoppingAt: map[event.NodeID]event.Time{},
	}
	return Hooks{
		OnFault: c.onFault, OnStepped: c.onStepped,
		OnHealed: func(*World) { c.healed = true },
		OnBoot:   func(_ *World, node int) { delete(c.stoppingAt, event.NodeID(node)) },
	}
}

func (c *PlannedChanges) onFault(w *World, node int, f *fault.Fault) {
	switch f.Do {
	case fault.DoStop, fault.DoAddDisk:
		if _, stopping := c.stoppingAt[event.NodeID(node)]; !stopping {
			c.stoppingAt[event.NodeID(node)] = w.Now()
		}
	case fault.DoKill, fault.DoPowerLoss, fault.DoClockJump, fault.DoClockFreeze:
	default:
		c.undisturbed = false
	}
}

func (c *PlannedChanges) onStepped(w *World, _ int) {
	before, im := c.image, w.Ledger().Image()
	c.image = im
	if !c.undisturbed || c.healed || before == nil || im == nil || before == im {
		return
	}
	for old := range before.StoredTopics() {
		if im.StoredTopic(old.ID) == old {
			continue
		}
		for was := range old.Partitions() {
			tp := old.TP(was.Number)
			if _, p := im.StoredPartition(tp); p != nil && p.Leader != was.Leader && c.isGone(w.Now(), was) {
				c.failedOver[tp] = true
			}
		}
	}
}

// isGone reports whether the leader of p, which is from the previous image, could not hand over.
func (c *PlannedChanges) isGone(now event.Time, p *metadata.Partition) bool {
	b := c.image.Broker(p.Leader)
	since, stopping := c.stoppingAt[p.Leader]
	return b == nil || b.Fenced || b.Epoch != p.LeaderBrokerEpoch || stopping && now-since >= shutdownHandoverTime
}
