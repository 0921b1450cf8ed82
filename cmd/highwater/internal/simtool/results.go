package simtool

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/textfile"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/mutation"
	"github.com/highwater-log/highwater/sim/probe"
	"github.com/highwater-log/highwater/sim/sweep"
	"github.com/highwater-log/highwater/sim/world"
)

// Values of sweepReport.Stopped.
const (
	stoppedByTime      = "time-limit"
	stoppedByFailures  = "failure-limit"
	stoppedByInterrupt = "interrupted"
	stoppedMissing     = "missing-results" // sim merge was given no results of a shard
)

// sweepReport is the JSON output of `sim sweep` and `sim merge`.
type sweepReport struct {
	Commit   string            `json:"commit"`
	Command  string            `json:"command"` // runs the whole list, also the seeds that were not reached
	Repeat   []string          `json:"repeat"`  // command lines that together run the seeds that were run
	MinSeeds int               `json:"min_seeds,omitempty"`
	Profile  string            `json:"profile"`
	Strict   bool              `json:"strict"`
	SeedList sweep.List        `json:"seed_list"` // of all shards together
	Shard    sweep.Shard       `json:"shard"`
	Stopped  string            `json:"stopped,omitempty"` // why some seeds of the shard were not run
	Gaps     bool              `json:"gaps,omitempty"`    // the seeds that were run may not be the first ones
	Failures []failure         `json:"failures"`
	Groups   []failureGroup    `json:"groups"`
	Digests  map[uint64]string `json:"digests,omitempty"`
	Warnings []warningGroup    `json:"warnings"`
	Mutation *mutation.Score   `json:"mutation,omitempty"` // from sim merge --mutation

	Seeds        int            `json:"seeds"`
	Failed       int            `json:"failed"`
	Acked        int            `json:"acked"`
	Crashes      int            `json:"crashes"`
	Faults       int            `json:"faults"`
	LoadedFaults int            `json:"loaded_faults"` // those that fired after fault.LoadedAcks acknowledged batches
	Stale        int            `json:"stale"`
	Detect       int            `json:"detect"` // runs labeled fault.LabelDetect
	Ended        int            `json:"ended"`  // those of them that ended early because a broker halted
	Events       uint64         `json:"events"`
	Simulated    float64        `json:"simulated_s"`
	CPU          float64        `json:"cpu_s"`
	Wall         float64        `json:"wall_s"`
	EventsPerSec float64        `json:"events_per_s"`
	Probes       map[string]int `json:"probes"`
	Labels       map[string]int `json:"labels"`
	FaultsByKind map[string]int `json:"faults_by_kind"`
	Excused      map[string]int `json:"excused"`
	Cold         []string       `json:"cold_probes"`   // probes that were expected but not reached
	Pairs        map[string]int `json:"feature_pairs"` // runs on a replicated cluster in which both did something
	UnmetPairs   []string       `json:"unmet_pairs"`
	Costs        map[string]int `json:"step_costs"` // maximum step cost by event kind
	Peaks        world.Peaks    `json:"peaks,omitempty"`

	Checks  probe.Checks `json:"checks"`
	Vacuous []string     `json:"vacuous_scenarios"` // see probe.Vacuous

	noCold bool // set by sim sweep --no-cold; a merge does not apply it

	// Set by sim merge.
	shards int
	short  error // of the shards that ran fewer than their MinSeeds
}

// failure is one failing seed.
type failure struct {
	Seed      uint64        `json:"seed"`
	Checker   property.Name `json:"checker"`
	Text      string        `json:"text"`
	Event     uint64        `json:"event"`
	Digest    string        `json:"digest"`
	Signature string        `json:"signature"`
	Replay    string        `json:"replay"` // a command line
	Bundle    string        `json:"bundle,omitempty"`
	Continue  string        `json:"continue_shrinking,omitempty"` // a command line, if shrinking ran out of time
}

// failureGroup lists the seeds whose failures have one signature.
type failureGroup struct {
	Checker   property.Name `json:"checker"`
	Signature string        `json:"signature"`
	Seeds     []uint64      `json:"seeds"`
}

// warningGroup counts the seeds that violated one prediction, and describes one of them.
type warningGroup struct {
	Checker property.Name `json:"checker"`
	Count   int           `json:"count"`
	Seed    uint64        `json:"seed"`
	Text    string        `json:"text"`
	Replay  string        `json:"replay"` // a command line
}

func (g warningGroup) String() string {
	return fmt.Sprintf("WARNING %s in %d seeds\n  %s\n  replay: %s", g.Checker, g.Count, g.Text, g.Replay)
}

