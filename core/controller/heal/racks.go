package heal

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// This file returns replicas and votes to separate racks (docs/internals/design/cluster.md#self-healing). It acts only
// on a goal in the metadata, which the controller records when it weakens a placement, and which an operator's change
// removes.

// recordSpreadGoal keeps the present spread of p as its goal, if a move to the given replicas lowers it.
func (v *Pass) recordSpreadGoal(p *partition, to []event.NodeID) {
	if mutant.Enabled(mutant.HealForgetsRacks) {
		return
	}
	if before := v.Image.Spread(except(p.Replicas, p.Adding)); before > max(p.SpreadGoal, v.Image.Spread(to)) {
		v.records = append(v.records, &metadata.SpreadGoalRecord{TP: p.tp(), Spread: before})
	}
}

// spreadReplicas starts a move for each healthy partition that is below its goal, if a broker can bring it closer.
func (v *Pass) spreadReplicas() {
	var racks []string
	for _, n := range v.nodes {
		if v.canReceive(n) && v.isSteady(n.id) && !n.broker.ControllerOnly() && !slices.Contains(racks, n.broker.Rack) {
			racks = append(racks, n.broker.Rack)
		}
	}
	var pl *planner.Planner
	for i := 0; !v.isPaused() && i < len(v.partitions); i++ {
		p := &v.partitions[i]
		if !v.canSpread(p, racks) {
			continue
		}
		if pl == nil {
			pl = v.newPlanner(moveMargin)
		}
		from, target, refusal := pl.Spread(i)
		if refusal == planner.NoBroker || v.waitsForTarget(p, from, target, refusal) || !v.isSteady(target) {
			continue
		}
		to := replaced(p.Replicas, from, target)
		if v.Image.Spread(to) <= v.Image.Spread(p.Replicas) {
			invariant.Violated("HL-8: %s gains no spread over the racks by moving from %v to %v", p, p.Replicas, to)
		}
		v.setTarget(p, to, event.MoveRacks)
		v.out.Hit("heal/replica-spread")
		v.act(ActionSpread, target, 1, "%s moves from broker %d to broker %d, so that it depends less on rack %q", p,
			from, target, v.Image.Rack(from))
	}
}

// canSpread reports whether p is below its goal and may move, and one of the racks has too few of its replicas.
func (v *Pass) canSpread(p *partition, racks []string) bool {
	if p.SpreadGoal == 0 || p.changed || p.hold.until != 0 || !p.sized || p.Leader == metadata.NoLeader ||
		len(p.ISR) < len(p.Replicas) || v.Image.Spread(p.Replicas) >= p.SpreadGoal ||
		slices.ContainsFunc(p.Replicas, func(id event.NodeID) bool { return v.isDown(v.node(id), p) }) {
		return false
	}
	most := v.inRack(p.Replicas, v.fullestRack(p.Replicas))
	return slices.ContainsFunc(racks, func(rack string) bool { return v.inRack(p.Replicas, rack) < most-1 })
}

func (v *Pass) inRack(nodes []event.NodeID, rack string) (n int) {
	for _, id := range nodes {
		if v.Image.Rack(id) == rack {
			n++
		}
	}
	return n
}

// fullestRack returns the rack with the most of the nodes, of which there must be one.
func (v *Pass) fullestRack(nodes []event.NodeID) string {
	return v.Image.Rack(slices.MaxFunc(nodes, func(a, b event.NodeID) int {
		return v.inRack(nodes, v.Image.Rack(a)) - v.inRack(nodes, v.Image.Rack(b))
	}))
}

// spreadVoters takes one step toward the number and the spread of the original voters, and reports whether it did.
//
//	a b a       rack c has returned
//	a b a c     one of its nodes gets a vote
//	a b c       a node in the fullest rack loses its vote
func (v *Pass) spreadVoters(members, voters []Member, probe int64) bool {
	original, ids := v.Image.QuorumGoal().Voters, nodesOf(voters)
	if mutant.Enabled(mutant.HealForgetsVoterRacks) {
		original = nil
	}
	if len(original) == 0 || v.isPaused() || !v.allSteady(voters) {
		return false
	}
	surplus := slices.MaxFunc(voters, func(a, b Member) int {
		x, y := a.ID.Node, b.ID.Node
		return cmp.Or(v.inRack(ids, v.Image.Rack(x))-v.inRack(ids, v.Image.Rack(y)), v.compareVoters(x, y))
	}).ID
	if v.hasSurplusVoter(voters) {
		return v.changeVoter(surplus, false, surplus.Node, "is no longer needed")
	}
	spread := v.Image.Spread(ids)
	if len(voters) != len(original) || spread >= v.Image.Spread(original) {
		return false
	}
	spare, found := v.chooseVoter(members, surplus.Node)
	if !found || !v.isSteady(spare.ID.Node) || v.Image.Spread(replaced(ids, surplus.Node, spare.ID.Node)) <= spread {
		return false
	}
	waits := v.probeSpare(spare, voters, probe)
	if mutant.Enabled(mutant.SpreadTrustsSpare) {
		waits = false
	}
	if waits {
		return true
	}
	v.out.Hit("heal/voter-spread")
	return v.changeVoter(spare.ID, true, surplus.Node, "shares its rack with another")
}

// hasSurplusVoter reports whether self-healing has added a voter, and has yet to remove one.
func (v *Pass) hasSurplusVoter(voters []Member) bool {
	original := v.Image.QuorumGoal().Voters
	return len(original) > 0 && len(voters) == len(original)+1
}

func (v *Pass) allSteady(voters []Member) bool {
	return !slices.ContainsFunc(voters, func(m Member) bool { return !m.CaughtUp || !v.isSteady(m.ID.Node) })
}

// describeVoterRacks adds a note if the quorum would not survive the loss of one rack, although three have nodes that
// could vote. It does so also if an operator has chosen the voters, or healing is paused.
func (v *Pass) describeVoterRacks() {
	voters := nodesOf(votersOf(v.members))
	if len(voters) < 3 || slices.ContainsFunc(voters, func(id event.NodeID) bool { return v.Image.Rack(id) == "" }) {
		return
	}
	dedicated := !slices.ContainsFunc(voters, func(id event.NodeID) bool { return !v.node(id).broker.ControllerOnly() })
	var racks []string
	for b := range v.Image.Brokers() {
		if b.Rack != "" && (b.ControllerOnly() || !dedicated) && !slices.Contains(racks, b.Rack) {
			racks = append(racks, b.Rack)
		}
	}
	rack := v.fullestRack(voters)
	if votes := v.inRack(voters, rack); len(racks) >= 3 && len(voters)-votes < quorum.Majority(len(voters)) {
		v.waitFor(WaitVoterRacks, event.NoNode, 0, "rack %q has %d of the voters %v, so its loss would stop the "+
			"cluster. Self-healing, unless it is paused, returns the votes that it has moved once their rack is back. "+
			"To move one yourself, run 'cluster add-voter' and 'cluster remove-voter'", rack, votes, voters)
	}
}
