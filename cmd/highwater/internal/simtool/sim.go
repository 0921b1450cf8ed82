package simtool

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simserve"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario/operator"
	"github.com/highwater-log/highwater/sim/world"
)

// NewCommand returns the `sim` command.
func NewCommand() *cobra.Command {
	cmd := cli.Group("sim", "Run the broker in the deterministic simulator",
		newSimRun(), newSimSweep(), newSimMerge(), newSimReplay(), newSimReport(),
		newSimShrink(), newSimEnumerate(), newSimWorker())
	cmd.AddCommand(mutantCommands()...)
	cmd.AddCommand(simserve.NewCommand())
	AddMutantFlag(cmd)
	cmd.Long = `The simulator runs the real broker code on a simulated disk, network and clock, injects faults
chosen by a seed, and checks what the clients observed. The same seed and build always produce an
identical run.

Exit codes: 0 passed, 1 incomplete, 2 invalid arguments, plan or bundle, 10 scenario or probe
(--no-cold) not reached, 11 invariant violated, 12 liveness failure, 13 two runs of one seed differ.`
	return cmd
}

// runChecked runs a plan with all checkers enabled, in this process.
func runChecked(p *fault.Plan, opt world.Options) *world.Result {
	opt.Scenarios = operator.For(p)
	return world.Run(p, opt)
}

// runOptions holds the output file flags of `sim run` and `sim replay`.
type runOptions struct {
	trace   string
	history string
	plan    string
}

func (w *runOptions) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&w.trace, "trace", "", "write one line per step to this file (- for standard output)")
	cmd.Flags().StringVar(&w.history, "history", "", "write the client history to this file, as NDJSON")
	cmd.Flags().StringVar(&w.plan, "plan", "", "write the plan, with its verdict, to this file")
}

// run executes the plan and writes the requested files.
func (w *runOptions) run(cmd *cobra.Command, via *runner, p *fault.Plan) (_ *world.Result, _ time.Duration, err error) {
	j := job{Plan: p, History: w.history != ""}
	if w.trace == "-" {
		j.trace = cmd.OutOrStdout()
	} else if w.trace != "" {
		var f *os.File
		f, err = os.Create(w.trace)
		if err != nil {
			return nil, 0, err
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		j.trace = f
	}
	began := time.Now()
	out, err := via.run(j)
	if err != nil {
		return nil, 0, err
	}
	r, wall := out.Result, time.Since(began)
	if out.stacks != "" {
		cli.Linef(cmd.ErrOrStderr(), "%s", out.stacks)
	}
	if r.Checker == property.InvalidPlan {
		return nil, 0, cli.Usagef("invalid plan: %s", r.Text)
	}
	if w.history != "" {
		world.SortHistory(r.History)
		if err := writeFile(w.history, func(f *os.File) error { return history.Write(f, r.History) }); err != nil {
			return nil, 0, err
		}
	}
	if w.plan != "" {
		if err := writePlan(w.plan, r.PlanWithVerdict(p)); err != nil {
			return nil, 0, err
		}
	}
	return r, wall, nil
}

func newSimRun() *cobra.Command {
	var (
		out     cli.Output
		seed    uint64
		profile string
		opts    runOptions
		via     = newRunner()
	)
	cmd := &cobra.Command{
		Use:   "run --seed N",
		Short: "Run the simulation generated from one seed",
		Long:  "Run the simulation generated from one seed.\n\n" + profileHelp,
		Example: `  highwater sim run --seed 7
  highwater sim run --seed 7 --profile corruption --trace - | less
  highwater sim run --seed 7 --profile single-broker --history h.ndjson && highwater check h.ndjson`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, err := world.Generate(seed, profile)
			if err != nil {
				return cli.Usagef("sim run: %w", err)
			}
			r, wall, err := opts.run(cmd, via, p)
			if err != nil {
				return err
			}
			return printRun(cmd, &out, r, wall)
		},
	}
	out.AddOutputFlag(cmd)
	opts.addFlags(cmd)
	via.attach(cmd)
	cmd.Flags().Uint64Var(&seed, "seed", 1, "seed that determines the workload and faults")
	cmd.Flags().StringVar(&profile, "profile", fault.Mixed, "kind of run: its topology, workload and faults")
	return cmd
}

