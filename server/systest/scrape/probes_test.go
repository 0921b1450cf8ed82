package scrape

import (
	"context"
	"encoding/json"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func create(ctx context.Context, t *testing.T, cl *kgo.Client, name string, partitions int32) {
	t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, 1
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = 5000, []kmsg.CreateTopicsRequestTopic{topic}
	got, err := req.RequestWith(ctx, cl)
	if err != nil {
		t.Fatal(err)
	}
	if code := got.Topics[0].ErrorCode; code != 0 {
		t.Fatalf("create %s: %d", name, code)
	}
}

// /readyz responds from the start of the process, and reports recovery, readiness and shutdown.
func TestReadyz_FollowsLifecycle(t *testing.T) {
	r := newHarness(t, "--log-format", "json")
	r.Start(t)
	fill(t, r.Address, 64)
	r.Kill(t)
	r.Launch(t)
	starting := r.pollReadyz(t, 200)
	if first := starting[0]; !strings.HasPrefix(first, "503 not ready\n") ||
		!strings.Contains(first, "broker: opening") &&
			!strings.Contains(first, "recovery in progress") {
		t.Errorf("first /readyz response: got %q, want 503 for startup", first)
	}
	if code, text := r.get(t, "/livez?verbose"); code != 200 ||
		!strings.Contains(text, `{"name":"shard-0","ok":true}`) {
		t.Errorf("/livez: %d %s", code, text)
	}
	fill(t, r.Address, 64)
	if err := syscall.Kill(r.PID(), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	stopping := r.pollReadyz(t, 0)
	joined := strings.Join(stopping, ";")
	if !strings.Contains(joined, "503 not ready\nbroker: broker is shutting down") {
		t.Errorf("/readyz during shutdown: got %q, want 503 for shutdown", stopping)
	}
	if i := strings.Index(joined, "503"); strings.Contains(joined[max(i, 0):], "200") {
		t.Errorf("/readyz became ready again during shutdown: %q", stopping)
	}
	r.EnsureKilled()
	want := map[string]int{"starting": 2, "ready": 2, "stopping": 1, "stopped": 1}
	for line := range strings.Lines(string(r.OutputTail())) {
		var l struct{ Time, Level, Msg string }
		if err := json.Unmarshal([]byte(line), &l); err != nil || l.Time == "" || l.Level == "" {
			t.Errorf("%q: %v", line, err)
		}
		want[l.Msg]--
	}
	for msg, missing := range want {
		if missing > 0 {
			t.Errorf("%d lines %q are missing", missing, msg)
		}
	}
}

// pollReadyz polls /readyz until it returns the status until, where 0 means unreachable. It returns the distinct
// responses seen before that.
func (h *harness) pollReadyz(t *testing.T, until int) (responses []string) {
	t.Helper()
	wantResponse := until != 0
	for begun := time.Now(); time.Since(begun) < 20*time.Second; time.Sleep(time.Millisecond) {
		code, text := h.get(t, "/readyz")
		if code == until && (wantResponse || len(responses) > 0) {
			return append(responses, "")
		}
		if code == 0 {
			continue // not listening yet
		}
		response := strings.Join([]string{map[int]string{200: "200", 503: "503"}[code], text}, " ")
		if n := len(responses); n == 0 || responses[n-1] != response {
			responses = append(responses, response)
		}
	}
	t.Fatalf("/readyz never returned %d; got %q", until, responses)
	return nil
}

// fill produces mib MiB to the topic "fill".
func fill(t *testing.T, address string, mib int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	var records []*kgo.Record
	for range mib * 32 {
		records = append(records, &kgo.Record{Topic: "fill", Value: make([]byte, 32<<10)})
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatalf("produce: %v", err)
	}
}
