package simtool

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simproc"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/buildinfo"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/sweep"
	"github.com/highwater-log/highwater/sim/world"
)

// sweepRun is one run of `sim sweep`.
type sweepRun struct {
	sweep.Config
	resultFlags
	via                       *runner
	cluster                   clusterFlags
	seeds                     string
	budget, shrinkFor         time.Duration
	maxFailures, minSeeds     int
	keep                      string
	failFast, digests, noCold bool
	listProfiles              bool
}

func newSimSweep() *cobra.Command {
	s := sweepRun{via: newRunner()}
	cmd := &cobra.Command{
		Use:   "sweep --seeds LIST",
		Short: "Run one simulation for each seed",
		Long: `Run one simulation for each seed. Similar failures are grouped, and each leaves a bundle: a directory
with the replay command, the original and shrunk plans, the client history and a timeline.

Seeds run in child processes. One that crashes, or exceeds --cpu-limit or --memory-limit, is a failed
seed. A violated prediction of the implementation is only a warning, unless --strict is given.
With --strict, a sweep whose seeds pass exits with 10 if a scenario or a check did too little in them.

--seeds takes seeds and ranges, such as 3,7,100-200, or random:COUNT for a random range. To give all
shards the same random range, add a key that they share, such as the CI run's ID: random:COUNT@KEY.

` + clusterHelp + "\n\n" + profileHelp,
		Example: `  highwater sim sweep --seeds 1-10000 --fail-fast
  highwater sim sweep --seeds random:1000000 --for 10m --min-seeds 500
  highwater sim sweep --seeds random:20000@$RUN_ID --shard 2/4 --results 2.json --junit 2.xml
  highwater sim sweep --cluster cluster.yaml --config server.properties --html report.html`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return s.run(cmd) },
	}
	s.addFlags(cmd)
	s.cluster.addFlags(cmd)
	s.via.attach(cmd)
	f := cmd.Flags()
	f.StringVar(&s.seeds, "seeds", "1-1000", "seeds and inclusive ranges, or random[:COUNT][@KEY]")
	f.TextVar(&s.Shard, "shard", sweep.Shard{Index: 1, Count: 1}, "run share `I/N` of the seeds; I starts at 1")
	f.StringVar(&s.Profile, "profile", fault.Mixed, "kind of run: its topology, workload and faults")
	f.BoolVar(&s.listProfiles, "list-profiles", false, "list the values of --profile, and run nothing")
	f.IntVar(&s.Jobs, "jobs", runtime.GOMAXPROCS(0), "number of simulations to run in parallel")
	f.DurationVar(&s.budget, "for", 0, "stop starting new seeds after this long")
	f.IntVar(&s.minSeeds, "min-seeds", 0, "fail if --for lets this shard run fewer seeds than this; so does its merge")
	f.BoolVar(&s.failFast, "fail-fast", false, "stop starting new seeds after the first failure")
	f.IntVar(&s.maxFailures, "max-failures", 25, "stop starting new seeds after this many failures")
	f.StringVar(&s.keep, "keep", "sim-failures", `directory for the bundles of failing seeds ("" for none)`)
	f.DurationVar(&s.shrinkFor, "shrink-for", time.Minute,
		"time limit for shrinking the first failure of a group; the others get a tenth (0 turns shrinking off)")
	f.BoolVar(&s.digests, "digests", false, "print the digest of every seed, to compare two sweeps")
	f.BoolVar(&s.noCold, "no-cold", false, "fail if any probe is never reached, unless it is optional")
	return cmd
}

func (s *sweepRun) run(cmd *cobra.Command) (err error) {
	if s.listProfiles {
		cli.Linef(cmd.OutOrStdout(), "%s", fault.DescribeProfiles())
		return nil
	}
	s.Seeds, err = parseSeeds(s.seeds, s.Shard)
	if err != nil {
		return cli.Usagef("--seeds: %w", err)
	}
	if s.failFast {
		s.maxFailures = 1
	}
	if s.Jobs < 1 || s.maxFailures < 1 || s.budget < 0 || s.shrinkFor < 0 {
		return cli.Usagef("--jobs and --max-failures must be positive, and --for and --shrink-for not negative")
	}
	if planned := s.Seeds.Len(s.Shard); s.minSeeds < 0 || uint64(s.minSeeds) > planned {
		return cli.Usagef("--min-seeds must be from 0 to %d, the number of seeds in shard %s", planned, s.Shard)
	}
	if err := s.cluster.check(cmd); err != nil {
		return err
	}
	if cmd.Flags().Changed("cluster") {
		return s.runCluster(cmd)
	}
	if _, err := world.Generate(1, s.Profile); err != nil {
		return cli.Usagef("--profile: %w", err)
	}
	if err := s.files.clear(); err != nil {
		return err
	}
	report, err := s.sweep(cmd)
	if err != nil {
		return err
	}
	// A CI timeout may kill the sweep while it shrinks, and so does a write to a closed standard output. A pipe cannot
	// be rewritten, so it gets only the final results.
	regular := s.files.without(func(info os.FileInfo) bool { return !info.Mode().IsRegular() })
	_ = regular.write(report, report) // The final write reports an error that persists.

	// A bundle that cannot be written must not cost the results.
	bundleErr := s.writeBundles(cmd, report)
	return errors.Join(s.print(cmd, report), s.files.write(report, report), report.verdict(), s.via.err(), bundleErr)
}

