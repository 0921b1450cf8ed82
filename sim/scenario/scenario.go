// Package scenario has the optional parts of a run of a plan, and the Run through which they act on its cluster and its
// clients. Package world has the table that says which scenarios a plan gets, and in which order.
//
//	Attach --> Configure at each boot --> Step after each event --> Pending --> StartFinalClients --> Close
//
// The scenarios in this package set configs and run a few clients. Those with more rules have their own packages below
// it. A rule takes values, such as a metadata image, and not the Run, so that a table can test it.
package scenario

import (
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// Scenario is an optional part of a run, such as an outage, a mirror or an operator. It serves one run, and reports a
// violation with Run.Fail. An implementation embeds Base, and declares only the methods that it needs.
type Scenario interface {
	// Attach is called before the first boot, and returns the hooks of the scenario.
	Attach(r *Run) cluster.Hooks
	// Configure adds settings to a broker that is about to start.
	Configure(c *BrokerConfig)
	// Step is called after each event. It may inject faults, start clients and set a timer.
	Step(r *Run)
	// Pending describes what the heal phase must still wait for, or returns "". It is called only once the clients have
	// finished, the brokers have converged and no earlier scenario is pending.
	Pending(r *Run) string
	// StartFinalClients adds the clients of the read phase.
	StartFinalClients(r *Run)
	// Close is called once the run has its verdict. It ends all that the scenario has started.
	Close() Summary
}

// Summary is what a scenario has done beside the plan's cluster.
type Summary struct {
	Clusters []*cluster.Cluster // that it has started
	Fired    []FiredFault       // the faults of the plan that it has injected there
	Stale    []int              // the IDs of those that never fired
}

// FiredFault is a fault, and the number of batches that the plan's cluster had acknowledged when it was due.
type FiredFault struct {
	Fault *fault.Fault
	Acks  int
}

// Base is a Scenario that does nothing.
type Base struct{}

// Attach implements Scenario.
func (Base) Attach(*Run) cluster.Hooks { return cluster.Hooks{} }

// Configure implements Scenario.
func (Base) Configure(*BrokerConfig) {}

// Step implements Scenario.
func (Base) Step(*Run) {}

// Pending implements Scenario.
func (Base) Pending(*Run) string { return "" }

// StartFinalClients implements Scenario.
func (Base) StartFinalClients(*Run) {}

// Close implements Scenario.
func (Base) Close() Summary { return Summary{} }

// BrokerConfig is the configuration of one broker while the scenarios add to it.
type BrokerConfig struct {
	*broker.Config
	Start  cluster.Start
	Header *fault.Header
}

// Set sets a broker config. Several scenarios may set a key to the same value. If their values differ, the broker
// rejects the configuration and names the key.
func (c *BrokerConfig) Set(key, value string) {
	if entry := (event.ConfigEntry{Key: key, Value: value}); !slices.Contains(c.Configs, entry) {
		c.Configs = append(c.Configs, entry)
	}
}

// SetInt is Set for a number.
func (c *BrokerConfig) SetInt(key string, value int64) { c.Set(key, strconv.FormatInt(value, 10)) }

// DetectHungDisks makes the broker notice a disk that hangs, as the server does.
func (c *BrokerConfig) DetectHungDisks() {
	for i := range c.Shards {
		c.Shards[i].ProbeAfter = broker.DiskProbeInterval
	}
}

// Room is how many topics and partitions the brokers allow.
type Room struct{ Topics, Partitions int }

// Room returns the limits in c.
func (c *BrokerConfig) Room() Room { return Room{c.MaxTopics, c.MaxPartitions} }

// Fits reports whether there is room for more topics and partitions besides those in im.
func (r Room) Fits(im *metadata.Image, topics, partitions int) bool {
	for t := range im.Topics() {
		topics++
		partitions += int(t.Count())
	}
	return topics <= r.Topics && partitions <= r.Partitions
}

// Operator is the Scenario that runs the lines of a plan that have fault.Op.Operator set.
type Operator interface {
	Scenario
	// IsOperator only distinguishes it from other scenarios.
	IsOperator()
}
