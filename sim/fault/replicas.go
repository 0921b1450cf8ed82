package fault

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
)

// drawReplication picks each topic's replication factor and min.insync.replicas, usually 3 and 2.
func drawReplication(h *Header, s *Seq) {
	if h.BrokerCount() == 1 {
		return
	}
	limit := min(5, h.BrokerCount())
	for i := range h.Topics {
		n := min(limit, Pick(s, 3, 3, 3, 3, 3, 3, 1, 2, 4, 5))
		h.Topics[i].Replicas, h.Topics[i].MinInsync = int16(n), int32(min(n, Pick(s, 2, 2, 2, 2, 2, 2, 1, 3, 4, 5)))
	}
}

// drawRacks assigns racks to the brokers and most consumers, in half of all clusters.
func drawRacks(h *Header, s *Seq) {
	if h.BrokerCount() == 1 || s.OneIn(2) {
		return
	}
	h.Racks = s.Between(2, min(3, h.BrokerCount()))
	for i := range h.Clients {
		if h.Clients[i].Role == Consumer && !s.OneIn(4) {
			h.Clients[i].Rack = h.RackOf(s.Below(h.Racks))
		}
	}
}

// Replicated reports whether a topic of the run has several replicas.
func (h *Header) Replicated() bool {
	return slices.ContainsFunc(h.Topics, func(t Topic) bool { return t.Replicas > 1 })
}

// addReplicaFaults adds a chain of faults on one partition's leader, followers and last in-sync replica.
func (g *generator) addReplicaFaults() {
	if g.nodes == 1 {
		return
	}
	after, topic := 0, g.Below(max(1, g.topics))
	for range g.Between(2, 8) {
		f := g.drawNodeFault()
		if g.OneIn(5) {
			f = Fault{
				Do: DoSlow, Factor: g.LogBetween(10, 1000),
				For: event.Time(g.LogBetween(100, 5000)) * event.Millisecond,
			}
		}
		f.On = Trigger{
			Role: Pick(g.Seq, RoleLeader, RoleLeader, RoleFollower, RoleFollower, RoleLastInSync), Topic: topic,
			Point: Pick(g.Seq, AtEvent, AtPeerRequest, AtReplied, AtSubmitted), Nth: g.LogBetween(1, 300), After: after,
		}
		// the ISR may never shrink to one, which would block the chain
		if id := g.add(f).ID; f.On.Role != RoleLastInSync {
			after = id
		}
	}
}

// addBlackouts crashes all nodes at once.
func (g *generator) addBlackouts() {
	if g.nodes == 1 {
		return
	}
	n := g.Between(1, 3)
	for i := range n {
		f := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss, DoPowerLoss))
		f.All, f.On = true, g.crashPoint(i, n)
	}
}

// addReplicaCorruption flips bits in one partition on its leader and followers in turn. Half of the flips are
// followed by a crash, because only recovery reads the journal.
func (g *generator) addReplicaCorruption() {
	if g.nodes == 1 {
		return
	}
	after, topic := 0, g.Below(max(1, g.topics))
	for range g.Between(1, 6) {
		f := g.add(Fault{Do: DoBitFlip, Where: InRecord, Seed: g.Next(), On: Trigger{
			Role: Pick(g.Seq, RoleLeader, RoleFollower, RoleFollower), Topic: topic, Point: AtEvent,
			Nth: g.LogBetween(1, 1000), After: after,
		}})
		if after == 0 {
			f.On.Nth = g.within(g.want.Events/2/g.nodes, 0, 1)
		}
		after = f.ID
		if g.OneIn(2) {
			crash := g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
			crash.All, crash.On = g.OneIn(3), Trigger{Point: AtEvent, Nth: g.LogBetween(1, 100), After: after}
		}
	}
}

const minInsyncKey = "min.insync.replicas"

// LowestMinInsync returns the lowest min.insync.replicas that a topic can have during the run, including config
// changes. It returns 1 for topics not in the header, which receive no writes.
func (p *Plan) LowestMinInsync(topic string) int {
	at := slices.IndexFunc(p.Header.Topics, func(t Topic) bool { return t.Name == topic })
	if at < 0 {
		return 1
	}
	least := max(1, int(p.Header.Topics[at].MinInsync))
	for i := range p.Ops {
		if op := &p.Ops[i]; op.Do == "alter-config" && op.Topic == at && op.Key == minInsyncKey {
			n, _ := strconv.Atoi(cmp.Or(op.Value, "1")) // a deleted config falls back to the broker's, which may be 1
			least = min(least, max(1, n))
		}
	}
	return least
}
