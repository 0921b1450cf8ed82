package canary

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// instruments holds the metrics that are updated with each probe. docs/operating/canary.md lists all metrics.
type instruments struct {
	probes, violations *prometheus.CounterVec
	write, endToEnd    *prometheus.HistogramVec
}

const metricPrefix = "highwater_canary_"

// The metrics that are computed at each scrape.
var (
	failingSeconds = prometheus.NewDesc(metricPrefix+"failing_seconds",
		"How long probes through the broker, or new connections to it, have failed without a success.",
		[]string{"broker"}, nil)
	unprobedSeconds = prometheus.NewDesc(metricPrefix+"unprobed_seconds",
		"How long the broker has been up without leading a partition of the canary's topic.", []string{"broker"}, nil)
	topicFailingSeconds = prometheus.NewDesc(metricPrefix+"topic_failing_seconds",
		"How long the canary has been unable to read the cluster's metadata or to maintain its topic.", nil, nil)
)

func newInstruments() *instruments {
	histogram := func(name, help string) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: metricPrefix + name, Help: help, Buckets: prometheus.ExponentialBuckets(0.000125, 2, 18),
		}, []string{"broker"})
	}
	m := &instruments{
		probes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: metricPrefix + "probes_total",
			Help: "Probes by leader and result. A failure counts once for each interval that it took.",
		}, []string{"broker", "result"}),
		violations: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: metricPrefix + "violations_total",
			Help: "Records that were lost, duplicated, reordered or corrupted.",
		}, []string{"kind"}),
		write:    histogram("write_seconds", "Seconds until a write is acknowledged, including retries."),
		endToEnd: histogram("end_to_end_seconds", "Seconds from the start of a write until it has been read."),
	}
	for _, kind := range violationKinds { // A query for an increase needs the zero.
		m.violations.WithLabelValues(kind)
	}
	return m
}

func brokerLabel(node int32) string { return strconv.Itoa(int(node)) }

func (m *instruments) addBroker(node int32) {
	m.probes.WithLabelValues(brokerLabel(node), "ok")
	m.probes.WithLabelValues(brokerLabel(node), "failed")
}

func (m *instruments) removeBroker(node int32) {
	labels := prometheus.Labels{"broker": brokerLabel(node)}
	m.probes.DeletePartialMatch(labels)
	m.write.Delete(labels)
	m.endToEnd.Delete(labels)
}

// observe counts a round as the given number of failed probes, or as a success if that is 0.
func (m *instruments) observe(o *outcome, failed int) {
	broker := brokerLabel(o.broker)
	if failed > 0 {
		m.probes.WithLabelValues(broker, "failed").Add(float64(failed))
		return
	}
	m.probes.WithLabelValues(broker, "ok").Inc()
	m.write.WithLabelValues(broker).Observe(o.write.Seconds())
	m.endToEnd.WithLabelValues(broker).Observe(o.total.Seconds())
}

// newRegistry returns a registry with all metrics of r.
func (r *results) newRegistry() *prometheus.Registry {
	registry, m := prometheus.NewRegistry(), r.metrics
	registry.MustRegister(m.probes, m.violations, m.write, m.endToEnd, prometheus.CollectorFunc(r.collectDurations))
	return registry
}

func (r *results) collectDurations(to chan<- prometheus.Metric) {
	r.mu.Lock()
	defer r.mu.Unlock()
	gauge := func(desc *prometheus.Desc, d time.Duration, labels ...string) {
		to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, d.Seconds(), labels...)
	}
	now := time.Now()
	gauge(topicFailingSeconds, r.maintenance.duration(now))
	for node, b := range r.brokers {
		gauge(failingSeconds, r.longestStreak(node, now).duration(now), brokerLabel(node))
		unprobed := time.Duration(0)
		if !b.idleSince.IsZero() {
			unprobed = now.Sub(b.idleSince)
		}
		gauge(unprobedSeconds, unprobed, brokerLabel(node))
	}
}
