package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/metrics"
)

const (
	trafficTimeout = 2 * time.Second // for one broker, so that a hung broker does not stop the charts
	samplingTime   = time.Second     // after the end of an interval, until every broker should have its sample
	chartedBrokers = 5
)

// brokerTraffic holds samples by broker, and then by their time.
type brokerTraffic map[int32]map[int64]metrics.Traffic

// trafficHistory keeps what the brokers have reported, so that a broker that stops or restarts does not take its past
// out of the charts. Every caller that may describe the cluster would receive the same samples.
type trafficHistory struct {
	mu      sync.Mutex
	samples brokerTraffic
}

// point is a sample as a chart shows it.
type point struct {
	Time int64    `json:"time"` // Unix milliseconds
	In   uint64   `json:"in"`   // bytes per second
	Out  uint64   `json:"out"`
	P50  *float64 `json:"p50"` // seconds
	P99  *float64 `json:"p99"`
}

// get returns the sum of all brokers or, with the query by=broker, the brokers that are busiest or slowest.
func (h *trafficHistory) get(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribe, "see its traffic"); err != nil {
		return nil, err
	}
	end := time.Now().Add(-samplingTime)
	contents, missing, err := askBrokers(r.Context(), r.Kafka(), diagnostics.SubjectTraffic)
	if err != nil {
		return nil, err
	}
	reported := map[int32][]metrics.Traffic{}
	for node, content := range contents {
		reported[node] = metrics.DecodeTraffic(content)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.merge(reported, end)
	if r.URL.Query().Get("by") != "broker" {
		return map[string]any{"samples": points(h.samples.total()), "missing": missing}, nil
	}
	busiest := h.samples.highest(func(t *metrics.Traffic) float64 { return float64(t.In) })
	slowest := h.samples.highest(func(t *metrics.Traffic) float64 { return *cmp.Or(t.ProduceSeconds(0.99), new(0.0)) })
	return map[string]any{"busiest": busiest, "slowest": slowest}, nil
}

// askBrokers sends a query to every registered broker. missing lists those that do not answer it.
func askBrokers(
	ctx context.Context, cl *kgo.Client, subject diagnostics.Subject,
) (reported map[int32][]byte, missing []int32, err error) {
	brokers, err := admin.ListBrokers(ctx, cl.SeedBrokers()[0])
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, trafficTimeout)
	defer cancel()
	contents, errs := make([][]byte, len(brokers)), make([]error, len(brokers))
	q := &diagnostics.Query{Subject: subject}
	var queries sync.WaitGroup
	for i, b := range brokers {
		if !b.Fenced {
			queries.Go(func() { contents[i], errs[i] = admin.Diagnose(ctx, cl.Broker(int(b.Node)), q) })
		}
	}
	queries.Wait()
	reported, missing = map[int32][]byte{}, []int32{}
	for i, b := range brokers {
		if b.Fenced || errs[i] != nil {
			missing = append(missing, b.Node)
		} else {
			reported[b.Node] = contents[i]
		}
	}
	return reported, missing, nil
}

// merge adds the samples up to end, and drops those that are too old for a chart.
func (h *trafficHistory) merge(reported map[int32][]metrics.Traffic, end time.Time) {
	if h.samples == nil {
		h.samples = brokerTraffic{}
	}
	for node, samples := range reported {
		if h.samples[node] == nil {
			h.samples[node] = map[int64]metrics.Traffic{}
		}
		for _, s := range samples {
			if s.Time <= end.UnixMilli() {
				h.samples[node][s.Time] = s
			}
		}
	}
	oldest := end.Add(-metrics.TrafficSamples * metrics.TrafficInterval).UnixMilli()
	for node, samples := range h.samples {
		maps.DeleteFunc(samples, func(at int64, _ metrics.Traffic) bool { return at <= oldest })
		if len(samples) == 0 {
			delete(h.samples, node)
		}
	}
}

// total adds the brokers' samples of each interval.
func (b brokerTraffic) total() map[int64]metrics.Traffic {
	total := map[int64]metrics.Traffic{}
	for _, samples := range b {
		for at, s := range samples {
			sum := total[at]
			sum.Add(&s)
			total[at] = sum
		}
	}
	return total
}

// highest returns the points of the few brokers whose sums over the whole history have the highest values.
func (b brokerTraffic) highest(value func(*metrics.Traffic) float64) map[int32][]point {
	values := map[int32]float64{}
	for node, samples := range b {
		var sum metrics.Traffic
		for _, s := range samples {
			sum.Add(&s)
		}
		values[node] = value(&sum)
	}
	nodes := slices.SortedFunc(maps.Keys(b), func(x, y int32) int {
		return cmp.Or(cmp.Compare(values[y], values[x]), cmp.Compare(x, y))
	})
	charted := map[int32][]point{}
	for _, node := range nodes[:min(len(nodes), chartedBrokers)] {
		charted[node] = points(b[node])
	}
	return charted
}

func points(samples map[int64]metrics.Traffic) []point {
	all := []point{}
	for _, at := range slices.Sorted(maps.Keys(samples)) {
		s := samples[at]
		all = append(all, point{at, s.In, s.Out, s.ProduceSeconds(0.5), s.ProduceSeconds(0.99)})
	}
	return all
}
