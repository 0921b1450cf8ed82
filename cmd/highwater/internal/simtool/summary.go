package simtool

import (
	"fmt"
	"io"
	"strings"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/mutation"
	"github.com/highwater-log/highwater/sim/probe"
)

// writeMarkdown writes the report that --report requests: what was run, how to run it again, and what failed. total
// is the sum of shards.
func writeMarkdown(w io.Writer, total *sweepReport, shards []*sweepReport) {
	cli.Linef(w, "# The simulation sweep %s\n", total.outcome())
	cli.Linef(w, "- Commit: `%s`\n- Profile: `%s`", total.Commit, total.Profile)
	cli.Linef(w, "- Seeds: %d run and %d failed, of `%s`", total.Seeds, total.Failed, total.SeedList)
	cli.Linef(w, "- Tested: %s", total.describeWork())
	if len(total.Repeat) > 0 {
		commands := cli.Message(strings.Join(total.Repeat, "\n"))
		cli.Linef(w, "\nTo repeat it, use the same build and run:\n\n```sh\n%s\n```", commands)
	}
	for _, s := range shards {
		if s.Stopped == stoppedMissing {
			cli.Linef(w, "\nThe results of shard %s are missing, so this report is incomplete.", s.Shard)
		} else if s.Stopped != "" {
			cli.Linef(w, "\nShard %s stopped early (%s), after its first %d of %d seeds.",
				s.Shard, s.Stopped, s.Seeds, s.SeedList.Len(s.Shard))
		}
	}

	var items []string
	for _, g := range total.Groups {
		f := total.failureOf(g.Seeds[0])
		items = append(items, fmt.Sprintf("`%s`, seeds %v: %s\n  Replay: `%s`",
			g.Checker, g.Seeds, quote(f.Text), f.Replay))
	}
	if total.coldProbes() != nil {
		items = append(items, fmt.Sprintf("`--no-cold`: %d probes were not reached.", len(total.Cold)))
	}
	var vacuous []string
	for _, text := range total.Vacuous {
		vacuous = append(vacuous, "The "+text+".")
	}
	if total.Strict {
		items, vacuous = append(items, vacuous...), nil
	}
	writeList(w, "Failures", items)
	items = vacuous
	for _, g := range total.Warnings {
		items = append(items, fmt.Sprintf("`%s`, %d seeds, such as %d: %s\n  Replay: `%s`",
			g.Checker, g.Count, g.Seed, quote(g.Text), g.Replay))
	}
	writeList(w, "Warnings", items)
	if total.Mutation != nil {
		writeScore(w, total.Mutation)
	}
}

// writeStats adds what the sweep did and did not cover to a report.
func writeStats(w io.Writer, total *sweepReport) {
	cli.Linef(w, "\n## Depth\n\n%s.", total.describeDepth())
	writeCounts(w, "Faults by kind", total.FaultsByKind)
	writeCounts(w, "Waivers", total.Excused)
	writeChecks(w, total)
	var items []string
	for _, x := range probe.Witnesses[total.Profile] {
		items = append(items, x.Scenario+": "+total.describeRate(x))
	}
	if len(items) > 0 {
		writeList(w, "Seeds in which a scenario did something", items)
	}
	// These two profiles have few of the features, by design.
	if total.Profile != fault.Large && total.Profile != fault.Aged {
		writeList(w, fmt.Sprintf("Probes that were not reached (%d of %d)", len(total.Cold), len(probe.Names)),
			total.Cold)
		writeList(w, "Features that never met on a replicated cluster", total.UnmetPairs)
	}
}

// writeChecks writes the number of seeds with each answer, by property.
func writeChecks(w io.Writer, total *sweepReport) {
	cli.Linef(w, "\n## Seeds by the answer of each check\n")
	cli.Linef(w, "| Property | Held | Violated | Not applicable | Seeds with an exempt case |\n|---|--:|--:|--:|---|")
	for _, p := range property.All() {
		held, violated, notApplicable, exempt := total.answers(p.Name)
		cli.Linef(w, "| `%s` | %d | %d | %d | %s |", p.Name, held, violated, notApplicable, exempt)
	}
}

// quote returns text as a Markdown code span.
func quote(text string) string {
	return "`" + strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "`", "'") + "`"
}

func writeList(w io.Writer, title string, items []string) {
	cli.Linef(w, "\n## %s\n", title)
	if len(items) == 0 {
		cli.Linef(w, "None.")
	}
	for _, item := range items {
		cli.Linef(w, "- %s", item)
	}
}

func writeCounts(w io.Writer, title string, counts map[string]int) {
	if len(counts) == 0 {
		writeList(w, title, nil)
		return
	}
	cli.Linef(w, "\n## %s\n\n| Kind | Count |\n|---|--:|", title)
	for _, kind := range cli.SortedKeys(counts) {
		cli.Linef(w, "| %s | %d |", kind, counts[kind])
	}
}

func writeScore(w io.Writer, s *mutation.Score) {
	cli.Linef(w, "\n## Mutation score\n")
	cli.Linef(w, "%s\n\n```sh\n%s\n```", cli.Message(s.String()), s.Command)
	var survivors []string
	for _, t := range s.Trials {
		if t.Status == mutation.Survived || t.Status == mutation.Unchanged {
			survivors = append(survivors, fmt.Sprintf("%s (%s)", quote(t.Edit.String()), t.Status))
		}
	}
	writeList(w, "Mutants that survived", survivors)
}
