package verify

import (
	"fmt"
	"strings"
	"time"

	"github.com/highwater-log/highwater/linearizability/property"
)

// Verdict is the result of a run.
type Verdict string

// Verdicts. The first one that applies is that of the run.
const (
	Anomalous Verdict = "anomaly" // the cluster has violated a property
	Stalled   Verdict = "stalled" // an operation has waited longer than Config.MaxStall
	Unknown   Verdict = "unknown" // a check has not finished, or an operation has never succeeded
	Pass      Verdict = "pass"
)

// Kind is a kind of operation.
type Kind string

// Kinds of operation. Their targets are partitions, except where noted.
const (
	Write         Kind = "write"
	Read          Kind = "read"           // a consumer's wait for its next record
	Transact      Kind = "transaction"    // the target is a transactional ID
	ReadCommitted Kind = "committed read" // a read_committed consumer's wait for its next record
	Commit        Kind = "offset commit"  // with the read that follows it; the target is a group
)

// kinds is the order of a report.
var kinds = []Kind{Write, Read, Transact, ReadCommitted, Commit}

// Millis is a duration in milliseconds.
type Millis int64

func millis(d time.Duration) Millis { return Millis(d.Milliseconds()) }

// Duration converts m.
func (m Millis) Duration() time.Duration { return time.Duration(m) * time.Millisecond }

// String renders m as 250 ms or 1.5 s.
func (m Millis) String() string {
	if m < 1000 {
		return fmt.Sprintf("%d ms", int64(m))
	}
	return fmt.Sprintf("%.1f s", m.Duration().Seconds())
}

// Report is what a run has found. Its size does not depend on the length of the run.
type Report struct {
	Name    string    `json:"name"`
	Verdict Verdict   `json:"verdict"`
	Began   time.Time `json:"began"`
	Ended   time.Time `json:"ended"`
	Dir     string    `json:"directory"`
	Topics  []Topic   `json:"topics"`
	Totals  Totals    `json:"totals"`

	LongestWriteWait Millis `json:"longest_write_wait_ms"`
	LongestWait      Millis `json:"longest_wait_ms"` // of any kind of operation
	MaxStall         Millis `json:"max_stall_ms"`    // 0 for no limit
	MinOutage        Millis `json:"min_outage_ms"`

	Anomalies    []Anomaly   `json:"anomalies"`     // the first ones
	Unknown      []string    `json:"unknown"`       // what could not be checked
	ClientErrors []string    `json:"client_errors"` // errors that an application would have had to handle
	Omissions    []string    `json:"omissions"`     // what was left out without an effect on the verdict
	Operations   []Operation `json:"operations"`
	Outages      []Outage    `json:"outages"` // the longest ones, by their start

	Comparisons  []Comparison     `json:"comparisons"`
	Brokers      []Broker         `json:"brokers"`
	FirstLeaders map[string]int32 `json:"first_leaders"` // by partition
	Events       []Event          `json:"events"`        // the first ones, by their start
	Causes       []Cause          `json:"causes"`        // the faults by their start, and then the rest
}

// Topic is a topic of a run.
type Topic struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	Replicas   int    `json:"replicas"`
	MinISR     string `json:"min_insync_replicas,omitempty"`
}

// Totals are the counts of a run. Those of records and transactions cover the checked rounds.
type Totals struct {
	Rounds       int   `json:"rounds"`
	Records      int64 `json:"records"` // acknowledged, or in a committed transaction
	Transactions int64 `json:"transactions"`
	Commits      int64 `json:"offset_commits"`
	Rechecked    int64 `json:"records_read_again"`
	Searches     int64 `json:"linearizability_searches"`
	Lost         int64 `json:"lost"` // a lower bound
	Duplicated   int64 `json:"duplicated"`
	Anomalies    int   `json:"anomalies"`
	Outages      int   `json:"outages"`

	BrokerFaults  int `json:"broker_faults"` // events of the kinds Unreachable and Unresponsive
	OutOfSync     int `json:"out_of_sync"`
	LeaderChanges int `json:"leader_changes"`
}

