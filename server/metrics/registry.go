package metrics

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
)

// Build identifies the running binary.
type Build struct{ Version, Revision, Go string }

// NewRegistry returns a registry with the standard go_ and process_ metrics and the build information. Add a broker
// with Register(NewCollector(broker)).
func NewRegistry(b Build) *prometheus.Registry {
	r := prometheus.NewRegistry()
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "highwater_build_info", Help: "Always 1; the labels identify the running binary.",
		ConstLabels: prometheus.Labels{"version": b.Version, "revision": b.Revision, "go": b.Go},
	})
	info.Set(1)
	// The default metrics of the heap include garbage, which is up to four times the live objects.
	liveHeap := collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile(`^/gc/heap/live:bytes$`)}
	r.MustRegister(info, collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(liveHeap)),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Scrape limits. Excess scrapes fail instead of taking CPU time from the broker.
const (
	maxConcurrentScrapes = 2
	scrapeTimeout        = 10 * time.Second
)

// Handler serves the metrics in g.
func Handler(g prometheus.Gatherer) http.Handler {
	return promhttp.HandlerFor(g, promhttp.HandlerOpts{
		MaxRequestsInFlight: maxConcurrentScrapes, Timeout: scrapeTimeout,
	})
}

// BrokerHandler serves a broker's metrics. Without names, it omits the series that name a topic, group, user or mirror.
// The metric highwater_metrics_restricted says whether it does.
func BrokerHandler(r *prometheus.Registry, names bool) http.Handler {
	restricted := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "highwater_metrics_restricted", Help: "1 if this scrape lacks the credentials for the series with names.",
	})
	own := prometheus.NewRegistry()
	own.MustRegister(restricted)
	if !names {
		restricted.Set(1)
	}
	gather := func() ([]*dto.MetricFamily, error) {
		families, err := r.Gather()
		if !names {
			families = slices.DeleteFunc(families, func(f *dto.MetricFamily) bool {
				f.Metric = slices.DeleteFunc(f.Metric, func(m *dto.Metric) bool {
					return slices.ContainsFunc(m.GetLabel(), isName)
				})
				return len(f.Metric) == 0
			})
		}
		note, noteErr := own.Gather()
		return append(families, note...), errors.Join(err, noteErr)
	}
	return Handler(prometheus.GathererFunc(gather))
}

// isName reports whether the value of a label comes from a user of the cluster.
func isName(label *dto.LabelPair) bool {
	switch label.GetName() {
	case "topic", "group", "principal", "mirror":
		return true
	case "used_by":
		return strings.HasPrefix(label.GetValue(), "mirror ")
	}
	return false
}