func newFailure(r *world.Result, replay string) failure {
	return failure{
		Seed: r.Seed, Checker: r.Checker, Text: r.Text,
		Event: r.Event, Digest: formatDigest(r),
		Signature: (&fault.Verdict{Checker: r.Checker, Text: r.Text}).Signature(),
		Replay:    replay,
	}
}

func (f *failure) details() string {
	text := f.Text + "\nreplay: " + f.Replay
	if f.Bundle != "" {
		text += "\ntimeline: " + filepath.Join(f.Bundle, timelineText)
	}
	if f.Continue != "" {
		text += "\nshrinking ran out of time; to continue: " + f.Continue
	}
	return text
}

func newSweepReport(commit, profile string, seeds sweep.List, shard sweep.Shard) *sweepReport {
	return &sweepReport{
		Commit: commit, Profile: profile, SeedList: seeds, Shard: shard, Failures: []failure{},
		Groups: []failureGroup{}, Warnings: []warningGroup{},
		Digests: map[uint64]string{}, Probes: map[string]int{}, Labels: map[string]int{},
		FaultsByKind: map[string]int{}, Excused: map[string]int{}, Costs: map[string]int{},
		Pairs: map[string]int{}, Checks: probe.Checks{},
	}
}

func (r *sweepReport) describe() string {
	share := "shard=" + r.Shard.String()
	if r.shards > 1 {
		share = fmt.Sprint("shards=", r.shards)
	}
	text := fmt.Sprintf("commit=%s profile=%s list=%s %s", r.Commit, r.Profile, r.SeedList, share)
	if r.Stopped != "" {
		text += fmt.Sprintf(" stopped=%s after %d of %d seeds", r.Stopped, r.Seeds, r.SeedList.Len(r.Shard))
	}
	return text
}

func (r *sweepReport) addFailure(f failure) {
	r.Failed++
	r.Failures = append(r.Failures, f)
	i := slices.IndexFunc(r.Groups, func(g failureGroup) bool { return g.Signature == f.Signature })
	if i < 0 {
		i, r.Groups = len(r.Groups), append(r.Groups, failureGroup{Checker: f.Checker, Signature: f.Signature})
	}
	r.Groups[i].Seeds = append(r.Groups[i].Seeds, f.Seed)
}

func (r *sweepReport) addWarning(w warningGroup) {
	if i := slices.IndexFunc(r.Warnings, func(g warningGroup) bool { return g.Checker == w.Checker }); i >= 0 {
		r.Warnings[i].Count += w.Count
	} else {
		r.Warnings = append(r.Warnings, w)
	}
}

// failureOf returns the failure of a seed, or nil if it passed.
func (r *sweepReport) failureOf(seed uint64) *failure {
	if i := slices.IndexFunc(r.Failures, func(f failure) bool { return f.Seed == seed }); i >= 0 {
		return &r.Failures[i]
	}
	return nil
}

// addRun adds the counters of one run, apart from its simulated time.
func (r *sweepReport) addRun(p *fault.Plan, run *world.Result) {
	r.Seeds++
	r.Acked += run.Acked
	r.Crashes += run.Crashes
	r.Faults += run.Faults
	r.LoadedFaults += run.LoadedFaults
	r.Stale += len(run.Stale)
	for name, c := range run.Checks {
		if c.Violated {
			r.Checks.Add(name, probe.Violated, 1)
		} else if c.Cases > 0 {
			r.Checks.Add(name, probe.Held, 1)
		}
		for _, reason := range c.Exemptions {
			r.Checks.Add(name, reason, 1)
		}
	}
	if run.Checker != "" && !run.Checks[run.Checker].Violated { // The run has ended without a result of its own.
		r.Checks.Add(run.Checker, probe.Violated, 1)
	}
	r.Events += run.Events
	if run.Label == fault.LabelDetect {
		r.Detect++
		if run.HaltReason != "" {
			r.Ended++
		}
	}
	for kind, cost := range costReport(run.Costs) {
		r.Costs[kind] = max(r.Costs[kind], cost)
	}
	r.Peaks.Merge(run.Peaks)
	for _, name := range run.Probes {
		r.Probes[name]++
	}
	if p.Header.Replicated() {
		for _, pair := range probe.Pairs(run.Probes) {
			r.Pairs[pair]++
		}
	}
	r.Labels[run.Label]++
	addCounts(r.FaultsByKind, run.Injected)
	addCounts(r.Excused, run.Excused)
}

// addCounts adds the counts in more to those in sum.
func addCounts(sum, more map[string]int) {
	for name, n := range more {
		sum[name] += n
	}
}

