package cluster

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// describeQuorum returns b's view of the metadata quorum, or nil while there is no leader.
func describeQuorum(t *testing.T, b *process.Broker) *kmsg.DescribeQuorumResponseTopicPartition {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	req, topic := kmsg.NewPtrDescribeQuorumRequest(), kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic, topic.Partitions = "__cluster_metadata",
		append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil || resp.ErrorCode != 0 {
		return nil
	}
	return &resp.Topics[0].Partitions[0]
}

// awaitFullQuorum waits until every broker is a caught-up voter. It returns the leader's index and the voters'
// directory IDs.
func awaitFullQuorum(t *testing.T, b *process.Broker) (leader int, directories [members][16]byte) {
	t.Helper()
	var q *kmsg.DescribeQuorumResponseTopicPartition
	behind := func(v kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool {
		return v.LogEndOffset < q.HighWatermark
	}
	target.Eventually(t, timeout, func() error {
		q = describeQuorum(t, b)
		full := q != nil && len(q.CurrentVoters) == members && !slices.ContainsFunc(q.CurrentVoters, behind)
		return target.Expect(full, "not all voters have caught up: %+v", q)
	})
	for _, v := range q.CurrentVoters {
		directories[v.ReplicaID-1] = v.ReplicaDirectoryID
	}
	return int(q.LeaderID - 1), directories
}

// The test wipes the data directory of the quorum leader, then that of a follower. Each must become a voter again
// automatically, or the next failure would lose the majority.
func TestCluster_SurvivesWipedBroker(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	for round := range 2 {
		leader, before := awaitFullQuorum(t, brokers[0])
		victim := (leader + round) % members
		other := (victim + 1) % members
		brokers[victim].Kill(t)
		if err := os.RemoveAll(brokers[victim].Data); err != nil {
			t.Fatal(err)
		}
		names := []string{fmt.Sprintf("without-%d", round), fmt.Sprintf("with-%d", round)}
		create(t, brokers[other], names[0])
		begun := time.Now()
		brokers[victim].Start(t)
		for {
			if _, after := awaitFullQuorum(t, brokers[other]); after[victim] != before[victim] {
				break
			}
			if time.Since(begun) > timeout {
				t.Fatalf("broker %d does not vote with its new directory: %+v",
					victim+1, describeQuorum(t, brokers[other]))
			}
		}
		t.Logf("broker %d is a voter again %s after starting with an empty directory", victim+1, time.Since(begun))
		brokers[other].Kill(t)
		create(t, brokers[victim], names[1])
		brokers[other].Start(t)
		awaitSameTopics(t, brokers, names)
	}
}
