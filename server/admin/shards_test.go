package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

func TestCluster_WarnsOfUnevenShards(t *testing.T) {
	const skew = "leads 12 partitions of topic t where its share is 4"
	for name, tc := range map[string]struct {
		shards, used [3]int // for each broker, its shards and those that its replicas were hashed to
		want         string
	}{
		"even":                  {[3]int{4, 4, 4}, [3]int{4, 4, 4}, ""},
		"a common factor":       {[3]int{6, 6, 6}, [3]int{6, 6, 6}, skew},
		"one larger broker":     {[3]int{6, 6, 8}, [3]int{6, 6, 8}, skew},
		"one broker with six":   {[3]int{6, 4, 4}, [3]int{6, 4, 4}, ""},
		"brokers that had two":  {[3]int{6, 6, 6}, [3]int{2, 2, 2}, "brokers [0 1 2] are idle"},
		"a broker that had one": {[3]int{4, 4, 4}, [3]int{4, 1, 4}, "brokers [1] are idle"},
	} {
		c := &Cluster{Brokers: []Broker{{Node: 0, Replicas: 72}, {Node: 1, Replicas: 72}, {Node: 2, Replicas: 72}}}
		all := shardsByBroker{}
		for node := range int32(3) {
			for shard := range tc.shards[node] {
				all[node] = append(all[node], kmsg.DescribeLogDirsResponseDir{Dir: fmt.Sprint("/data/shard-", shard)})
			}
		}
		topic := Topic{Name: "t"}
		for p := range int32(72) {
			topic.Partitions = append(topic.Partitions,
				Partition{Partition: p, Replicas: []int32{p % 3, (p + 1) % 3, (p + 2) % 3}})
			for node := range int32(3) {
				dir := &all[node][metadata.HashShard(event.TP{Partition: p}, tc.used[node])]
				dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{
					Topic: "t", Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{Partition: p}},
				})
			}
		}
		c.addShardWarnings([]Topic{topic}, all)
		warned := len(c.Warnings) == 1 && c.Warnings[0].ID == finding.ShardsUneven.ID
		if warned != (tc.want != "") || warned && !strings.Contains(c.Warnings[0].Reason, tc.want) {
			t.Errorf("%s: got %+v, want %q", name, c.Warnings, tc.want)
		}
	}
}
