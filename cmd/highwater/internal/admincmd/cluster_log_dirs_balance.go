package admincmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/disks"
)

type diskBalancer struct {
	options
	brokers  []int32
	execute  bool
	maxMoves int
}

// diskPlan is the output of log-dirs balance.
type diskPlan struct {
	Moves []disks.Move `json:"moves"`
	Fixed int          `json:"unmovable_replicas"`

	cordoned int // replicas in cordoned directories
}

// newLogDirsBalance returns the balance command.
func newLogDirsBalance() *cobra.Command {
	c := &diskBalancer{}
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Even out the replicas across the disks and shards of each broker",
		Long: `Print a plan that empties the cordoned directories, and gives the other directories and shards of each
broker equal bytes. Nothing changes without --execute.

A replica that moves keeps serving until its new copy is in sync, so it needs space on both disks meanwhile.
Exits with code 10 if a move was skipped or has failed. After an interruption, repeat the command.`,
		Example: `  highwater cluster log-dirs balance
  highwater cluster log-dirs balance --broker 2 --execute`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	c.addCommonFlags(cmd)
	f := cmd.Flags()
	f.Int32SliceVar(&c.brokers, "broker", nil, "balance only these `BROKERS`")
	f.BoolVar(&c.execute, "execute", false, "run the plan, one broker at a time, and wait until it completes")
	f.IntVar(&c.maxMoves, "max-moves", 4, "`NUMBER` of replicas that are copied at a time")
	return cmd
}

func (c *diskBalancer) run(cmd *cobra.Command) error {
	if c.maxMoves < 1 {
		return cli.Usagef("--max-moves must be at least 1, not %d", c.maxMoves)
	}
	var plan diskPlan
	err := c.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) (err error) {
		plan, err = c.plan(ctx, cl)
		return err
	})
	if err == nil {
		err = c.Print(cmd.OutOrStdout(), plan, func(w io.Writer) { c.print(w, plan) })
	}
	if err != nil || !c.execute {
		return err
	}
	if err := c.runMoves(cmd, plan.Moves); err != nil {
		return err
	}
	return c.Do(cmd.Context(), c.checkCordonedEmpty)
}

// checkCordonedEmpty fails if a cordoned directory still has replicas, because the operator may be about to remove it.
func (c *diskBalancer) checkCordonedEmpty(ctx context.Context, cl *kgo.Client) error {
	plan, err := c.plan(ctx, cl)
	if err == nil && plan.cordoned > 0 {
		return cli.WithCode(cli.ExitFinding, "%d replica(s) remain in cordoned directories: see "+
			"'highwater cluster log-dirs' and docs/operating/disks.md", plan.cordoned)
	}
	return err
}

func (c *diskBalancer) plan(ctx context.Context, cl *kgo.Client) (diskPlan, error) {
	plan := diskPlan{Moves: []disks.Move{}}
	running, err := admin.RunningBrokers(ctx, cl)
	if err != nil {
		return plan, err
	}
	if i := slices.IndexFunc(c.brokers, func(id int32) bool { return !slices.Contains(running, id) }); i >= 0 {
		return plan, fmt.Errorf("broker %d is not one of the running brokers %v", c.brokers[i], running)
	}
	for _, id := range running {
		if len(c.brokers) > 0 && !slices.Contains(c.brokers, id) {
			continue
		}
		shards, err := disks.Read(ctx, cl, id)
		if err != nil {
			return plan, err
		}
		plan.Moves = append(plan.Moves, disks.Plan(id, shards)...)
		for _, s := range shards {
			if s.Cordoned {
				plan.cordoned += len(s.Replicas)
			}
			plan.Fixed += len(slices.DeleteFunc(s.Replicas, func(r disks.Replica) bool { return !r.Fixed }))
		}
	}
	return plan, nil
}

func (c *diskBalancer) print(w io.Writer, plan diskPlan) {
	bytes := int64(0)
	if len(plan.Moves) > 0 {
		cli.Table(w, func(row func(...any)) {
			row("BROKER", "PARTITION", "FROM", "TO", "SIZE")
			for _, m := range plan.Moves {
				row(m.Broker, m.String(), m.From, m.To, formatBytes(m.Bytes))
			}
		})
	}
	for _, m := range plan.Moves {
		bytes += m.Bytes
	}
	cli.Linef(w, "%d move(s), %s to copy", len(plan.Moves), formatBytes(bytes))
	if plan.Fixed > 0 {
		cli.Linef(w, "%d replica(s) cannot move: they are the only ones of their partitions, or in the trash. See "+
			"docs/operating/disks.md.", plan.Fixed)
	}
	if !c.execute && len(plan.Moves) > 0 {
		cli.Linef(w, "Nothing was changed. To run the plan, add --execute.")
	}
}

// runMoves runs moves, which are sorted by broker.
func (c *diskBalancer) runMoves(cmd *cobra.Command, moves []disks.Move) error {
	cl, err := c.Open(cmd.Context())
	if err != nil {
		return err
	}
	defer cl.Close()
	ended, skipped := 0, 0
	e := disks.Executor{Client: cl, MaxMoves: c.maxMoves, Timeout: c.Timeout}
	e.Report = func(m disks.Move, problem string) {
		outcome := "is in " + m.To
		ended++
		if problem != "" {
			outcome = "was skipped: " + problem
			skipped++
		}
		cli.Linef(cmd.ErrOrStderr(), "%d of %d: %s on broker %d %s", ended, len(moves), m.String(), m.Broker, outcome)
	}
	for ended < len(moves) {
		broker := moves[ended].Broker
		own := slices.DeleteFunc(slices.Clone(moves), func(m disks.Move) bool { return m.Broker != broker })
		if err := c.Explain(e.Run(cmd.Context(), own)); err != nil {
			return fmt.Errorf("%w\nAny moves in progress continue. Repeat the command to resume", err)
		}
	}
	if skipped > 0 {
		return cli.WithCode(cli.ExitFinding, "%d of %d moves were skipped", skipped, len(moves))
	}
	return nil
}
