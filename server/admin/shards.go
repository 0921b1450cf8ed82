package admin

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/api"
)

// WarningUnevenShards is the Finding.ID of an assignment with which some shards do far more work than others.
const WarningUnevenShards = "shards-uneven"

// ShardMap tells the default shard of each partition on the brokers that have the most shards. The zero value is that
// of brokers with one shard.
type ShardMap struct {
	shards int
	topics map[string]topicShards
}

type topicShards struct {
	index int // in the list of topics
	first int // the shard of partition 0
}

func newShardMap(topics []Topic, shards int) *ShardMap {
	m := &ShardMap{shards, map[string]topicShards{}}
	for i := range topics {
		id, _ := topics[i].uuid() // readTopics has encoded it
		m.topics[topics[i].Name] = topicShards{i, int(metadata.HashShard(event.TP{Topic: id}, shards))}
	}
	return m
}

// ReadShardMap returns the ShardMap of the given brokers, which must be running.
func ReadShardMap(ctx context.Context, cl Client, nodes []int32) (*ShardMap, error) {
	shards := 1
	for _, node := range nodes {
		n, err := countShards(ctx, To(cl, node))
		if err != nil {
			return nil, fmt.Errorf("count the shards of broker %d: %w", node, err)
		}
		shards = max(shards, n)
	}
	if shards == 1 {
		return &ShardMap{}, nil
	}
	topics, err := readTopics(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	return newShardMap(topics, shards), nil
}

// Partition returns the planner's form of a, without its size and traffic.
func (m *ShardMap) Partition(a *Assignment) planner.Partition {
	t := m.topics[a.Topic]
	return planner.Partition{
		Replicas: NodeIDs[event.NodeID](a.Replicas), Topic: t.index,
		Shard: (t.first + int(a.Partition)) % max(1, m.shards),
	}
}

// countShards returns the number of shards of a broker, which is 1 for Apache Kafka.
func countShards(ctx context.Context, broker kmsg.Requestor) (int, error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would list every replica
	api.DescribeShards(req)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return 0, err
	}
	shards := 0
	for _, d := range resp.Dirs {
		if strings.HasPrefix(path.Base(d.Dir), "shard-") {
			shards++
		}
	}
	return max(1, shards), ResponseError(resp.ErrorCode, nil)
}

// maxSkews limits the examples that checkShards looks for, since each costs a search for a better assignment.
const maxSkews = 3

// checkShards warns about shards that have far more than their share of a topic, if a rebalance can change that. It
// examines the assignment and not the present leaders, so a failover or a move in progress raises no warning.
func (c *Cluster) checkShards(ctx context.Context, source kmsg.Requestor, topics []Topic) {
	if len(c.Brokers) < 2 || len(c.Findings) > 0 {
		return
	}
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	if shards, err := countShards(ctx, source); err == nil && shards > 1 {
		c.addSkews(topics, shards)
	}
}

func (c *Cluster) addSkews(topics []Topic, shards int) {
	in, m := &planner.Cluster{}, newShardMap(topics, shards)
	for _, b := range c.Brokers {
		in.Brokers = append(in.Brokers,
			planner.Broker{Node: event.NodeID(b.Node), Rack: b.Rack, Closed: b.Replicas == 0})
	}
	for i := range topics {
		for _, p := range topics[i].Partitions {
			in.Partitions = append(in.Partitions, m.Partition(&Assignment{topics[i].Name, p.Partition, p.Replicas}))
		}
	}
	var examples []string
	for _, s := range planner.New(in).FindSkews(maxSkews) {
		p, verb := &in.Partitions[s.Partition], "stores"
		if s.Leaders {
			verb = "leads"
		}
		examples = append(examples, fmt.Sprintf("shard %d of broker %d %s %d partitions of %s where its share is %d",
			p.Shard, s.Node, verb, s.Has, describeGroup(&topics[p.Topic], s), s.Share))
	}
	if len(examples) > 0 {
		c.Warnings = append(c.Warnings, Finding{WarningUnevenShards, len(examples), fmt.Sprintf(
			"some cores and disks do far more work than others. For example, %s. To even them out, run 'cluster "+
				"rebalance --execute'", strings.Join(examples, "; "))})
	}
}

func describeGroup(t *Topic, s planner.Skew) string {
	if s.SmallTopics {
		return "small topics"
	}
	return "topic " + t.Name
}
