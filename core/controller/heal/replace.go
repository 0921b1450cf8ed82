package heal

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// replaceLostReplicas starts a move for each partition that has a lost replica, or adds to the move that it has. A move
// continues if the lost broker returns, because canceling it would waste the copy if the broker left again.
func (v *Pass) replaceLostReplicas() {
	overdue := slices.ContainsFunc(v.nodes, func(n *node) bool { return n.down > 0 && v.isOverdue(n) })
	if v.isPaused() || !overdue && len(v.h.lags) == 0 {
		return
	}
	var pl *planner.Planner
	for _, i := range v.byUrgency(func(p *partition) bool { return !p.changed && len(v.lostReplicas(p)) > 0 }) {
		p := &v.partitions[i]
		lost := v.lostReplicas(p)
		if slices.ContainsFunc(lost, func(id event.NodeID) bool { return v.waitsForSource(p, id) }) {
			continue
		}
		if pl == nil {
			pl = v.newPlanner(replaceMargin)
		}
		to, moved := slices.Clone(controller.TargetReplicas(p.Partition)), false
		for _, from := range lost {
			target, refusal := pl.Replace(i, from)
			if v.waitsForTarget(p, from, target, refusal) {
				continue
			}
			to[slices.Index(to, from)], moved = target, true
			if v.isStalled(from, p) {
				v.out.Hit("heal/stalled-replica-replaced")
			}
			v.out.Hit("heal/replica-replaced")
			v.act(ActionReplace, from, 1, "%s moves from broker %d to broker %d, because %s", p, from, target,
				v.node(from).describeLoss(p))
		}
		if planned := pl.Replicas(i); moved && len(except(planned, to)) == 0 {
			to = planned // It may have another preferred leader.
		}
		if moved {
			v.setTarget(p, to, event.MoveLostReplica)
		}
	}
}

// lostReplicas returns the lost replicas that p would still have after its reassignment. Those that the controller is
// adding are left to withdrawMoves and redirectStalledMoves.
func (v *Pass) lostReplicas(p *partition) (lost []event.NodeID) {
	for _, id := range controller.TargetReplicas(p.Partition) {
		if v.isLost(id, p) && (!p.IsHealing() || !slices.Contains(p.Adding, id)) {
			lost = append(lost, id)
		}
	}
	return lost
}

func (n *node) describeLoss(p *partition) string {
	switch {
	case n.broker == nil:
		return "the former is unregistered"
	case n.broker.Fenced:
		return "the former has been down" + formatOutage(n.outage)
	case p.stallOf(n.id) > 0:
		return "the former's replica has not advanced for " + formatTime(p.stallOf(n.id))
	case len(n.hung) > 0:
		return "the former's disk has not responded" + formatOutage(n.outage)
	}
	return "the former's disk has been offline" + formatOutage(n.outage)
}

// waitsForSource reports whether p cannot move off broker from now, whatever the target, and notes why.
func (v *Pass) waitsForSource(p *partition, from event.NodeID) bool {
	switch {
	case p.IsReassigning() && !p.IsHealing():
		v.waitFor(WaitOperator, from, 1, "%s should leave broker %d, but is being reassigned to %v. If that cannot "+
			"finish, run: highwater cluster reassign --cancel", p, from, controller.TargetReplicas(p.Partition))
	case p.hold.canceled:
		v.waitFor(WaitOperator, from, 1, "%s should leave broker %d, but an operator has changed that move. The "+
			"controller tries again in %s", p, from, formatTime(p.hold.until-v.Now))
	case p.Leader == metadata.NoLeader:
		v.waitFor(WaitNoLeader, from, 1, "%s has no leader to copy from. For details, run: highwater cluster elect", p)
	case v.mayHaveDiverged(from, p):
		if findNote(v.status.Waits, WaitDiverged, from) < 0 {
			v.waitForDiverged(p, from)
		}
	case !p.sized:
		v.waitFor(WaitNoReport, from, 1, "broker %d has not reported the size of %s yet", p.Leader, p)
	case v.Now < v.h.started+reportLifetime && slices.ContainsFunc(v.nodes, (*node).lacksReport):
		v.waitFor(WaitNoReport, from, 1, "%s should leave broker %d, but a new controller waits for the reports of "+
			"all brokers", p, from)
	default:
		return false
	}
	return true
}

// mayHaveDiverged reports whether broker id's replica of p may have committed records that no other has. A broker
// with one such replica is likely to have more that it has not compared yet.
func (v *Pass) mayHaveDiverged(id event.NodeID, p *partition) bool {
	n := v.node(id)
	return v.Image.HasDiverged(p.Partition, id) ||
		n.isActive() && n.report != nil && n.report.diverged && !slices.Contains(p.ISR, id)
}

// lacksReport reports whether n might be a target, but its free space is unknown.
func (n *node) lacksReport() bool {
	return n.isActive() && !n.broker.ControllerOnly() && len(n.disks) == 0
}

// waitsForTarget reports whether the planner's result does not let p move off broker from now, and notes why.
func (v *Pass) waitsForTarget(p *partition, from, to event.NodeID, refusal planner.Refusal) bool {
	switch {
	case refusal == planner.NoBroker:
		v.out.Hit("heal/no-spare-broker")
		v.waitFor(WaitNoBroker, from, 1, "%s should leave broker %d, but every other broker has it already, is "+
			"down, slow or cordoned, or would weaken its spread over the racks. %s", p, from,
			v.remedyOn(from, p, "Add a broker"))
	case refusal == planner.NoSpace:
		v.out.Hit("heal/no-space")
		v.waitFor(WaitNoSpace, from, 1, "%s should leave broker %d, but its %d bytes would bring any other disk too "+
			"close to %s. Add a broker or disk space, or shorten retention", p, from, p.load.Bytes,
			metadata.HealingFullPercent)
	case v.isBusy(p, to):
		v.waitFor(WaitQueued, from, 1, "%s leaves broker %d when brokers %d and %d have finished other copies", p, from,
			p.Leader, to)
	default:
		return false
	}
	return true
}
