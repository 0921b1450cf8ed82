package world

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/probe"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/scenario/mirror"
	"github.com/highwater-log/highwater/sim/workload"
)

// Options controls how a run is observed and checked. Only Scenarios affects what happens in the run.
//
// Stable API: only Lenient, NoDigest, Pin, Probes and Trace. The rest may change in any release.
type Options struct {
	Trace  io.Writer // receives one line per step; may be nil
	Probes bool      // collect coverage probes
	Pin    bool      // compute Result.Pinned
	// Lenient turns the violations of properties of class property.Prediction into Result.Warnings. A run without
	// such a violation is the same either way.
	Lenient bool
	// NoDigest saves the time to hash the run, unless Trace is set. Result.Digest is then meaningless. No checker
	// depends on it.
	NoDigest bool

	// Checks leaves out some of the expensive checkers, and NoCheckers all checkers of package check.
	Checks     check.Options
	NoCheckers bool
	// Hooks run after those of the checkers and scenarios.
	Hooks cluster.Hooks
	// MirrorHooks are like Hooks, for the other clusters of a plan with a mirror, by name. It may be nil.
	MirrorHooks map[string]cluster.Hooks
	// Scenarios precede those that the plan selects. A plan with an operator needs the result of operator.For, which
	// this package does not import, because it needs the code of the commands.
	Scenarios []scenario.Scenario
	// Arena, which may be nil, holds the run's disks and buffers. The Result does not refer to it.
	Arena *disk.Arena
}

// Validate returns an error if p has a misspelled name or an out-of-range number.
func Validate(p *fault.Plan) error {
	if err := p.Validate(workload.Operations()); err != nil {
		return err
	}
	for _, f := range p.Faults {
		for name := range strings.FieldsSeq(f.On.Probe) {
			if _, known := slices.BinarySearch(probe.Names, name); !known {
				return fmt.Errorf("fault %d: unknown trigger probe %q: sim sweep --probes lists the names", f.ID, name)
			}
		}
	}
	return nil
}

// Run executes a plan with all checkers until it completes or fails. Its verdict is that of `highwater sim replay`,
// with --strict unless opt.Lenient is set. A plan that Validate rejects violates property.InvalidPlan.
func Run(plan *fault.Plan, opt Options) *Result {
	result := &Result{Seed: plan.Header.Seed, Verdict: VerdictOK, Checks: map[property.Name]cluster.Check{}}
	err := Validate(plan)
	if err == nil && plan.Header.Operator != nil && !slices.ContainsFunc(opt.Scenarios, isOperator) {
		err = errors.New("the plan has an operator, whose commands world.Run does not have: run it with " +
			"`highwater sim replay`, or pass operator.For(plan) in Options.Scenarios")
	}
	if err != nil {
		result.Verdict, result.Checker, result.Text = VerdictFail, property.InvalidPlan, err.Error()
		return result
	}
	result.Label = plan.Header.Label

	target, source := plan.SplitMirror()
	triggers := newTriggers(source, opt.Pin, result)
	scenarios := slices.Concat(opt.Scenarios, scenariosOf(&source.Header))
	if plan.IsMirror() {
		scenarios = append(scenarios, mirror.New(target, triggers.scheduler.Acks, opt.launch))
	}
	cfg := clusterConfig(source, &opt)
	cfg.Probes = opt.Probes || triggers.scheduler.NeedsProbes
	w := newWorld(&source.Header, cfg, scenarios)
	w.Attach(triggers.attach(w.Cluster))
	var checkers *check.Checkers
	if !opt.NoCheckers {
		checkers = check.Attach(w.Cluster, source, opt.Checks, result.notePeak)
	}
	w.attachScenarios(opt.Hooks)
	w.addPlannedClients(source.Ops)

	w.Count(property.InvalidPlan, property.Panic, property.Crash, property.CPULimit, property.MemoryLimit)
	if source.Header.Profile == fault.Dense {
		w.Hit("world/dense-run")
	}
	w.run()
	if w.HaltReason() != "" {
		w.Exempt(property.Liveness, "halted")
	} else if w.Phase() == cluster.PhaseEnd {
		w.Count(property.Liveness)
	}

	seen := w.closeClients()
	result.addClients(w.Cluster, seen.History)
	triggers.finish()
	if checkers != nil {
		result.PowerCuts = checkers.End(w.Cluster, seen)
	} else {
		w.End()
	}
	result.addCluster(w.Cluster)
	if opt.Pin {
		result.Pinned = triggers.pinnedPlan(w.Run)
		// The lines of the mirror already depend on time alone.
		result.Pinned.Ops = append(result.Pinned.Ops, target.Ops...)
		result.Pinned.Faults = append(result.Pinned.Faults, target.Faults...)
	}
	for _, s := range slices.Backward(scenarios) {
		result.addSummary(s.Close())
	}
	return result
}

func isOperator(s scenario.Scenario) bool {
	_, ok := s.(scenario.Operator)
	return ok
}

// launch implements mirror.Launcher. The cluster has the scenarios that its header selects, and no planned clients.
// Its lines in the trace begin with its name.
func (opt *Options) launch(side mirror.Side) (_ *cluster.Cluster, settle func()) {
	cfg := clusterConfig(&fault.Plan{Header: side.Header}, &Options{Lenient: opt.Lenient})
	cfg.WallMs = cluster.WallBefore(side.Header.WallMs)
	cfg.CallMirror, cfg.Probes = side.CallMirror, opt.Probes && side.Covers
	cfg.Faults.ForceElections, cfg.RecordTimestamps = true, false
	if opt.Trace != nil {
		cfg.Trace = prefixWriter{opt.Trace, side.Name + " "}
	}
	w := newWorld(&side.Header, cfg, scenariosOf(&side.Header))
	w.attachScenarios(side.Hooks.Then(opt.MirrorHooks[side.Name]))
	w.Launch()
	w.SetWall(side.Header.WallMs)
	return w.Cluster, w.settle
}

// prefixWriter puts a prefix before the data of each write.
type prefixWriter struct {
	out    io.Writer
	prefix string
}

func (w prefixWriter) Write(p []byte) (int, error) {
	n, err := w.out.Write(append([]byte(w.prefix), p...))
	return max(0, n-len(w.prefix)), err
}
