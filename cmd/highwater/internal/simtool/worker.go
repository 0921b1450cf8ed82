package simtool

import (
	"cmp"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simproc"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario/mirror"
	"github.com/highwater-log/highwater/sim/shape/trial"
	"github.com/highwater-log/highwater/sim/timeline"
	"github.com/highwater-log/highwater/sim/world"
)

// job asks a child process for one run. Sweeps, replays, shrinking and reports all run plans this way, with the same
// checkers, so they agree on the verdict.
type job struct {
	Plan      *fault.Plan
	Origin    *origin     // set if Plan is exactly what a seed generates
	Trial     *trial.Plan // If it is set, only Mutant applies too.
	Mutant    string
	Lenient   bool
	NoDigest  bool   // the caller needs Result.Digest only if the run fails
	Pin       bool   // return Result.Pinned
	History   bool   // return Result.History
	Timeline  bool   // return the timeline of Partition
	Partition string // see timeline.Recorder.Timeline
	Cluster   string // of a plan with a mirror, which has Partition; "" for the one that failed
	Trace     bool   // write the trace to the call's output
	Stop      *stop  // nil to run to the end

	trace io.Writer // where the parent writes the trace; may be nil
}

// origin lets the child generate a plan again, which is several times faster than sending it.
type origin struct {
	Seed    uint64
	Profile string
}

// message returns what the parent sends for j.
func (j job) message() job {
	if j.Origin != nil {
		j.Plan = nil
	}
	return j
}

// stop makes a run fail just before the step in which an earlier run of the plan ended its process.
type stop struct {
	Step    uint64 // counts the steps of all brokers from 1
	Checker property.Name
	Text    string
}

// outcome is the result of a job.
type outcome struct {
	*world.Result
	Timeline      *timeline.Timeline
	TimelineError string
	Trial         *trial.Result

	stacks string // of a child that died
}

func newSimWorker() *cobra.Command {
	return &cobra.Command{
		Use:    "worker",
		Short:  "Run simulations for a parent process",
		Hidden: true,
		Args:   cli.ExactArgs(0),
		RunE:   func(*cobra.Command, []string) error { return serveJobs(cluster.Hooks{}) },
	}
}

// serveJobs is the main function of a child process. hooks run after those of the checkers.
func serveJobs(hooks cluster.Hooks) error {
	tuneGC()
	arena := disk.NewArena(arenaBytes)
	return simproc.Serve(func(j *job, call *simproc.Call) outcome {
		arena.Reset()
		collectBetweenRuns()
		return j.run(call, hooks, arena)
	})
}

func (j *job) run(call *simproc.Call, hooks cluster.Hooks, arena *disk.Arena) (out outcome) {
	if j.Trial != nil {
		enableMutant(j.Mutant)
		return outcome{Trial: trial.Run(j.Trial)}
	}
	if j.Origin != nil {
		var err error
		j.Plan, err = world.Generate(j.Origin.Seed, j.Origin.Profile)
		if err != nil {
			panic(err) // the parent has generated the same plan
		}
	}
	if j.Plan.Header.Large != nil {
		defer debug.SetGCPercent(debug.SetGCPercent(largeGCPercent))
	}
	enableMutant(j.Mutant)
	opt := world.Options{Probes: true, Pin: j.Pin, Lenient: j.Lenient, NoDigest: j.NoDigest, Arena: arena}
	if j.Trace {
		opt.Trace = call
	}
	var recorders map[string]*timeline.Recorder
	if j.Timeline {
		recorders = attachRecorders(&opt)
	}
	opt.Hooks = opt.Hooks.Then(j.countSteps(call)).Then(hooks)
	out.Result = runChecked(j.Plan, opt)
	if j.Timeline {
		var err error
		out.Timeline, err = j.timeline(recorders, out.Result)
		if err != nil {
			out.TimelineError = err.Error()
		}
	}
	if !j.History {
		out.History = nil
	}
	return out
}

// attachRecorders sets the hooks of opt, and returns a recorder for each cluster that a plan may have, by name.
func attachRecorders(opt *world.Options) map[string]*timeline.Recorder {
	source, target, standby := new(timeline.Recorder), new(timeline.Recorder), new(timeline.Recorder)
	opt.Hooks = source.Hooks()
	opt.MirrorHooks = map[string]cluster.Hooks{mirror.Target: target.Hooks(), mirror.Standby: standby.Hooks()}
	return map[string]*timeline.Recorder{mirror.Source: source, mirror.Target: target, mirror.Standby: standby}
}

// timeline returns the timeline that j asks for.
func (j *job) timeline(recorders map[string]*timeline.Recorder, result *world.Result) (*timeline.Timeline, error) {
	clusters := mirror.Clusters(j.Plan)
	if j.Cluster != "" && !slices.Contains(clusters, j.Cluster) {
		return nil, fmt.Errorf("the plan has no cluster %q to select: it has %s", j.Cluster,
			cmp.Or(strings.Join(clusters, ", "), "no mirror"))
	}
	name := cmp.Or(j.Cluster, mirror.FailedCluster(result.Text))
	t, err := recorders[name].Timeline(timelineRun(j.Plan, result), j.Partition)
	if err != nil || clusters == nil {
		return t, err
	}
	t.Cluster = name
	return t, nil
}

func timelineRun(p *fault.Plan, r *world.Result) *timeline.Run {
	return &timeline.Run{Plan: p, Checker: r.Checker, Text: r.Text, Stale: r.Stale, History: r.History}
}

// countSteps returns hooks that tell the parent which step is running, and that carry out j.Stop.
func (j *job) countSteps(call *simproc.Call) cluster.Hooks {
	var step uint64
	return cluster.Hooks{OnEvent: func(cl *cluster.Cluster, node int, ev *event.Event) {
		step++
		call.SetProgress(step)
		if j.Stop == nil || step != j.Stop.Step {
			return
		}
		what := ev.Kind.String()
		if ev.Body != nil {
			what += fmt.Sprintf(" %T", ev.Body)
		}
		cl.Failf(j.Stop.Checker, "%s; the last step began at event %d, on broker %d: %s",
			j.Stop.Text, cl.Event(), node, what)
		panic("the step must not run") // the run recovers, and keeps the first failure
	}}
}
