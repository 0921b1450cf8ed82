package simtool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	quoting "github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/shrink"
	"github.com/highwater-log/highwater/sim/sweep"
	"github.com/highwater-log/highwater/sim/world"
)

func newSimShrink() *cobra.Command {
	var (
		out    cli.Output
		to     string
		budget time.Duration
		via    = newRunner()
	)
	cmd := &cobra.Command{
		Use:   "shrink PLAN|BUNDLE",
		Short: "Minimize a failing plan",
		Long: `Remove operations and faults from a failing plan, and reduce sizes, as long as the same checker
fails with the same message. A nondeterministic plan is rejected with exit code 13.`,
		Example: `  highwater sim run --seed 7 --plan seed-7.plan; highwater sim shrink seed-7.plan
  highwater sim report seed-7.min.plan`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := via.loadPlan(args[0])
			if err != nil {
				return err
			}
			to = cmp.Or(to, strings.TrimSuffix(filepath.Clean(args[0]), ".plan")+".min.plan")
			cli.Linef(cmd.ErrOrStderr(), "shrinking %d lines for up to %s", len(p.Ops)+len(p.Faults), budget)
			limit := shrinkBudget{budget, runtime.GOMAXPROCS(0)}
			small, stats, err := via.forShrinking(p).shrink(cmd.Context(), p, limit)
			switch {
			case errors.Is(err, shrink.ErrUnstable):
				return cli.WithCode(cli.ExitNondeterminism, "%s: %w", args[0], err)
			case errors.Is(err, shrink.ErrPasses), errors.Is(err, shrink.ErrLimit):
				return cli.Usagef("%s: %w", args[0], err)
			case err != nil:
				return fmt.Errorf("%s: %w", args[0], err)
			case small.Verdict.Checker == property.InvalidPlan:
				return cli.Usagef("%s: %s", args[0], small.Verdict.Text)
			}
			if err := writePlan(to, small); err != nil {
				return err
			}
			err = out.Print(cmd.OutOrStdout(), stats, func(w io.Writer) {
				cli.Linef(w, "%s: operations %d -> %d, faults %d -> %d in %d runs: %s: %s",
					to, stats.OpsBefore, stats.OpsAfter,
					stats.FaultsBefore, stats.FaultsAfter, stats.Runs,
					small.Verdict.Checker, small.Verdict.Text)
				if stats.Unfinished {
					cli.Linef(w, "%s", unfinishedNote(stats, quoting.Shell(to)+via.arguments()))
				}
			})
			return errors.Join(err, interrupted(cmd))
		},
	}
	out.AddOutputFlag(cmd)
	via.attach(cmd)
	cmd.Flags().StringVarP(&to, "to", "o", "", "output file (default: PLAN with the extension .min.plan)")
	cmd.Flags().DurationVar(&budget, "for", time.Minute,
		"time limit, after which the smallest plan so far is written")
	return cmd
}

// unfinishedNote says that shrinking ran out of time, and gives the command that continues with the given arguments.
func unfinishedNote(stats shrink.Stats, arguments string) string {
	return fmt.Sprintf("# Shrinking ran out of time after %d runs, with %d operations and %d faults left. "+
		"To continue:\nhighwater sim shrink --for 10m %s", stats.Runs, stats.OpsAfter, stats.FaultsAfter, arguments)
}

// shrinkBudget is the time for shrinking one plan, and the number of concurrent runs.
type shrinkBudget struct {
	time time.Duration
	jobs int
}

func (r *runner) shrink(ctx context.Context, p *fault.Plan, budget shrinkBudget) (*fault.Plan, shrink.Stats, error) {
	small, stats, err := shrink.Shrink(p, r.shrinkConfig(ctx, budget))
	return small, stats, cmp.Or(r.err(), err)
}

// shrinkConfig returns a configuration whose time budget starts now.
func (r *runner) shrinkConfig(ctx context.Context, budget shrinkBudget) shrink.Config {
	began := time.Now()
	return shrink.Config{
		Jobs: budget.jobs,
		Run:  func(p *fault.Plan) fault.Verdict { return *r.result(job{Plan: p}).PlanWithVerdict(p).Verdict },
		// A run that dies before its first step has no pinned plan.
		Pin:      func(p *fault.Plan) *fault.Plan { return cmp.Or(r.result(job{Plan: p, Pin: true}).Pinned, p) },
		Continue: func() bool { return time.Since(began) < budget.time && ctx.Err() == nil && r.err() == nil },
	}
}

// enumerateReport is the JSON output of `sim enumerate`.
type enumerateReport struct {
	CrashPoints int            `json:"crash_points"`
	Failed      int            `json:"failed"`
	ByPoint     map[string]int `json:"by_point"`
}

func newSimEnumerate() *cobra.Command {
	var seed uint64
	var out cli.Output
	cmd := &cobra.Command{
		Use:   "enumerate",
		Short: "Crash a small scenario at every step",
		Long: `Run a small scenario once for every possible crash point: before and after each disk operation is
submitted, when it completes, after each event, and before and after each response. Each point is
tested with a process kill and with power losses that keep none, some or all of the unflushed data.
The search is exhaustive.`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			tuneGC()
			var first *sweep.Enumerated
			report := enumerateReport{ByPoint: map[string]int{}}
			var err error
			report.CrashPoints, err = sweep.Enumerate(seed, func(p *fault.Plan) *world.Result {
				return runChecked(p, world.Options{})
			},
				func(e sweep.Enumerated) bool {
					report.ByPoint[string(e.Point)]++
					if e.Result.Verdict != world.VerdictOK {
						report.Failed++
						first = cmp.Or(first, &e)
					}
					return cmd.Context().Err() == nil
				})
			if err != nil {
				return err
			}
			err = out.Print(cmd.OutOrStdout(), report, func(w io.Writer) {
				for _, point := range cli.SortedKeys(report.ByPoint) {
					cli.Linef(cmd.ErrOrStderr(), "%-10s %d", point, report.ByPoint[point])
				}
				cli.Linef(w, "crash points=%d failed=%d", report.CrashPoints, report.Failed)
			})
			if err != nil {
				return err
			}
			if first != nil {
				return cli.WithCode(cli.ExitIncorrect, "crash at %s number %d by %s: %s: %s",
					first.Point, first.Nth, first.Plan.Faults[0].Do,
					first.Result.Checker, first.Result.Text)
			}
			return interrupted(cmd)
		},
	}
	cmd.Flags().Uint64Var(&seed, "seed", 1, "seed for the scenario's delays and IDs")
	out.AddOutputFlag(cmd)
	return cmd
}
