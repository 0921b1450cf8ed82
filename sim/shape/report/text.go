package report

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape/trial"
)

var titles = map[clusterfile.Failure]string{
	clusterfile.Broker: "Loss of a broker", clusterfile.Disk: "Loss of a disk", clusterfile.Rack: "Loss of a rack",
	clusterfile.Split: "Network split", clusterfile.Power: "Power cut", clusterfile.Restart: "Rolling restart",
}

// Title names the kind of failure.
func (k *Kind) Title() string { return titles[k.Failure] }

// Worst returns the worst that the failure has done to any topic, in words.
func (k *Kind) Worst() string {
	var worst Topic
	for _, t := range k.Topics {
		worst.merge(t.Outcome)
		worst.Observed = worst.Observed || t.Observed
		worst.LosesIfLagging = worst.LosesIfLagging || t.LosesIfLagging
	}
	return worst.Loss() + ", " + worst.Pause()
}

// Loss describes the loss in a few words.
func (t *Topic) Loss() string {
	switch {
	case t.Loses:
		return "loses records"
	case !t.Observed:
		return "loss unknown"
	case t.LosesIfLagging:
		return "no loss unless replicas lag"
	}
	return "no loss"
}

// Pause describes the stall in a few words.
func (t *Topic) Pause() string {
	switch {
	case t.Lasting:
		return "stalls until repair"
	case !t.Observed:
		return "stall unknown"
	}
	return fmt.Sprintf("stalls %.1f s", t.Stall)
}

// Title states the finding in a sentence.
func (f *Finding) Title() string {
	what := fmt.Sprintf("writes stall for up to %.1f s", f.Stall)
	if f.Loses {
		what = "acknowledged records are lost"
	} else if f.Lasting {
		what = "writes stall for as long as the failure lasts"
	}
	return titles[f.Failure] + ": " + what
}

// Describe returns the lines of a finding, with or without its timeline.
func (r *Report) Describe(f *Finding, timeline bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n  topics:  %s\n", f.Title(), list(f.Topics))
	for _, c := range f.Causes {
		fmt.Fprintf(&b, "  cause:   %s\n", c.Setting)
		if c.Remedy != "" {
			fmt.Fprintf(&b, "  remedy:  %s\n", c.Remedy)
		}
	}
	if !f.Shown {
		fmt.Fprintf(&b, "  example: %s: %s (from the analysis; no seed shows it)\n", f.Partition, f.Case)
		return b.String()
	}
	fmt.Fprintf(&b, "  example: %s\n", r.Replay(f.Seed))
	if timeline {
		b.WriteString(formatTimeline(f.Timeline))
	}
	return b.String()
}

// DescribeProblem returns the lines of a problem.
func (r *Report) DescribeProblem(p *Problem) string {
	return fmt.Sprintf("seed %d, %s: %s\n  repeat:  %s\n%s", p.Seed, p.Case,
		strings.TrimPrefix(string(p.Property)+": "+p.Text, ": "), r.Replay(p.Seed), formatTimeline(p.Timeline))
}

func formatTimeline(entries []trial.Entry) string {
	var b strings.Builder
	for _, e := range entries {
		mark := " "
		if e.Fault {
			mark = "!"
		}
		fmt.Fprintf(&b, "  %s %7.2f s  %s\n", mark, e.At, e.Text)
	}
	return b.String()
}

// shownProblems is how many problems of each list the text has.
const shownProblems = 3

// WriteText writes the report for a terminal. Of the missed expectations with the same causes, the first has a
// timeline. In the report of a single seed, every finding has one.
func (r *Report) WriteText(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s; %s of %s\n\n", r.Cluster, count(r.Seeds, "seed"), r.Commit)
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	rows := "FAILURE\tSIMULATED\tEXPECTATION\tWORST TOPIC\n"
	for _, k := range r.Kinds {
		rows += fmt.Sprintf("%s\t%d of %d\t%s\t%s\n", k.Title(), k.Tried, k.Cases, k.Verdict, k.Worst())
	}
	_, _ = io.WriteString(table, rows) // A strings.Builder does not fail.
	_ = table.Flush()                  // Neither does this.
	shown := map[string]bool{}
	for _, f := range r.Findings {
		label, key := "NOTE", fmt.Sprint(f.Effect, f.Causes[0].Cause)
		if f.Missed {
			label = "MISSED"
		}
		fmt.Fprintf(&b, "\n%s %s", label, r.Describe(f, r.Seeds == 1 || f.Missed && !shown[key]))
		shown[key] = shown[key] || f.Shown
	}
	for i := range min(len(r.Bugs), shownProblems) {
		b.WriteString("\nBUG " + r.DescribeProblem(&r.Bugs[i]))
	}
	for i := range min(len(r.Unknown), shownProblems) {
		b.WriteString("\nUNKNOWN " + r.DescribeProblem(&r.Unknown[i]))
	}
	for _, gap := range r.Gaps {
		b.WriteString("\nUNKNOWN " + gap.Text + "\n")
	}
	if len(r.Unused) > 0 {
		fmt.Fprintf(&b, "\nConfigs that had no effect:\n- %s\n", strings.Join(r.UnusedLines(), "\n- "))
	}
	fmt.Fprintf(&b, "\nAssumed, scaled down or not simulated:\n- %s\n", strings.Join(r.Limits, "\n- "))
	if r.Remedy != nil {
		b.WriteString("\nRemedy:\n")
		for i, s := range r.Remedy.Steps {
			fmt.Fprintf(&b, "%d. %s\n", i+1, s.Text)
			if s.Topics != nil {
				fmt.Fprintf(&b, "   topics: %s\n", list(s.Topics))
			}
		}
		b.WriteString(r.Remedy.Checked + ".\n")
	}
	fmt.Fprintf(&b, "\n%s.\n", r.Summary())
	_, err := io.WriteString(w, b.String())
	return err
}
