package torture

import (
	_ "embed" // page.html
	"fmt"
	"html/template"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/server/verify"
)

// Fault records an injected fault.
type Fault struct {
	Name     string
	Broker   int // 0 for all
	From, To time.Time
}

// String returns the fault's name, target and duration.
func (d Fault) String() string {
	target := ""
	if d.Broker > 0 {
		target = fmt.Sprintf(" broker %d", d.Broker)
	}
	return fmt.Sprintf("%s%s for %s", d.Name, target, d.To.Sub(d.From).Round(10*time.Millisecond))
}

// AckGap is an interval without an acknowledgement in one partition.
type AckGap struct {
	Partition int32
	From, To  time.Time
}

// gapsAfter returns the gaps that ended after the given time.
func gapsAfter(r *verify.Report, after time.Time) (gaps []AckGap) {
	for _, o := range r.Outages {
		if o.Kind == verify.Write && o.To.After(after) {
			// The first operations are the writes, in the order of their partitions.
			partition := slices.IndexFunc(r.Operations, func(op verify.Operation) bool { return op.Target == o.Target })
			gaps = append(gaps, AckGap{int32(partition), o.From, o.To})
		}
	}
	return gaps
}

// Round covers the time from injecting faults into a healthy cluster until all replicas are in sync again.
type Round struct {
	Number         int
	Begun, Settled time.Time
	Faults         []Fault
	Gaps           []AckGap
}

// Category returns the report row that the round belongs to.
func (r *Round) Category() string {
	if len(r.Faults) > 1 {
		return "two at once"
	}
	return r.Faults[0].Name
}

// LongestGap returns the longest time that any partition went without an acknowledgement.
func (r *Round) LongestGap() (longest time.Duration) {
	for _, s := range r.Gaps {
		longest = max(longest, s.To.Sub(s.From))
	}
	return longest
}

// String summarizes the round in one line.
func (r *Round) String() string {
	var faults []string
	for _, d := range r.Faults {
		faults = append(faults, d.String())
	}
	return fmt.Sprintf("round %d: %s: %s without an acknowledgement, in sync after %s",
		r.Number, strings.Join(faults, "; "),
		r.LongestGap().Round(time.Millisecond), r.Settled.Sub(r.Begun).Round(time.Millisecond))
}

// Report is the result of a run.
type Report struct {
	Seed       uint64
	Partitions int
	Rounds     []*Round
	Result     *verify.Report
}

// Err describes the first problem, or returns nil.
func (r *Report) Err() error { return Check(r.Result) }

// Row gives percentiles of LongestGap over the rounds of one category.
type Row struct {
	Fault         string
	Rounds        int
	P50, P99, Max time.Duration
}

// Rows returns one row per category, sorted by name.
func (r *Report) Rows() []Row {
	silent := map[string][]time.Duration{}
	for _, round := range r.Rounds {
		silent[round.Category()] = append(silent[round.Category()], round.LongestGap())
	}
	var rows []Row
	for _, fault := range slices.Sorted(maps.Keys(silent)) {
		all := silent[fault]
		slices.Sort(all)
		at := func(percent int) time.Duration { return all[(len(all)*percent+99)/100-1].Round(time.Millisecond) }
		rows = append(rows, Row{Fault: fault, Rounds: len(all), P50: at(50), P99: at(99), Max: at(100)})
	}
	return rows
}

// Summary returns the closing line of a run.
func (r *Report) Summary() string {
	return fmt.Sprintf("torture: rounds=%d acked=%d lost=%d doubled=%d",
		len(r.Rounds), r.Result.Totals.Records, r.Result.Totals.Lost, r.Result.Totals.Duplicated)
}

// WriteText writes one line per row, followed by the summary.
func (r *Report) WriteText(w io.Writer) error {
	for _, row := range r.Rows() {
		if _, err := fmt.Fprintf(w, "torture: %-14s rounds=%-3d without an acknowledgement for p50=%s p99=%s max=%s\n",
			row.Fault, row.Rounds, row.P50, row.P99, row.Max); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintln(w, r.Summary())
	return err
}

//go:embed page.html
var page string

// scale is the width of a second on the page, in pixels.
const scale = 60

// Bar is a time interval in a round's timeline.
type Bar struct {
	X, Width float64
	Line     int
	Class    string
	Title    string
}

// Bars returns the round's timeline, with one line per fault and per partition.
func (r *Round) Bars() []Bar {
	at := func(t time.Time) float64 { return max(t.Sub(r.Begun).Seconds()*scale, 0) }
	var bars []Bar
	for i, d := range r.Faults {
		bars = append(bars, Bar{at(d.From), max(at(d.To)-at(d.From), 2), i, "fault", d.String()})
	}
	for _, s := range r.Gaps {
		title := fmt.Sprintf("partition %d: %s without an acknowledgement",
			s.Partition, s.To.Sub(s.From).Round(time.Millisecond))
		bars = append(bars, Bar{at(s.From), at(s.To) - at(s.From), len(r.Faults) + int(s.Partition), "gap", title})
	}
	return bars
}

// Width returns the width of the round's timeline, in pixels.
func (r *Round) Width() float64 { return r.Settled.Sub(r.Begun).Seconds() * scale }

// WritePage writes the report as a self-contained HTML page.
func (r *Report) WritePage(w io.Writer) error {
	t, err := template.New("page").Funcs(template.FuncMap{
		"y":   func(line int) int { return 16 * line },
		"add": func(a, b int) int { return a + b },
	}).Parse(page)
	if err != nil {
		return err
	}
	return t.Execute(w, r)
}
