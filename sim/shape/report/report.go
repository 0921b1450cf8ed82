// Package report compares the results of trials with the expectations of a cluster file, and presents them to an
// operator.
//
//	New --> Add for each trial.Result --> Finish --> WriteText, WriteHTML, or encoding/json
//
// The report does not depend on the order of the results. Start reading at Report.
package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape/trial"
)

// Verdict is the result of a sweep, of a kind of failure, or of one topic in it.
type Verdict string

// The verdicts, from the best to the worst.
const (
	NotRequired Verdict = "not-required" // The file expects nothing.
	Met         Verdict = "met"
	Unknown     Verdict = "unknown" // A failure was not simulated, or its run shows nothing.
	Missed      Verdict = "missed"
	Bug         Verdict = "bug" // Highwater has broken a promise, whatever the configuration.
)

func worse(a, b Verdict) Verdict {
	order := []Verdict{NotRequired, Met, Unknown, Missed, Bug}
	return order[max(slices.Index(order, a), slices.Index(order, b), 0)]
}

// Report is the result of a sweep of a cluster file. It is complete after Finish.
type Report struct {
	Verdict  Verdict    `json:"verdict"`
	Cluster  string     `json:"cluster"` // its size, in words
	Commit   string     `json:"commit"`
	Command  string     `json:"command"` // repeats the sweep, once --seeds is added
	Seeds    int        `json:"seeds"`
	Kinds    []*Kind    `json:"failures"`
	Findings []*Finding `json:"findings"` // The missed expectations come first.
	Bugs     []Problem  `json:"bugs"`
	Unknown  []Problem  `json:"unknown"`
	Limits   []string   `json:"not_simulated"`

	file     *clusterfile.File
	cases    []trial.Case
	tried    map[int]bool
	findings map[string]*Finding
}

// Kind is the result of one kind of failure.
type Kind struct {
	Failure clusterfile.Failure `json:"failure"`
	Verdict Verdict             `json:"verdict"`
	Seeds   int                 `json:"seeds"`
	Cases   int                 `json:"cases"` // the failures of this kind that the cluster can have
	Tried   int                 `json:"cases_simulated"`
	Topics  []*Topic            `json:"topics"` // sorted by name
}

// Topic is the worst that a kind of failure has done to a topic.
type Topic struct {
	Name    string  `json:"topic"`
	Verdict Verdict `json:"verdict"`
	Outcome
	NoLoss   bool    `json:"expects_no_loss"`
	MaxStall float64 `json:"max_stall_s,omitempty"` // 0 if the file sets no limit
	Probed   bool    `json:"probed"`
}

// Outcome is a loss and a stall.
type Outcome struct {
	Lost  int     `json:"lost_writes"`
	Stall float64 `json:"stall_s"`
	// Lasting means that the stall lasts as long as the failure. Stall is then only for how long the run has waited.
	Lasting bool `json:"stalls_until_repair"`
}

func (o *Outcome) merge(other Outcome) {
	o.Lost, o.Stall, o.Lasting = max(o.Lost, other.Lost), max(o.Stall, other.Stall), o.Lasting || other.Lasting
}

// Finding is a loss or a stall that has the same causes in some topics, with the lowest seed that shows it.
type Finding struct {
	Failure clusterfile.Failure `json:"failure"`
	Effect  string              `json:"effect"` // loss or stall
	Missed  bool                `json:"missed"` // An expectation forbids it.
	Topics  []string            `json:"topics"`
	Outcome                     // the worst of any seed
	Causes  []trial.Cause       `json:"causes"`

	Seed      uint64        `json:"seed"`
	Case      string        `json:"case"`
	Partition string        `json:"partition"`
	Timeline  []trial.Entry `json:"timeline"`

	topics map[string]bool
}

// Problem is a seed without a result.
type Problem struct {
	Seed uint64 `json:"seed"`
	Case string `json:"case"`
	trial.Bug
}

// maxProblems limits each list of problems.
const maxProblems = 25

