package network

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// result is what the clients of one topic saw in one phase.
type result struct {
	rate          float64       // MB/s that were acknowledged or consumed
	p50, p99, max time.Duration // from when a record was due; an hour if no record succeeded
	stall         time.Duration // the longest time for which a partition had no success
	belowMinISR   time.Duration // for how long some partition had fewer than two in-sync replicas
	failed        int           // records, including those that found their producer's buffer full

	isrShrinks, leaderMoves int
}

func (r result) String() string {
	return fmt.Sprintf("%.3f MB/s, p50 %d ms, p99 %d ms, max %d ms, stall %d ms, %d ms below the minimum ISR, "+
		"%d ISR shrinks, %d leader moves, %d failed", r.rate, r.p50.Milliseconds(), r.p99.Milliseconds(),
		r.max.Milliseconds(), r.stall.Milliseconds(), r.belowMinISR.Milliseconds(), r.isrShrinks, r.leaderMoves,
		r.failed)
}

// meter measures the phases of one load.
type meter struct {
	t       testing.TB
	name    string
	results chan result

	mu          sync.Mutex
	current     result
	bytes       int
	latencies   []time.Duration
	lastSuccess []time.Time // by partition
}

func (c *cluster) newMeter(verb, topic string, phases int) *meter {
	client := c.voters.Client(c.t)
	all, err := describe(c.t.Context(), client, topic)
	target.Must(c.t, err)
	m := &meter{
		t: c.t, name: verb + " " + topic, results: make(chan result, phases),
		lastSuccess: slices.Repeat([]time.Time{time.Now()}, len(all)),
	}
	c.background(func() { m.watchReplicas(client, topic) })
	return m
}

// watchReplicas polls the metadata, so it misses the shortest changes.
func (m *meter) watchReplicas(client *kgo.Client, topic string) {
	known := map[int32]kmsg.MetadataResponseTopicPartition{}
	for last := time.Now(); target.Sleep(m.t.Context(), 200*time.Millisecond); {
		all, err := describe(m.t.Context(), client, topic)
		if err != nil {
			continue // The next response stands for this interval too.
		}
		m.mu.Lock()
		below := false
		for _, p := range all {
			old, seen := known[p.Partition]
			m.current.isrShrinks += max(len(old.ISR)-len(p.ISR), 0)
			if seen && old.Leader != p.Leader {
				m.current.leaderMoves++
			}
			below = below || len(p.ISR) < min(2, len(p.Replicas))
			known[p.Partition] = p
		}
		if below {
			m.current.belowMinISR += time.Since(last)
		}
		m.mu.Unlock()
		last = time.Now()
	}
}

func (m *meter) add(r *kgo.Record, due time.Time, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.current.failed++
		return
	}
	m.bytes += len(r.Value)
	m.latencies = append(m.latencies, time.Since(due))
	m.current.stall = max(m.current.stall, time.Since(m.lastSuccess[r.Partition]))
	m.lastSuccess[r.Partition] = time.Now()
}

func (m *meter) endPhase(seconds int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.current
	r.rate = float64(m.bytes) / 1e6 / float64(seconds)
	r.p50 = quantile(m.latencies, 0.5)
	r.p99 = quantile(m.latencies, 0.99)
	r.max = quantile(m.latencies, 1)
	for _, at := range m.lastSuccess {
		r.stall = max(r.stall, time.Since(at))
	}
	m.results <- r
	m.current = result{}
	m.bytes = 0
	m.latencies = nil
}

// next waits for the end of the next phase, and logs and returns its result.
func (m *meter) next() result {
	m.t.Helper()
	r := <-m.results
	m.t.Logf("%s: %s", m.name, r)
	return r
}

func quantile(values []time.Duration, q float64) time.Duration {
	if len(values) == 0 {
		return time.Hour
	}
	slices.Sort(values)
	return values[int(q*float64(len(values)-1))]
}

// requireSetUp ends the test unless the phase that was logged last met a precondition.
func requireSetUp(t testing.TB, holds bool, want string) {
	t.Helper()
	if !holds {
		t.Fatalf("set-up: got the result above, want %s; is the machine busy?", want)
	}
}
