package tier

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestUndelete deletes a tiered and a local topic while a replica is behind and a transaction is open, restarts every
// broker, and reads both topics back from the replica that was behind.
func TestUndelete(t *testing.T) {
	t.Parallel()
	const partitions = 2
	end := testsize.Pick[int64](256, 256, 20480) // of each partition; 1.25 GiB in all at the nightly size
	c := start(t, 3, directory(t))
	c.createTopic("tiered", partitions, 3, "segment.bytes=1048576", "local.retention.bytes=1048576")
	c.CreateTopic(t, "local", partitions)
	c.CreateTopic(t, "open", 1)
	target.Must(t, c.produce("tiered", partitions, 0, end))
	target.Must(t, c.produce("local", partitions, 0, end-64))
	c.await("tiered", func(p admin.TieredPartition) bool { return p.PendingBytes == 0 && p.LocalStart > 0 })
	c.Run(t, 0, "group reset g --topic tiered --to 100")
	txn := c.Client(t, kgo.TransactionalID("x"))
	target.Must(t, txn.BeginTransaction())
	target.Must(t, txn.ProduceSync(t.Context(), &kgo.Record{Topic: "open", Value: []byte("committed")}).FirstErr())

	c.Nodes[2].Kill(t)
	target.Must(t, c.produce("local", partitions, end-64, end))
	for _, name := range []string{"tiered", "local", "open"} {
		c.Run(t, 0, "topic delete "+name, "topic undelete "+name)
	}
	target.Must(t, txn.EndTransaction(t.Context(), kgo.TryCommit))
	c.Nodes[2].Start(t)
	c.CreateTopic(t, "tiered", 1)
	c.Run(t, 0, "group reset g --topic tiered --to start")
	for _, node := range c.Nodes {
		node.Kill(t)
		node.Start(t)
	}
	eventually := func(line string, texts ...string) {
		t.Helper()
		target.Eventually(t, 2*time.Minute, func() error {
			_, err := c.Try(t, 0, line, texts...)
			return err
		})
	}
	figures := fmt.Sprintf("2 partition(s), %d offset(s)", partitions*end)
	eventually("topic purge tiered --dry-run", figures)
	t.Log(c.Run(t, 0, "topic list --deleted"))

	c.Run(t, 0, "topic undelete tiered --as old", "undeleted tiered as old")
	c.Run(t, 0, "topic undelete local")
	c.Run(t, 0, "topic undelete open")
	eventually("cluster status")
	c.Run(t, 0, "cluster reassign local:0=3,1,2 local:1=3,2,1 --wait 1m")
	eventually("cluster elect local")
	c.consume("local", 0, end, end)
	c.consume("old", 0, end, end)
	c.Run(t, 0, "consume open --isolation read_committed -n 1", "committed")
	c.Run(t, 0, "group reset g --topic old --to end --dry-run --output json", `"from": 100`)

	c.Run(t, 0, "topic delete old")
	eventually("topic purge old")
	c.Run(t, 0, "topic delete local --purge")
	c.awaitKeys(func(n int) bool { return n == 1 })
	target.Until(t, timeout, "the files of the purged topics are deleted", func() bool {
		return segmentBytes(c.Nodes[0].Data)+segmentBytes(c.Nodes[1].Data)+segmentBytes(c.Nodes[2].Data) < end*valueSize
	})
}

// TestTrash_OnABrokerThatLeaves checks what the commands that remove a broker say about its deleted topics.
func TestTrash_OnABrokerThatLeaves(t *testing.T) {
	t.Parallel()
	c := start(t, 3, directory(t))
	c.CreateTopic(t, "single", 1)
	c.CreateTopic(t, "triple", 1)
	c.Run(t, 0, "cluster reassign single=3 --wait 1m")
	c.Run(t, 0, "topic delete single")
	c.Run(t, 0, "topic delete triple")
	eventually := func(code int, line string, texts ...string) {
		t.Helper()
		target.Eventually(t, timeout, func() error {
			_, err := c.Try(t, code, line, texts...)
			return err
		})
	}
	eventually(0, "cluster drain 3 --dry-run", "2 deleted topic(s) keep their replicas on broker 3")

	c.Nodes[2].Kill(t)
	eventually(10, "cluster status", finding.TrashDegraded.ID, "(no leader)", "(out of sync: [3])")
	eventually(1, "cluster unregister-broker 3 --dry-run", "only eligible replica of single@")
	eventually(0, "topic purge single", "the replicas on broker(s) [3] are down")
	eventually(0, "cluster unregister-broker 3 --dry-run", "still has replicas of 1 partition(s)")
	eventually(1, "cluster remove-voter 1 --dry-run", "only 1 of the 2 remaining voters")
	c.Run(t, 0, "cluster remove-voter 3 --dry-run")
	c.Run(t, 0, "cluster unregister-broker 3")
}
