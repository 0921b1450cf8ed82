package admin

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// ShardMap tells the default shard of each partition, on the brokers that have the most common number of shards. The
// zero value is that of brokers with one shard.
type ShardMap struct {
	shards int
	topics map[string]topicShards
	nodes  map[int32]bool // the brokers that it describes
}

type topicShards struct {
	index int // in the list of topics
	first int // the shard of partition 0
}

// shardsByBroker has the shards of each broker, with their replicas. Apache Kafka has none.
type shardsByBroker map[int32][]kmsg.DescribeLogDirsResponseDir

// ReadShardMap returns the ShardMap of the given brokers, which must be running.
func ReadShardMap(ctx context.Context, cl Client, nodes []int32) (*ShardMap, error) {
	all, err := readShards(ctx, cl, nodes)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(nodes, func(node int32) bool { return len(all[node]) > 1 }) {
		return &ShardMap{}, nil
	}
	topics, err := readTopics(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	return newShardMap(topics, all), nil
}

func readShards(ctx context.Context, cl Client, nodes []int32) (shardsByBroker, error) {
	isNoShard := func(d kmsg.DescribeLogDirsResponseDir) bool { return shardNumber(d.Dir) < 0 }
	return askBrokers(ctx, nodes, func(node int32) ([]kmsg.DescribeLogDirsResponseDir, error) {
		dirs, err := DescribeShards(ctx, cl, node)
		return slices.DeleteFunc(dirs, isNoShard), err
	})
}

// DescribeShards returns the directory of each shard of a broker, with its replicas. Apache Kafka responds with its log
// directories instead.
func DescribeShards(ctx context.Context, cl Client, node int32) ([]kmsg.DescribeLogDirsResponseDir, error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	api.DescribeShards(req)
	resp, err := req.RequestWith(ctx, To(cl, node))
	if err == nil {
		err = ResponseError(resp.ErrorCode, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("describe the directories of broker %d: %w", node, err)
	}
	return resp.Dirs, nil
}

// shardNumber returns N for the path DIR/shard-N, and otherwise -1.
func shardNumber(dir string) int {
	text, isShard := strings.CutPrefix(path.Base(dir), "shard-")
	number, err := strconv.Atoi(text)
	if !isShard || err != nil {
		return -1
	}
	return number
}

func newShardMap(topics []Topic, all shardsByBroker) *ShardMap {
	ids := map[string]event.UUID{}
	for i := range topics {
		ids[topics[i].Name], _ = topics[i].uuid() // readTopics has encoded it
	}
	byCount := map[int]map[int32]bool{}
	for node, shards := range all {
		count := 1
		if usesDefaultShards(shards, ids) {
			count = max(1, len(shards))
		}
		if byCount[count] == nil {
			byCount[count] = map[int32]bool{}
		}
		byCount[count][node] = true
	}
	m := &ShardMap{topics: map[string]topicShards{}}
	for _, count := range slices.Sorted(maps.Keys(byCount)) {
		if len(byCount[count]) >= len(m.nodes) {
			m.shards, m.nodes = count, byCount[count]
		}
	}
	for i := range topics {
		first := metadata.HashShard(event.TP{Topic: ids[topics[i].Name]}, max(1, m.shards))
		m.topics[topics[i].Name] = topicShards{i, int(first)}
	}
	return m
}

// usesDefaultShards reports whether three quarters of a broker's replicas are on their default shards. They are not if
// the broker has gained shards, or if many have been moved between its disks.
func usesDefaultShards(shards []kmsg.DescribeLogDirsResponseDir, ids map[string]event.UUID) bool {
	replicas, onDefault := 0, 0
	for _, shard := range shards {
		for _, t := range shard.Topics {
			id, known := ids[t.Topic]
			if !known {
				continue
			}
			for _, p := range t.Partitions {
				replicas++
				number := metadata.HashShard(event.TP{Topic: id, Partition: p.Partition}, len(shards))
				if int(number) == shardNumber(shard.Dir) {
					onDefault++
				}
			}
		}
	}
	return 4*onDefault >= 3*replicas
}

// Partition returns the planner's form of a, without its size and traffic.
func (m *ShardMap) Partition(a *Assignment) planner.Partition {
	t := m.topics[a.Topic]
	return planner.Partition{
		Replicas: NodeIDs[event.NodeID](a.Replicas), Topic: t.index,
		Shard: (t.first + int(a.Partition)) % max(1, m.shards),
	}
}

// maxSkews limits the examples that checkShards looks for, since each costs a search for a better assignment.
const maxSkews = 3

// checkShards warns about shards that have far more or less than their share, if a command can change that. It
// examines the assignment and not the present leaders, so a failover or a move in progress raises no warning.
func (c *Cluster) checkShards(ctx context.Context, cl Client, topics []Topic) {
	if len(c.Brokers) < 2 || len(c.Findings) > 0 {
		return
	}
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	all, err := readShards(ctx, cl, c.nodesWhere(func(b *Broker) bool { return !b.Fenced }))
	if err != nil {
		c.noteFailure(finding.ShardsUneven.ID, err)
		return
	}
	c.addShardWarnings(topics, all)
}

func (c *Cluster) addShardWarnings(topics []Topic, all shardsByBroker) {
	before := len(c.Warnings)
	c.addSkews(topics, newShardMap(topics, all))
	if len(c.Warnings) == before { // A rebalance comes first, because it may fill the empty shards.
		c.addEmptyShards(topics, all)
	}
}

// addEmptyShards warns about brokers that leave a shard empty, although they have four movable replicas for each.
func (c *Cluster) addEmptyShards(topics []Topic, all shardsByBroker) {
	movable := map[int32]int{}
	for i := range topics {
		for _, p := range topics[i].Partitions {
			if len(p.Replicas) < 2 {
				continue
			}
			for _, node := range p.Replicas {
				movable[node]++
			}
		}
	}
	isEmpty := func(d kmsg.DescribeLogDirsResponseDir) bool {
		return len(d.Topics) == 0 && !d.IsCordoned && d.ErrorCode == 0
	}
	var nodes []int32
	for _, b := range c.Brokers {
		if shards := all[b.Node]; movable[b.Node] >= 4*len(shards) && slices.ContainsFunc(shards, isEmpty) {
			nodes = append(nodes, b.Node)
		}
	}
	c.add(finding.ShardsUneven, len(nodes), fmt.Sprintf(
		"some cores or disks of the brokers %v are idle, because their shards have no replica. To use them, run "+
			"'cluster log-dirs balance --execute'", nodes))
}

// addSkews warns about shards that have far more than their share of a topic, if a rebalance can change that.
func (c *Cluster) addSkews(topics []Topic, m *ShardMap) {
	if m.shards < 2 {
		return
	}
	in := &planner.Cluster{}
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
		if !m.nodes[int32(s.Node)] {
			continue
		}
		p, verb := &in.Partitions[s.Partition], "stores"
		if s.Leaders {
			verb = "leads"
		}
		examples = append(examples, fmt.Sprintf("shard %d of broker %d %s %d partitions of %s where its share is %d",
			p.Shard, s.Node, verb, s.Has, describeGroup(&topics[p.Topic], s), s.Share))
	}
	c.add(finding.ShardsUneven, len(examples), fmt.Sprintf(
		"some cores and disks do far more work than others. For example, %s. To even them out, run 'cluster "+
			"rebalance --execute'", strings.Join(examples, "; ")))
}

func describeGroup(t *Topic, s planner.Skew) string {
	if s.SmallTopics {
		return "small topics"
	}
	return "topic " + t.Name
}
