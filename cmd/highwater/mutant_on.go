//go:build mutants

package main

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/mutation"
)

// canaryCommands are the commands that only a build with planted bugs has.
func canaryCommands() []*cobra.Command { return []*cobra.Command{newSimCanary()} }

// canaryFlag adds the flag that plants a bug in a broker, for tests that run the binary.
func canaryFlag(cmd *cobra.Command) {
	cmd.Flags().Func("mutant", "plant the bug `NAME` in this broker", func(name string) error {
		for c := mutant.None + 1; c < mutant.Count; c++ {
			if c.String() == name {
				mutant.Enable(c)
				return nil
			}
		}
		return fmt.Errorf("no canary has this name; core/mutant/mutant.go lists them")
	})
}

// canaryHunt is one run of the command.
type canaryHunt struct {
	mutation.Config
	only     string
	variants int // seeds of each variant
	keep     string
	small    bool

	ran                               bool
	killed, survived, unsound, alarms int
}

func newSimCanary() *cobra.Command {
	var from string
	h := canaryHunt{Config: mutation.Config{Jobs: runtime.GOMAXPROCS(0), Run: check.Sampled, Plant: mutant.Enable}}
	cmd := &cobra.Command{
		Use:   "mutants",
		Short: "Plant each known bug and see whether a sweep finds it",
		Long: `canary plants one bug after the other in this process and sweeps seeds until a judge notices: one that sees what clients see,
or the moment of an acknowledgement. A survivor means that the simulator is too kind. A seed that fails without the bug too is no
kill but a finding: unsound= counts them. Then come variants: ways of the broker that are other and right. No judge may object.

The budget is seeds, not time: one commit has one result, on any machine. --from random takes seeds that nobody has seen.`,
		Args: exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if h.From, err = firstSeed(from); err != nil {
				return err
			}
			h.GoOn = func() bool { return cmd.Context().Err() == nil }
			return h.all(cmd)
		},
	}
	cmd.Flags().StringVar(&h.only, "only", "", "one canary or variant by its name")
	cmd.Flags().IntVar(&h.Seeds, "seeds", 4000, "a canary that lives through so many seeds has survived")
	cmd.Flags().IntVar(&h.variants, "variant-seeds", 500, "seeds that each variant has to pass")
	cmd.Flags().StringVar(&from, "from", "1", "first seed, or random")
	cmd.Flags().StringVar(&h.Profile, "profile", "", "which faults are drawn: "+strings.Join(fault.Profiles(), ", "))
	cmd.Flags().StringVar(&h.keep, "keep", "", "write the killing plans into this folder")
	cmd.Flags().BoolVar(&h.small, "shrink", false, "with --keep: write them shrunk")
	return cmd
}

// all hunts every canary, and then every variant.
func (h *canaryHunt) all(cmd *cobra.Command) error {
	for bug := mutant.None + 1; bug < mutant.VariantInline; bug++ {
		if bug >= mutant.Count && h.only == "" {
			break // tests of packages find the others; one that is asked for by its name is hunted all the same
		}
		if err := h.one(cmd, bug); err != nil {
			return err
		}
	}
	h.Seeds = h.variants
	for variant := mutant.VariantInline; variant < mutant.VariantEnd; variant++ {
		if err := h.one(cmd, variant); err != nil {
			return err
		}
	}
	if !h.ran {
		return usage("sim mutants: no canary and no variant has the name %q; core/mutant/mutant.go lists them", h.only)
	}
	say(cmd.OutOrStdout(), "mutants: killed=%d survived=%d unsound=%d false_alarms=%d", h.killed, h.survived, h.unsound, h.alarms)
	switch {
	case h.unsound > 0:
		return withCode(exitIncorrect, "%d seeds fail with no bug planted", h.unsound)
	case h.alarms > 0:
		return withCode(exitFinding, "judges object to %d variants that are right", h.alarms)
	case h.survived > 0:
		return withCode(exitFinding, "%d planted bugs were not found", h.survived)
	}
	return nil
}

// one hunts one of them, and prints and counts how it fared.
func (h *canaryHunt) one(cmd *cobra.Command, bug mutant.ID) error {
	if name := bug.String(); h.only != "" && name != h.only || name == mutant.None.String() {
		return nil
	}
	h.ran = true
	cpu := cpuTime()
	out, err := mutation.For(bug, h.Config)
	if err != nil {
		return usage("sim mutants: %w", err)
	}
	say(cmd.OutOrStdout(), "%s cpu=%.2f", &out, (cpuTime() - cpu).Seconds())
	if err := cmd.Context().Err(); err != nil {
		return err // a hunt that was cut short says nothing
	}
	for _, p := range out.Unsound {
		h.unsound++
		say(cmd.OutOrStdout(), "  seed=%d fails with no bug planted: %s: %s", p.Header.Seed, p.Verdict.Checker, p.Verdict.Text)
	}
	switch found := out.Killer != nil; {
	case bug.Right() && found:
		h.alarms++
	case bug.Right():
	case found:
		h.killed++
	default:
		h.survived++
	}
	if out.Killer == nil || h.keep == "" {
		return nil
	}
	return keepCanary(cmd, h.keep, &out, h.small)
}

// firstSeed reads a seed, or draws one.
func firstSeed(text string) (uint64, error) {
	if text == "random" {
		return uint64(rand.Uint32()), nil
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, usage("--from is a seed or random, not %q", text)
	}
	return seed, nil
}

// keepCanary writes the plan that killed a bug.
func keepCanary(cmd *cobra.Command, folder string, out *mutation.Outcome, small bool) error {
	p := out.Killer
	if small {
		mutant.Enable(out.Mutant)
		defer mutant.Enable(mutant.None)
		q, stats, err := shrinkPlan(cmd, p, 2*time.Minute)
		if err != nil {
			return fmt.Errorf("shrink the plan of %s: %w", out.Mutant, err)
		}
		say(cmd.OutOrStdout(), "  shrunk: operations %d -> %d, faults %d -> %d in %d runs", stats.OpsBefore, stats.OpsAfter,
			stats.FaultsBefore, stats.FaultsAfter, stats.Runs)
		p = q
	}
	return writePlan(fmt.Sprintf("%s/%s.plan", folder, out.Mutant), p)
}
