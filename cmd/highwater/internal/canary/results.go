package canary

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/diagnostics"
)

const (
	// summaryPeriod is the time that a report's counts and latencies cover.
	summaryPeriod = 5 * time.Minute
	// violationLifetime is how long a violation stays in the reports.
	violationLifetime = time.Hour
	maxProblemBytes   = 300
)

// results collects what the canary observes, for its metrics, reports and log. It is safe for concurrent use.
type results struct {
	settings
	log     *slog.Logger
	metrics *instruments

	mu          sync.Mutex
	brokers     map[int32]*brokerResults // of the registered brokers
	partitions  map[int32]*streak        // of the probes
	maintenance streak
	violations  map[string]diagnostics.CanaryViolation // by kind
	totals      totals
}

// totals counts the probes since the start.
type totals struct {
	Probes     int `json:"probes"`
	Failed     int `json:"failed"`
	Violations int `json:"violations"`
}

type brokerResults struct {
	up         bool
	samples    []sample  // of the summary period, oldest first
	idleSince  time.Time // since when it has been up without leading a partition, or zero
	connection streak
}

type sample struct {
	at      time.Time
	latency time.Duration
	failed  int // the probes that it counts as, or 0 for a success
}

// streak is a run of failures. The zero value means that the last attempt succeeded.
type streak struct {
	since  time.Time
	err    error // the latest
	broker int32 // of the latest, for a probe
}

// record notes an attempt that began at the given time, and logs the first failure and the recovery.
func (s *streak) record(err error, begun time.Time, log *slog.Logger) {
	switch {
	case err != nil && s.err == nil:
		s.since = begun
		log.Warn("failing", "error", admin.ErrorText(err))
	case err == nil && s.err != nil:
		log.Info("working again", "after", time.Since(s.since).Round(time.Millisecond))
	}
	s.err = err
}

func (s *streak) duration(now time.Time) time.Duration {
	if s.err == nil {
		return 0
	}
	return now.Sub(s.since)
}

// problem describes a streak that has lasted for alarmAfter, and is otherwise empty.
func (s *streak) problem(now time.Time, alarmAfter time.Duration) string {
	if s.duration(now) < alarmAfter {
		return ""
	}
	return fmt.Sprintf("failing for %s: %.*s", s.duration(now).Round(time.Second), maxProblemBytes,
		admin.ErrorText(s.err))
}

func newResults(s settings, log *slog.Logger) *results {
	return &results{
		settings: s, log: log, metrics: newInstruments(), brokers: map[int32]*brokerResults{},
		partitions: map[int32]*streak{}, violations: map[string]diagnostics.CanaryViolation{},
	}
}

// recordView adds and removes brokers.
func (r *results) recordView(v *view, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for node := range r.brokers {
		if v.broker(node) == nil {
			delete(r.brokers, node)
			r.metrics.removeBroker(node)
		}
	}
	for _, registered := range v.brokers {
		b := r.brokers[registered.Node]
		if b == nil {
			b = &brokerResults{}
			r.brokers[registered.Node] = b
			r.metrics.addBroker(registered.Node)
		}
		b.up = !registered.Fenced
		if !b.up {
			b.connection = streak{} // clients do not connect to a fenced broker
		}
		if !b.up || v.anyPartition(func(p logs.Partition) bool { return p.Leader == registered.Node }) {
			b.idleSince = time.Time{}
		} else if b.idleSince.IsZero() {
			b.idleSince = now
		}
	}
}

func (r *results) recordMaintenance(err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.maintenance.record(err, now, r.log.With("activity", "topic"))
}

func (r *results) recordConnection(node int32, err error, begun time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b := r.brokers[node]; b != nil && b.up {
		b.connection.record(err, begun, r.log.With("activity", "connection", "broker", node))
	}
}

// forgetPartitions ends the streaks of a topic that has been replaced.
func (r *results) forgetPartitions() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.partitions)
}

// recordProbe counts a failed round once for each interval that it took. Otherwise an outage, in which rounds are slow,
// would weigh less than its share of the time.
func (r *results) recordProbe(o *outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := sample{at: o.begun.Add(o.total), latency: o.total}
	if o.err != nil {
		s.failed = max(int(o.total/r.interval), 1)
	}
	r.totals.Probes += max(s.failed, 1)
	r.totals.Failed += s.failed
	if r.partitions[o.partition] == nil {
		r.partitions[o.partition] = &streak{}
	}
	r.partitions[o.partition].broker = o.broker
	r.partitions[o.partition].record(o.err, o.begun, r.log.With("activity", "probe", "broker", o.broker))
	if b := r.brokers[o.broker]; b != nil {
		b.expire(s.at)
		b.samples = append(b.samples, s)
		r.metrics.observe(o, s.failed)
	}
	for _, v := range o.violations {
		detail := fmt.Sprintf("partition %d on broker %d: %s", o.partition, o.broker, v.detail)
		r.log.Error("a record is "+v.kind, "detail", detail)
		r.violations[v.kind] = diagnostics.CanaryViolation{
			Kind: v.kind, Records: r.violations[v.kind].Records + 1, Detail: detail, At: s.at.UTC(),
		}
		r.totals.Violations++
		r.metrics.violations.WithLabelValues(v.kind).Inc()
	}
}

func (b *brokerResults) expire(now time.Time) {
	for len(b.samples) > 0 && now.Sub(b.samples[0].at) > summaryPeriod {
		b.samples = b.samples[1:]
	}
}

// longestStreak returns the longest among a broker's connections and probes. The caller holds mu.
func (r *results) longestStreak(node int32, now time.Time) *streak {
	longest := &r.brokers[node].connection
	for _, s := range r.partitions {
		if s.broker == node && s.duration(now) > longest.duration(now) {
			longest = s
		}
	}
	return longest
}

// report returns the current report.
func (r *results) report(now time.Time) *diagnostics.CanaryReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	report := &diagnostics.CanaryReport{
		Topic: r.topic, Temporary: r.duration > 0, Problem: r.maintenance.problem(now, r.alarmAfter),
		Brokers: []diagnostics.CanaryBroker{}, Violations: []diagnostics.CanaryViolation{},
	}
	for _, node := range slices.Sorted(maps.Keys(r.brokers)) {
		b := r.brokers[node]
		summary := b.summarize(now)
		summary.Node, summary.Problem = node, r.longestStreak(node, now).problem(now, r.alarmAfter)
		summary.Unprobed = !b.idleSince.IsZero() && now.Sub(b.idleSince) >= r.alarmAfter
		report.Brokers = append(report.Brokers, summary)
	}
	for _, kind := range violationKinds {
		if v, found := r.violations[kind]; found && now.Sub(v.At) < violationLifetime {
			report.Violations = append(report.Violations, v)
		}
	}
	return report
}

func (b *brokerResults) summarize(now time.Time) (summary diagnostics.CanaryBroker) {
	b.expire(now)
	var latencies []time.Duration
	for _, s := range b.samples {
		summary.Probes += max(s.failed, 1)
		summary.Failed += s.failed
		if s.failed == 0 {
			latencies = append(latencies, s.latency)
		}
	}
	if len(latencies) > 0 {
		slices.Sort(latencies)
		summary.MedianMs = float64(latencies[len(latencies)/2].Microseconds()) / 1000
		summary.P99Ms = float64(latencies[len(latencies)*99/100].Microseconds()) / 1000
	}
	return summary
}
