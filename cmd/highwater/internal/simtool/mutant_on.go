//go:build mutants

package simtool

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simproc"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/mutation"
)

// mutantCommands returns the commands that require the mutants build tag.
func mutantCommands() []*cobra.Command { return []*cobra.Command{newSimMutants()} }

// AddMutantFlag adds --mutant to cmd, which enables a mutant in a broker process or in simulations.
func AddMutantFlag(cmd *cobra.Command) {
	cmd.PersistentFlags().Func("mutant", "enable the mutant (deliberate bug) `NAME`", func(name string) error {
		c, ok := mutant.Named(name)
		if !ok {
			return errors.New("unknown mutant; see package core/mutant for the list")
		}
		mutant.Enable(c)
		return nil
	})
}

// enableMutant enables the named mutant, or none.
func enableMutant(name string) {
	id, ok := mutant.Named(name)
	if !ok {
		id = mutant.None
	}
	mutant.Enable(id)
}

// enabledMutant returns the name of the current mutant, or "".
func enabledMutant() string {
	for _, m := range mutant.All() {
		if mutant.Enabled(m.ID) {
			return m.Name
		}
	}
	return ""
}

// mutationRun is one run of `sim mutants`.
type mutationRun struct {
	mutation.Config
	only     string
	variants int // seeds per variant
	plans    string
	keep     string
	shrink   bool

	killed, survived, baselineFailures, falseAlarms int
}

func newSimMutants() *cobra.Command {
	var from string
	h := mutationRun{Config: mutation.Config{Jobs: runtime.GOMAXPROCS(0), Run: mutation.Sampled, Enable: mutant.Enable}}
	cmd := &cobra.Command{
		Use:   "mutants",
		Short: "Check that the simulator detects each mutant (deliberate bug)",
		Long: `Enable each mutant in turn and run seeds until a checker detects it, either in the client history or
when a write is acknowledged. A surviving mutant indicates a gap in the simulator. A seed that also
fails without the mutant counts under baseline_failures, not as a kill. Then run the variants:
correct alternative broker behaviors, which must pass every checker.

The budget is a number of seeds, so a commit gives the same result on any machine. Use --from random
for new seeds.`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			tuneGC()
			var err error
			h.From, err = parseFirstSeed(from)
			if err != nil {
				return err
			}
			h.Continue = func() bool { return cmd.Context().Err() == nil }
			return h.runAll(cmd)
		},
	}
	cmd.Flags().StringVar(&h.only, "only", "", "run only the mutant or variant with this name")
	cmd.Flags().IntVar(&h.Seeds, "seeds", 4000, "number of seeds after which an undetected mutant counts as survived")
	cmd.Flags().IntVar(&h.variants, "variant-seeds", 500, "number of seeds that each variant must pass")
	cmd.Flags().StringVar(&from, "from", "1", "first seed, or random")
	cmd.Flags().StringVar(&h.Profile, "profile", "", "use this profile for every mutant; see sim sweep --list-profiles")
	cmd.Flags().StringVar(&h.plans, "plans", "", "try the mutant's saved plan in this directory before any seed")
	cmd.Flags().StringVar(&h.keep, "keep", "", "write the plans that kill mutants to this directory")
	cmd.Flags().BoolVar(&h.shrink, "shrink", false, "with --keep: shrink the plans first")
	return cmd
}

// runAll tests every mutant that the simulator must detect and then every variant, or the one that --only names.
func (m *mutationRun) runAll(cmd *cobra.Command) error {
	selected := append(mutant.DetectedBy(mutant.Simulator), mutant.DetectedBy(mutant.NoDetector)...)
	if m.only != "" {
		bug, ok := mutant.Named(m.only)
		if !ok {
			return cli.Usagef("sim mutants: unknown mutant or variant %q; see package core/mutant for the list", m.only)
		}
		selected = []mutant.ID{bug}
	}
	for _, bug := range selected {
		if err := m.runOne(cmd, bug); err != nil {
			return err
		}
	}
	cli.Linef(cmd.OutOrStdout(), "mutants: killed=%d survived=%d baseline_failures=%d false_alarms=%d",
		m.killed, m.survived, m.baselineFailures, m.falseAlarms)
	switch {
	case m.baselineFailures > 0:
		return cli.WithCode(cli.ExitIncorrect, "%d seeds fail with no mutant enabled", m.baselineFailures)
	case m.falseAlarms > 0:
		return cli.WithCode(cli.ExitFinding, "checkers rejected %d correct variants", m.falseAlarms)
	case m.survived > 0:
		return cli.WithCode(cli.ExitFinding, "%d mutants survived", m.survived)
	}
	return interrupted(cmd)
}

// runOne tests one mutant or variant, and prints and counts the outcome.
func (m *mutationRun) runOne(cmd *cobra.Command, bug mutant.ID) error {
	cpu := simproc.CPUTime()
	cfg := m.Config
	if bug.IsVariant() {
		cfg.Seeds = m.variants
	}
	if m.plans != "" {
		saved, err := readPlan(filepath.Join(m.plans, bug.String()+".plan"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		cfg.Saved = saved
		cfg.Replay = mutation.Replay
	}
	out, err := mutation.Run(bug, cfg)
	if err != nil {
		return cli.Usagef("sim mutants: %w", err)
	}
	cli.Linef(cmd.OutOrStdout(), "%s cpu=%.2f", &out, (simproc.CPUTime() - cpu).Seconds())
	if err := interrupted(cmd); err != nil {
		return err
	}
	for _, p := range out.BaselineFailures {
		m.baselineFailures++
		cli.Linef(cmd.OutOrStdout(), "  seed=%d fails with no mutant enabled: %s: %s",
			p.Header.Seed, p.Verdict.Checker, p.Verdict.Text)
	}
	switch found := out.Killer != nil; {
	case bug.IsVariant() && found:
		m.falseAlarms++
	case bug.IsVariant():
	case found:
		m.killed++
	default:
		m.survived++
	}
	if out.Killer == nil || m.keep == "" {
		return nil
	}
	return saveKillingPlan(cmd, m.keep, &out, m.shrink)
}

// parseFirstSeed parses --from, which is a seed or "random".
func parseFirstSeed(text string) (uint64, error) {
	if text == "random" {
		return uint64(rand.Uint32()), nil
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, cli.Usagef("--from must be a seed or random, not %q", text)
	}
	return seed, nil
}

// saveKillingPlan writes the plan that killed a mutant to dir.
func saveKillingPlan(cmd *cobra.Command, dir string, out *mutation.Outcome, small bool) error {
	p := out.Killer
	if small {
		mutant.Enable(out.Mutant)
		defer mutant.Enable(mutant.None)
		via := newRunner()
		via.strict = true
		defer via.pool.Close()
		q, stats, err := via.shrink(cmd.Context(), p, shrinkBudget{time.Minute, runtime.GOMAXPROCS(0)})
		if err != nil {
			return fmt.Errorf("shrink the plan of %s: %w", out.Mutant, err)
		}
		cli.Linef(cmd.OutOrStdout(), "  shrunk: operations %d -> %d, faults %d -> %d in %d runs",
			stats.OpsBefore, stats.OpsAfter,
			stats.FaultsBefore, stats.FaultsAfter, stats.Runs)
		p = q
	}
	return writePlan(fmt.Sprintf("%s/%s.plan", dir, out.Mutant), p)
}
