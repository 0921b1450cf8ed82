package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/sim/shape/analysis"
	"github.com/highwater-log/highwater/sim/shape/remedy"
)

// Remedy is the changes with which the cluster misses no expectation.
type Remedy struct {
	Steps   []remedy.Step `json:"steps"`   // none if no change has passed its check
	Checked string        `json:"checked"` // how, and under which conditions
	Seeds   int           `json:"seeds"`   // of the changed file
}

// stallMargin is by how much a proposed max_stall exceeds the longest failover seen, because other seeds take longer.
const stallMargin = 1.5

// AddRemedy looks for a remedy if the verdict is Missed. It must be called after Finish. sweep must add the results of
// seeds to the report of the changed file; if it adds none, only the analysis checks the remedy.
func (r *Report) AddRemedy(sweep func(*analysis.Analysis, *Report)) {
	if r.Verdict != Missed {
		return
	}
	r.Remedy = &Remedy{Steps: []remedy.Step{}, Checked: "The limits are above the longest failover of any seed"}
	findings := r.Findings
	if slices.ContainsFunc(findings, func(f *Finding) bool { return f.Missed && !f.isFailover() }) {
		found := remedy.Find(r.analysis)
		if found == nil {
			r.Remedy.Checked = "No change that the sweep has tried meets the expectations"
			return
		}
		check := New(found.Result, r.Commit, "")
		sweep(found.Result, check)
		check.Finish()
		if problems := slices.Concat(check.Bugs, check.Unknown); len(problems) > 0 {
			r.Remedy.Checked = "No remedy is given, because the sweep of the changed file failed: " + problems[0].Text
			return
		}
		r.Remedy.Steps, r.Remedy.Seeds = found.Steps, check.Seeds
		r.Remedy.Checked = fmt.Sprintf("With all of these changes, the file misses nothing in the analysis and in %s",
			count(check.Seeds, "seed"))
		if check.Seeds == 0 {
			r.Remedy.Checked = "With all of these changes, the file misses nothing in the analysis; no seed has run it"
		}
		r.Remedy.Checked = check.withConditions(r.Remedy.Checked)
		findings = slices.Concat(findings, check.Findings)
	}
	changes := r.Remedy.Steps
	for _, k := range r.Kinds {
		limit := raiseLimit(k, findings)
		r.Remedy.Steps = append(r.Remedy.Steps, limit...)
		for _, f := range r.Findings {
			switch {
			case !f.Missed || f.Failure != k.Failure:
			case f.isFailover():
				f.setRemedy(limit)
			default:
				f.setRemedy(changes)
			}
		}
	}
}

func (f *Finding) isFailover() bool { return f.Causes[0].ID == analysis.FailoverTime }

// raiseLimit returns the step for the topics whose limit for a kind of failure is below a failover, if there are any.
func raiseLimit(k *Kind, findings []*Finding) []remedy.Step {
	longest, topics := 0.0, map[string]bool{}
	for _, f := range findings {
		if f.Missed && f.Failure == k.Failure && f.isFailover() {
			longest = max(longest, f.Stall)
			maps.Copy(topics, f.topics)
		}
	}
	if len(topics) == 0 {
		return nil
	}
	return []remedy.Step{{Topics: slices.Sorted(maps.Keys(topics)), Text: fmt.Sprintf(
		"Expect max_stall: {%s: %.0fs}, and let the clients retry for that long", k.Failure,
		math.Ceil(longest*stallMargin),
	)}}
}

// setRemedy gives f the steps that concern its topics.
func (f *Finding) setRemedy(steps []remedy.Step) {
	var texts []string
	for _, s := range steps {
		own := slices.DeleteFunc(slices.Clone(s.Topics), func(name string) bool { return !f.topics[name] })
		switch {
		case s.Topics == nil || len(own) == len(f.Topics):
			texts = append(texts, s.Text)
		case len(own) > 0:
			texts = append(texts, s.Text+" (for "+list(own)+")")
		}
	}
	f.Causes[0].Remedy = strings.Join(texts, ". ")
}
