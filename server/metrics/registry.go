package metrics

import (
	"net/http"
	"regexp"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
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

// Handler serves the metrics in r.
func Handler(r *prometheus.Registry) http.Handler {
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{
		MaxRequestsInFlight: maxConcurrentScrapes, Timeout: scrapeTimeout,
	})
}
