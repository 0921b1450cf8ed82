package disks

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/files/logdirs"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Follows docs/operating/quorum-recovery.md after three of five voters have lost their disks.
func TestLostMajority(t *testing.T) {
	t.Parallel()
	c := start(t, process.DataDirs(t, 5))
	behind, ahead, lost := c.Brokers[0], c.Brokers[1], c.Brokers[2:]
	c.await("cluster reassign load=2,3,4 --wait 1m", 0, "")
	c.await("topic alter load --config min.insync.replicas=3", 0, "") // the survivor has every acknowledged record
	c.awaitHealthy()
	behind.Stop(t)
	c.await("topic create late --replication-factor 1", 0, "")
	c.await("cluster reassign late=2 --wait 1m", 0, "")
	c.await("storage recover-quorum "+ahead.Data, 1, "in use")
	ahead.Kill(t)
	for _, b := range lost {
		b.Kill(t)
		target.Must(c, os.RemoveAll(b.Data))
	}

	var at [2]logdirs.MetadataPosition
	for i, b := range c.Brokers[:2] {
		target.Must(c, json.Unmarshal([]byte(c.await("storage recover-quorum --output json "+b.Data, 0, "")), &at[i]))
	}
	if at[0].Epoch < 1 || at[0].Epoch > at[1].Epoch || at[0].End >= at[1].End || at[0].Forced {
		t.Fatalf("got positions %+v, want broker 2 ahead", at)
	}
	c.await("storage recover-quorum --force "+ahead.Data, 0, "only voter")
	ahead.Start(t)
	behind.Start(t)
	for _, b := range lost {
		b.Start(t)
	}
	c.awaitHealthy()
	c.await("topic describe late", 0, "")

	cl, err := ledger.Connect(c.Bootstrap())
	target.Must(c, err)
	defer cl.Close()
	if id, _, err := cl.ProducerID(target.Deadline(c, timeout)); err != nil || id < 1e9 {
		t.Errorf("got producer ID %d and error %v, want one that the lost voters cannot have issued", id, err)
	}
	target.Eventually(c, timeout, func() error {
		resp, err := (&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
			Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
		}}}).RequestWith(target.Deadline(c, timeout), cl)
		if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions[0].CurrentVoters) != 5 {
			return errors.Join(err, fmt.Errorf("got %+v, want five voters", resp))
		}
		return nil
	})
	ahead.Kill(t) // the others have a majority, and the recovery is not repeated
	c.await("topic create after", 0, "")
	ahead.Start(t)
	c.awaitHealthy()
}
