package tier

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Configs with which every record leaves the local disks at once.
var allRemote = []string{"segment.bytes=1048576", "local.retention.bytes=0"}

func directory(t *testing.T) objectstore.Config {
	return objectstore.Config{URL: "file://" + t.TempDir()}
}

func (c *cluster) wantOffset(topic string, timestamp, want int64) {
	c.t.Helper()
	req, p := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestamp
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := req.RequestWith(c.t.Context(), c.Client(c.t))
	target.Must(c.t, err)
	if got := resp.Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != want {
		c.t.Fatalf("ListOffsets of %d: error %d and offset %d, expected %d", timestamp, got.ErrorCode, got.Offset, want)
	}
}

func (c *cluster) awaitKeys(holds func(n int) bool) {
	c.t.Helper()
	target.Eventually(c.t, timeout, func() error {
		if keys := c.keys(""); !holds(len(keys)) {
			return fmt.Errorf("the store has the objects %q", keys)
		}
		return nil
	})
}

func TestLookupsAndDeletion(t *testing.T) {
	t.Parallel()
	c := start(t, 1, directory(t))
	c.createTopic("t", 1, 1, allRemote...)
	target.Must(t, c.produce("t", 1, 0, 500))
	c.await("t", func(p admin.TieredPartition) bool { return offloaded(p) && p.RemoteEnd == 500 })
	c.Nodes[0].Kill(t)
	c.Nodes[0].Process.(*process.Broker).AddArgs("--shards", "2") // resharding keeps the remote records too
	c.Nodes[0].Start(t)
	c.consume("t", 0, 500)
	for timestamp, want := range map[int64]int64{
		-1: 500, -2: 0, -3: 499, -4: 500, -5: 499, -6: 500,
		baseTime.UnixMilli() + 123: 123, 0: 0, baseTime.UnixMilli() + 500: -1,
	} {
		c.wantOffset("t", timestamp, want)
	}
	c.Run(t, 0, "consume t --output json --from 497", `"offset":499`)
	c.Run(t, 0, "tier verify")

	before := len(c.keys(""))
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 201, -1)
	deleted, err := c.admin.DeleteRecords(t.Context(), offsets)
	target.Must(t, err)
	target.Must(t, deleted.Error())
	c.wantOffset("t", -2, 201)
	c.wantOffset("t", 0, 201)
	c.awaitKeys(func(n int) bool { return n < before-3 })
	c.consume("t", 201, 500)

	c.Run(t, 0, "topic alter t --config retention.bytes=2000000")
	state := c.await("t", func(p admin.TieredPartition) bool { return p.RemoteBytes < 2000000+1<<20 })
	if (500-state[0].LogStart)*(valueSize+100) < 2000000 {
		t.Fatalf("retention.bytes=2000000 left only %+v", state[0])
	}
	c.consume("t", state[0].LogStart, 500)

	c.Run(t, 0, "topic delete t --purge")
	c.awaitKeys(func(n int) bool { return n == 1 })
}

func TestTurningTieringOnAndOff(t *testing.T) {
	t.Parallel()
	c := start(t, 1, directory(t))
	c.createTopic("t", 1, 1, "remote.storage.enable=false", "segment.bytes=1048576")
	target.Must(t, c.produce("t", 1, 0, 200))
	c.Run(t, 0, "topic alter t --config remote.storage.enable=true --config local.retention.bytes=0")
	c.await("t", func(p admin.TieredPartition) bool { return offloaded(p) && p.RemoteEnd == 200 })

	c.Run(t, 1, "topic alter t --config cleanup.policy=compact", "does not support compacted topics")
	c.Run(t, 1, "topic alter t --config remote.storage.enable=false", "remote.log.delete.on.disable=true")
	c.Run(t, 1, "topic alter t --config remote.log.copy.disable=true", "local.retention.bytes must be -2")
	c.Run(t, 1, "topic alter t --config local.retention.ms=-1", "must not exceed retention.ms")
	c.Run(t, 0, "topic alter t --config remote.log.copy.disable=true --config local.retention.bytes=-2")
	target.Must(t, c.produce("t", 1, 200, 400))
	c.consume("t", 0, 400)
	c.wantOffset("t", -5, 199)

	c.Run(t, 0, "topic alter t --config remote.storage.enable=false --config remote.log.delete.on.disable=true")
	c.awaitKeys(func(n int) bool { return n == 1 })
	c.wantOffset("t", -2, 200)
	c.wantOffset("t", -5, -1)
	c.consume("t", 200, 400)
}

