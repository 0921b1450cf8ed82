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

// CountShards returns the number of shards of a broker, which is 1 for Apache Kafka.
func CountShards(ctx context.Context, broker kmsg.Requestor) (int, error) {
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

// ShardOf returns the default shard of one of t's partitions on a broker with the given number of shards.
func (t *Topic) ShardOf(partition int32, shards int) int {
	id, _ := t.uuid() // Any malformed ID serves as well as zero.
	return int(metadata.HashShard(event.TP{Topic: id, Partition: partition}, shards))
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
	if shards, err := CountShards(ctx, source); err == nil && shards > 1 {
		c.addSkews(topics, shards)
	}
}

func (c *Cluster) addSkews(topics []Topic, shards int) {
	in := &planner.Cluster{}
	for _, b := range c.Brokers {
		in.Brokers = append(in.Brokers, planner.Broker{Node: event.NodeID(b.Node), Rack: b.Rack, Closed: b.Replicas == 0})
	}
	for i := range topics {
		first := topics[i].ShardOf(0, shards)
		for _, p := range topics[i].Partitions {
			in.Partitions = append(in.Partitions, planner.Partition{
				Replicas: NodeIDs[event.NodeID](p.Replicas), Topic: i, Shard: (first + int(p.Partition)) % shards,
			})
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
