package simtool

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jstemmer/go-junit-report/v2/junit"
	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simproc"
	quoting "github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape/analysis"
	"github.com/highwater-log/highwater/sim/shape/report"
	"github.com/highwater-log/highwater/sim/shape/trial"
	"github.com/highwater-log/highwater/sim/sweep"
)

const clusterHelp = `With --cluster, the sweep instead tests your own cluster, as described by
highwater cluster export or by hand, through the loss of a broker, disk or rack, a network split, a
power cut and a rolling restart. It computes which topics can lose records or stall, aims a seed at
each failure, and reports the causes with a remedy that it has checked. Exit codes: 0 the file's
expectations are met, 2 the file is invalid, 10 an expectation is missed, 11 or 12 a bug in
Highwater, 14 unknown.`

// By default, a sweep of a cluster runs the aimed seeds, and then random ones until it has reached both numbers.
const (
	leastClusterSeeds = 50
	leastRandomSeeds  = 12
)

// clusterFlags are the flags of `sim sweep` that belong to --cluster.
type clusterFlags struct{ file, properties, html string }

func (c *clusterFlags) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.file, "cluster", "", "test the cluster that this `FILE` describes")
	f.StringVar(&c.properties, "config", "", "with --cluster: apply this server.properties `FILE` to all nodes")
	f.StringVar(&c.html, "html", "", "with --cluster: write the report as one page to this `FILE`")
}

// check rejects the flags that belong to the other kind of sweep, and empty names of input files.
func (c *clusterFlags) check(cmd *cobra.Command) error {
	foreign, condition := []string{"config", "html"}, "needs --cluster FILE"
	if cmd.Flags().Changed("cluster") {
		foreign, condition = []string{
			"profile", "shard", "report", "probes", "max-failures", "keep", "shrink-for", "digests", "no-cold",
			"strict", "stats", "min-seeds",
		}, "does not apply to --cluster: remove it"
	}
	if i := slices.IndexFunc(foreign, cmd.Flags().Changed); i >= 0 {
		return cli.Usagef("--%s %s", foreign[i], condition)
	}
	for _, name := range []string{"cluster", "config"} { // An unset variable in a script must not skip the file.
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return cli.Usagef("--%s is empty: name a file", name)
		}
	}
	return nil
}

// runCluster is run for --cluster.
func (s *sweepRun) runCluster(cmd *cobra.Command) error {
	f, err := clusterfile.Load(s.cluster.file, s.cluster.properties)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	began, a := time.Now(), analysis.New(f)
	if !cmd.Flags().Changed("seeds") {
		s.Seeds[0].To = uint64(max(leastClusterSeeds, len(a.Cases)+leastRandomSeeds))
	}
	if err := s.clearClusterOutputs(); err != nil {
		return err
	}
	command := "highwater sim sweep --cluster " + quoting.Shell(s.cluster.file)
	if s.cluster.properties != "" {
		command += " --config " + quoting.Shell(s.cluster.properties)
	}
	r := report.New(a, buildID(), command+s.via.arguments())
	cli.Linef(cmd.ErrOrStderr(), "sweep: %s: seeds %s", s.cluster.file, s.Seeds)
	sweepErr := s.runTrials(cmd, a, r, s.Seeds, began)
	if _, invalid := errors.AsType[*cli.CodedError](sweepErr); invalid {
		return sweepErr
	}
	r.Finish()
	r.AddRemedy(func(changed *analysis.Analysis, check *report.Report) {
		if sweepErr == nil && s.Seeds.Len(s.Shard) >= uint64(len(a.Cases)) { // The replay of a seed stays quick.
			seeds := sweep.List{{From: 1, To: uint64(len(changed.Cases))}}
			cli.Linef(cmd.ErrOrStderr(), "sweep: checking the remedy with seeds %s", seeds)
			sweepErr = s.runTrials(cmd, changed, check, seeds, began)
		}
	})
	writeErr := s.writeClusterOutputs(r) // The files come first, because printing to a closed pipe ends the process.
	printErr := s.Print(cmd.OutOrStdout(), r, func(w io.Writer) {
		_ = r.WriteText(w) // Print buffers the text, and reports the error of its own write.
	})
	return errors.Join(printErr, writeErr, clusterVerdict(r), sweepErr, interrupted(cmd))
}

// clearClusterOutputs empties the output files, unless one of them is an input.
func (s *sweepRun) clearClusterOutputs() error {
	files := resultFiles{results: s.files.results, junit: s.files.junit, report: s.cluster.html}
	for _, name := range []string{s.cluster.file, s.cluster.properties} {
		input, err := os.Stat(name)
		if err == nil && files != files.without(func(info os.FileInfo) bool { return os.SameFile(info, input) }) {
			return cli.Usagef("%s is an input: use another file for --results, --junit and --html", name)
		}
	}
	return files.clear()
}

func (s *sweepRun) writeClusterOutputs(r *report.Report) (err error) {
	if s.files.results != "" {
		err = writeJSON(s.files.results, r)
	}
	if s.files.junit != "" {
		err = errors.Join(err, writeFile(s.files.junit, func(f *os.File) error { return writeClusterJUnit(f, r) }))
	}
	if s.cluster.html != "" {
		err = errors.Join(err, writeFile(s.cluster.html, func(f *os.File) error { return r.WriteHTML(f) }))
	}
	return err
}

