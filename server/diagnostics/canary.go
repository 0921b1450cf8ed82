package diagnostics

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/mirror"
)

// CanaryTopic is the default topic of a canary, and the prefix of all others.
const CanaryTopic = mirror.CanaryTopicPrefix

// CanaryReport is what a canary has observed recently.
type CanaryReport struct {
	Topic string `json:"topic"`
	// Temporary is set by a canary that runs for a limited time, so that its silence is expected.
	Temporary bool `json:"temporary,omitempty"`
	// Problem says why the canary cannot maintain its topic, once that has lasted for its alarm period.
	Problem string         `json:"problem,omitempty"`
	Brokers []CanaryBroker `json:"brokers"` // those that are registered
	// Violations are those of the last hour, with at most one entry for each kind.
	Violations []CanaryViolation `json:"violations"`
}

// CanaryBroker summarizes the probes of the last five minutes that went through one broker.
type CanaryBroker struct {
	Node   int32 `json:"node"`
	Probes int   `json:"probes"`
	Failed int   `json:"failed"`
	// The latencies are from the start of a write until the record has been read, for successful probes.
	MedianMs float64 `json:"p50_ms"`
	P99Ms    float64 `json:"p99_ms"`
	// Unprobed is set once the broker has led no partition of the topic for the alarm period.
	Unprobed bool `json:"unprobed"`
	// Problem is set once probes or new connections have failed for the alarm period.
	Problem string `json:"problem,omitempty"`
}

// CanaryViolation reports records that the cluster has mishandled.
type CanaryViolation struct {
	Kind    string    `json:"kind"`    // lost, duplicated, reordered or corrupted
	Records int       `json:"records"` // since the canary started
	Detail  string    `json:"detail"`  // about the latest
	At      time.Time `json:"at"`      // of the latest, by the canary's clock
}

// ReportResult is the result of event.ReportCanary.
type ReportResult struct {
	// Cordoned lists the brokers that accept no new replicas. DescribeLogDirs tells that too, but needs a permission on
	// the cluster, which a canary does not have.
	Cordoned []int32 `json:"cordoned"`
}

// ReceivedReport is the latest report that a broker has from one canary.
type ReceivedReport struct {
	CanaryReport
	AgeMs int64 `json:"age_ms"`
}

// Limits of a canaryTable.
const (
	maxCanaries    = 16
	maxReportItems = 2000
	reportLifetime = time.Hour
)

// canaryTable holds the latest report for each topic. It forgets a report when its topic is deleted.
type canaryTable struct {
	mu      sync.Mutex
	reports map[string]storedReport
}

type storedReport struct {
	report   *CanaryReport
	received time.Time
}

func (t *canaryTable) put(now time.Time, r *CanaryReport, hasTopic func(string) bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now, hasTopic)
	if _, known := t.reports[r.Topic]; !known && len(t.reports) >= maxCanaries {
		return fmt.Errorf("%d other canaries report to this broker: stop one and delete its topic", maxCanaries)
	}
	if t.reports == nil {
		t.reports = map[string]storedReport{}
	}
	t.reports[r.Topic] = storedReport{r, now}
	return nil
}

func (t *canaryTable) list(now time.Time, hasTopic func(string) bool) []ReceivedReport {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now, hasTopic)
	list := []ReceivedReport{}
	for _, s := range t.reports {
		list = append(list, ReceivedReport{*s.report, now.Sub(s.received).Milliseconds()})
	}
	slices.SortFunc(list, func(a, b ReceivedReport) int { return cmp.Compare(a.Topic, b.Topic) })
	return list
}

// CanarySilentAfter is the age from which a report means that its canary has stopped or is cut off.
const CanarySilentAfter = 30 * time.Second

// expire keeps the report of a running canary even without its topic, because it says why the topic is missing.
func (t *canaryTable) expire(now time.Time, hasTopic func(string) bool) {
	maps.DeleteFunc(t.reports, func(topic string, s storedReport) bool {
		age := now.Sub(s.received)
		return age > reportLifetime || age > CanarySilentAfter && !hasTopic(topic)
	})
}
