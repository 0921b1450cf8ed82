package admincmd

import (
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

func newClusterDrain() *cobra.Command {
	r := &reassigner{}
	var planOnly bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all replicas off a broker before decommissioning it",
		Long: `Reassign each of the broker's replicas to a live broker that does not host the partition yet,
preferring a different rack from the other replicas, then the least loaded broker. The drained
broker keeps serving meanwhile.

The broker is cordoned first, so it gets no new replica, even after a restart, until you run
'cluster config unset cordoned.log.dirs --broker NODE'.

--plan prints the reassignments without starting them. Add --output json for the format that
'cluster reassign --plan' reads.`,
		Example: `  highwater cluster drain 3 --plan
  highwater cluster drain 3 --wait 2h && highwater cluster remove-voter 3`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			node, err := parseNodeID(args[0])
			if err != nil {
				return err
			}
			err = r.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				moves, all, err := admin.PlanDrain(ctx, cl, node)
				if err != nil {
					return err
				}
				warning, err := admin.DrainWarning(ctx, cl, node)
				if err != nil {
					return err
				}
				if warning != "" {
					cli.Linef(cmd.ErrOrStderr(), "warning: %s", warning)
				}
				if planOnly {
					plan := admin.ReassignmentPlan{Version: 1, Partitions: moves}
					return r.Print(cmd.OutOrStdout(), plan, func(w io.Writer) { printMoves(w, node, all, moves) })
				}
				if r.IsDryRun() {
					return r.submit(cmd, ctx, cl, moves)
				}
				return r.drain(cmd, ctx, cl, node)
			})
			if err != nil {
				return err
			}
			return r.awaitCompletion(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return admin.CheckDrained(ctx, cl, []int32{node})
			})
		},
	}
	r.addCommonFlags(cmd)
	r.AddDryRunFlag(cmd, "show the replicas that each partition would have and lose")
	cmd.Flags().BoolVar(&planOnly, "plan", false, "print the reassignments without starting them")
	addWaitFlag(cmd, &r.wait)
	return cmd
}

// drain cordons a broker and starts its moves. It plans them afterwards, to include the topics created until then.
func (r *reassigner) drain(cmd *cobra.Command, ctx context.Context, cl *kgo.Client, node int32) error {
	if err := cordon(ctx, cl, cmd.ErrOrStderr(), node); err != nil {
		return err
	}
	moves, _, err := admin.PlanDrain(ctx, cl, node)
	if err != nil {
		return err
	}
	if err := r.submit(cmd, ctx, cl, moves); err != nil {
		return err
	}

	// The broker is empty only when the moves that were already leaving it have finished too.
	moving, err := admin.ListReassignments(ctx, cl)
	for _, m := range moving {
		same := func(a admin.Assignment) bool { return a.Topic == m.Topic && a.Partition == m.Partition }
		if slices.Contains(m.Removing, node) && !slices.ContainsFunc(moves, same) {
			r.submitted = append(r.submitted, m.Assignment)
		}
	}
	return err
}

// cordon keeps new replicas off a broker, and says how to undo that.
func cordon(ctx context.Context, cl *kgo.Client, w io.Writer, node int32) error {
	undo, err := admin.Cordon(ctx, cl, node)
	if err == nil {
		cli.Linef(w, "broker %d is cordoned, and gets no new replicas. To undo that, run: %s", node, undo)
	}
	return err
}

func printMoves(w io.Writer, node int32, all, moves []admin.Assignment) {
	if len(moves) == 0 {
		cli.Linef(w, "broker %d hosts no partitions", node)
		return
	}
	cli.Table(w, func(row func(columns ...any)) {
		row("PARTITION", "REPLICAS", "NEW REPLICAS")
		for i := range moves {
			at := slices.IndexFunc(all, func(s admin.Assignment) bool { return s.String() == moves[i].String() })
			row(moves[i].String(), all[at].Replicas, moves[i].Replicas)
		}
	})
}