// Anomaly is a violation of a property. From and To enclose the round that shows it, or are the time of its discovery.
type Anomaly struct {
	Property property.Name `json:"property"`
	Target   string        `json:"target"` // a partition or a group
	From     time.Time     `json:"from"`
	To       time.Time     `json:"to"`
	Detail   string        `json:"detail"`
	Round    int           `json:"round,omitempty"`   // the round with the affected operations, if there is one
	History  string        `json:"history,omitempty"` // the name of its file
}

// Operation sums up one kind of operation on one target.
type Operation struct {
	Kind        Kind      `json:"kind"`
	Target      string    `json:"target"`
	Succeeded   int64     `json:"succeeded"`
	LastSuccess time.Time `json:"last_success,omitzero"`
	LongestWait Millis    `json:"longest_wait_ms"`
	Outages     int       `json:"outages"`
	Unavailable Millis    `json:"unavailable_ms"` // the sum of the outages
}

// Outage is a time of at least Config.MinOutage in which operations of one kind on one target waited and none
// succeeded.
type Outage struct {
	Kind       Kind      `json:"kind"`
	Target     string    `json:"target"`
	From       time.Time `json:"from"`
	To         time.Time `json:"to"`
	Length     Millis    `json:"length_ms"`
	Errors     []string  `json:"errors,omitempty"`     // that the clients saw meanwhile
	Unfinished bool      `json:"unfinished,omitempty"` // the run ended first
	Cause      int       `json:"cause"`                // an index of Report.Causes
}

func (r *Report) decide() {
	switch {
	case r.Totals.Anomalies > 0:
		r.Verdict = Anomalous
	case r.MaxStall > 0 && r.LongestWait > r.MaxStall:
		r.Verdict = Stalled
	case len(r.Unknown) > 0:
		r.Verdict = Unknown
	default:
		r.Verdict = Pass
	}
}

// Summary explains the verdict in one or two sentences.
func (r *Report) Summary() string {
	switch r.Verdict {
	case Anomalous:
		return fmt.Sprintf("The cluster broke a guarantee: %d violation(s), at least %d record(s) lost, %d duplicated.",
			r.Totals.Anomalies, r.Totals.Lost, r.Totals.Duplicated)
	case Stalled:
		return fmt.Sprintf("An operation waited for %s, but the limit is %s.", r.LongestWait, r.MaxStall)
	case Unknown:
		return "No anomaly was found, but not everything could be checked."
	}
	return "Nothing was lost, duplicated, reordered or read too early. " + r.Faults()
}

// Label returns a short name for a target, without the name of the run.
func (r *Report) Label(target string) string {
	label := strings.TrimPrefix(target, r.Name+"-")
	if rest, ok := strings.CutPrefix(label, "txn-"); ok && !strings.Contains(rest, "-") {
		label = "txn-partition-" + rest
	} else if !strings.Contains(label, "-") {
		label = "partition-" + label
	}
	return strings.ReplaceAll(label, "-", " ")
}

// Clock returns t as a time of day.
func (r *Report) Clock(t time.Time) string { return t.Format("15:04:05.0") }

// Length returns the length of the run.
func (r *Report) Length() time.Duration { return r.Ended.Sub(r.Began).Round(time.Second) }

// String describes the topic's shape.
func (t Topic) String() string {
	text := fmt.Sprintf("%d partitions, %d replica(s)", t.Partitions, t.Replicas)
	if t.MinISR != "" {
		text += ", min.insync.replicas=" + t.MinISR
	}
	return text
}

// ErrorText returns the errors of the outage as one text.
func (o Outage) ErrorText() string {
	text := strings.Join(o.Errors, ", ")
	if o.Unfinished {
		return strings.TrimSpace("(until the end) " + text)
	}
	return text
}
