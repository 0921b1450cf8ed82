package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// spread places partitions over the brokers that are up, beginning anywhere. There are at least as many brokers as replicas.
func (c *Controller) spread(up []*metadata.Broker, partitions, replicas int) [][]event.NodeID {
	first := int(c.cfg.Rand.Uint64() % uint64(len(up)))
	racks := racksOf(up)
	plan := make([][]event.NodeID, partitions)
	if len(racks) > 1 {
		l := newLayout(up, racks, first)
		for p := range plan {
			plan[p] = l.place(replicas)
		}
		return plan
	}
	for p := range plan {
		plan[p] = make([]event.NodeID, replicas)
		for r := range plan[p] {
			plan[p][r] = up[(first+p+r)%len(up)].Node
		}
	}
	return plan
}

// racksOf are the names of the racks, in order. Brokers that name none stand in one together.
func racksOf(brokers []*metadata.Broker) (racks []string) {
	for _, b := range brokers {
		if i, found := slices.BinarySearch(racks, b.Rack); !found {
			racks = slices.Insert(racks, i, b.Rack)
		}
	}
	return racks
}

// layout is where brokers stand in several racks, and what they were given so far (KIP-36). The replicas of a partition lie in as many racks as there
// are, so that the loss of one leaves the others; beyond that everybody gets as much as the others.
type layout struct {
	sites []site // in the order in which equals are chosen
	in    []int  // by rack: replicas of the partition that is being placed
}

type site struct {
	node     event.NodeID
	rack     int
	leads    int // partitions
	replicas int
	taken    bool // by the partition that is being placed
}

func newLayout(up []*metadata.Broker, racks []string, first int) *layout {
	l := &layout{in: make([]int, len(racks))}
	for i := range up {
		b := up[(first+i)%len(up)]
		rack, _ := slices.BinarySearch(racks, b.Rack)
		l.sites = append(l.sites, site{node: b.Node, rack: rack})
	}
	return l
}

// place gives one partition its replicas, the leader first.
func (l *layout) place(replicas int) []event.NodeID {
	nodes := make([]event.NodeID, replicas)
	for r := range nodes {
		var best *site
		for i := range l.sites {
			if b := &l.sites[i]; !b.taken && (best == nil || l.before(b, best, r == 0)) {
				best = b
			}
		}
		best.taken = true
		best.replicas++
		l.in[best.rack]++
		if r == 0 {
			best.leads++
		}
		nodes[r] = best.node
	}
	clear(l.in)
	for i := range l.sites {
		l.sites[i].taken = false
	}
	return nodes
}

// before reports whether a is the better place than b for the next replica, or for the leader.
func (l *layout) before(a, b *site, leader bool) bool {
	switch {
	case l.in[a.rack] != l.in[b.rack]:
		return l.in[a.rack] < l.in[b.rack]
	case leader && a.leads != b.leads:
		return a.leads < b.leads
	}
	return a.replicas < b.replicas
}
