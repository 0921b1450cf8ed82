package canary

import (
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// view is the cluster as one broker has described it.
type view struct {
	brokers []admin.Broker // all that are registered, by ID
	topic   *logs.Topic    // nil if it does not exist
}

// up returns the brokers that are not fenced.
func (v *view) up() []admin.Broker {
	return slices.DeleteFunc(slices.Clone(v.brokers), func(b admin.Broker) bool { return b.Fenced })
}

// broker returns a registered broker, or nil.
func (v *view) broker(node int32) *admin.Broker {
	if i := slices.IndexFunc(v.brokers, func(b admin.Broker) bool { return b.Node == node }); i >= 0 {
		return &v.brokers[i]
	}
	return nil
}

// anyPartition reports whether the topic has a partition that matches.
func (v *view) anyPartition(match func(logs.Partition) bool) bool {
	return v.topic != nil && slices.ContainsFunc(v.topic.Partitions, match)
}

const (
	maxReplicas = 3
	// reclaimAfter is how long a broker waits for a new partition after a reassignment has taken its own.
	reclaimAfter = 10 * time.Minute
	// drainedFor replaces it if the broker has lost all its replicas of the topic, and so is probably being removed.
	drainedFor = time.Hour
)

// change is a step towards a topic in which every broker that is up is the preferred leader of a partition.
type change struct {
	partitions [][]int32 // the replicas of each new partition; empty for no change
	create     bool      // they form a new topic, which replaces any existing one
	reason     string
}

// planner decides how the topic follows the brokers. The zero value is ready for use.
type planner struct {
	// preferred holds when each broker was last seen as a preferred leader, since it was last down.
	preferred map[int32]time.Time
}

// plan returns the next change. cordons lists the brokers that accept no new replicas.
func (p *planner) plan(v *view, cordons []int32, now time.Time) change {
	usable, missing := p.observe(v, cordons, now)
	replicas := min(maxReplicas, len(usable))
	recreate := func(format string, args ...any) change {
		return change{assign(usable, usable, replicas), true, fmt.Sprintf(format, args...)}
	}
	if v.topic == nil {
		return recreate("it does not exist")
	}
	fewest := len(v.brokers)
	for _, partition := range v.topic.Partitions {
		fewest = min(fewest, len(partition.Replicas))
		for _, node := range partition.Replicas {
			if v.broker(node) == nil {
				return recreate("broker %d has left the cluster", node)
			}
		}
	}
	switch {
	case fewest < replicas:
		return recreate("its partitions can have %d replicas", replicas)
	case len(missing) == 0 || fewest > len(usable):
		return change{}
	case len(v.topic.Partitions)+len(missing) > 2*len(v.brokers):
		return recreate("it has more partitions than the brokers need")
	}
	return change{assign(missing, usable, fewest), false, fmt.Sprintf("broker %d has no partition", missing[0].Node)}
}

// observe returns the brokers that may get replicas, and those of them that need a partition. A broker that is being
// drained, or is cordoned, is in neither list.
func (p *planner) observe(v *view, cordons []int32, now time.Time) (usable, missing []admin.Broker) {
	before := p.preferred
	p.preferred = map[int32]time.Time{}
	for _, b := range v.up() {
		prefers := func(partition logs.Partition) bool { return slices.Index(partition.Replicas, b.Node) == 0 }
		hosts := func(partition logs.Partition) bool { return slices.Contains(partition.Replicas, b.Node) }
		last, had := before[b.Node]
		switch {
		case v.anyPartition(prefers):
			p.preferred[b.Node] = now
		case !had || v.topic == nil:
			missing = append(missing, b)
		default:
			p.preferred[b.Node] = last
			if !v.anyPartition(hosts) && now.Sub(last) < drainedFor {
				continue
			}
			if now.Sub(last) >= reclaimAfter {
				missing = append(missing, b)
			}
		}
		usable = append(usable, b)
	}
	cordoned := func(b admin.Broker) bool { return slices.Contains(cordons, b.Node) }
	return slices.DeleteFunc(usable, cordoned), slices.DeleteFunc(missing, cordoned)
}

// assign returns a partition for each leader. Its followers are the next of the usable brokers, in other racks where
// possible. usable must have the leaders, and at least as many brokers as replicas.
func assign(leaders, usable []admin.Broker, replicas int) (partitions [][]int32) {
	for _, leader := range leaders {
		at := slices.IndexFunc(usable, func(b admin.Broker) bool { return b.Node == leader.Node })
		candidates := slices.Concat(usable[at:], usable[:at])
		var nodes []int32
		racks := map[string]bool{}
		for range replicas {
			next := max(slices.IndexFunc(candidates, func(b admin.Broker) bool { return !racks[b.Rack] }), 0)
			nodes = append(nodes, candidates[next].Node)
			racks[candidates[next].Rack] = true
			candidates = slices.Delete(candidates, next, next+1)
		}
		partitions = append(partitions, nodes)
	}
	return partitions
}
