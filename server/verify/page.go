package verify

import (
	_ "embed" // for page.html
	"fmt"
	"html/template"
	"io"
	"strings"
	"time"
)

//go:embed page.html
var pageText string

// timelineRow is one kind of operation on one target, with its outages and anomalies.
type timelineRow struct {
	Operation
	Outages, Anomalies []bar
}

// bar is an interval on the timeline. Left and Width are percentages of the run.
type bar struct {
	Left, Width float64
	Title       string
	Class, Text string // only in the rows of the cluster
}

// clusterRow is a broker with its faults, or a partition with its leaders.
type clusterRow struct {
	Kind, Name, Note string
	Bars             []bar
}

// brokerColors is the number of colors that page.html has for leaders.
const brokerColors = 6

// WritePage writes the report as an HTML page that loads nothing else.
func (r *Report) WritePage(w io.Writer) error {
	page, err := template.New("page").Parse(pageText)
	if err != nil {
		return err
	}
	return page.Execute(w, struct {
		*Report
		Cluster []clusterRow
		Rows    []timelineRow
		Ticks   []bar
	}{r, r.clusterRows(), r.timeline(), r.ticks()})
}

func (r *Report) newBar(from, to time.Time, title string) bar {
	percent := func(d time.Duration) float64 { return float64(10000*d.Milliseconds()/r.span()) / 100 }
	return bar{Left: percent(from.Sub(r.Began)), Width: percent(to.Sub(from)), Title: title}
}

// span returns the width of the timeline in milliseconds.
func (r *Report) span() int64 { return max(1, r.Ended.Sub(r.Began).Milliseconds()) }

func (r *Report) clusterRows() (rows []clusterRow) {
	for _, b := range r.Brokers {
		row := clusterRow{Kind: fmt.Sprint("broker ", b.ID), Name: b.Address, Note: b.Rack}
		for _, e := range r.Events {
			if e.Kind != LeaderChange && e.Broker == b.ID {
				fault := r.newBar(e.From, e.To, fmt.Sprintf("%s: %s", r.Clock(e.From), e))
				fault.Class = strings.ReplaceAll(string(e.Kind), " ", "-")
				row.Bars = append(row.Bars, fault)
			}
		}
		rows = append(rows, row)
	}
	for _, op := range r.Operations {
		if first, seen := r.FirstLeaders[op.Target]; seen && op.Kind != Write {
			rows = append(rows, r.leaderRow(op.Target, first))
		}
	}
	return rows
}

func (r *Report) leaderRow(target string, first int32) clusterRow {
	row := clusterRow{Kind: "leader", Name: r.Label(target)}
	current := Event{Kind: LeaderChange, Broker: first, From: r.Began}
	draw := func(until time.Time) {
		term := r.newBar(current.From, until, fmt.Sprintf("%s: %s", r.Clock(current.From), current))
		term.Class = "leaderless"
		if current.Broker >= 0 {
			term.Class, term.Text = fmt.Sprint("leader color-", current.Broker%brokerColors), fmt.Sprint(current.Broker)
		}
		row.Bars = append(row.Bars, term)
	}
	for _, e := range r.Events {
		if e.Target == target {
			draw(e.From)
			current = e
		}
	}
	row.Note = fmt.Sprintf("%d change(s)", len(row.Bars))
	if len(r.Events) == maxEvents { // The later leaders are not known.
		draw(r.Events[maxEvents-1].From)
	} else {
		draw(r.Ended)
	}
	return row
}

func (r *Report) timeline() (rows []timelineRow) {
	marked := map[string]bool{} // A partition has two rows, and its anomalies belong in the first.
	for _, op := range r.Operations {
		row := timelineRow{Operation: op}
		for _, o := range r.Outages {
			if o.Kind == op.Kind && o.Target == op.Target {
				title := fmt.Sprintf("%s for %s: %s", r.Clock(o.From), o.Length, r.Causes[o.Cause].Description)
				row.Outages = append(row.Outages, r.newBar(o.From, o.To, title))
			}
		}
		for _, a := range r.Anomalies {
			if a.Target == op.Target && !marked[op.Target] {
				row.Anomalies = append(row.Anomalies, r.newBar(a.From, a.To, string(a.Property)+": "+a.Detail))
			}
		}
		marked[op.Target] = true
		rows = append(rows, row)
	}
	return rows
}

// ticks returns up to seven round times for the axis.
func (r *Report) ticks() (ticks []bar) {
	var step time.Duration
	for _, seconds := range []int64{1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 21600, 86400} {
		step = time.Duration(seconds) * time.Second
		if r.span() <= 7*step.Milliseconds() {
			break
		}
	}
	for at := r.Began.Truncate(step).Add(step); at.Before(r.Ended); at = at.Add(step) {
		ticks = append(ticks, r.newBar(at, at, at.Format(time.TimeOnly)))
	}
	return ticks
}