// New returns a report without results.
func New(f *clusterfile.File, commit, command string) *Report {
	r := &Report{
		Commit: commit, Command: command, Limits: trial.Limits(f), Findings: []*Finding{}, Bugs: []Problem{},
		Unknown: []Problem{}, file: f, cases: trial.Cases(f), tried: map[int]bool{}, findings: map[string]*Finding{},
	}
	partitions := 0
	for _, t := range f.Topics {
		partitions += t.Partitions
	}
	r.Cluster = fmt.Sprintf("%s, %s, %s, %s, %s", count(len(f.Brokers()), "broker"), count(len(f.Racks()), "rack"),
		count(len(f.Voters()), "voter"), count(len(f.Topics), "topic"), count(partitions, "partition"))
	for _, failure := range slices.DeleteFunc(clusterfile.Failures(), func(k clusterfile.Failure) bool {
		return !f.CanHave(k)
	}) {
		k := &Kind{Failure: failure}
		for _, name := range trial.Topics(f) {
			e := f.Expectation(name)
			k.Topics = append(k.Topics, &Topic{
				Name: name, NoLoss: slices.Contains(e.NoLoss, failure), MaxStall: e.MaxStall[failure].Seconds(),
			})
		}
		r.Kinds = append(r.Kinds, k)
	}
	return r
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Add adds the result of a seed, and reports whether it has missed an expectation or found a bug.
func (r *Report) Add(result *trial.Result) (failed bool) {
	index := trial.CaseOf(result.Seed, len(r.cases))
	c := r.cases[index]
	k := r.Kinds[slices.IndexFunc(r.Kinds, func(k *Kind) bool { return k.Failure == c.Failure })]
	r.Seeds++
	k.Seeds++
	if result.Bug != nil {
		k.Verdict, r.Bugs = Bug, addProblem(r.Bugs, Problem{result.Seed, c.Text, *result.Bug})
		return true
	}
	if reason := cmp.Or(result.Invalid, result.Unknown); reason != "" {
		k.Verdict = worse(k.Verdict, Unknown)
		r.Unknown = addProblem(r.Unknown, Problem{result.Seed, c.Text, trial.Bug{Text: reason}})
		return false
	}
	r.tried[index] = true
	for i := range result.Effects {
		e := &result.Effects[i]
		got := Outcome{e.Lost, e.Stall.Round(time.Millisecond).Seconds(), e.Lasting}
		for _, name := range e.Topics {
			at, _ := slices.BinarySearchFunc(k.Topics, name, func(t *Topic, name string) int {
				return cmp.Compare(t.Name, name)
			})
			t := k.Topics[at]
			t.Probed = true
			t.merge(got)
			if e.Lost > 0 {
				f := Finding{Effect: "loss", Missed: t.NoLoss, Outcome: Outcome{Lost: e.Lost}, Causes: e.LossCauses}
				r.addFinding(&f, result.Seed, &c, e, name)
			}
			if e.Lasting || t.forbidsStall(got) {
				f := Finding{Effect: "stall", Missed: t.forbidsStall(got), Outcome: got, Causes: e.StallCauses}
				f.Lost = 0
				r.addFinding(&f, result.Seed, &c, e, name)
			}
			failed = failed || t.forbids(got)
		}
	}
	return failed
}

func addProblem(list []Problem, p Problem) []Problem {
	list = append(list, p)
	slices.SortFunc(list, func(a, b Problem) int { return cmp.Compare(a.Seed, b.Seed) })
	return list[:min(len(list), maxProblems)]
}

func (t *Topic) forbidsStall(o Outcome) bool {
	return t.MaxStall > 0 && (o.Lasting || o.Stall > t.MaxStall)
}

func (t *Topic) forbids(o Outcome) bool { return t.NoLoss && o.Lost > 0 || t.forbidsStall(o) }

// addFinding merges f, which is the effect e on one topic, with the findings that have the same causes.
func (r *Report) addFinding(f *Finding, seed uint64, c *trial.Case, e *trial.Effect, topic string) {
	key := fmt.Sprint(slices.Index(clusterfile.Failures(), c.Failure), f.Effect, f.Missed, f.Causes)
	known, found := r.findings[key]
	if !found {
		known = f
		known.Failure, known.topics = c.Failure, map[string]bool{}
		r.findings[key] = known
	}
	if !found || seed < known.Seed {
		known.Seed, known.Case, known.Partition, known.Timeline = seed, c.Text, e.Partition, e.Timeline
	}
	known.topics[topic] = true
	known.merge(f.Outcome)
}

// Finish computes the verdicts. It must be called once, after the last Add.
func (r *Report) Finish() {
	r.Verdict = Met
	for _, k := range r.Kinds {
		for i, c := range r.cases {
			if c.Failure == k.Failure {
				k.Cases++
			}
			if c.Failure == k.Failure && r.tried[i] {
				k.Tried++
			}
		}
		hasGaps := k.Verdict != "" || k.Tried < k.Cases
		for _, t := range k.Topics {
			switch {
			case t.forbids(t.Outcome):
				t.Verdict = Missed
			case !t.NoLoss && t.MaxStall == 0:
				t.Verdict = NotRequired
			case hasGaps || !t.Probed:
				t.Verdict = Unknown
			default:
				t.Verdict = Met
			}
			k.Verdict = worse(k.Verdict, t.Verdict)
		}
		r.Verdict = worse(r.Verdict, k.Verdict)
	}
	if len(r.tried) == 0 {
		r.Verdict = worse(r.Verdict, Unknown)
	}
	for _, missed := range []bool{true, false} {
		for _, key := range slices.Sorted(maps.Keys(r.findings)) {
			if f := r.findings[key]; f.Missed == missed {
				f.Topics = slices.Sorted(maps.Keys(f.topics))
				r.Findings = append(r.Findings, f)
			}
		}
	}
}

// Replay returns the command that repeats one seed.
func (r *Report) Replay(seed uint64) string { return fmt.Sprintf("%s --seeds %d", r.Command, seed) }

// Summary returns the verdict as a sentence.
func (r *Report) Summary() string {
	var kinds []string
	for _, k := range r.Kinds {
		if k.Verdict == r.Verdict {
			kinds = append(kinds, string(k.Failure))
		}
	}
	list := strings.Join(kinds, ", ")
	switch {
	case r.Verdict == Bug:
		return "Highwater broke a promise. That is a bug in Highwater, not in your configuration"
	case r.Verdict == Missed:
		return "The cluster misses its expectations for these failures: " + list
	case r.Verdict == Unknown && len(r.Unknown) > 0:
		return "The result is unknown, because some seeds have none"
	case r.Verdict == Unknown:
		return fmt.Sprintf(
			"The result is unknown, because some failures were not simulated: run at least the seeds 1-%d",
			len(r.cases))
	}
	return "The cluster meets its expectations"
}
