package scenario

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// Growth creates the internal topics with one replica, as a standalone broker does. From fault.Header.GrowAt,
// brokers start with the default replication factor, and the controller must add replicas while the clients work.
type Growth struct {
	Base
	lastSmall []int // by node: the last incarnation with a factor of 1; nil before GrowAt
	goal      cluster.Goal
}

var coordinatorTopics = []string{metadata.OffsetsTopic, metadata.TransactionsTopic}

// Configure implements Scenario.
func (sc *Growth) Configure(c *BrokerConfig) {
	if sc.lastSmall == nil {
		for _, topic := range coordinatorTopics {
			c.Set(metadata.TopicConfigPrefix(topic)+metadata.SuffixReplicationFactor, "1")
		}
	}
}

// nextToRestart returns the first node that has not started since GrowAt, or -1.
func (sc *Growth) nextToRestart(r *Run) int {
	for node := range r.NodeCount() {
		if sc.lastSmall == nil || r.Process(node).Incarnation <= sc.lastSmall[node] {
			return node
		}
	}
	return -1
}

// restartDowntime is how long a broker is down in a rolling restart.
const restartDowntime = 50 * event.Millisecond

// incarnations returns the current incarnation of each node.
func incarnations(r *Run) (list []int) {
	for node := range r.NodeCount() {
		list = append(list, r.Process(node).Incarnation)
	}
	return list
}

func allReady(r *Run) bool {
	for node := range r.NodeCount() {
		if s := r.Status(node); !s.Running || !s.Ready {
			return false
		}
	}
	return true
}

// Step restarts the brokers one at a time.
func (sc *Growth) Step(r *Run) {
	if r.Now() < r.Header().GrowAt || r.Phase() > cluster.PhaseHeal {
		return
	}
	if sc.lastSmall == nil {
		sc.lastSmall = incarnations(r)
	}
	if node := sc.nextToRestart(r); node >= 0 && allReady(r) {
		r.Restart(node, restartDowntime)
	}
}

// Pending waits until each partition of the internal topics has all its replicas in sync (internal-growth).
func (sc *Growth) Pending(r *Run) string {
	if sc.nextToRestart(r) >= 0 {
		return "the brokers have not restarted with the default replication factor"
	}
	sc.goal.ObserveCopies(r.Cluster)
	want := min(3, r.NodeCount())
	for _, name := range coordinatorTopics {
		t := r.Image(0).TopicNamed(name)
		if t == nil {
			continue
		}
		for p := range t.Partitions() {
			r.Count(property.InternalGrowth)
			if len(p.ISR) >= want {
				continue
			}
			problem := fmt.Sprintf("%s-%d has the replicas %v and the ISR %v, not %d of each",
				name, p.Number, p.Replicas, p.ISR, want)
			if sc.goal.IsStalled(r.Cluster, cluster.StallTime) {
				r.Failf(property.InternalGrowth, "after %d s without faults or progress, %s",
					cluster.StallTime/event.Second, problem)
			}
			return problem
		}
	}
	return ""
}
