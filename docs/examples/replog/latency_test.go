package replog

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// measure returns the mean time of a commit, and the messages in a second at rest. The nodes are 1 ms apart, and their
// disks take no time.
func measure(t testing.TB) (latency event.Time, idleMessages int) {
	c := newCluster(t, 1)
	var inFlight []Message
	sent := 0
	for id := range c.hosts {
		c.start(id, func(m Message) {
			inFlight = append(inFlight, m)
			sent++
		})
	}
	runFor := func(d event.Time) {
		for range d / event.Millisecond {
			c.now += event.Millisecond
			arrived := inFlight
			inFlight = nil
			for _, m := range arrived {
				c.check(c.hosts[m.To].node.Receive(c.now, m))
			}
			for id := range c.hosts {
				if c.now%TickInterval == 0 {
					c.check(c.hosts[id].node.Tick(c.now))
				}
				c.check(c.hosts[id].node.Flush(c.now))
			}
		}
	}
	runFor(5 * event.Second)

	const values = 100
	began := c.now
	for range values {
		committed := false
		c.check(c.hosts[c.leader()].node.Append(c.now, "value", func(int) { committed = true }))
		for !committed && c.now < began+60*event.Second {
			runFor(event.Millisecond)
		}
	}
	latency = (c.now - began) / values
	sent = 0
	runFor(10 * event.Second)
	return latency, sent / 10
}

func TestCommit_WaitsForNoTimer(t *testing.T) {
	if latency, idle := measure(t); latency > 4*event.Millisecond || idle > 100 {
		t.Errorf("got %v for a commit and %d messages a second at rest, want at most 4 ms and 100", latency, idle)
	}
}

// BenchmarkCommit reports figures in simulated time.
func BenchmarkCommit(b *testing.B) {
	for b.Loop() {
		latency, idle := measure(b)
		b.ReportMetric(float64(latency)/float64(event.Millisecond), "ms/commit")
		b.ReportMetric(float64(idle), "idle-messages/s")
	}
}
