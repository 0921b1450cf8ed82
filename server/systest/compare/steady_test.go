package compare

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// typicalLoad has the small batches that keyed records make.
const typicalLoad = "produce --batch-size 16KiB --partitions 100 --connections 8 --in-flight 5"

// TestSteadyState measures throughput once size retention deletes as much as is produced: 3.2 GiB per broker.
func TestSteadyState(t *testing.T) { measureSteadyState(t) }

// TestSteadyCopied is TestSteadyState without retained journal chunks.
func TestSteadyCopied(t *testing.T) { measureSteadyState(t, "journal.retain.ms=0") }

func measureSteadyState(t *testing.T, properties ...string) {
	properties = append(properties,
		"log.retention.bytes=33554432", "log.segment.bytes=8388608", "log.retention.check.interval.ms=500")
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			both(t, setup{nodes: nodes, properties: properties, kafka: []string{"log.segment.delete.delay.ms=0"}},
				func(t *testing.T, c *target.Cluster) []figure {
					warmup := time.Duration(nodes) * 20 * time.Second
					report := runBenchAfter(t, c, typicalLoad, warmup, 20*time.Second)
					return []figure{{"produce, MB/s", report.Rate / 1e6}, {"p99, ms", report.Latency.P99 / 1e3}}
				})
		})
	}
}

// TestMixedRetention measures Highwater's disk use while a topic that is kept for ever shares journal chunks with one
// whose older records are deleted every second.
func TestMixedRetention(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	target.Must(t, os.WriteFile(file, []byte("log.segment.bytes=8388608\n"), 0o600))
	b := process.New(t, highwater, filepath.Join(dir, "data"), "--shards", "1", "--config", file)
	b.Start(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address))
	target.Must(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	var load sync.WaitGroup
	for topic, rate := range map[string]string{"kept": "20MB", "short": "40MB"} {
		load.Go(func() {
			args := "bench produce --batch-size 16KiB --partitions 20 --limits-for 0 --keep --duration 60s"
			r := process.Run(t, 5*time.Minute, highwater,
				append(strings.Fields(args), "--topic", topic, "--rate", rate, "-b", b.Address, "--data", dir)...)
			if r.Code != 0 {
				t.Errorf("bench: exit code %d\n%s", r.Code, r.Stderr)
			}
		})
	}
	var ends []kadm.Offsets // of the short-lived topic, one per second
	excess := 0.0
	for second := range 60 {
		time.Sleep(time.Second)
		listed, err := admin.ListEndOffsets(t.Context(), "short")
		target.Must(t, err)
		ends = append(ends, listed.Offsets())
		if second >= 10 {
			_, err = admin.DeleteRecords(t.Context(), ends[second-5])
			target.Must(t, err)
		}
		used, live := diskUse(b.Data)
		excess = max(excess, used-1.3*live)
	}
	load.Wait()
	used, live := diskUse(b.Data)
	fmt.Printf("compare: %.0f MB on disk for %.0f MB of segments; at most 1.3 times the segments plus %.0f MB\n",
		used/1e6, live/1e6, excess/1e6)
}

// diskUse returns the bytes allocated in a data directory, and the length of its segments.
func diskUse(data string) (used, live float64) {
	_ = filepath.Walk(data, func(path string, info fs.FileInfo, err error) error { // the function returns no error
		if err != nil {
			return nil //nolint:nilerr // the broker has just removed the file
		}
		if strings.HasSuffix(path, ".log") {
			live += float64(info.Size())
		}
		return nil
	})
	return float64(process.DiskUse(data)), live
}
