package world

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

// growthFeature creates the internal topics with one replica, as a standalone broker does. From fault.Header.GrowAt,
// brokers start with the default replication factor, and the controller must add replicas while the clients work.
type growthFeature struct {
	featureDefaults
	lastSmall []int      // by node: the last incarnation with a factor of 1; nil before GrowAt
	since     event.Time // when the run began to wait for the replicas
}

var coordinatorTopics = []string{metadata.OffsetsTopic, metadata.TransactionsTopic}

func (f *growthFeature) configure(c *brokerSetup) {
	if f.lastSmall == nil {
		for _, topic := range coordinatorTopics {
			c.set(metadata.TopicConfigPrefix(topic)+metadata.SuffixReplicationFactor, "1")
		}
	}
}

// nextToRestart returns the first node that has not started since GrowAt, or nil.
func (f *growthFeature) nextToRestart(w *World) *node {
	for _, n := range w.nodes {
		if f.lastSmall == nil || n.incarnation <= f.lastSmall[n.id] {
			return n
		}
	}
	return nil
}

// afterEvent restarts the brokers one at a time.
func (f *growthFeature) afterEvent(w *World) {
	if w.now < w.plan.Header.GrowAt || w.phase > phaseHeal {
		return
	}
	if f.lastSmall == nil {
		for _, n := range w.nodes {
			f.lastSmall = append(f.lastSmall, n.incarnation)
		}
	}
	if n := f.nextToRestart(w); n != nil && w.allNodes(func(n *node) bool { return n.up && n.ready }) {
		n.requestStop(&fault.Fault{For: 50 * event.Millisecond})
	}
}

// pending waits until each partition of the internal topics has all its replicas in sync (internal-growth).
func (f *growthFeature) pending(w *World) string {
	if f.nextToRestart(w) != nil {
		return "the brokers have not restarted with the default replication factor"
	}
	if f.since == 0 || w.now < w.pausesEnd {
		f.since = w.now
	}
	want := min(3, len(w.nodes))
	for _, name := range coordinatorTopics {
		t := w.Image(0).TopicNamed(name)
		if t == nil {
			continue
		}
		for p := range t.Partitions() {
			if len(p.ISR) >= want {
				continue
			}
			problem := fmt.Sprintf("%s-%d has the replicas %v and the ISR %v, not %d of each",
				name, p.Number, p.Replicas, p.ISR, want)
			if w.now > f.since+catchUpDeadline {
				w.Failf(property.InternalGrowth, "after %d s without faults, %s", catchUpDeadline/event.Second, problem)
			}
			return problem
		}
	}
	return ""
}
