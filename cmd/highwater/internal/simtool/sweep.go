package simtool

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/probe"
	"github.com/highwater-log/highwater/sim/sweep"
	"github.com/highwater-log/highwater/sim/world"
)

// sweepReport is the JSON output of `sim sweep`.
type sweepReport struct {
	Seeds        int            `json:"seeds"`
	Failed       int            `json:"failed"`
	Acked        int            `json:"acked"`
	Crashes      int            `json:"crashes"`
	Faults       int            `json:"faults"`
	Stale        int            `json:"stale"`
	Detect       int            `json:"detect"`
	Ended        int            `json:"ended"`
	Events       uint64         `json:"events"`
	Simulated    float64        `json:"simulated_s"`
	CPU          float64        `json:"cpu_s"`
	Wall         float64        `json:"wall_s"`
	EventsPerSec float64        `json:"events_per_s"`
	Failures     []string       `json:"failures"`
	Probes       map[string]int `json:"probes"`
	Labels       map[string]int `json:"labels"`
	FaultsByKind map[string]int `json:"faults_by_kind"`
	Exemptions   map[string]int `json:"exemptions"`
	Cold         []string       `json:"cold_probes"` // probes that were expected but not reached
	Costs        map[string]int `json:"step_costs"`  // maximum step cost by event kind
}

func newSimSweep() *cobra.Command {
	var (
		out      cli.Output
		seeds    string
		profile  string
		jobs     int
		budget   time.Duration
		keep     string
		digests  bool
		probes   bool
		noCold   bool
		failures []string
	)
	cmd := &cobra.Command{
		Use:   "sweep --seeds A-B",
		Short: "Run one simulation for each seed in a range",
		Long:  "Run one simulation for each seed in a range.\n\n" + profileHelp,
		Example: `  highwater sim sweep --seeds 1-10000
  highwater sim sweep --seeds 1-1000000 --for 10m --keep failing/`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			from, to, err := parseSeedRange(seeds)
			if err != nil {
				return err
			}
			began, cpu := time.Now(), cpuTime()
			progress := cli.NewProgress(cmd.ErrOrStderr(), to-from+1)
			stats, err := sweep.Seeds(sweep.Config{
				From: from, To: to, Jobs: jobs, Profile: profile, Run: check.Sampled,
				Continue: func() bool {
					return (budget == 0 || time.Since(began) < budget) && cmd.Context().Err() == nil
				},
				OnResult: func(p *fault.Plan, r *world.Result) {
					if digests {
						cli.Linef(cmd.OutOrStdout(), "seed=%d digest=%016x", r.Seed, r.Digest)
					}
					if r.Verdict != world.VerdictOK {
						failures = append(failures, r.Line()+" "+r.Text)
						progress.Clear()
						cli.Linef(cmd.ErrOrStderr(), "%s\n  %s\n  highwater sim run --seed %d%s --trace -",
							r.Line(), r.Text, r.Seed, profileFlag(profile))
						saveFailingPlan(cmd.ErrOrStderr(), keep, p, r)
					}
					progress.Step()
				},
			})
			if err != nil {
				return cli.Usagef("sim sweep: %w", err)
			}
			progress.Clear()
			report := sweepReport{
				Seeds: stats.Seeds, Failed: stats.Failed, Acked: stats.Acked, Crashes: stats.Crashes,
				Faults: stats.Faults, Stale: stats.Stale,
				Detect: stats.Detect, Ended: stats.Halted, Events: stats.Events,
				Simulated: float64(stats.Simulated) / 1e9,
				CPU:       (cpuTime() - cpu).Seconds(), Wall: time.Since(began).Seconds(), Failures: failures,
				Probes: stats.Probes,
				Costs:  costReport(stats.Costs), Labels: stats.Labels, FaultsByKind: stats.Injected,
				Exemptions: stats.Excused, Cold: probe.Cold(stats.Probes),
			}
			report.EventsPerSec = float64(report.Events) / report.Wall
			err = out.Print(cmd.OutOrStdout(), report, func(w io.Writer) { report.printText(w, &stats, probes) })
			if err != nil {
				return err
			}
			if noCold && len(report.Cold) > 0 {
				cli.Linef(cmd.ErrOrStderr(), "cold: %s", strings.Join(report.Cold, " "))
			}
			if stats.Failed > 0 {
				return cli.WithCode(cli.ExitIncorrect, "%d of %d seeds failed", stats.Failed, stats.Seeds)
			}
			if err := interrupted(cmd); err != nil {
				return err
			}
			if noCold && len(report.Cold) > 0 {
				return cli.WithCode(cli.ExitFinding, "%d of %d probes were not reached",
					len(report.Cold), len(probe.Names))
			}
			return nil
		},
	}
	out.AddOutputFlag(cmd)
	cmd.Flags().StringVar(&seeds, "seeds", "1-1000", "inclusive range of seeds")
	cmd.Flags().StringVar(&profile, "profile", "", "fault profile: "+strings.Join(fault.Profiles(), ", "))
	cmd.Flags().IntVar(&jobs, "jobs", runtime.GOMAXPROCS(0), "number of simulations to run in parallel")
	cmd.Flags().DurationVar(&budget, "for", 0, "stop starting new seeds after this long")
	cmd.Flags().StringVar(&keep, "keep", "", "write the plans of failing seeds to this directory")
	cmd.Flags().BoolVar(&digests, "digests", false, "print the digest of every seed, to compare two sweeps")
	cmd.Flags().BoolVar(&probes, "probes", false, "print how many runs reached each probe (a marked rare branch)")
	cmd.Flags().BoolVar(&noCold, "no-cold", false, "fail if any probe is never reached, unless sim/probe exempts it")
	return cmd
}

