package healing

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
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
func (sc *Scenario) checkRacks(r *scenario.Run, im *metadata.Image) {
	x := r.Header().Healing
	if x.Fault != fault.HealLost || x.Then != "" || x.Balance || x.Cramped != nil || sc.tight != nil {
		return
	}
	if sc.racks == nil {
		sc.racks = &rackCheck{judged: map[event.TP]bool{}, brokers: make([]brokerHealth, r.NodeCount())}
	}
	c := sc.racks
	c.noteHealth(r, im)
	if im == c.checked {
		return
	}
	c.checked = im

	victim := event.NodeID(sc.victims[0])
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			leavesVictim := p.IsHealing() && slices.Contains(p.Removing, victim) && len(p.Adding) > 0
			if !leavesVictim || c.judged[t.TP(p.Number)] {
				continue
			}
			r.Count(property.HealingPolicy)
			c.judged[t.TP(p.Number)] = true
			s, to, chosen := sc.observe(r), targetsOf(p), p.Adding[0]
			for _, id := range s.spares(t, p, roomyPercent) {
				if !c.brokers[id].impaired && s.sharingRack(to, id, chosen) < s.sharingRack(to, chosen, chosen) {
					r.Failf(property.HealingPolicy, "%s-%d moves from broker %d to %v, although broker %d is in a "+
						"rack with fewer of its replicas", t.Name, p.Number, victim, to, id)
				}
			}
		}
	}
}

// noteHealth marks the brokers that are fenced or slow in the committed image, or have stopped applying metadata.
func (c *rackCheck) noteHealth(r *scenario.Run, committed *metadata.Image) {
	for id := range c.brokers {
		health, own, b := &c.brokers[id], r.Image(id), committed.Broker(event.NodeID(id))
		if own == nil || b == nil || b.Fenced || b.Slow {
			health.impaired = true
			continue
		}
		if own.Offset() != health.applied || own.Offset() >= committed.Offset() {
			health.applied = own.Offset()
			health.progressAt = r.Now()
		}
		if r.Now()-health.progressAt > maxMetadataStall {
			health.impaired = true
		}
	}
}
