package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// placeOnActive places partitions from a random starting broker: round-robin, or rack-aware if there are several
// racks. It requires len(active) >= replicas.
func (c *Controller) placeOnActive(active []*metadata.Broker, partitions, replicas int) [][]event.NodeID {
	first := int(c.cfg.Rand.Uint64() % uint64(len(active)))
	racks := racksOf(active)
	plan := make([][]event.NodeID, partitions)
	if len(racks) > 1 {
		l := newRackPlacer(active, racks, first)
		for p := range plan {
			plan[p] = l.place(replicas)
		}
		return plan
	}
	for p := range plan {
		plan[p] = make([]event.NodeID, replicas)
		for r := range plan[p] {
			plan[p][r] = active[(first+p+r)%len(active)].Node
		}
	}
	return plan
}

// racksOf returns the sorted rack names. Brokers without a rack share the rack "".
func racksOf(brokers []*metadata.Broker) (racks []string) {
	for _, b := range brokers {
		if i, found := slices.BinarySearch(racks, b.Rack); !found {
			racks = slices.Insert(racks, i, b.Rack)
		}
	}
	return racks
}

// rackPlacer implements rack-aware placement (KIP-36). It spreads each partition over as many racks as possible, then
// balances leaders and replicas across brokers.
type rackPlacer struct {
	brokers []brokerLoad // in tie-break order
	perRack []int        // replicas of the current partition
}

type brokerLoad struct {
	node     event.NodeID
	rack     int
	leads    int
	replicas int
	taken    bool // already holds the current partition
}

func newRackPlacer(active []*metadata.Broker, racks []string, first int) *rackPlacer {
	l := &rackPlacer{perRack: make([]int, len(racks))}
	for i := range active {
		b := active[(first+i)%len(active)]
		rack, _ := slices.BinarySearch(racks, b.Rack)
		l.brokers = append(l.brokers, brokerLoad{node: b.Node, rack: rack})
	}
	return l
}

// place returns the replicas of the next partition, leader first.
func (l *rackPlacer) place(replicas int) []event.NodeID {
	nodes := make([]event.NodeID, replicas)
	for r := range nodes {
		var best *brokerLoad
		for i := range l.brokers {
			if b := &l.brokers[i]; !b.taken && (best == nil || l.prefers(b, best, r == 0)) {
				best = b
			}
		}
		best.taken = true
		best.replicas++
		l.perRack[best.rack]++
		if r == 0 {
			best.leads++
		}
		nodes[r] = best.node
	}
	clear(l.perRack)
	for i := range l.brokers {
		l.brokers[i].taken = false
	}
	return nodes
}

// prefers reports whether a is a better choice than b for the next replica.
func (l *rackPlacer) prefers(a, b *brokerLoad, leader bool) bool {
	switch {
	case l.perRack[a.rack] != l.perRack[b.rack]:
		return l.perRack[a.rack] < l.perRack[b.rack]
	case leader && a.leads != b.leads:
		return a.leads < b.leads
	}
	return a.replicas < b.replicas
}
