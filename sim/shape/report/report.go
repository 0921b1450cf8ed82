// Package report compares the analysis of a cluster file and the results of trials with its expectations, and
// presents them to an operator.
//
//	New --> Add for each trial.Result --> Finish --> AddRemedy --> WriteText, WriteHTML, or encoding/json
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
	"github.com/highwater-log/highwater/sim/shape/analysis"
	"github.com/highwater-log/highwater/sim/shape/trial"
)

// Verdict is the result of a sweep, of a kind of failure, or of one topic in it.
type Verdict string

// The verdicts, from the best to the worst.
const (
	NotRequired Verdict = "not-required" // The file expects nothing.
	Met         Verdict = "met"
	Unknown     Verdict = "unknown" // The file has a gap, a failure was not simulated, or its run shows nothing.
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

	// Conditions are sentences that say on what the met expectations depend.
	Conditions []string `json:"conditions"`

	Remedy *Remedy                 `json:"remedy,omitempty"`
	Gaps   []analysis.Gap          `json:"gaps"`
	Unused []analysis.UnusedConfig `json:"configs_without_effect"`

	analysis *analysis.Analysis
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

// Topic is the worst that a kind of failure can do to a topic.
type Topic struct {
	Name    string  `json:"topic"`
	Verdict Verdict `json:"verdict"`
	Outcome
	NoLoss   bool    `json:"expects_no_loss"`
	MaxStall float64 `json:"max_stall_s,omitempty"` // 0 if the file sets no limit
	Observed bool    `json:"observed"`
	// LosesIfLagging means that records are lost if all replicas outside the failed rack lag.
	LosesIfLagging bool `json:"loses_if_replicas_lag"`
}

// Outcome is a loss and a stall.
type Outcome struct {
	Loses bool    `json:"loses_records"`
	Lost  int     `json:"lost_writes"` // in one seed
	Stall float64 `json:"stall_s"`
	// Lasting means that the stall lasts as long as the failure. Stall is then only for how long the run has waited.
	Lasting bool `json:"stalls_until_repair"`
}

func (o *Outcome) merge(other Outcome) {
	o.Loses = o.Loses || other.Loses
	o.Lost, o.Stall, o.Lasting = max(o.Lost, other.Lost), max(o.Stall, other.Stall), o.Lasting || other.Lasting
}

// Finding is a loss or a stall that has the same cause in some topics, with the lowest seed that shows it.
type Finding struct {
	Failure clusterfile.Failure `json:"failure"`
	Effect  string              `json:"effect"` // loss or stall
	Missed  bool                `json:"missed"` // An expectation forbids it.
	Topics  []string            `json:"topics"`
	Outcome                     // the worst of any seed
	Causes  []Cause             `json:"causes"` // one

	Shown     bool          `json:"shown"` // A seed shows it. Otherwise it follows from the analysis alone.
	Seed      uint64        `json:"seed"`
	Case      string        `json:"case"`
	Partition string        `json:"partition"`
	Timeline  []trial.Entry `json:"timeline"`

	topics map[string]bool
}

// Cause is a cause with those steps of Report.Remedy that concern the topics of a missed expectation.
type Cause struct {
	analysis.Cause
	Remedy string `json:"remedy"`
}

var failover = analysis.Cause{
	ID:      analysis.FailoverTime,
	Setting: "none: the brokers and the client need this long to notice the failure and elect new leaders",
}

// Problem is a seed without a result.
type Problem struct {
	Seed uint64 `json:"seed"`
	Case string `json:"case"`
	trial.Bug
}

// maxProblems limits each list of problems.
const maxProblems = 25

// New returns a report with the risks that the analysis has found, and without the results of seeds.
func New(a *analysis.Analysis, commit, command string) *Report {
	f := a.File
	r := &Report{
		Commit: commit, Command: command, Limits: listLimits(a), Findings: []*Finding{}, Bugs: []Problem{},
		Unknown: []Problem{}, Gaps: append([]analysis.Gap{}, a.Gaps...), Unused: a.Unused(), analysis: a,
		tried: map[int]bool{}, findings: map[string]*Finding{},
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
		k, dependent := &Kind{Failure: failure}, a.DependentOnLag(failure)
		for _, t := range a.Topics {
			k.Topics = append(k.Topics, &Topic{
				Name: t.Name, NoLoss: slices.Contains(t.Expect.NoLoss, failure),
				MaxStall: t.Expect.MaxStall[failure].Seconds(), LosesIfLagging: dependent[t],
			})
		}
		if slices.ContainsFunc(k.Topics, r.needsKafkaTiming) {
			r.Gaps = append(r.Gaps, analysis.Gap{Failure: failure, Text: fmt.Sprintf(
				"the sweep cannot time a failover of Kafka: raise max_stall for %s to %s, and measure it with "+
					"highwater verify", failure, f.KafkaFailover,
			)})
		}
		if slices.ContainsFunc(k.Topics, r.needsShorterSession) {
			r.Gaps = append(r.Gaps, analysis.Gap{Failure: failure, Text: fmt.Sprintf(
				"the sweep simulates the default broker.session.timeout.ms: raise max_stall for %s to %s", failure,
				f.SlowFailover,
			)})
		}
		r.Kinds = append(r.Kinds, k)
	}
	for _, risk := range a.Risks(a.Topics...) {
		k := r.kind(risk.Case.Failure)
		harm := Outcome{Loses: risk.Effect == analysis.Loss, Lasting: risk.Effect == analysis.Stall}
		if finding := r.addFinding(k, k.topic(risk.Topic.Name), harm, risk.Cause); finding.Case == "" {
			finding.Case, finding.Partition = risk.Case.Text, fmt.Sprintf("%s-%d", risk.Topic.Name, risk.Number)
		}
	}
	return r
}

// needsKafkaTiming reports whether only a measurement of Kafka could show that t meets its limit.
func (r *Report) needsKafkaTiming(t *Topic) bool {
	return t.MaxStall > 0 && t.MaxStall < r.analysis.File.KafkaFailover.Seconds()
}

// needsShorterSession reports whether the configured session timeout may keep t from meeting its limit.
func (r *Report) needsShorterSession(t *Topic) bool {
	return t.MaxStall > 0 && t.MaxStall < r.analysis.File.SlowFailover.Seconds()
}

func (r *Report) kind(failure clusterfile.Failure) *Kind {
	return r.Kinds[slices.IndexFunc(r.Kinds, func(k *Kind) bool { return k.Failure == failure })]
}

func (k *Kind) topic(name string) *Topic {
	i, _ := slices.BinarySearchFunc(k.Topics, name, func(t *Topic, name string) int {
		return cmp.Compare(t.Name, name)
	})
	return k.Topics[i]
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Add adds the result of a seed, and reports whether it has missed an expectation or found a bug.
func (r *Report) Add(result *trial.Result) (failed bool) {
	index := r.analysis.CaseOf(result.Seed)
	c := &r.analysis.Cases[index]
	k := r.kind(c.Failure)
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
	_, members := r.analysis.Classes(c)
	for i := range result.Effects {
		failed = r.addEffect(result.Seed, c, &result.Effects[i], members[result.Effects[i].Class]) || failed
	}
	return failed
}

// addEffect adds what a canary has observed to the topics of its class, and reports whether one misses an expectation.
func (r *Report) addEffect(seed uint64, c *analysis.Case, e *trial.Effect, members []analysis.Partition) (missed bool) {
	k, worst, observed := r.kind(c.Failure), analysis.Predict(c, e.Class), analysis.Predict(c, e.Observed)
	loss := Outcome{Loses: e.Lost > 0, Lost: e.Lost}
	stall := Outcome{Stall: e.Stall.Round(time.Millisecond).Seconds(), Lasting: e.Lasting}
	show := func(t *Topic, harm Outcome, cause analysis.Cause) {
		if f := r.addFinding(k, t, harm, cause); !f.Shown || seed < f.Seed {
			f.Shown, f.Seed, f.Case, f.Partition, f.Timeline = true, seed, c.Text, e.Partition, e.Timeline
		}
	}
	seen := map[*analysis.Topic]bool{}
	for _, m := range members {
		if seen[m.Topic] {
			continue
		}
		seen[m.Topic] = true
		t := k.topic(m.Topic.Name)
		t.Observed = true
		t.merge(loss)
		t.merge(stall)
		for _, cause := range worst.Loss {
			if loss.Loses && slices.Contains(observed.Loss, cause) && showsLoss(e, cause) {
				show(t, loss, cause)
			}
		}
		for _, cause := range worst.Stall {
			if stall.Lasting && slices.Contains(observed.Stall, cause) {
				show(t, stall, cause)
			}
		}
		if worst.Stall == nil && t.forbidsStall(stall) {
			show(t, stall, failover)
		}
		missed = missed || t.forbids(loss) || t.forbids(stall)
	}
	return missed
}

// showsLoss reports whether the loss of a canary is an example of a cause. No canary reads the metadata back.
func showsLoss(e *trial.Effect, cause analysis.Cause) bool {
	concernsAcks := cause.ID == analysis.LeaderAcks || cause.ID == analysis.NoAcks
	return !cause.ConcernsQuorum() && concernsAcks == (e.Observed.Acks != clusterfile.AcksAll)
}

func addProblem(list []Problem, p Problem) []Problem {
	list = append(list, p)
	slices.SortFunc(list, func(a, b Problem) int { return cmp.Compare(a.Seed, b.Seed) })
	return list[:min(len(list), maxProblems)]
}

func (t *Topic) forbidsStall(o Outcome) bool {
	return t.MaxStall > 0 && (o.Lasting || o.Stall > t.MaxStall)
}

func (t *Topic) forbids(o Outcome) bool { return t.NoLoss && o.Loses || t.forbidsStall(o) }

// addFinding adds either a loss or a stall to a topic and to the finding of its cause, which it returns.
func (r *Report) addFinding(k *Kind, t *Topic, harm Outcome, cause analysis.Cause) *Finding {
	effect := analysis.Stall
	if harm.Loses {
		effect = analysis.Loss
	}
	key := fmt.Sprint(slices.Index(r.Kinds, k), effect, t.forbids(harm), cause)
	f := r.findings[key]
	if f == nil {
		f = &Finding{
			Failure: k.Failure, Effect: effect, Missed: t.forbids(harm), Causes: []Cause{{Cause: cause}},
			Timeline: []trial.Entry{}, topics: map[string]bool{},
		}
		r.findings[key] = f
	}
	f.topics[t.Name] = true
	f.merge(harm)
	t.merge(harm)
	return f
}

// Finish computes the verdicts. It must be called once, after the last Add.
func (r *Report) Finish() {
	for _, k := range r.Kinds {
		for i, c := range r.analysis.Cases {
			if c.Failure == k.Failure {
				k.Cases++
			}
			if c.Failure == k.Failure && r.tried[i] {
				k.Tried++
			}
		}
		hasGaps := k.Verdict != "" || k.Tried < k.Cases || r.hasGap(k.Failure)
		for _, t := range k.Topics {
			switch {
			case t.forbids(t.Outcome):
				t.Verdict = Missed
			case !t.NoLoss && t.MaxStall == 0:
				t.Verdict = NotRequired
			case hasGaps || !t.Observed || r.needsKafkaTiming(t) || r.needsShorterSession(t):
				t.Verdict = Unknown
			default:
				t.Verdict = Met
			}
			k.Verdict = worse(k.Verdict, t.Verdict)
		}
		r.Verdict = worse(r.Verdict, k.Verdict)
	}
	r.Conditions = r.listConditions()
	if r.Verdict == NotRequired {
		r.Verdict = Unknown
		r.Gaps = []analysis.Gap{{Text: "the file expects nothing: name a failure in no_loss or max_stall"}}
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

// Summary returns the verdict in words, without the last period. A pass includes its conditions.
func (r *Report) Summary() string {
	var kinds []string
	for _, k := range r.Kinds {
		if k.Verdict == r.Verdict {
			kinds = append(kinds, string(k.Failure))
		}
	}
	failures := strings.Join(kinds, ", ")
	switch {
	case r.Verdict == Bug:
		return "Highwater broke a promise. That is a bug in Highwater, not in your configuration"
	case r.Verdict == Missed:
		return "The cluster misses its expectations for these failures: " + failures
	case r.Verdict == Unknown && len(r.Unknown) > 0:
		return "The result is unknown, because some seeds have none"
	case r.Verdict == Unknown && len(r.Gaps) > 0:
		return "The result is unknown, because " + r.Gaps[0].Text
	case r.Verdict == Unknown:
		return fmt.Sprintf(
			"The result is unknown, because some failures were not simulated: run at least the seeds 1-%d",
			len(r.analysis.Cases))
	}
	return r.withConditions("The cluster meets its expectations for these failures: " + failures)
}