func newSimReplay() *cobra.Command {
	var (
		out   cli.Output
		opts  runOptions
		match bool
		via   = newRunner()
	)
	cmd := &cobra.Command{
		Use:   "replay PLAN|BUNDLE",
		Short: "Run a plan file",
		Long: `Run the operations and faults recorded in a plan file. Faults that no longer fire are reported as
stale, because the plan may then have stopped testing its scenario. With --match-digest, the run's
digest must match the plan's. A plan that records a violated prediction is run with --strict.
A bundle is run with the limits that it records, unless --cpu-limit or --memory-limit is given.`,
		Example: `  highwater sim replay failing.plan --trace - | less`,
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := via.loadPlan(args[0])
			if err != nil {
				return err
			}
			r, wall, err := opts.run(cmd, via.following(p), p)
			if err != nil {
				return err
			}
			for _, id := range r.Stale {
				cli.Linef(cmd.ErrOrStderr(), "stale: fault %d did not fire", id)
			}
			if got := formatDigest(r); match && !r.Checker.IsLimit() && (p.Verdict == nil || p.Verdict.Digest != got) {
				return cli.WithCode(cli.ExitNondeterminism, "%s: digest %s does not match the plan", args[0], got)
			}
			warnIfDifferent(cmd, p, r)
			return printRun(cmd, &out, r, wall)
		},
	}
	out.AddOutputFlag(cmd)
	opts.addFlags(cmd)
	via.attach(cmd)
	cmd.Flags().BoolVar(&match, "match-digest", false, "fail unless the digest matches the one recorded in the plan")
	return cmd
}

// warnIfDifferent prints a warning if r is not the run that p has recorded.
func warnIfDifferent(cmd *cobra.Command, p *fault.Plan, r *world.Result) {
	if p.Verdict != nil && p.Verdict.Digest != formatDigest(r) {
		cli.Linef(cmd.ErrOrStderr(), "warning: this run differs from the recorded one (verdict %s): "+
			"the plan was edited, or the build, the mutant or a limit is different", p.Verdict.Verdict)
	}
}

// runReport is the JSON output for one run.
type runReport struct {
	Seed      uint64   `json:"seed"`
	Digest    string   `json:"digest"`
	Events    uint64   `json:"events"`
	Simulated float64  `json:"simulated_s"`
	Wall      float64  `json:"wall_s"`
	Acked     int      `json:"acked"`
	Crashes   int      `json:"crashes"`
	Faults    int      `json:"faults"`
	Stale     []int    `json:"stale"`
	Label     string   `json:"label"`
	Ended     string   `json:"ended,omitempty"`
	Verdict   string   `json:"verdict"`
	Checker   string   `json:"checker,omitempty"`
	Text      string   `json:"text,omitempty"`
	Event     uint64   `json:"event,omitempty"`
	Probes    []string `json:"probes"`

	Warnings []world.Warning `json:"warnings,omitempty"`

	FaultsByKind map[string]int `json:"faults_by_kind"`
	Excused      map[string]int `json:"excused"`

	Costs map[string]int `json:"step_costs"` // maximum step cost by event kind
	Peaks world.Peaks    `json:"peaks,omitempty"`
}

