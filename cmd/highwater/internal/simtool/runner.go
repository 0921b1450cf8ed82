package simtool

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simproc"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/timeline"
	"github.com/highwater-log/highwater/sim/world"
)

// defaultLimits are far above the needs of any plan that a seed generates.
var defaultLimits = simproc.Limits{CPU: time.Minute, Memory: 2 << 30}

// largeLimits replace them for a plan of a large cluster.
var largeLimits = simproc.Limits{CPU: 10 * time.Minute, Memory: 4 << 30}

// forJob returns limits, with the default for j in place of each that is 0.
func forJob(limits simproc.Limits, j *job) simproc.Limits {
	defaults := defaultLimits
	if j.Plan != nil && j.Plan.Header.Large != nil || j.Trial != nil && len(j.Trial.File.Nodes) > 10 {
		defaults = largeLimits
	}
	return simproc.Limits{CPU: cmp.Or(limits.CPU, defaults.CPU), Memory: cmp.Or(limits.Memory, defaults.Memory)}
}

// runner runs plans in child processes. Its methods may be called concurrently.
type runner struct {
	pool   *simproc.Pool
	limits simproc.Limits // 0 for the default; see forJob
	strict bool
	broken *atomic.Pointer[error] // the first error of result
}

func newRunner() *runner {
	return &runner{
		pool: &simproc.Pool{Args: []string{"sim", "worker"}}, broken: &atomic.Pointer[error]{},
	}
}

// attach adds the runner's flags to cmd, and ends the child processes when cmd does.
func (r *runner) attach(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&r.strict, "strict", false, "fail instead of warning if a prediction of the implementation is violated")
	cpu := f.Duration("cpu-limit", defaultLimits.CPU, "CPU time after which one run fails (10m for a large cluster)")
	memory := f.String("memory-limit", "2GiB", "live memory above which one run fails (4GiB for a large cluster)")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		bytes, err := cli.ParseSize("memory-limit", *memory, 1<<20, 1<<50)
		if err != nil {
			return err
		}
		if *cpu <= 0 {
			return cli.Usagef("--cpu-limit is %s, but must be positive", *cpu)
		}
		if f.Changed("cpu-limit") {
			r.limits.CPU = *cpu
		}
		if f.Changed("memory-limit") {
			r.limits.Memory = bytes
		}
		defer r.pool.Close()
		return run(cmd, args)
	}
}

// arguments returns the flags that another command needs to run plans as r does, each after a space.
func (r *runner) arguments() (text string) {
	if r.strict {
		text += " --strict"
	}
	if r.limits.CPU != 0 {
		text += fmt.Sprintf(" --cpu-limit %s", r.limits.CPU)
	}
	if r.limits.Memory != 0 {
		text += fmt.Sprintf(" --memory-limit %d", r.limits.Memory)
	}
	if name := enabledMutant(); name != "" {
		text += " --mutant " + name
	}
	return text
}

// loadPlan reads a plan file, or the shrunk plan of a bundle. For a bundle, r adopts each recorded limit that no flag
// sets. Its errors are usage errors.
func (r *runner) loadPlan(name string) (*fault.Plan, error) {
	info, err := os.Stat(name)
	if _, notSeed := strconv.ParseUint(name, 10, 64); err != nil && notSeed == nil {
		return nil, cli.Usagef("%s is no plan file or bundle: to repeat that seed, use sim run --seed %[1]s", name)
	}
	if err != nil || !info.IsDir() {
		return readPlan(name)
	}
	m, err := verifyBundle(name)
	if err != nil {
		return nil, err
	}
	r.limits.CPU = cmp.Or(r.limits.CPU, m.CPULimit)
	r.limits.Memory = cmp.Or(r.limits.Memory, m.MemoryLimit)
	return readPlan(filepath.Join(name, shrunkPlan))
}

// following returns a runner that can repeat the failure recorded in p: it is strict if that is of a prediction.
func (r *runner) following(p *fault.Plan) *runner {
	q := *r
	if p.Verdict != nil && p.Verdict.Checker.Describe().Class == property.Prediction {
		q.strict = true
	}
	return &q
}

