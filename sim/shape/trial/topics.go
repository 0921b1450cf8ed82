package trial

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape"
)

const (
	// maxPartitions is about the most partitions that a run creates.
	maxPartitions = 1500
	// keptPerClass is how many partitions of each class a run creates in any case.
	keptPerClass = 8
)

// coordinatorTopics is indexed by the key type of FindCoordinator.
var coordinatorTopics = []string{metadata.OffsetsTopic, metadata.TransactionsTopic}

// appliedConfigs are the topic configs that a run keeps. The others do not bear on failures, or would delete or reject
// the records of a probe.
var appliedConfigs = []string{metadata.MinInsyncReplicas, metadata.UncleanElection}

// topic is a topic of the file, and how a run simulates it.
type topic struct {
	name      string
	acks      string
	settings  string            // equal for topics that behave alike
	simulated clusterfile.Topic // without partitions if the run does not create it, or leaves that to the brokers
	numbers   []int             // the file's number of each simulated partition, if it has a placement
	omitted   []class           // of the partitions that the run does not create
}

// class is a set of partitions that have the same settings, and that the failure strikes in the same way.
type class struct {
	settings         string
	replicas, struck int
	leaderStruck     bool
}

// Topics returns the names of the topics that runs have, sorted. They include the topics of the coordinators.
func Topics(f *clusterfile.File) []string {
	names := slices.Clone(coordinatorTopics)
	for _, t := range f.Topics {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func countPartitions(f *clusterfile.File) (total int) {
	for _, t := range f.Topics {
		total += t.Partitions
	}
	return total
}

// selectTopics returns all topics. If they have too many partitions, it omits some, but never a whole class.
func (t *trial) selectTopics() (topics []*topic) {
	total, kept := countPartitions(t.file), map[class]int{}
	for i := range t.file.Topics {
		from := &t.file.Topics[i]
		to := t.newTopic(from)
		topics = append(topics, to)
		if from.Placement == nil {
			share := max(2*len(t.file.Brokers()), from.Partitions*maxPartitions/total)
			to.simulated.Partitions = min(from.Partitions, share)
		}
		for number, ids := range from.Placement {
			var replicas []event.NodeID
			for _, id := range ids {
				replicas = append(replicas, event.NodeID(t.file.Index(id)))
			}
			c := t.classify(to, replicas, replicas[0], func(event.NodeID) bool { return true })
			if kept[c] >= keptPerClass && t.rand.IntN(total) >= maxPartitions {
				to.omitted = append(to.omitted, c)
				continue
			}
			kept[c]++
			to.simulated.Placement = append(to.simulated.Placement, ids)
			to.simulated.Partitions++
			to.numbers = append(to.numbers, number)
		}
	}
	for _, name := range coordinatorTopics {
		if !slices.ContainsFunc(topics, func(listed *topic) bool { return listed.name == name }) {
			topics = append(topics, t.newTopic(&clusterfile.Topic{Name: name}))
		}
	}
	return topics
}

func (t *trial) newTopic(from *clusterfile.Topic) *topic {
	configs := map[string]string{}
	maps.Copy(configs, from.Configs)
	maps.DeleteFunc(configs, func(key, _ string) bool { return !slices.Contains(appliedConfigs, key) })
	to := &topic{
		name: from.Name, acks: clusterfile.AcksAll, settings: from.Name,
		simulated: clusterfile.Topic{Name: from.Name, Replicas: from.Replicas, Configs: configs},
	}
	switch {
	case metadata.IsCoordinatorTopic(from.Name):
		configs["cleanup.policy"] = "compact"
		configs[metadata.AutoReplication] = "false" // The run tests the replicas that the file has.
		return to
	case from.Name == metadata.SchemasTopic: // Only the registry may write to it, so an ordinary topic stands in.
		to.simulated.Name += ".simulated"
		configs[metadata.UncleanElection] = cmp.Or(configs[metadata.UncleanElection], "false")
	default:
		to.acks = t.file.Expectation(from.Name).Acks
		to.settings = fmt.Sprint(to.acks, configs)
	}
	maps.Copy(configs, map[string]string{
		"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "compression.type": "producer",
	})
	return to
}

// classify returns the class of a partition. onDisk reports whether a broker has its replica on the disk of the case.
func (t *trial) classify(
	of *topic, replicas []event.NodeID, leader event.NodeID, onDisk func(event.NodeID) bool,
) class {
	c := class{settings: of.settings, replicas: len(replicas)}
	for _, node := range replicas {
		if slices.Contains(t.c.nodes, int(node)) && (t.c.Failure != clusterfile.Disk || onDisk(node)) {
			c.struck++
			c.leaderStruck = c.leaderStruck || node == leader
		}
	}
	return c
}

// createCoordinatorTopics makes the brokers create the internal topics that the file lacks, as a first client would.
func (t *trial) createCoordinatorTopics() {
	for kind, name := range coordinatorTopics {
		exists := func() bool { return t.image.TopicNamed(name) != nil }
		for attempt := 0; !t.runUntil(0, exists) && t.isRunning(); attempt++ {
			if attempt == 10 {
				t.unknown = fmt.Sprintf("the brokers did not create %s, so it acknowledged nothing: lower %s%s", name,
					metadata.TopicConfigPrefix(name), metadata.SuffixReplicationFactor)
				return
			}
			t.world.Request(0,
				&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "probe", CoordinatorType: int8(kind)})
			t.runUntil(event.Second, exists)
		}
	}
	t.world.Converge()
	t.observe()
}

// chooseProbes sorts the partitions into classes, and adds probes for a random member of each.
func (t *trial) chooseProbes(topics []*topic) {
	type member struct {
		topic  *topic
		number int32
	}
	var classes []class
	members, names := map[class][]member{}, map[class][]string{}
	for _, of := range topics {
		for _, c := range of.omitted {
			names[c] = append(names[c], of.name)
		}
		created := t.image.TopicNamed(of.simulated.Name)
		if created == nil {
			continue
		}
		for p := range created.Partitions() {
			c := t.classify(of, p.Replicas, p.Leader, func(node event.NodeID) bool {
				return int(t.image.ShardOf(node, shape.Disks(&t.file.Nodes[node]), created.ID, p)) == t.c.disk
			})
			if members[c] == nil {
				classes = append(classes, c)
			}
			members[c], names[c] = append(members[c], member{of, p.Number}), append(names[c], of.name)
		}
	}
	for _, c := range classes {
		slices.Sort(names[c])
		m, covered := members[c][t.rand.IntN(len(members[c]))], slices.Compact(names[c])
		t.addProbe(m.topic, m.number, clusterfile.AcksAll, covered)
		if m.topic.acks == clusterfile.AcksLeader { // The other probe shows for how long consumers get nothing.
			t.addProbe(m.topic, m.number, clusterfile.AcksLeader, covered)
		}
	}
}
