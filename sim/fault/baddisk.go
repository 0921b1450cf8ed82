package fault

import "github.com/highwater-log/highwater/core/event"

// condemn gives one broker the disk on which all damage of the run is done, in a cluster that has promised to outlive one disk: three brokers or more, who
// all keep their votes, and two replicas or more in sync.
func condemn(h *Header, s *Seq) {
	h.BadDisk, h.Revotes = new(s.Below(h.Nodes)), false
	h.Store.ScrubPeriod = event.Second // or nobody would know of what is not read
	for i := range h.Topics {
		t := &h.Topics[i]
		t.Replicas, t.MinInsync = max(2, t.Replicas), max(2, t.MinInsync)
	}
}

// HasBadDisk reports whether a node is the one whose disk may lose anything.
func (h *Header) HasBadDisk(node int) bool { return h.BadDisk != nil && *h.BadDisk == node }

// gather moves the families that damage what a disk has only once to one node, with the crashes that make it read the damage.
func (g *generator) gather(node int) {
	for i := range g.faults {
		switch f := &g.faults[i]; f.Family {
		case Rot, Spoil, Shorten, Left, Creep:
			f.On.Node = node
		}
	}
}

// creeps damages segments, those of the metadata log too, under a broker that runs on: a reader comes upon it, or the search for rot.
func (g *generator) creeps() {
	for range g.rate(6) {
		f := g.damage()
		f.Where, f.On = InSegment, Trigger{Point: AtEvent, Nth: g.within(g.want.Events/g.nodes, 0, 1)}
		g.add(f)
	}
}
