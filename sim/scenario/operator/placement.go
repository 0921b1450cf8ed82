package operator

import (
	"context"
	"errors"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/disks"
	"github.com/highwater-log/highwater/server/admin/rebalance"
	"github.com/highwater-log/highwater/sim/fault"
)

// VoterChange is the Command.Result of fault.DoVoterToggle.
type VoterChange struct {
	Node  int32
	Added bool
}

// CanceledMoves is the Command.Result of fault.DoMoveCancel: the number of reassignments that it has canceled.
type CanceledMoves int

// place returns a command that moves replicas, leaders or votes. The Command.Result of one that moves replicas is the
// []admin.Assignment that it has reported as started or done.
func (o *Operator) place(line *fault.Op, s *fault.Seq) command {
	node, excludes := int32(s.Below(o.nodes())), s.OneIn(3)
	return func(ctx context.Context, p *proc) (any, error) {
		cl := p.connect(o.source)
		cl.preferred = int32(p.rand.Below(o.nodes()))
		var moves []admin.Assignment
		var err error
		switch line.Do {
		case fault.DoElect:
			return admin.ElectLeaders(ctx, cl, requestTimeout, nil, -1)
		case fault.DoVoterToggle:
			if admin.RemoveVoter(ctx, cl, admin.MemberID{Node: node}) == nil {
				return VoterChange{Node: node}, nil
			}
			err := admin.AddVoter(ctx, cl, requestTimeout, admin.MemberID{Node: node}, nil)
			return VoterChange{Node: node, Added: true}, err
		case fault.DoDiskBalance:
			return balanceDisks(ctx, cl, node)
		case fault.DoDiskSkew:
			return nil, skewDisks(ctx, cl, node)
		case fault.DoMoveCancel:
			n, err := rebalance.Cancel(ctx, cl, requestTimeout)
			return CanceledMoves(n), err
		case fault.DoRebalance:
			if excludes {
				return rebalanceCluster(ctx, cl, node)
			}
			return rebalanceCluster(ctx, cl)
		case fault.DoDrain:
			moves, _, err = admin.PlanDrain(ctx, cl, node)
		default:
			move := admin.Move{Selector: admin.Selector{Topic: line.Key, Partition: -1}}
			for i := range int32(max(o.plan.Header.Topics[0].Replicas, 1)) {
				move.Replicas = append(move.Replicas, (node+i)%int32(o.nodes()))
			}
			moves, err = admin.PlanMoves(ctx, cl, []admin.Move{move})
		}
		if err != nil {
			return nil, err
		}
		results, err := admin.Reassign(ctx, cl, requestTimeout, moves)
		return moves, errors.Join(err, admin.ResultsError(results, "could not be reassigned"))
	}
}

func rebalanceCluster(ctx context.Context, cl *client, exclude ...int32) (moves []admin.Assignment, _ error) {
	state, err := rebalance.Read(ctx, cl, exclude)
	if err != nil {
		return nil, err
	}
	plan, err := rebalance.NewPlan(state, 0.1)
	if err != nil {
		return nil, err
	}
	for _, m := range plan.Moves {
		moves = append(moves, m.Assignment)
	}
	e := rebalance.Executor{Client: cl, MaxMoves: 2, Timeout: requestTimeout, Report: func(rebalance.Progress) {}}
	if h := &cl.proc.operator.plan.Header; h.LeaderRate+h.FollowerRate == 0 { // Otherwise those rates are checked.
		e.Throttle = 1 << 20
	}
	return moves, e.Run(ctx, plan)
}

// balanceDisks returns the moves that have completed.
func balanceDisks(ctx context.Context, cl *client, node int32) (done []disks.Move, _ error) {
	shards, err := disks.Read(ctx, cl, node)
	if err != nil {
		return nil, err
	}
	e := disks.Executor{Client: cl, MaxMoves: 2, Timeout: requestTimeout, Report: func(m disks.Move, problem string) {
		if problem == "" {
			done = append(done, m)
		}
	}}
	err = e.Run(ctx, disks.Plan(node, shards))
	return done, err
}

// skewDisks makes the first two moves that would empty the first shard of a broker.
func skewDisks(ctx context.Context, cl *client, node int32) error {
	shards, err := disks.Read(ctx, cl, node)
	if err != nil || len(shards) == 0 {
		return err
	}
	shards[0].Cordoned = true
	moves := disks.Plan(node, shards)
	e := disks.Executor{Client: cl, MaxMoves: 2, Timeout: requestTimeout, Report: func(disks.Move, string) {}}
	return e.Run(ctx, moves[:min(2, len(moves))])
}