func TestCopyLag(t *testing.T) {
	t.Parallel()
	c := start(t, 1, directory(t))
	c.createTopic("t", 1, 1, "segment.bytes=1048576", "remote.copy.lag.ms=-1", "remote.copy.lag.bytes=3145728")
	target.Must(t, c.produce("t", 1, 0, 512))
	// 192 records fill the lag, and fewer than 64 a segment.
	p := c.await("t", func(p admin.TieredPartition) bool { return p.PendingBytes == 0 && p.RemoteEnd > 512-192-64 })
	if p[0].RemoteEnd > 512-191 {
		t.Errorf("uploads reach offset %d of 512, which is within the lag", p[0].RemoteEnd)
	}
	c.Run(t, 1, "topic alter t --config local.retention.bytes=1048576", "must not exceed local retention")
	c.Run(t, 0, "topic alter t --config remote.copy.lag.ms=60000") // the records are an hour old
	c.await("t", func(p admin.TieredPartition) bool { return p.RemoteEnd > 512-64 })
}

// TestReadCommitted reads remote transactions, also after they are copied to another cluster.
func TestReadCommitted(t *testing.T) {
	t.Parallel()
	source := directory(t)
	c := start(t, 1, source)
	c.createTopic("t", 1, 1, allRemote...)
	var want []string
	producers := []*kgo.Client{c.Client(t, kgo.TransactionalID("a")), c.Client(t, kgo.TransactionalID("b"))}
	for round := range 9 {
		for _, cl := range producers {
			target.Must(t, cl.BeginTransaction())
		}
		for i := range 6 {
			value := fmt.Sprint(round, "/", i)
			r := &kgo.Record{Topic: "t", Key: []byte(value), Value: noise[:200<<10]}
			target.Must(t, producers[i%2].ProduceSync(t.Context(), r).FirstErr())
			if (round+i%2)%3 != 0 {
				want = append(want, value)
			}
		}
		for i, cl := range producers {
			target.Must(t, cl.EndTransaction(t.Context(), kgo.TransactionEndTry((round+i)%3 != 0)))
		}
	}
	c.await("t", func(p admin.TieredPartition) bool { return offloaded(p) && p.RemoteEnd == 9*8 })
	check := func(c *cluster, topic string) {
		cl := c.Client(t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.FetchMaxPartitionBytes(500<<10), kgo.KeepControlRecords())
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		var got []string
		for end := int64(0); end < 9*8; {
			fetches := cl.PollFetches(ctx)
			target.Must(t, fetches.Err())
			for r := range fetches.RecordsAll() {
				end = r.Offset + 1
				if !r.Attrs.IsControl() {
					got = append(got, string(r.Key))
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("read_committed returned %v, expected %v", got, want)
		}
	}
	check(c, "t")

	other := start(t, 1, directory(t))
	other.Run(t, 0, "tier verify --from "+source.URL)
	other.Run(t, 0, "tier restore t --as copy --dry-run --from "+source.URL, "nothing was changed")
	other.Run(t, 0, "tier restore t --as copy --from "+source.URL, "restored topic copy")
	other.Run(t, 1, "tier restore t --as copy --from "+source.URL, "already exists")
	check(other, "copy")
	check(c, "t")
}

// TestNewReplica moves a partition to a broker that has none of it, and reads its history there.
func TestNewReplica(t *testing.T) {
	t.Parallel()
	c := start(t, 3, directory(t))
	c.createTopic("t", 1, 1, "segment.bytes=1048576", "local.retention.bytes=1048576")
	target.Must(t, c.produce("t", 1, 0, 1000))
	old := c.await("t", func(p admin.TieredPartition) bool { return p.LocalStart > 800 })[0].Leader
	next := old%3 + 1
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("t", 0, []int32{next})
	moved, err := c.admin.AlterPartitionAssignments(t.Context(), move)
	target.Must(t, err)
	target.Must(t, moved.Error())
	c.await("t", func(p admin.TieredPartition) bool { return p.Leader == next })
	if copied := segmentBytes(c.Nodes[next-1].Data); copied > 6<<20 {
		t.Errorf("broker %d has %d bytes of segments, expected only the local tail", next, copied)
	}
	c.consume("t", 0, 1000)
}
