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
)

// quorum is what b tells of the metadata quorum; nil while nobody leads it.
func quorum(t *testing.T, b *process.Broker) *kmsg.DescribeQuorumResponseTopicPartition {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	req, topic := kmsg.NewPtrDescribeQuorumRequest(), kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic, topic.Partitions = "__cluster_metadata", append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil || resp.ErrorCode != 0 {
		return nil
	}
	return &resp.Topics[0].Partitions[0]
}

// whole waits until every member votes and has fetched the whole log, and returns the leader's index and each member's directory.
func whole(t *testing.T, b *process.Broker) (leader int, directories [members][16]byte) {
	t.Helper()
	for begun := time.Now(); time.Since(begun) < patience; time.Sleep(10 * time.Millisecond) {
		q := quorum(t, b)
		if q == nil || len(q.CurrentVoters) != members {
			continue
		}
		if slices.ContainsFunc(q.CurrentVoters, func(v kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool {
			return v.LogEndOffset < q.HighWatermark
		}) {
			continue
		}
		for _, v := range q.CurrentVoters {
			directories[v.ReplicaID-1] = v.ReplicaDirectoryID
		}
		return int(q.LeaderID - 1), directories
	}
	t.Fatalf("not everybody votes again: %+v", quorum(t, b))
	return 0, directories
}

// TestCluster_AnyOneMayBeWiped takes the data directory of whoever leads, and then of another one. Each gets its vote back by itself: without it, the
// next one that dies would take the majority along.
func TestCluster_AnyOneMayBeWiped(t *testing.T) {
	t.Parallel()
	brokers := start(t)
	for round := range 2 {
		leader, before := whole(t, brokers[0])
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
		for _, after := whole(t, brokers[other]); after[victim] == before[victim]; _, after = whole(t, brokers[other]) {
			if time.Since(begun) > patience {
				t.Fatalf("broker %d does not vote with its new directory: %+v", victim+1, quorum(t, brokers[other]))
			}
		}
		t.Logf("broker %d votes again %s after it was started with nothing", victim+1, time.Since(begun))
		brokers[other].Kill(t)
		create(t, brokers[victim], names[1])
		brokers[other].Start(t)
		agree(t, brokers, names)
	}
}
