package scrape

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// Under load and continuous scraping, the metrics match the client's counts of records, requests, connections and
// bytes.
func TestMetrics_MatchClientCounts(t *testing.T) {
	r := newHarness(t, "--config", process.ConfigFile(t, "health.check.interval.ms=0")) // Its requests count too.
	r.Start(t)
	settled := func(n samples) bool { return n["highwater_connections"] == 0 }
	before := r.scrapeUntil(t, "startup connections are closed", settled)
	if code, text := r.get(t, "/readyz"); code != 200 || text != "ready\n" {
		t.Errorf("/readyz: %d %q", code, text)
	}
	stop, scraped := make(chan struct{}), make(chan int)
	go func() {
		n := 0
		defer func() { scraped <- n }()
		for {
			select {
			case <-stop:
				return
			default:
				if code, _ := r.get(t, "/metrics"); code == 200 {
					n++
				}
			}
		}
	}()
	const records = 20_000
	b := &clientStats{}
	load(t, r.Address, b, records)
	close(stop)
	if n := <-scraped; n == 0 {
		t.Error("no scrape succeeded under load")
	}
	after := r.scrapeUntil(t, "clients are disconnected and all shards have published stats", func(n samples) bool {
		return settled(n) &&
			n.sum("highwater_appended_records_total")-before.sum("highwater_appended_records_total") >= records
	})
	for _, c := range []struct {
		series string
		want   int64
	}{
		{"highwater_appended_records_total", records},
		{"highwater_received_bytes_total", b.written.Load()},
		{"highwater_sent_bytes_total", b.read.Load()},
		{"highwater_connections_opened_total", b.connections.Load()},
		{"highwater_connections_closed_total", b.connections.Load()},
		{"highwater_connections_rejected_total", 0},
	} {
		if got := int64(after.sum(c.series) - before.sum(c.series)); got != c.want {
			t.Errorf("%s: got %d, clients counted %d", c.series, got, c.want)
		}
	}
	const produced = `highwater_requests_total{api="Produce"}`
	if got := int64(after[produced] - before[produced]); got != b.produces.Load() {
		t.Errorf("%s: got %d, clients counted %d", produced, got, b.produces.Load())
	}
	if count := after[`highwater_request_duration_seconds_count{api="Produce"}`]; count != after[produced] {
		t.Errorf("histogram count is %g, want %g", count, after[produced])
	}
	if appended, fetched := after.sum("highwater_appended_bytes_total"),
		after.sum("highwater_fetched_bytes_total"); fetched < appended || appended == 0 {
		t.Errorf("%g bytes appended, %g fetched", appended, fetched)
	}
	for _, none := range []string{"highwater_requests_in_flight", "highwater_request_memory_bytes",
		"highwater_connection_memory_bytes",
		"highwater_partitions_offline", "highwater_read_verification_failures_total", "highwater_produce_waiting"} {
		if v := after.sum(none); v != 0 {
			t.Errorf("%s is %g on an idle broker, want 0", none, v)
		}
	}
	if after.sum("highwater_partitions") != 4 ||
		after[`highwater_flush_duration_seconds_count{target="journal"}`] == 0 ||
		after["highwater_disk_free_bytes"] <= 0 ||
		after["highwater_disk_size_bytes"] < after["highwater_disk_free_bytes"] {
		t.Errorf("%g partitions, %g flushes, %g of %g bytes free", after.sum("highwater_partitions"),
			after[`highwater_flush_duration_seconds_count{target="journal"}`], after["highwater_disk_free_bytes"],
			after["highwater_disk_size_bytes"])
	}
}

// load produces records to four partitions and consumes them, counting the traffic in b.
func load(t *testing.T, address string, b *clientStats, records int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.WithHooks(b), kgo.Dialer(b.dial),
		kgo.DefaultProduceTopic("load"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	create(ctx, t, cl, "load", 4)
	cl.AddConsumeTopics("load")
	failed := make(chan error, records)
	for i := range records {
		cl.Produce(ctx, kgo.StringRecord(fmt.Sprintf("value %d", i)), func(_ *kgo.Record, err error) { failed <- err })
	}
	for range records {
		if err := <-failed; err != nil {
			t.Fatalf("produce: %v", err)
		}
	}
	for seen := 0; seen < records; {
		fetches := cl.PollFetches(ctx)
		if err := ctx.Err(); err != nil {
			t.Fatalf("%d of %d records: %v", seen, records, err)
		}
		seen += fetches.NumRecords()
	}
}