func (s *sweepRun) sweep(cmd *cobra.Command) (*sweepReport, error) {
	report := newSweepReport(buildID(), s.Profile, s.Seeds, s.Shard)
	report.noCold, report.Strict, report.MinSeeds = s.noCold, s.via.strict, s.minSeeds
	arguments := s.via.arguments()
	report.Command = fmt.Sprintf("highwater sim sweep --seeds %s --profile %s%s", s.Seeds, s.Profile, arguments)
	cli.Linef(cmd.ErrOrStderr(), "sweep: %s", report.describe())
	began, cpu := time.Now(), simproc.CPUTime()
	progress := cli.NewProgress(cmd.ErrOrStderr(), s.Seeds.Len(s.Shard))
	var failures atomic.Int64
	s.Run = func(p *fault.Plan) *world.Result {
		r := s.via.resultOrNil(job{Plan: p, Origin: &origin{p.Header.Seed, s.Profile}, NoDigest: !s.digests})
		if r != nil && r.Verdict != world.VerdictOK {
			failures.Add(1) // OnResult may have to wait for an earlier seed that is slow.
		}
		return r
	}
	s.Continue = func() bool {
		inTime := s.budget == 0 || time.Since(began) < s.budget
		return inTime && cmd.Context().Err() == nil && failures.Load() < int64(s.maxFailures) && s.via.err() == nil
	}
	var simulated event.Time
	s.OnResult = func(p *fault.Plan, r *world.Result) {
		report.addRun(p, r)
		simulated += r.Simulated
		if s.digests {
			report.Digests[r.Seed] = formatDigest(r)
		}
		if s.digests && !s.JSON() {
			cli.Linef(cmd.OutOrStdout(), "seed=%d digest=%016x", r.Seed, r.Digest)
		}
		replay := fmt.Sprintf("highwater sim run --seed %d --profile %s%s", r.Seed, s.Profile, arguments)
		for _, w := range r.Warnings {
			report.addWarning(warningGroup{Checker: w.Checker, Count: 1, Seed: r.Seed, Text: w.Text, Replay: replay})
		}
		if r.Verdict != world.VerdictOK {
			f := newFailure(r, replay)
			report.addFailure(f)
			progress.Clear()
			cli.Linef(cmd.ErrOrStderr(), "%s\n  %s\n  %s", r.Line(), cli.Message(r.Text), f.Replay)
		}
		progress.Step()
	}
	err := sweep.Seeds(s.Config)
	progress.Clear()
	if err != nil {
		return nil, err
	}
	s.via.pool.Close() // the CPU time of a child counts once it has ended
	switch {
	case uint64(report.Seeds) == s.Seeds.Len(s.Shard):
	case cmd.Context().Err() != nil, s.via.err() != nil:
		report.Stopped = stoppedByInterrupt
	case len(report.Failures) >= s.maxFailures:
		report.Stopped = stoppedByFailures
	default:
		report.Stopped = stoppedByTime
	}
	report.Repeat = repeatCommands(report)
	report.addTotals(&sweepReport{
		Simulated: float64(simulated) / 1e9, CPU: (simproc.CPUTime() - cpu).Seconds(),
		Wall: time.Since(began).Seconds(),
	})
	return report, nil
}

func (s *sweepRun) writeBundles(cmd *cobra.Command, report *sweepReport) error {
	if s.keep == "" {
		return nil
	}
	seen := map[string]bool{}
	for i := range report.Failures {
		f, budget := &report.Failures[i], s.shrinkFor
		if seen[f.Signature] {
			budget /= 10
		}
		seen[f.Signature] = true
		dir := filepath.Join(s.keep, fmt.Sprintf("%s-%d", s.Profile, f.Seed))
		p, err := world.Generate(f.Seed, s.Profile)
		if err != nil {
			return err
		}
		cli.Linef(cmd.ErrOrStderr(), "shrinking seed %d for up to %s into %s", f.Seed, budget, dir)
		p.Header.Commit = report.Commit
		if err := writeBundle(cmd.Context(), s.via, dir, f, p, shrinkBudget{budget, s.Jobs}); err != nil {
			return fmt.Errorf("bundle of seed %d: %w", f.Seed, err)
		}
		f.Bundle = dir
	}
	return nil
}

// parseSeeds parses the value of --seeds.
func parseSeeds(text string, shard sweep.Shard) (sweep.List, error) {
	spec, key, hasKey := strings.Cut(text, "@")
	word, size, hasSize := strings.Cut(spec, ":")
	if word != "random" {
		return sweep.ParseList(text)
	}
	if !hasSize {
		size = "1000"
	}
	count, err := strconv.ParseUint(size, 10, 40)
	if err != nil || count == 0 {
		return nil, fmt.Errorf("%q is not a number of seeds from 1 to 2^40", size)
	}
	first := rand.Uint64()
	if key != "" {
		sum := sha256.Sum256([]byte(key))
		first = binary.BigEndian.Uint64(sum[:])
	} else if hasKey || shard.Count > 1 {
		return nil, fmt.Errorf("shards need the same random range: use random:%d@KEY with a key that is not empty",
			count)
	}
	first >>= 16 // JSON readers that use float64 keep 53 bits
	return sweep.List{{From: first, To: first + count - 1}}, nil
}

// buildID identifies the code that is being tested: the commit, or the module version after `go install`. If
// neither determines the code, a checksum of the executable keeps `sim merge` from combining different builds.
func buildID() string {
	b := buildinfo.Read()
	id := cmp.Or(b.Revision, b.Version)
	if b.Modified {
		id += "+modified"
	} else if b.Revision != "" || strings.HasPrefix(b.Version, "v") {
		return id
	}
	if name, err := os.Executable(); err == nil {
		// A cryptographic hash would delay every sweep by a third of a second on some processors.
		if sum, err := checksum(name, crc32.NewIEEE()); err == nil {
			id += "+crc32." + sum
		}
	}
	return id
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