func (r *sweepReport) printText(w io.Writer, stats *sweep.Stats, probes bool) {
	if probes {
		for _, name := range probe.Names {
			cli.Linef(w, "probe %-40s %d", name, stats.Probes[name])
		}
		cli.Linef(w, "cold probes: %s", cmp.Or(strings.Join(r.Cold, " "), "none"))
	}
	n := float64(max(1, r.Seeds))
	cli.Linef(w, "per seed: acked=%.0f crashes=%.1f faults=%.1f stale=%.1f cpu=%.4f; acked per simulated "+
		"second=%.0f; detect=%d ended=%d probes=%d cold=%d",
		float64(r.Acked)/n, float64(r.Crashes)/n, float64(r.Faults)/n, float64(r.Stale)/n, r.CPU/n,
		float64(r.Acked)/max(r.Simulated, 1e-9),
		r.Detect, r.Ended, len(r.Probes), len(r.Cold))
	cli.Linef(w, "labels: %s; exemptions: %s", formatCounts(r.Labels), formatCounts(r.Exemptions))
	cli.Linef(w, "faults by kind: %s", formatCounts(r.FaultsByKind))
	cli.Linef(w, "max step costs: %s", world.CostText(stats.Costs))
	cli.Linef(w, "seeds=%d failed=%d acked=%d faults=%d simulated=%.3f cpu=%.3f wall=%.3f events_per_s=%.0f",
		r.Seeds, r.Failed, r.Acked, r.Faults, r.Simulated, r.CPU, r.Wall, r.EventsPerSec)
}

// costReport keys the maximum step costs by event kind name.
func costReport(costs []int) map[string]int {
	named := map[string]int{}
	for kind, cost := range costs {
		if cost > 0 {
			named[event.Kind(kind).String()] = cost
		}
	}
	return named
}

// formatCounts formats counts in name order, such as "kill=17 reset=2".
func formatCounts(m map[string]int) string {
	if len(m) == 0 {
		return "none"
	}
	var out []string
	for _, name := range cli.SortedKeys(m) {
		out = append(out, fmt.Sprintf("%s=%d", name, m[name]))
	}
	return strings.Join(out, " ")
}

// interrupted returns an error if a signal cut the command short, so that a partial run never counts as a pass.
func interrupted(cmd *cobra.Command) error {
	if err := context.Cause(cmd.Context()); err != nil {
		return fmt.Errorf("interrupted, so the result is incomplete: %w", err)
	}
	return nil
}

func profileFlag(profile string) string {
	if profile == "" {
		return ""
	}
	return " --profile " + profile
}

func saveFailingPlan(w io.Writer, dir string, p *fault.Plan, r *world.Result) {
	if dir == "" {
		return
	}
	name := fmt.Sprintf("%s/seed-%d.plan", dir, r.Seed)
	if err := writePlan(name, r.PlanWithVerdict(p)); err != nil {
		cli.Linef(w, "%v", err)
		return
	}
	cli.Linef(w, "  highwater sim shrink %s", name)
}

// cpuTime returns the user and system CPU time of this process.
func cpuTime() time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