// addTotals adds the counters of a sweep that ran in parallel with r.
func (r *sweepReport) addTotals(o *sweepReport) {
	r.Seeds += o.Seeds
	r.Acked += o.Acked
	r.Crashes += o.Crashes
	r.Faults += o.Faults
	r.LoadedFaults += o.LoadedFaults
	for name, counts := range o.Checks {
		for key, seeds := range counts {
			r.Checks.Add(name, key, seeds)
		}
	}
	r.Stale += o.Stale
	r.Detect += o.Detect
	r.Ended += o.Ended
	r.Events += o.Events
	r.Simulated += o.Simulated
	r.CPU += o.CPU
	r.Wall = max(r.Wall, o.Wall)
	r.EventsPerSec = float64(r.Events) / max(r.Wall, 1e-9)
	addCounts(r.Probes, o.Probes)
	addCounts(r.Labels, o.Labels)
	addCounts(r.FaultsByKind, o.FaultsByKind)
	addCounts(r.Excused, o.Excused)
	r.Peaks.Merge(o.Peaks)
	for kind, cost := range o.Costs {
		r.Costs[kind] = max(r.Costs[kind], cost)
	}
	for _, w := range o.Warnings {
		r.addWarning(w)
	}
	maps.Copy(r.Digests, o.Digests)
	r.Cold = probe.Cold(r.Probes)
	addCounts(r.Pairs, o.Pairs)
	r.UnmetPairs = probe.UnmetPairs(r.Pairs)
	r.Vacuous = append([]string{}, probe.Vacuous(r.Profile, r.Seeds, r.Probes, r.Checks)...)
	if r.Profile == fault.Mixed && r.Seeds >= probe.SeedsForAllPairs {
		for _, pair := range r.UnmetPairs {
			r.Vacuous = append(r.Vacuous, fmt.Sprintf("%s occurred in none of %d seeds", pair, r.Seeds))
		}
	}
}

// incomplete returns an error if the sweep must not count as a pass, even without failures.
func (r *sweepReport) incomplete() error {
	switch planned := r.SeedList.Len(r.Shard); {
	case r.Stopped == stoppedMissing:
		return fmt.Errorf("missing results of shard %s: run it and pass its file", r.Shard)
	case r.Stopped == stoppedByInterrupt:
		return fmt.Errorf("shard %s was interrupted after %d of %d seeds, so the result is incomplete",
			r.Shard, r.Seeds, planned)
	case r.Seeds == 0 && planned > 0:
		return fmt.Errorf("shard %s ran none of its %d seeds: raise --for", r.Shard, planned)
	}
	return cmp.Or(r.short, r.tooFewSeeds())
}

// tooFewSeeds returns an error if the time limit has ended the sweep before --min-seeds.
func (r *sweepReport) tooFewSeeds() error {
	if r.Stopped != stoppedByTime || r.Seeds >= r.MinSeeds {
		return nil
	}
	return fmt.Errorf("shard %s ran %d seeds, fewer than --min-seeds %d: raise --for, or use a faster machine",
		r.Shard, r.Seeds, r.MinSeeds)
}

// verdict returns the error that determines the exit code.
func (r *sweepReport) verdict() error {
	if r.Failed > 0 {
		return cli.WithCode(cli.ExitIncorrect, "%d of %d seeds failed", r.Failed, r.Seeds)
	}
	return cmp.Or(r.incomplete(), r.vacuousScenarios(), r.coldProbes())
}

// vacuousScenarios returns an error if the sweep is strict, and a scenario or a check of the profile has done too
// little for a pass to mean anything.
func (r *sweepReport) vacuousScenarios() error {
	if !r.Strict || len(r.Vacuous) == 0 {
		return nil
	}
	return cli.WithCode(cli.ExitFinding, "the generator or the broker has stopped reaching a scenario or a check, so "+
		"the sweep has not tested it: %s", strings.Join(r.Vacuous, "; "))
}

// describeDepth says how much of the sweep's work could have shown a bug.
func (r *sweepReport) describeDepth() string {
	return fmt.Sprintf("%d%% of faults fired after %d acknowledged batches", 100*r.LoadedFaults/max(1, r.Faults),
		fault.LoadedAcks)
}

// answers returns the number of seeds with each answer of a check, and lists those in which it left out some case.
func (r *sweepReport) answers(name property.Name) (held, violated, notApplicable int, exempt string) {
	reasons := maps.Clone(r.Checks[name])
	held, violated = reasons[probe.Held], reasons[probe.Violated]
	delete(reasons, probe.Held)
	delete(reasons, probe.Violated)
	return held, violated, r.Seeds - held - violated, formatCounts(reasons)
}

