package fault

import "github.com/highwater-log/highwater/core/event"

// drawBadDisk picks the broker whose disk takes all damage. It also configures the cluster, which has at least three
// brokers, to tolerate the loss of that disk: fixed voters and min.insync.replicas of at least 2.
func drawBadDisk(h *Header, s *Seq) {
	h.BadDisk, h.VoterChanges = new(s.Below(h.Nodes)), false
	h.Store.ScrubPeriod = event.Second // only the scrubber finds damage in unread data
	for i := range h.Topics {
		t := &h.Topics[i]
		t.Replicas, t.MinInsync = max(2, t.Replicas), max(2, t.MinInsync)
	}
}

// HasBadDisk reports whether node is h.BadDisk.
func (h *Header) HasBadDisk(node int) bool { return h.BadDisk != nil && *h.BadDisk == node }

// confineDamage moves all faults of the families that cause unrepairable damage to one node, including the crashes
// that make it read the damage.
func (g *generator) confineDamage(node int) {
	for i := range g.faults {
		switch f := &g.faults[i]; f.Family {
		case BitFlip, FatalDamage, Truncation, DirectDamage, LiveDamage, JournalDamage:
			f.On.Node = node
		}
	}
}

// addLiveDamage damages segments, including the metadata log's, while the broker keeps running. A fetch or the
// scrubber finds the damage.
func (g *generator) addLiveDamage() {
	for range g.drawCount(6) {
		f := g.drawDamage()
		f.Where, f.On = InSegment, Trigger{Point: AtEvent, Nth: g.within(g.want.Events/g.nodes, 0, 1)}
		g.add(f)
	}
}
