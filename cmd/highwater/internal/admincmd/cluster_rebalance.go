package admincmd

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/rebalance"
)

type rebalancer struct {
	options
	execute, cancel bool
	file, throttle  string
	exclude         []int32
	tolerance       float64 // percent
	maxMoves        int
}

// newClusterRebalance returns the rebalance command.
func newClusterRebalance() *cobra.Command {
	c := &rebalancer{}
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Even out bytes, traffic and leaders across the brokers",
		Long: `Print a plan that brings every broker's bytes, traffic and leaders close to the mean, and keeps each
partition spread over the racks. Nothing changes without --execute.

--execute runs the plan a few moves at a time, then removes all replication throttles and elects the
preferred leaders. If it is interrupted, the moves in progress continue; repeat the command to resume
or to change --throttle. The throttle must exceed what producers write to the moving partitions.

To run exactly the plan that you reviewed, save it with --output json and pass it to --plan. The
command fails if an excluded broker still has replicas at the end, such as those of a newer topic.`,
		Example: `  highwater cluster rebalance
  highwater cluster rebalance --execute --throttle 200MB
  highwater cluster rebalance --exclude 3 --output json >plan.json
  highwater cluster rebalance --plan plan.json --execute
  highwater cluster rebalance --cancel`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	c.addCommonFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&c.execute, "execute", false, "run the plan and wait until it completes")
	f.BoolVar(&c.cancel, "cancel", false, "cancel all reassignments in progress and remove the throttles")
	f.StringVar(&c.file, "plan", "", "use the plan in a JSON `FILE`")
	f.Int32SliceVar(&c.exclude, "exclude", nil, "move all replicas off these `BROKERS`, and cordon them")
	f.Float64Var(&c.tolerance, "tolerance", 10, "accepted distance from the mean, in `PERCENT`")
	f.StringVar(&c.throttle, "throttle", "50MB", "`BYTES` per second that each broker may copy; 0 for no limit")
	f.IntVar(&c.maxMoves, "max-moves", 8, "`NUMBER` of replicas that each broker copies at a time")
	return cmd
}

func (c *rebalancer) run(cmd *cobra.Command) error {
	rate, err := cli.ParseSize("throttle", c.throttle, 0, math.MaxInt64/2)
	plans := cmd.Flags().Changed("exclude") || cmd.Flags().Changed("tolerance")
	switch {
	case err != nil:
		return err
	case !(c.tolerance >= 1 && c.tolerance <= 100):
		return cli.Usagef("--tolerance must be between 1 and 100, not %g", c.tolerance)
	case c.maxMoves < 1:
		return cli.Usagef("--max-moves must be at least 1, not %d", c.maxMoves)
	case c.cancel && (c.execute || c.file != "" || plans):
		return cli.Usagef("--cancel takes no plan and no --execute")
	case c.file != "" && plans:
		return cli.Usagef("--exclude and --tolerance make a new plan, and do not apply to --plan")
	case c.cancel:
		return c.runCancel(cmd)
	}
	plan, err := c.plan(cmd.Context())
	if err != nil {
		return err
	}
	err = c.Print(cmd.OutOrStdout(), plan, func(w io.Writer) {
		printRebalancePlan(w, plan)
		if !c.execute && len(plan.Moves) > 0 {
			cli.Linef(w, "Nothing was changed. To run the plan, add --execute.")
		}
	})
	if err != nil || !c.execute {
		return err
	}
	if err := c.cordonExcluded(cmd, plan); err != nil {
		return err
	}
	cl, err := c.Open(cmd.Context())
	if err != nil {
		return err
	}
	defer cl.Close()
	e := rebalance.Executor{
		Client: cl, Throttle: int64(rate), MaxMoves: c.maxMoves, Timeout: c.Timeout,
		Report: newRebalanceReporter(cmd.ErrOrStderr(), plan),
	}
	if err := c.Explain(e.Run(cmd.Context(), plan)); err != nil {
		return fmt.Errorf("%w\nAny moves in progress continue. Repeat the command to resume, or stop them with: "+
			"highwater cluster rebalance --cancel", err)
	}
	if err := c.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		return admin.CheckDrained(ctx, cl, plan.Emptied())
	}); err != nil {
		return err
	}
	cli.Linef(cmd.ErrOrStderr(), "rebalance complete")
	return nil
}

