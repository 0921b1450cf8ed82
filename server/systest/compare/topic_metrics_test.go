package compare

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestTopicMetrics runs the small load on a broker with topic metrics and on one without, in alternating order.
func TestTopicMetrics(t *testing.T) {
	const pairs = 12
	with := target.Highwater(t, highwater, 1)
	without := target.Highwater(t, highwater, 1, "topic.metrics.max.topics=0")
	type report struct {
		Rate float64 `json:"bytes_per_s"`
		CPU  float64 `json:"server_cpu_s_per_gb"`
	}
	var rates, costs []float64
	for pair := range pairs {
		order, results := []*target.Cluster{with, without}, map[*target.Cluster]*report{with: {}, without: {}}
		if pair%2 == 1 {
			slices.Reverse(order)
		}
		for _, c := range order {
			r := process.Run(t, 5*time.Minute, highwater, append(strings.Fields("bench "+smallArgs),
				"-b", c.Bootstrap(), "--warmup", "1s", "--duration", "2s", "--limits-for", "0", "--output", "json",
				"--server-pid", strconv.Itoa(c.Nodes[0].PID()))...)
			if err := json.Unmarshal([]byte(r.Stdout), results[c]); err != nil || r.Code != 0 {
				t.Fatalf("bench produce: exit code %d, %v\n%s", r.Code, err, r.Stderr)
			}
		}
		t.Logf("with %+v, without %+v", *results[with], *results[without])
		rates = append(rates, results[with].Rate/results[without].Rate)
		costs = append(costs, results[with].CPU/results[without].CPU)
	}
	for name, ratios := range map[string][]float64{"throughput": rates, "broker CPU per byte": costs} {
		slices.Sort(ratios)
		t.Logf("%s with topic metrics: median %.3f of that without, from %.3f to %.3f", name,
			(ratios[pairs/2-1]+ratios[pairs/2])/2, ratios[0], ratios[pairs-1])
	}
}
