package cluster

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The sweep of an exported cluster predicts which topics stall when a broker is lost, and real brokers then do that.
func TestExport_PredictionsHold(t *testing.T) {
	c := target.Highwater(t, highwater, 3, "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=3",
		"ssl.keystore.password=hunter2")
	c.Run(t, 0, "topic create single --partitions 3 --replication-factor 1")
	c.CreateTopic(t, "strict", 3, "min.insync.replicas=3")
	c.CreateTopic(t, "safe", 3)
	clients := map[string]*kgo.Client{}
	write := func(ctx context.Context, topic string) error {
		if topic == "__consumer_offsets" { // These groups have their offsets in three different partitions.
			return forEach([]string{"a", "b", "c"}, func(group string) error {
				return kadm.NewClient(clients[topic]).CommitAllOffsets(ctx, group,
					kadm.OffsetsList{{Topic: "safe", At: 1, LeaderEpoch: -1}}.Offsets())
			})
		}
		return forEach([]int32{0, 1, 2}, func(partition int32) error {
			done := make(chan error, 1) // A record that has been sent can outlast its context.
			clients[topic].Produce(ctx, &kgo.Record{Topic: topic, Partition: partition},
				func(_ *kgo.Record, err error) { done <- err })
			select {
			case err := <-done:
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}
	for _, topic := range []string{"single", "strict", "safe", "__consumer_offsets"} {
		clients[topic] = c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryTimeout(time.Minute), kgo.RequestRetries(1000))
		target.Within(t, time.Minute, func(ctx context.Context) error { return write(ctx, topic) })
	}
	c.Run(t, 0, "cluster reassign single:0=1 __consumer_offsets:0=1 --wait 1m")

	text := c.Run(t, 0, "cluster export", "voters: [1, 2, 3]", "min.insync.replicas: 3", "origin: highwater",
		"dynamic_configs:\n  min.insync.replicas: 2")
	if again := c.Run(t, 0, "cluster export"); again != text || strings.Contains(text, "hunter2") {
		t.Errorf("the file has a secret, or differs from the next one:\n%s\n%s", text, again)
	}
	stalls := predictStalls(t, text)
	want := []string{"__consumer_offsets internal-topic-one-replica", "single one-replica",
		"strict min-insync-equals-replicas"}
	if !slices.Equal(stalls, want) {
		t.Fatalf("the sweep predicts %q, want %q", stalls, want)
	}

	c.Brokers[0].Kill(t)
	var writers sync.WaitGroup
	for topic := range clients {
		writers.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 11*time.Second)
			defer cancel()
			err := target.Retry(ctx, time.Minute, func() error { return write(ctx, topic) })
			if predicted := topic != "safe"; predicted != (err != nil) {
				t.Errorf("%s: a stall is predicted: %t, but the writes have ended with: %v", topic, predicted, err)
			}
		})
	}
	writers.Wait()
	c.Run(t, 15, "cluster export --timeout 3s", "incomplete:", "broker 1")
	c.Brokers[0].Start(t)
	for topic := range clients {
		target.Eventually(t, time.Minute, func() error { return write(target.Deadline(t, 10*time.Second), topic) })
	}
}

func forEach[T any](list []T, do func(T) error) error {
	for _, item := range list {
		if err := do(item); err != nil {
			return err
		}
	}
	return nil
}

// predictStalls returns each topic that stalls without broker 1 in a sweep of a cluster file, followed by the cause.
func predictStalls(t *testing.T, text string) (stalls []string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	target.Must(t, os.WriteFile(file, []byte(text), 0o600))
	r := process.Run(t, 2*time.Minute, highwater, "sim", "sweep", "--cluster", file, "--seeds", "1", "--output", "json")
	var report struct {
		Findings []struct {
			Case   string
			Topics []string
			Causes []struct{ ID string }
		}
	}
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil || r.Code != 10 {
		t.Fatalf("the sweep has exited with %d (%v):\n%s%s", r.Code, err, r.Stdout, r.Stderr)
	}
	for _, f := range report.Findings {
		if f.Case == "broker 1 fails" {
			stalls = append(stalls, strings.Join(f.Topics, ",")+" "+f.Causes[0].ID)
		}
	}
	slices.Sort(stalls)
	return stalls
}
