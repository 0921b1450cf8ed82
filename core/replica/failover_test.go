package replica_test

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

// Whoever leads after whatever happened has all that was ever committed. docs/testing/properties.md goes through this file.
func TestFailover_KeepsWhatWasCommitted(t *testing.T) { rapid.Check(t, failover) }

func failover(t *rapid.T) {
	p := newPartition(3)
	var committed []entry
	anyone := func(t *rapid.T) *broker { return rapid.SampledFrom(p.brokers).Draw(t, "broker") }
	written := 0
	t.Repeat(map[string]func(*rapid.T){
		"write": func(*rapid.T) {
			written++
			p.write(p.leader(), strconv.Itoa(written))
		},
		"flush": func(t *rapid.T) { anyone(t).flush() },
		"fetch": func(t *rapid.T) {
			if reason := p.fetch(anyone(t)); reason != "" {
				t.Fatal(reason)
			}
		},
		"elect": func(t *rapid.T) { p.elect(anyone(t)) },
		"power cut": func(t *rapid.T) {
			anyone(t).start()
			p.elect(anyone(t))
		},
		"": func(t *rapid.T) { // after each of them
			leader := p.leader()
			for i, e := range committed {
				if i >= len(leader.log) || leader.log[i] != e {
					t.Fatalf("offset %d was committed as %v, and leader %d has %v", i, e, leader.id, leader.log)
				}
			}
			committed = append(committed, leader.log[len(committed):max(len(committed), int(leader.HighWatermark()))]...)
		},
	})
}
