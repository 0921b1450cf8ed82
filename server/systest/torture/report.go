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
)

// Deed is one thing that was done to the brokers.
type Deed struct {
	Name     string
	Broker   int // 0 for all
	From, To time.Time
}

// String is what was done to whom, and for how long.
func (d Deed) String() string {
	whom := ""
	if d.Broker > 0 {
		whom = fmt.Sprintf(" broker %d", d.Broker)
	}
	return fmt.Sprintf("%s%s for %s", d.Name, whom, d.To.Sub(d.From).Round(10*time.Millisecond))
}

// Round is some deeds, from when all replicas are in sync until they are again.
type Round struct {
	Number         int
	Begun, Settled time.Time
	Deeds          []Deed
	Silences       []Silence
}

// Fault is what the round counts as.
func (r *Round) Fault() string {
	if len(r.Deeds) > 1 {
		return "two at once"
	}
	return r.Deeds[0].Name
}

// Silent is the longest time that a partition acknowledged nothing.
func (r *Round) Silent() (longest time.Duration) {
	for _, s := range r.Silences {
		longest = max(longest, s.To.Sub(s.From))
	}
	return longest
}

// String is the round in one line.
func (r *Round) String() string {
	var deeds []string
	for _, d := range r.Deeds {
		deeds = append(deeds, d.String())
	}
	return fmt.Sprintf("round %d: %s: %s without an acknowledgement, in sync after %s", r.Number, strings.Join(deeds, "; "),
		r.Silent().Round(time.Millisecond), r.Settled.Sub(r.Begun).Round(time.Millisecond))
}

// Report is a run.
type Report struct {
	Seed       uint64
	Partitions int
	Rounds     []*Round
	Verdict    *Verdict
}

// Row is what one fault did to writers: for how long a partition acknowledged nothing, in half of the rounds, in 99 of 100, and in all, at most.
type Row struct {
	Fault          string
	Rounds         int
	P50, P99, Most time.Duration
}

// Rows are all faults, in the order of their names.
func (r *Report) Rows() []Row {
	silent := map[string][]time.Duration{}
	for _, round := range r.Rounds {
		silent[round.Fault()] = append(silent[round.Fault()], round.Silent())
	}
	var rows []Row
	for _, fault := range slices.Sorted(maps.Keys(silent)) {
		all := silent[fault]
		slices.Sort(all)
		at := func(percent int) time.Duration { return all[(len(all)*percent+99)/100-1].Round(time.Millisecond) }
		rows = append(rows, Row{Fault: fault, Rounds: len(all), P50: at(50), P99: at(99), Most: at(100)})
	}
	return rows
}

// Last is the line that a run ends with.
func (r *Report) Last() string {
	return fmt.Sprintf("torture: rounds=%d acked=%d lost=%d doubled=%d", len(r.Rounds), r.Verdict.Acked, r.Verdict.Lost, r.Verdict.Doubled)
}

// WriteText writes a line for each fault, and the last one.
func (r *Report) WriteText(w io.Writer) error {
	for _, row := range r.Rows() {
		if _, err := fmt.Fprintf(w, "torture: %-14s rounds=%-3d without an acknowledgement for p50=%s p99=%s max=%s\n",
			row.Fault, row.Rounds, row.P50, row.P99, row.Most); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintln(w, r.Last())
	return err
}

//go:embed page.html
var page string

// scale is the width of a second on the page, in pixels.
const scale = 60

// Bar is a stretch of time on the page.
type Bar struct {
	X, Width float64
	Line     int
	Class    string
	Title    string
}

// Bars are what happened in a round, a line for each deed and for each partition.
func (r *Round) Bars() []Bar {
	at := func(t time.Time) float64 { return max(t.Sub(r.Begun).Seconds()*scale, 0) }
	var bars []Bar
	for i, d := range r.Deeds {
		bars = append(bars, Bar{at(d.From), max(at(d.To)-at(d.From), 2), i, "deed", d.String()})
	}
	for _, s := range r.Silences {
		title := fmt.Sprintf("partition %d: %s without an acknowledgement", s.Partition, s.To.Sub(s.From).Round(time.Millisecond))
		bars = append(bars, Bar{at(s.From), at(s.To) - at(s.From), len(r.Deeds) + int(s.Partition), "silence", title})
	}
	return bars
}

// Width is that of the round's picture.
func (r *Round) Width() float64 { return r.Settled.Sub(r.Begun).Seconds() * scale }

// WritePage writes one HTML file that needs nothing else.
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