// forShrinking is following for many runs of p. Each run of an endless loop uses its whole CPU limit, so they get a
// lower one.
func (r *runner) forShrinking(p *fault.Plan) *runner {
	q := r.following(p)
	if p.Verdict != nil && p.Verdict.Checker == property.CPULimit {
		q.limits.CPU = min(cmp.Or(q.limits.CPU, defaultLimits.CPU), defaultLimits.CPU/10)
	}
	return q
}

// run runs a job. The death of the child is a failed run, not an error. If a failed run cannot be repeated for its
// details, run returns both its outcome and an error.
func (r *runner) run(j job) (*outcome, error) {
	j.Mutant, j.Lenient, j.Trace = enabledMutant(), !r.strict, j.trace != nil
	out := &outcome{}
	err := r.pool.Call(forJob(r.limits, &j), j.message(), out, j.trace)
	if err == nil && j.NoDigest && out.Verdict != world.VerdictOK {
		return out, r.addDigest(j, out.Result)
	}
	if err == nil {
		return out, nil
	}
	var death *simproc.DeathError
	if !errors.As(err, &death) {
		return nil, err
	}

	// A second run that stops short of the fatal step yields the digest, the history and the timeline. It does less
	// than the first one, but that one may have had little time or memory to spare.
	j.Stop, j.Trace = stopFor(death), false
	j.NoDigest = false
	defaults := forJob(simproc.Limits{}, &j)
	limits := simproc.Limits{CPU: max(r.limits.CPU, defaults.CPU), Memory: max(r.limits.Memory, defaults.Memory)}
	var repeatErr error
	if j.Stop.Step > 0 {
		err := r.pool.Call(limits, j.message(), out, nil)
		if !errors.As(err, new(*simproc.DeathError)) {
			repeatErr = err
		}
	}
	if out.Result == nil || out.Verdict == world.VerdictOK {
		out = &outcome{Result: &world.Result{
			Seed: j.Plan.Header.Seed, Label: j.Plan.Header.Label, Verdict: world.VerdictFail,
			Checker: j.Stop.Checker, Text: j.Stop.Text,
		}}
		if j.Timeline {
			out.Timeline = timeline.Empty(timelineRun(j.Plan, out.Result))
		}
	}
	out.stacks = death.Stderr
	return out, repeatErr
}

// addDigest runs j again to compute the digest of its failed run. The first verdict stands even if the second differs.
func (r *runner) addDigest(j job, failed *world.Result) error {
	j.NoDigest = false
	slower := *r
	slower.limits = forJob(r.limits, &j)
	slower.limits.CPU *= 2 // Hashing must not push the run over the limit.
	again, err := slower.run(j)
	if err != nil {
		return err
	}
	failed.Digest = again.Digest
	return nil
}

func stopFor(death *simproc.DeathError) *stop {
	s := &stop{Step: death.Progress, Checker: property.Crash, Text: "the run ended its process: " + death.Reason}
	switch death.Cause {
	case simproc.CPULimit:
		s.Checker, s.Text = property.CPULimit, "the run "+death.Reason+" (--cpu-limit)"
	case simproc.MemoryLimit:
		s.Checker, s.Text = property.MemoryLimit, "the run "+death.Reason+" (--memory-limit)"
	case simproc.Killed:
		// The seed still fails, because it may have exhausted the machine's memory before it reached its own limit.
		s.Text = "the run's process was killed from outside in both attempts (" + death.Reason + "), possibly " +
			"because the machine ran out of memory; run the seed alone, and if it passes, lower --jobs or add memory"
	}
	return s
}

// result is run for callers that cannot handle an error. After one, it may return a run that passed, and the caller
// must check err before using any result.
func (r *runner) result(j job) *world.Result {
	return cmp.Or(r.resultOrNil(j), &world.Result{Seed: j.Plan.Header.Seed, Verdict: world.VerdictOK, Pinned: j.Plan})
}

// resultOrNil is like result, but returns nil if an error has left the run without a verdict.
func (r *runner) resultOrNil(j job) *world.Result {
	out, err := r.run(j)
	if err != nil {
		r.broken.CompareAndSwap(nil, &err)
	}
	if out == nil {
		return nil
	}
	return out.Result
}

// err returns the first error that result has met.
func (r *runner) err() error {
	if err := r.broken.Load(); err != nil {
		return *err
	}
	return nil
}