// runTrials adds the results of the seeds to r. A cluster that the brokers reject is a usage error.
func (s *sweepRun) runTrials(
	cmd *cobra.Command, a *analysis.Analysis, r *report.Report, seeds sweep.List, began time.Time,
) (err error) {
	var (
		mu      sync.Mutex
		workers sync.WaitGroup
		started uint64
		failed  bool
	)
	progress := cli.NewProgress(cmd.ErrOrStderr(), seeds.Len(s.Shard))
	defer progress.Clear()
	next := func() (seed uint64, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		seed, ok = seeds.At(s.Shard, started)
		started++
		late := s.budget > 0 && time.Since(began) >= s.budget
		return seed, ok && !late && err == nil && cmd.Context().Err() == nil && (!failed || !s.failFast)
	}
	add := func(result *trial.Result, runErr error) {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case runErr != nil:
			err = cmp.Or(err, runErr)
		case result.Invalid != "":
			r.Add(result)
			err = cli.Usagef("%s: the brokers reject this cluster: %s", s.cluster.file, result.Invalid)
		default:
			failed = r.Add(result) || failed
			progress.Step()
		}
	}
	for range s.Jobs {
		workers.Go(func() {
			for seed, ok := next(); ok; seed, ok = next() {
				add(s.via.runTrial(trial.NewPlan(a, seed)))
			}
		})
	}
	workers.Wait()
	return err
}

// runTrial runs one seed of a cluster file. A child that crashes is a bug, and one that is stopped gives no result.
func (r *runner) runTrial(p *trial.Plan) (*trial.Result, error) {
	j := job{Trial: p, Mutant: enabledMutant()}
	var out outcome
	err := r.pool.Call(forJob(r.limits, &j), j, &out, nil)
	death, died := errors.AsType[*simproc.DeathError](err)
	switch {
	case !died:
		return out.Trial, err
	case death.Cause == simproc.Crashed:
		return &trial.Result{Seed: p.Seed, Bug: &trial.Bug{Property: property.Crash, Text: stopFor(death).Text}}, nil
	}
	return &trial.Result{Seed: p.Seed, Unknown: stopFor(death).Text}, nil
}

func clusterVerdict(r *report.Report) error {
	code := map[report.Verdict]int{
		report.Missed: cli.ExitFinding, report.Unknown: cli.ExitCheckerUnknown, report.Bug: cli.ExitStuck,
	}[r.Verdict]
	if slices.ContainsFunc(r.Bugs, func(p report.Problem) bool { return p.Property != property.Liveness }) {
		code = cli.ExitIncorrect
	}
	if code == cli.ExitOK {
		return nil
	}
	return cli.WithCode(code, "sim sweep: the verdict is %q", r.Verdict)
}

// writeClusterJUnit writes one suite for each kind of failure, with a case for each topic, and one for the seeds.
func writeClusterJUnit(w io.Writer, r *report.Report) error {
	suites := junit.Testsuites{Name: "highwater sim sweep --cluster"}
	for i, k := range r.Kinds {
		suite := junit.Testsuite{ID: i, Name: k.Title(), Time: "0"}
		for _, t := range k.Topics {
			c := junit.Testcase{Classname: "highwater.cluster." + string(k.Failure), Name: t.Name}
			result := &junit.Result{Type: string(t.Verdict), Message: t.Loss() + ", " + t.Pause()}
			for _, f := range r.Findings {
				if _, has := slices.BinarySearch(f.Topics, t.Name); has && f.Failure == k.Failure {
					result.Data += r.Describe(f, f.Missed)
				}
			}
			switch t.Verdict {
			case report.Missed:
				c.Failure = result
			case report.Unknown:
				c.Error = result
			case report.NotRequired:
				c.Skipped = result
			default:
				c.SystemOut = &junit.Output{Data: result.Message}
			}
			suite.AddTestcase(c)
		}
		suites.AddSuite(suite)
	}
	seeds := junit.Testsuite{ID: len(r.Kinds), Name: "Seeds", Time: "0"}
	seeds.AddProperty("commit", r.Commit)
	c := junit.Testcase{
		Classname: "highwater.cluster", Name: "seeds",
		SystemOut: &junit.Output{Data: strings.Join(slices.Concat(r.Conditions, r.UnusedLines(), r.Limits), "\n")},
	}
	if r.Verdict == report.Unknown || len(r.Bugs)+len(r.Unknown) > 0 {
		c.Error = &junit.Result{Type: string(r.Verdict), Message: r.Summary()}
		for _, p := range slices.Concat(r.Bugs, r.Unknown) {
			c.Error.Data += quoting.Lines(r.DescribeProblem(&p))
		}
	}
	seeds.AddTestcase(c)
	suites.AddSuite(seeds)
	if _, err := fmt.Fprint(w, xml.Header); err != nil {
		return err
	}
	return suites.WriteXML(w)
}
