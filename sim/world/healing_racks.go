package world

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

// maxMetadataStall is for how long a broker may apply no committed metadata, and still count as healthy.
const maxMetadataStall = event.Second

// rackCheck is the state of checkRacks.
type rackCheck struct {
	checked *metadata.Image   // the last whose moves were judged
	judged  map[event.TP]bool // never iterated
	brokers []brokerHealth    // by node
}

// brokerHealth says whether a broker has been healthy since the lasting fault began. That can end without another
// fault, because the copies of self-healing can saturate a slow network.
type brokerHealth struct {
	applied    int64      // the offset of its metadata
	progressAt event.Time // when it last applied metadata, or lacked none
	impaired   bool
}

// checkRacks checks the racks that the controller first chooses for the replicas of a single lost broker. It must not
// pass over a healthy broker with room in a better rack.
func (f *healingFeature) checkRacks(w *World, im *metadata.Image) {
	x := w.plan.Header.Healing
	if x.Fault != fault.HealLost || x.Then != "" || x.Balance || x.Cramped != nil || f.tight != nil {
		return
	}
	if f.racks == nil {
		f.racks = &rackCheck{judged: map[event.TP]bool{}, brokers: make([]brokerHealth, len(w.nodes))}
	}
	c := f.racks
	c.noteHealth(w, im)
	if im == c.checked {
		return
	}
	c.checked = im

	victim := event.NodeID(f.victims[0])
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			leavesVictim := p.IsHealing() && slices.Contains(p.Removing, victim) && len(p.Adding) > 0
			if !leavesVictim || c.judged[t.TP(p.Number)] {
				continue
			}
			c.judged[t.TP(p.Number)] = true
			to, chosen := targetsOf(p), p.Adding[0]
			for _, id := range f.spares(w, im, t, p, roomyPercent) {
				if !c.brokers[id].impaired && w.sharingRack(to, id, chosen) < w.sharingRack(to, int(chosen), chosen) {
					w.Failf(property.HealingCautious, "%s-%d moves from broker %d to %v, although broker %d is in a "+
						"rack with fewer of its replicas", t.Name, p.Number, victim, to, id)
				}
			}
		}
	}
}

// noteHealth marks the brokers that are fenced or slow in the committed image, or have stopped applying metadata.
func (c *rackCheck) noteHealth(w *World, committed *metadata.Image) {
	for id := range c.brokers {
		health, own, b := &c.brokers[id], w.Image(id), committed.Broker(event.NodeID(id))
		if own == nil || b == nil || b.Fenced || b.Slow {
			health.impaired = true
			continue
		}
		if own.Offset() != health.applied || own.Offset() >= committed.Offset() {
			health.applied = own.Offset()
			health.progressAt = w.now
		}
		if w.now-health.progressAt > maxMetadataStall {
			health.impaired = true
		}
	}
}
