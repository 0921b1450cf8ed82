package compare

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestProduceAfterDeletion measures throughput while the broker frees the blocks of a large topic.
func TestProduceAfterDeletion(t *testing.T) {
	const load = "produce --batch-size 16KiB --partitions 1000 --connections 8 --in-flight 32"
	both(t, setup{
		nodes: 1, kafka: []string{"log.segment.delete.delay.ms=0"}, highwater: []string{"topic.trash.retention.ms=0"},
	},
		func(t *testing.T, c *target.Cluster) []figure {
			runBench(t, c, "produce --batch-size 512KiB --topic large", 7*time.Second)
			before := runBench(t, c, load, 3*time.Second).Rate
			if _, err := kadm.NewClient(c.Client(t)).DeleteTopic(t.Context(), "large"); err != nil {
				t.Fatal(err)
			}
			after := runBench(t, c, load, 3*time.Second).Rate
			return []figure{{"produce after a deletion, MB/s", after / 1e6},
				{"share of the rate before", after / before}}
		})
}