// printRun prints one run and turns its verdict into an exit code.
func printRun(cmd *cobra.Command, out *cli.Output, r *world.Result, wall time.Duration) error {
	w, checker := cmd.OutOrStdout(), string(r.Checker)
	if out.JSON() {
		report := runReport{
			Seed: r.Seed, Digest: formatDigest(r), Events: r.Events, Simulated: simulatedSeconds(r),
			Wall: wall.Seconds(), Acked: r.Acked,
			Crashes: r.Crashes, Faults: r.Faults, Stale: r.Stale, Label: r.Label, Ended: r.HaltReason,
			Verdict: r.Verdict,
			Checker: checker,
			Text:    r.Text, Event: r.Event, Probes: r.Probes, Warnings: r.Warnings, Costs: costReport(r.Costs),
			FaultsByKind: r.Injected, Excused: r.Excused, Peaks: r.Peaks,
		}
		if err := out.Print(w, report, nil); err != nil {
			return err
		}
	} else {
		if r.HaltReason != "" {
			cli.Linef(w, "ended: %s", r.HaltReason)
		}
		for _, warning := range r.Warnings {
			cli.Linef(w, "warning: %s at event %d: %s", warning.Checker, warning.Event, cli.Message(warning.Text))
		}
		if r.Text != "" {
			cli.Linef(w, "%s: %s", cmp.Or(checker, "note"), cli.Message(r.Text))
		}
		cli.Linef(w, "label=%s acked=%d crashes=%d faults=%d stale=%d probes=%d",
			r.Label, r.Acked, r.Crashes, r.Faults, len(r.Stale),
			len(r.Probes))
		cli.Linef(w, "faults by kind: %s; excused: %s", formatCounts(r.Injected), formatCounts(r.Excused))
		cli.Linef(w, "max step costs: %s", world.CostText(r.Costs))
		printPeaks(w, r.Peaks)
		line := fmt.Sprintf("seed=%d digest=%016x events=%d simulated=%.3f wall=%.3f verdict=%s",
			r.Seed, r.Digest, r.Events,
			simulatedSeconds(r), wall.Seconds(), r.Verdict)
		if r.Checker != "" {
			line += " checker=" + checker
		}
		cli.Linef(w, "%s", line)
	}
	return resultError(r)
}

// resultError returns the error for a failed run, or nil if it passed.
func resultError(r *world.Result) error {
	switch {
	case r.Verdict == world.VerdictOK:
		return nil
	case r.Checker == property.Liveness:
		return cli.WithCode(cli.ExitStuck, "seed %d failed the liveness check", r.Seed)
	}
	return cli.WithCode(cli.ExitIncorrect, "seed %d violates %s", r.Seed, r.Checker)
}

func simulatedSeconds(r *world.Result) float64 { return float64(r.Simulated) / 1e9 }

// formatDigest formats a run's digest as in plan files.
func formatDigest(r *world.Result) string { return fmt.Sprintf("%016x", r.Digest) }

// readPlan reads and validates a plan file. Its errors are usage errors.
func readPlan(name string) (*fault.Plan, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	defer func() { _ = f.Close() }() // read-only
	p, err := fault.Read(f)
	if err == nil {
		err = world.Validate(p)
	}
	if err != nil {
		return nil, cli.Usagef("%s: %w", name, err)
	}
	return p, nil
}

func writePlan(name string, p *fault.Plan) error {
	return writeFile(name, func(f *os.File) error { return fault.Write(f, p) })
}

// writeFile creates a file and its parent directories, and calls write to fill it.
func writeFile(name string, write func(*os.File) error) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	// Unlike os.Create, this waits for the reader of a pipe, which would otherwise lose the data.
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o666)
	if err != nil {
		return err
	}
	if err := write(f); err != nil {
		_ = f.Close() // the write error takes precedence
		return fmt.Errorf("write %s: %w", name, err)
	}
	return f.Close()
}

// profileHelp describes the fault profiles in the help of run and sweep.
const profileHelp = `A seed generates a plan: the client operations and faults of one run. The run's digest is a hash
that shows whether two runs were identical. --profile selects the topology, the workload and the
main faults. The default combines them all, and highwater sim sweep --list-profiles lists the others.`
