package verify

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Broker is a broker that the cluster has listed during a run.
type Broker struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	Rack    string `json:"rack,omitempty"`
}

// EventKind is a kind of Event.
type EventKind string

// Kinds of event.
const (
	Unreachable  EventKind = "unreachable"  // the broker refused or closed connections
	Unresponsive EventKind = "unresponsive" // the broker did not respond within 3 s
	OutOfSync    EventKind = "out of sync"  // the broker had a replica outside the ISR
	LeaderChange EventKind = "leader change"
)

// Event is a change in the cluster. A run polls twice a second, so it sees events late and can miss short ones.
type Event struct {
	Kind       EventKind `json:"kind"`
	Broker     int32     `json:"broker"`           // for a leader change the new leader, or -1 for none
	Target     string    `json:"target,omitempty"` // the partition of a leader change
	From       time.Time `json:"from"`
	To         time.Time `json:"to"`
	Unfinished bool      `json:"unfinished,omitempty"` // the run ended first
}

// String describes the event without its time and its target.
func (e Event) String() string {
	switch {
	case e.Kind == LeaderChange && e.Broker < 0:
		return "no leader"
	case e.Kind == LeaderChange:
		return fmt.Sprintf("broker %d leads", e.Broker)
	case e.Unfinished:
		return fmt.Sprintf("broker %d %s until the end", e.Broker, e.Kind)
	}
	return fmt.Sprintf("broker %d %s for %s", e.Broker, e.Kind, millis(e.To.Sub(e.From)))
}

// Cause is a fault with the leader changes and outages that coincide with it, or a group of outages without a fault.
type Cause struct {
	Description   string    `json:"description"`
	From          time.Time `json:"from"`
	To            time.Time `json:"to"`
	LeaderChanges int       `json:"leader_changes"`
	Outages       int       `json:"outages"` // of those that the report lists
	Longest       Millis    `json:"longest_outage_ms"`
	Errors        []string  `json:"errors,omitempty"`
}

func (c *Cause) extend(to time.Time) {
	if to.After(c.To) {
		c.To = to
	}
}

// causeSlack is how far apart an event and its effect may seem to be.
const causeSlack = 2 * watchInterval

// findCause returns the index of the cause that overlaps an interval and begins closest to it, or -1.
func findCause(causes []Cause, from, to time.Time) int {
	best := -1
	for i, c := range causes {
		overlaps := c.From.Before(to.Add(causeSlack)) && from.Before(c.To.Add(causeSlack))
		if overlaps && (best < 0 || c.From.Sub(from).Abs() < causes[best].From.Sub(from).Abs()) {
			best = i
		}
	}
	return best
}

// findFaults groups the events. A broker that is down explains the replicas that fall behind and the leader changes.
// Brokers that fail together are one cause.
func findFaults(events []Event) []Cause {
	causes := []Cause{}
	for _, kinds := range [][]EventKind{{Unreachable, Unresponsive}, {OutOfSync}, {LeaderChange}} {
		for _, e := range events {
			if !slices.Contains(kinds, e.Kind) {
				continue
			}
			i := findCause(causes, e.From, e.From)
			switch {
			case e.Kind == LeaderChange && i < 0:
				causes = append(causes, Cause{Description: "leaders changed", From: e.From, To: e.To, LeaderChanges: 1})
			case e.Kind == LeaderChange:
				causes[i].LeaderChanges++
			case e.Kind != OutOfSync && i >= 0 && e.From.Sub(causes[i].From) < causeSlack:
				causes[i].Description += ", " + e.String()
				causes[i].extend(e.To)
			case e.Kind != OutOfSync || i < 0:
				causes = append(causes, Cause{Description: e.String(), From: e.From, To: e.To})
			default: // The fault lasts until the broker has caught up.
				causes[i].extend(e.To)
			}
		}
	}
	slices.SortStableFunc(causes, func(a, b Cause) int { return a.From.Compare(b.From) })
	return causes
}

// groupOutages sets the causes of the report, and the cause of each outage.
func (r *Report) groupOutages() {
	r.Causes = findFaults(r.Events)
	faults := len(r.Causes)
	for i := range r.Outages {
		o := &r.Outages[i]
		o.Cause = findCause(r.Causes[:faults], o.From, o.To)
		if o.Cause < 0 {
			o.Cause = r.addUnexplained(o)
		}
		c := &r.Causes[o.Cause]
		c.Outages++
		c.Longest = max(c.Longest, o.Length)
		for _, text := range o.Errors {
			if len(c.Errors) < maxErrors && !slices.Contains(c.Errors, text) {
				c.Errors = append(c.Errors, text)
			}
		}
	}
}

// addUnexplained returns the index of the cause for an outage that coincides with no event.
func (r *Report) addUnexplained(o *Outage) int {
	description := "slow responses, no fault seen"
	switch {
	case len(r.Events) == maxEvents && o.To.After(r.Events[maxEvents-1].From):
		description = "after the last event that the report holds"
	case len(o.Errors) > 0:
		description = "errors, no fault seen"
	}
	i := slices.IndexFunc(r.Causes, func(c Cause) bool { return c.Description == description })
	if i < 0 {
		i = len(r.Causes)
		r.Causes = append(r.Causes, Cause{Description: description, From: o.From})
	}
	r.Causes[i].extend(o.To)
	return i
}

// SawFault reports whether a broker was down or out of sync, or a leader has changed.
func (r *Report) SawFault() bool {
	return r.Totals.BrokerFaults+r.Totals.OutOfSync+r.Totals.LeaderChanges > 0
}

// Faults says in one sentence which faults the run has seen.
func (r *Report) Faults() string {
	if !r.SawFault() {
		return "No fault was seen, so this run does not show how the cluster handles one."
	}
	return fmt.Sprintf("Brokers were down or unresponsive %d time(s) and out of sync %d time(s), and leaders "+
		"changed %d time(s).", r.Totals.BrokerFaults, r.Totals.OutOfSync, r.Totals.LeaderChanges)
}

// ErrorText returns the errors of the cause's outages as one text.
func (c Cause) ErrorText() string { return strings.Join(c.Errors, ", ") }
