package trial

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

// createCoordinatorTopics makes the brokers create the topics that the plan leaves to them, as a first client would.
func (t *trial) createCoordinatorTopics() {
	for _, target := range t.plan.Targets {
		kind := slices.Index(analysis.CoordinatorTopics, target.Topic)
		exists := func() bool { return t.image.TopicNamed(target.Topic) != nil }
		for attempt := 0; kind >= 0 && !t.runUntil(0, exists) && t.isRunning(); attempt++ {
			if attempt == 10 {
				t.unknown = "the brokers did not create " + target.Topic + ", so it acknowledged nothing"
				return
			}
			t.cluster.Request(0,
				&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "canary", CoordinatorType: int8(kind)})
			t.runUntil(event.Second, exists)
		}
	}
	t.cluster.Converge()
	t.observe()
}

// strikes reports whether the case takes the replica that a node has of a partition.
func (t *trial) strikes(node event.NodeID, topic event.UUID, p *metadata.Partition) bool {
	return slices.Contains(t.c.Nodes, int(node)) && (t.c.Failure != clusterfile.Disk ||
		int(t.image.ShardOf(node, shape.Disks(&t.file.Nodes[node]), topic, p)) == t.c.Disk)
}

// chooseCanaries adds canaries for one partition of a target for each way in which the failure strikes them.
func (t *trial) chooseCanaries(target *Target) {
	type exposure struct {
		struck       int
		failedLeader event.NodeID
	}
	topic, seen, start := t.image.TopicNamed(target.Topic), map[exposure]bool{}, t.rand.IntN(target.Count)
	for i := range target.Count {
		_, p := t.image.StoredPartition(topic.TP(int32(target.First + (start+i)%target.Count)))
		e := exposure{failedLeader: event.NoNode}
		if t.strikes(p.Leader, topic.ID, p) {
			e.failedLeader = p.Leader
		}
		for _, node := range p.Replicas {
			if t.strikes(node, topic.ID, p) {
				e.struck++
			}
		}
		if seen[e] {
			continue
		}
		seen[e] = true
		t.addCanary(target, topic, p.Number, clusterfile.AcksAll) // It shows for how long consumers get nothing.
		if target.Class.Acks != clusterfile.AcksAll {             // acks=0 loses at least what acks=1 does.
			t.addCanary(target, topic, p.Number, clusterfile.AcksLeader)
		}
	}
}