// coldProbes returns an error if the sweep had to reach every probe, and did not.
func (r *sweepReport) coldProbes() error {
	if !r.noCold || len(r.Cold) == 0 {
		return nil
	}
	return cli.WithCode(cli.ExitFinding, "%d of %d probes were not reached (--no-cold): %s",
		len(r.Cold), len(probe.Names), strings.Join(r.Cold, " "))
}

func (r *sweepReport) describeUnmetPairs() string {
	if len(r.Pairs) == 0 {
		return "all"
	}
	const listed = 10 // a sweep of a few seeds leaves hundreds
	if more := len(r.UnmetPairs) - listed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(r.UnmetPairs[:listed], " "), more)
	}
	return cmp.Or(strings.Join(r.UnmetPairs, " "), "none")
}

// describeRate compares the share of the seeds that reached a witness with its least rate.
func (r *sweepReport) describeRate(x probe.Witness) string {
	n := r.Probes[x.Probe]
	return fmt.Sprintf("%d seeds, %.1f%%, at least %.1f%% expected", n, 100*float64(n)/float64(max(1, r.Seeds)),
		float64(x.Rate)/10)
}

// outcome completes the sentence "The sweep ...".
func (r *sweepReport) outcome() string {
	switch {
	case r.Failed == 0 && r.incomplete() != nil:
		return "is incomplete"
	case r.verdict() != nil:
		return "failed"
	}
	return "passed"
}

// describeWork says what the sweep has tested.
func (r *sweepReport) describeWork() string {
	return fmt.Sprintf(
		"%d acknowledged writes and %d faults of %d kinds, in %.0f simulated seconds and %.1f CPU seconds",
		r.Acked, r.Faults, len(r.FaultsByKind), r.Simulated, r.CPU)
}

func (r *sweepReport) printProbes(w io.Writer) {
	for _, name := range probe.Names {
		cli.Linef(w, "probe %-40s %d", name, r.Probes[name])
	}
	for _, x := range probe.Witnesses[r.Profile] {
		cli.Linef(w, "scenario %-28s %s", x.Scenario, r.describeRate(x))
	}
	cli.Linef(w, "cold probes: %s", cmp.Or(strings.Join(r.Cold, " "), "none"))
}

// printStats prints the statistics for those who work on the simulator.
func (r *sweepReport) printStats(w io.Writer) {
	cli.Linef(w, "events=%d wall=%.3f events_per_s=%.0f", r.Events, r.Wall, r.EventsPerSec)
	n := float64(max(1, r.Seeds))
	cli.Linef(w, "per seed: acked=%.0f crashes=%.1f faults=%.1f stale=%.1f cpu=%.4f; acked per simulated "+
		"second=%.0f; detect=%d ended=%d probes=%d cold=%d",
		float64(r.Acked)/n, float64(r.Crashes)/n, float64(r.Faults)/n, float64(r.Stale)/n, r.CPU/n,
		float64(r.Acked)/max(r.Simulated, 1e-9),
		r.Detect, r.Ended, len(r.Probes), len(r.Cold))
	cli.Linef(w, "labels: %s; excused: %s", formatCounts(r.Labels), formatCounts(r.Excused))
	cli.Linef(w, "%s", r.describeDepth())
	for _, p := range property.All() {
		held, violated, notApplicable, exempt := r.answers(p.Name)
		cli.Linef(w, "check %-24s held=%d violated=%d not-applicable=%d; exempt cases: %s", p.Name, held, violated,
			notApplicable, exempt)
	}
	cli.Linef(w, "faults by kind: %s", formatCounts(r.FaultsByKind))
	cli.Linef(w, "max step costs: %s", formatCounts(r.Costs))
	printPeaks(w, r.Peaks)
	cli.Linef(w, "features that never met on a replicated cluster: %s", r.describeUnmetPairs())
}

func (r *sweepReport) printVerdict(w io.Writer) {
	if r.Mutation != nil {
		cli.Linef(w, "mutation score: %s", r.Mutation)
	}
	for _, g := range r.Warnings {
		cli.Linef(w, "%s", g)
	}
	for _, g := range r.Groups {
		f := r.failureOf(g.Seeds[0])
		cli.Linef(w, "FAIL %s, seeds %v\n  %s", g.Checker, g.Seeds,
			cli.Message(strings.ReplaceAll(f.details(), "\n", "\n  ")))
	}
	cli.Linef(w, "Tested %s.", r.describeWork())
	cli.Linef(w, "The sweep %s: seeds=%d failed=%d %s", r.outcome(), r.Seeds, r.Failed, r.describe())
}

