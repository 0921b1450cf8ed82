package scrape

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// When a fetch hits a corrupt segment, the failure is counted, the partition is shown as offline, and the loss is
// logged once.
func TestDamage_IsCountedAndLogged(t *testing.T) {
	r := newHarness(t)
	r.Start(t)
	fill(t, r.Address, 1)
	r.Stop(t)
	corruptSegment(t, r.Data)
	r.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(r.Address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for range 3 {
		if code := read(ctx, t, cl); code != 56 {
			t.Errorf("fetch from the corrupt log: got error %d, want 56", code)
		}
	}
	// A worker may publish its counters in the middle of a scrape, so either metric can change first.
	n := r.scrapeUntil(t, "a partition is offline after three failed reads", func(n samples) bool {
		return n[`highwater_partitions_offline{found="read"}`] == 1 &&
			n.sum("highwater_read_verification_failures_total") >= 3
	})
	if n[`highwater_partitions_offline{found="recovery"}`] != 0 ||
		n[`highwater_request_errors_total{api="Fetch",error="KAFKA_STORAGE_ERROR"}`] != 3 || n["highwater_ready"] != 1 {
		t.Errorf("unexpected metrics: %v", n)
	}
	const line = `level=ERROR msg="damage found: the partition is offline for appends" topic=fill topic_id=`
	if r.AwaitOutput(3*timeout, line) == "" {
		t.Error("damage was not logged")
	}
	time.Sleep(2500 * time.Millisecond) // two more reporting intervals
	if count := strings.Count(string(r.OutputTail()), line); count != 1 {
		t.Errorf("damage was logged %d times, want 1", count)
	}
}

// corruptSegment flips a bit in the middle of the only segment.
func corruptSegment(t *testing.T, data string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(data, "shard-*", "topics", "*", "*.log"))
	if err != nil || len(segments) != 1 {
		t.Fatalf("segments %q, %v", segments, err)
	}
	p, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	p[len(p)/2] ^= 1
	if err := os.WriteFile(segments[0], p, 0o600); err != nil {
		t.Fatal(err)
	}
}

// read fetches the whole log and returns the error code.
func read(ctx context.Context, t *testing.T, cl *kgo.Client) int16 {
	t.Helper()
	m := kmsg.NewPtrMetadataRequest()
	name := "fill"
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	m.Topics = []kmsg.MetadataRequestTopic{topic}
	known, err := m.RequestWith(ctx, cl)
	if err != nil {
		t.Fatal(err)
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = 0, 8<<20
	f := kmsg.NewFetchRequestTopic()
	f.Topic, f.TopicID, f.Partitions = name, known.Topics[0].TopicID, []kmsg.FetchRequestTopicPartition{p}
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = 100, 1, 8<<20, -1
	req.Topics = []kmsg.FetchRequestTopic{f}
	got, err := cl.Broker(1).Request(ctx, req)
	if err != nil {
		t.Fatal(err)
	}
	return got.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
}