// cordonExcluded keeps the registered brokers that the plan empties from filling again.
func (c *rebalancer) cordonExcluded(cmd *cobra.Command, plan *rebalance.Plan) error {
	excluded := plan.Emptied()
	if len(excluded) == 0 {
		return nil
	}
	return c.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		cluster, err := admin.DescribeCluster(ctx, cl)
		for i := 0; err == nil && i < len(cluster.Brokers); i++ {
			if node := cluster.Brokers[i].Node; slices.Contains(excluded, node) {
				err = cordon(ctx, cl, cmd.ErrOrStderr(), node)
			}
		}
		return err
	})
}

func (c *rebalancer) runCancel(cmd *cobra.Command) error {
	return c.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		n, err := rebalance.Cancel(ctx, cl, c.Timeout)
		if err != nil {
			return err
		}
		return c.Print(cmd.OutOrStdout(), map[string]int{"canceled": n}, func(w io.Writer) {
			cli.Linef(w, "canceled %d reassignment(s) and removed the throttles", n)
		})
	})
}

// plan reads the saved plan, or makes one.
func (c *rebalancer) plan(ctx context.Context) (plan *rebalance.Plan, err error) {
	if c.file != "" {
		plan, err = readPlan(ctx, &c.Client, c.file)
		if err != nil || !c.execute {
			return plan, err
		}
		return plan, c.Do(ctx, func(ctx context.Context, cl *kgo.Client) error {
			return admin.CheckSeesAllTopics(ctx, cl)
		})
	}
	var cluster *rebalance.Cluster
	if err := c.Do(ctx, func(ctx context.Context, cl *kgo.Client) (err error) {
		cluster, err = rebalance.Read(ctx, cl, c.exclude)
		return err
	}); err != nil {
		return nil, err
	}
	plan, err = rebalance.NewPlan(cluster, c.tolerance/100)
	if err == nil {
		plan.Exclude = c.exclude
	}
	return plan, err
}

func printRebalancePlan(w io.Writer, plan *rebalance.Plan) {
	if len(plan.Moves) > 0 {
		cli.Table(w, func(row func(...any)) {
			row("PARTITION", "REPLICAS", "NEW REPLICAS", "COPIES")
			for _, m := range plan.Moves {
				row(m.String(), m.From, m.Replicas, formatBytes(m.Bytes))
			}
		})
		cli.Linef(w, "")
	}
	if len(plan.Brokers) > 0 { // a plan from another tool has none
		printBrokerLoads(w, plan)
	}
	cli.Linef(w, "%d move(s), %s to copy", len(plan.Moves), formatBytes(plan.Bytes()))
}

func printBrokerLoads(w io.Writer, plan *rebalance.Plan) {
	cli.Table(w, func(row func(...any)) {
		row("BROKER", "RACK", "SIZE", "REPLICAS", "LEADERS", "TRAFFIC/S")
		for _, b := range plan.Brokers {
			row(b.Node, cli.Text(b.Rack), formatBytes(b.Before.Bytes)+" -> "+formatBytes(b.After.Bytes),
				fmt.Sprint(b.Before.Replicas, " -> ", b.After.Replicas),
				fmt.Sprint(b.Before.Leaders, " -> ", b.After.Leaders),
				formatBytes(b.Before.Traffic)+" -> "+formatBytes(b.After.Traffic))
		}
	})
	before, after := plan.Deviation()
	cli.Linef(w, "\nlargest distance from the mean size: %.1f%% -> %.1f%%", 100*before, 100*after)
	if !plan.Balanced {
		cli.Linef(w, "That exceeds the tolerance: the racks are unequal, or some partitions are too large.")
	}
}

// newRebalanceReporter prints a line at most every second while moves complete, and otherwise every 30 s.
func newRebalanceReporter(w io.Writer, plan *rebalance.Plan) func(rebalance.Progress) {
	last, shown := time.Time{}, -1
	return func(p rebalance.Progress) {
		if quiet := time.Since(last); quiet < time.Second || p.Moves == shown && quiet < 30*time.Second {
			return
		}
		line := fmt.Sprintf("%d of %d moves and %s of %s done", p.Moves, len(plan.Moves), formatBytes(p.Bytes),
			formatBytes(plan.Bytes()))
		if p.Moves == shown && len(p.Moving) > 0 {
			line += fmt.Sprintf("; waiting for %d, such as %s to brokers %v", len(p.Moving), &p.Moving[0],
				p.Moving[0].Adding)
		}
		last, shown = time.Now(), p.Moves
		cli.Linef(w, "%s", line)
	}
}