// resultFlags holds the output flags of `sim sweep` and `sim merge`.
type resultFlags struct {
	cli.Output
	files  resultFiles
	probes bool
}

func (o *resultFlags) addFlags(cmd *cobra.Command) {
	o.AddOutputFlag(cmd)
	cmd.Flags().StringVar(&o.files.results, "results", "", "also write the JSON output to this `FILE`, for sim merge")
	cmd.Flags().StringVar(&o.files.junit, "junit", "", "write a JUnit XML report to this `FILE`")
	cmd.Flags().StringVar(&o.files.report, "report", "", "write a Markdown report to this `FILE`")
	cmd.Flags().BoolVar(&o.files.stats, "stats", false, "add the simulator's own statistics to the text and the report")
	cmd.Flags().BoolVar(&o.probes, "probes", false, "print how many runs reached each probe (a marked rare branch)")
}

// print writes total to standard output.
func (o *resultFlags) print(cmd *cobra.Command, total *sweepReport) error {
	return o.Print(cmd.OutOrStdout(), total, func(w io.Writer) {
		if o.probes {
			total.printProbes(w)
		}
		if o.files.stats {
			total.printStats(w)
		}
		total.printVerdict(w)
	})
}

// resultFiles holds the paths of the output files. The path of a file that is not wanted is "".
type resultFiles struct {
	results, junit, report string
	stats                  bool // the report includes the simulator's own statistics
}

// without returns o without the existing files for which skip returns true.
func (o resultFiles) without(skip func(os.FileInfo) bool) resultFiles {
	for _, name := range []*string{&o.results, &o.junit, &o.report} {
		if info, err := os.Stat(*name); err == nil && skip(info) {
			*name = ""
		}
	}
	return o
}

// clear empties the files, so that a bad path fails at once and a command that ends early leaves no older result.
// It empties none if check fails.
func (o resultFiles) clear() (err error) {
	if err := o.check(); err != nil {
		return err
	}
	// The reader of a pipe would see the end of its input.
	o = o.without(func(info os.FileInfo) bool { return info.Mode()&os.ModeNamedPipe != 0 })
	for _, name := range []string{o.results, o.junit, o.report} {
		if name != "" {
			err = errors.Join(err, writeFile(name, func(*os.File) error { return nil }))
		}
	}
	return errors.Join(err, o.check()) // New files can be compared only now.
}

// check returns a usage error if a path is a flag, if two lead to one existing file, or if a report would replace JSON
// results.
func (o resultFiles) check() error {
	var seen []os.FileInfo
	for _, name := range []string{o.results, o.junit, o.report} {
		if strings.HasPrefix(name, "-") {
			return cli.Usagef("--results, --junit, --report and --html need a file, not %s: write ./%[1]s if that is "+
				"its name, or /dev/stdout for standard output", name)
		}
		info, err := os.Stat(name)
		if err != nil || !info.Mode().IsRegular() {
			continue
		}
		if slices.ContainsFunc(seen, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			return cli.Usagef("two of --results, --junit, --report and --html name %s: use one file each", name)
		}
		if name != o.results && holdsResults(name) {
			return cli.Usagef("%s holds the results of a sweep: use another file for --junit or --report", name)
		}
		seen = append(seen, info)
	}
	return nil
}

func holdsResults(name string) bool {
	var r sweepReport
	err := readJSON(name, &r)
	return err == nil && r.SeedList != nil
}

// write fills the files with total, which is the sum of shards.
func (o resultFiles) write(total *sweepReport, shards ...*sweepReport) (err error) {
	if o.results != "" {
		err = writeJSON(o.results, total)
	}
	if o.junit != "" {
		err = errors.Join(err, writeFile(o.junit, func(f *os.File) error { return writeJUnit(f, shards) }))
	}
	if o.report != "" {
		var text bytes.Buffer
		writeMarkdown(&text, total, shards)
		if o.stats {
			writeStats(&text, total)
		}
		err = errors.Join(err, writeFile(o.report, func(f *os.File) error {
			_, err := text.WriteTo(f)
			return err
		}))
	}
	return err
}

func writeJSON(name string, v any) error {
	return writeFile(name, func(f *os.File) error {
		enc := json.NewEncoder(f)
		enc.SetIndent("", "  ")
		return enc.Encode(v)
	})
}

// readJSON decodes a file. Its errors are usage errors.
func readJSON(name string, v any) error {
	data, err := textfile.Read(name, 128<<20)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	if err := json.Unmarshal(data, v); err != nil {
		return cli.Usagef("%s is damaged or incomplete: %w", name, err)
	}
	return nil
}
