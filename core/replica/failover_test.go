package replica_test

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/seeds"
)

// After any sequence of events, the leader has every committed record. See docs/testing/applications.md.
func TestFailover_KeepsWhatWasCommitted(t *testing.T) { seeds.Check(t, failover) }

func failover(t *rapid.T) {
	p := newPartition(3)
	var committed []entry
	anyBroker := func(t *rapid.T) *broker { return rapid.SampledFrom(p.brokers).Draw(t, "broker") }
	written := 0
	t.Repeat(map[string]func(*rapid.T){
		"write": func(*rapid.T) {
			written++
			p.write(p.leader(), strconv.Itoa(written))
		},
		"flush": func(t *rapid.T) { anyBroker(t).flush() },
		"fetch": func(t *rapid.T) {
			if reason := p.fetch(anyBroker(t)); reason != "" {
				t.Fatal(reason)
			}
		},
		"elect": func(t *rapid.T) { p.elect(anyBroker(t)) },
		"power loss": func(t *rapid.T) {
			anyBroker(t).start()
			p.elect(anyBroker(t))
		},
		"": func(t *rapid.T) { // checked after every action
			leader := p.leader()
			for i, e := range committed {
				if i >= len(leader.log) || leader.log[i] != e {
					t.Fatalf("offset %d was committed as %v, but leader %d has %v", i, e, leader.id, leader.log)
				}
			}
			committed = append(committed,
				leader.log[len(committed):max(len(committed), int(leader.HighWatermark()))]...)
		},
	})
}
