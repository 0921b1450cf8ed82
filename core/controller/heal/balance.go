package heal

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// balanceState schedules continuous balancing.
type balanceState struct {
	calmSince  event.Time // the last pass that found the cluster unhealthy or changing, or that checked its balance
	unfinished bool       // that check started moves, so the next one follows soon after they end
}

const (
	// balanceTolerance is 20%. A round aims at half of that, so normal fluctuations start no further one.
	balanceTolerance = 2000
	// These limit a round, for which the controller's other decisions wait.
	balanceMoves, balanceSteps, balanceChanges = 16, 200_000, 256
)

// balance starts one round of moves toward an even cluster, if that is enabled and nothing else has happened lately.
func (v *Pass) balance() {
	s := &v.h.balance
	if !v.Settings.Bool(metadata.AutoBalanceEnable) || !v.isCalm() {
		s.calmSince = v.Now
		return
	}
	interval := v.duration(metadata.AutoBalanceInterval)
	if s.unfinished {
		interval = min(interval, settleTime)
	}
	if v.Now-s.calmSince < interval {
		return
	}
	pl := v.newPlanner(moveMargin)
	pl.Balance(planner.Goal{Tolerance: balanceTolerance, MaxMoves: balanceMoves, MaxSteps: balanceSteps})
	// The moves that copy data come first, because some are the halves of an exchange.
	for _, copies := range []bool{true, false} {
		for i := 0; i < len(v.partitions) && len(v.records) < balanceChanges; i++ {
			p, to := &v.partitions[i], pl.Replicas(i)
			adding := except(to, p.Replicas)
			if slices.Equal(to, p.Replicas) || len(adding) > 0 != copies ||
				slices.ContainsFunc(adding, func(id event.NodeID) bool { return v.overloadsThrottle(p, id) }) {
				continue
			}
			v.setTarget(p, to, event.MoveBalance)
			v.out.Hit("heal/balanced")
			v.act(ActionBalance, event.NoNode, 1, "%s moves from %v to %v, to even out the brokers", p, p.Replicas, to)
		}
	}
	*s = balanceState{calmSince: v.Now, unfinished: len(v.records) > 0}
}

// isCalm reports whether every replica is in sync and measured, and nothing moves or needs healing.
func (v *Pass) isCalm() bool {
	busy := func(p partition) bool {
		return len(p.ISR) < len(p.Replicas) || p.Leader == metadata.NoLeader || p.IsReassigning() || !p.sized
	}
	unwell := func(n *node) bool { return n.down > 0 || n.lacksReport() || n.isActive() && n.broker.Slow }
	return !v.isPaused() && len(v.records) == 0 && !slices.ContainsFunc(v.nodes, unwell) &&
		!slices.ContainsFunc(v.partitions, busy)
}
