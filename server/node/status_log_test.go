package node

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/metrics"
)

// Intermittent throttling logs two lines: one when it starts and one after a quiet period. Each damaged range and
// replica problem is logged once.
func TestStatusLogger_LogsEachChangeOnce(t *testing.T) {
	var log bytes.Buffer
	s := &Server{log: slog.New(slog.NewTextHandler(&log, nil)), counters: metrics.New(1)}
	w := statusLogger{server: s, workers: make([]workerStatus, 1)}
	at := time.Unix(1000, 0)
	poll := func(n metrics.Snapshot) string {
		t.Helper()
		log.Reset()
		if !s.counters.Workers[0].Publish(&n) {
			t.Fatal("Publish failed without a concurrent reader")
		}
		at = at.Add(time.Second)
		w.poll(at)
		return log.String()
	}
	held := func(now int, ever uint64) (n metrics.Snapshot) {
		n.Shard.Blocked, n.Shard.TotalBlocked = now, ever
		return n
	}
	if got := poll(held(0, 0)); got != "" {
		t.Errorf("idle: unexpected log: %s", got)
	}
	if got := poll(held(3, 3)); !strings.Contains(got, "level=WARN") || !strings.Contains(got, "produce throttled") ||
		!strings.Contains(got, "waiting=3") {
		t.Errorf("throttling started: got log: %s", got)
	}
	for i := range 10 { // requests are throttled between polls, but never during one
		if got := poll(held(0, uint64(4+i))); got != "" {
			t.Errorf("still throttled: unexpected log: %s", got)
		}
	}
	for range 4 {
		if got := poll(held(0, 13)); got != "" {
			t.Errorf("quiet period: unexpected log: %s", got)
		}
	}
	if got := poll(held(0, 13)); !strings.Contains(got, "no longer throttled") ||
		!strings.Contains(got, "requests=13 ") &&
			!strings.Contains(got, "requests=13\n") || !strings.Contains(got, "took=10s") {
		t.Errorf("throttling ended: got log: %s", got)
	}
	damaged := held(0, 13)
	damaged.Damaged = []replication.DamagedRange{{
		Name: "t", TP: event.TP{Partition: 2}, Damage: store.Damage{From: 5, To: 9, Reason: "corrupt", Kept: true},
	}}
	if got := poll(damaged); strings.Count(got, "damage found") != 1 || !strings.Contains(got, "topic=t") ||
		!strings.Contains(got, "partition=2 from=5 to=9 found_by=recovery reason=corrupt") {
		t.Errorf("new damage: got log: %s", got)
	}
	if got := poll(damaged); got != "" {
		t.Errorf("damage logged twice: %s", got)
	}
	damaged.Damaged = append(damaged.Damaged, replication.DamagedRange{Name: "u"})
	if got := poll(damaged); strings.Count(got, "damage found") != 1 || !strings.Contains(got, "topic=u") {
		t.Errorf("additional damage: got log: %s", got)
	}
	early := held(0, 13)
	early.Damaged = append(damaged.Damaged[:2:2], replication.DamagedRange{TP: event.TP{Partition: 7}})
	for range maxNamePolls {
		if got := poll(early); got != "" {
			t.Errorf("damage logged without waiting for the topic name: %s", got)
		}
	}
	if got := poll(early); strings.Count(got, "damage found") != 1 || !strings.Contains(got, "partition=7") {
		t.Errorf("damage without a topic name: got log: %s", got)
	}
	if got := poll(early); got != "" {
		t.Errorf("damage without a topic name logged twice: %s", got)
	}
	damaged.Shard.Replication.Stopped.Total = 1
	damaged.Shard.Replication.Stopped.Latest = []replication.Diverged{
		{Name: "v", TP: event.TP{Partition: 3}, Reason: "diverged"},
	}
	if got := poll(damaged); !strings.Contains(got, "replica stopped") || !strings.Contains(got, "topic=v") ||
		!strings.Contains(got, "partition=3 reason=diverged") {
		t.Errorf("stopped replica: got log: %s", got)
	}
	if got := poll(damaged); got != "" {
		t.Errorf("stopped replica logged twice: %s", got)
	}
	damaged.Shard.Replication.Mismatches.Total = 1
	damaged.Shard.Replication.Mismatches.Latest = []replication.Mismatch{{Name: "w", Node: 3, From: 5, To: 9}}
	if got := poll(damaged); !strings.Contains(got, "replica mismatch") || !strings.Contains(got, "topic=w") ||
		!strings.Contains(got, "from=5 to=9 follower=3") {
		t.Errorf("replica mismatch: got log: %s", got)
	}
	if got := poll(damaged); got != "" {
		t.Errorf("replica mismatch logged twice: %s", got)
	}
}

// Each kind of warning is logged at most once a second, and the next line counts the suppressed ones.
func TestRateLimitedLog(t *testing.T) {
	var log bytes.Buffer
	c := newRateLimitedLog(slog.New(slog.NewTextHandler(&log, nil)))
	for range 1000 {
		c.warn("a", "too many")
	}
	c.warn("b", "too fast")
	if got := log.String(); strings.Count(got, "too many") != 1 || strings.Count(got, "too fast") != 1 {
		t.Errorf("got %q, want one line of each kind", got)
	}
	c.kinds["a"].at = time.Now().Add(-warnInterval)
	log.Reset()
	c.warn("a", "too many")
	if !strings.Contains(log.String(), "suppressed=999") {
		t.Errorf("got %q, want suppressed=999", log.String())
	}
}
