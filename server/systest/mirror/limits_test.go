package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// testSkips lets a stopped partition continue. The deleted offsets include the marker of a transaction that is open in
// the copy, and end within a batch.
func testSkips(t *testing.T, source, copied *cluster) {
	ctx, topic := t.Context(), "skips"
	source.CreateTopic(t, topic, 1)
	source.write(topic, 10, "first")
	txn := source.Client(t, kgo.TransactionalID(topic))
	target.Must(t, errors.Join(txn.BeginTransaction(), txn.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr()))
	copied.mirror(0, topic, source, topic)
	awaitOffsets(t, source, copied, topic)
	copied.run(0, "mirror", "pause", topic)
	copied.awaitPartition(topic, topic, "paused", "")
	target.Must(t, txn.EndTransaction(ctx, kgo.TryCommit))
	source.read(topic) // waits for the marker
	source.write(topic, 10, "second")
	source.write(topic, 100, "third")
	source.deleteRecords(topic, 100)
	copied.run(0, "mirror", "resume", topic)
	copied.awaitPartition(topic, topic, "stopped", "deleted offsets 11 to 99")
	wantText(t, copied.run(10, "mirror", "status", topic), "use alter --skip-deleted")

	copied.run(0, "mirror", "alter", topic, "--skip-deleted", topic)
	if n := wantSame(t, source, copied, topic); n != 22 {
		t.Errorf("the copy has %d records, want 22", n)
	}
	copied.await(topic, func(s *mirrors.Status) bool { return s.Healthy() && s.Partitions[0].Skipped != nil })
	wantText(t, copied.run(0, "mirror", "status", topic), "skips-0: skipped offsets 11 to ")

	// A producer that pauses for longer than the default quiet period still prevents this promotion.
	stop := background(t, func() error {
		time.Sleep(5 * time.Second)
		return source.Client(t).ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr()
	})
	copied.run(3, "mirror", "promote", topic, "--quiet-period", "8s", "--wait", "11s")
	stop()
	copied.run(0, "mirror", "promote", topic, "--quiet-period", "1s")
	wantSame(t, source, copied, topic)
}

// testCompacted lets a copy continue that has been behind for longer than delete.retention.ms. The settings follow
// github.com/tulios/kafkajs/issues/326.
func testCompacted(t *testing.T, source, copied *cluster) {
	topic, cl := "compacted", source.Client(t)
	source.CreateTopic(t, topic, 1, "cleanup.policy=compact", "delete.retention.ms=100", "segment.ms=500",
		"min.cleanable.dirty.ratio=0.01")
	write := func(key string) {
		r := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(key)}
		target.Must(t, cl.ProduceSync(t.Context(), r).FirstErr())
	}
	write("first")
	copied.mirror(0, topic, source, topic)
	awaitOffsets(t, source, copied, topic)
	copied.run(0, "mirror", "pause", topic)
	copied.awaitPartition(topic, topic, "paused", "")
	written := 1
	target.Until(t, timeout, "compaction", func() bool {
		write("repeated")
		written++
		return len(source.read(topic)) < written
	})
	copied.run(0, "mirror", "resume", topic)
	copied.awaitPartition(topic, topic, "stopped", "may have removed tombstones")
	wantText(t, copied.run(10, "mirror", "status", topic), "use alter --skip-compacted")

	copied.run(0, "mirror", "alter", topic, "--skip-compacted", topic)
	awaitOffsets(t, source, copied, topic)
	copied.await(topic, (*mirrors.Status).Healthy)
}

// testConfigs copies configs of Apache Kafka that are unusual, or that Highwater does not accept as they are.
func testConfigs(t *testing.T, source, copied *cluster) {
	same := []string{
		"cleanup.policy=delete,compact", "min.cleanable.dirty.ratio=0.0001", "retention.ms=-1", "retention.bytes=-7",
		"compression.type=zstd", "compression.zstd.level=-5", "flush.messages=1", "preallocate=true",
		"segment.index.bytes=1000", "segment.jitter.ms=5", "message.timestamp.before.max.ms=3600000",
		"delete.retention.ms=0", "min.compaction.lag.ms=7", "max.compaction.lag.ms=9223372036854775807",
	}
	source.CreateTopic(t, "configs", 1, append(same, "max.message.bytes=2147483647", "min.insync.replicas=1",
		"leader.replication.throttled.replicas=0:1")...)
	source.CreateTopic(t, "configs.unlimited", 1, "cleanup.policy=")
	source.write("configs", 10, "converted")
	wantText(t, copied.mirror(0, "configs", source, "configs.*"), "max.message.bytes is 67108864 here")
	wantSame(t, source, copied, "configs")
	got := copied.configs("configs")
	for _, config := range append(same, "max.message.bytes=67108864", "min.insync.replicas=2",
		"leader.replication.throttled.replicas=") {
		if key, want, _ := strings.Cut(config, "="); got[key] != want {
			t.Errorf("%s is %q, want %q", key, got[key], want)
		}
	}
	if policy := copied.configs("configs.unlimited")["cleanup.policy"]; policy != "" {
		t.Errorf("an empty cleanup.policy became %q", policy)
	}
}

// testOversized has a batch that no Highwater log can hold.
func testOversized(t *testing.T, source, copied *cluster) {
	testsize.Require(t, testsize.Nightly, "starts clusters of its own")
	source.CreateTopic(t, "big", 1, "max.message.bytes=90000000")
	cl := source.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(90_000_000))
	for _, size := range []int{60 << 20, 65 << 20, 1} {
		target.Must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "big", Value: make([]byte, size)}).FirstErr())
	}
	copied.mirror(0, "big", source, "big")
	copied.awaitPartition("big", "big", "stopped", "batch [1, 2) has 68157")
	copied.await("big", func(s *mirrors.Status) bool { return *s.Partitions[0].End == 1 })
}

// testGroups moves a group of the consumer protocol (KIP-848), and leaves out another.
func testGroups(t *testing.T, source, copied *cluster) {
	consume := func(c *cluster, group string, n int) (offsets []int64) {
		cl := c.Client(c.t, kgo.ServerSideBalancer(), kgo.ConsumerGroup(group), kgo.ConsumeTopics("groups"),
			kgo.Balancers(kgo.StickyBalancer()), kgo.DisableAutoCommit())
		defer cl.Close()
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		for len(offsets) < n {
			fetches := cl.PollRecords(ctx, n-len(offsets))
			target.Must(t, errors.Join(fetches.Err(), cl.CommitRecords(ctx, fetches.Records()...)))
			for r := range fetches.RecordsAll() {
				offsets = append(offsets, r.Offset)
			}
		}
		if listed, err := c.adm.ListGroupsByType(ctx, []string{"consumer"}); listed[group].Group == "" {
			t.Fatalf("group %s does not use the consumer protocol: %v", group, err)
		}
		return offsets
	}
	source.CreateTopic(t, "groups", 1)
	source.write("groups", 10, "value")
	copied.mirror(0, "groups", source, "groups", "--exclude-groups", "stay.*")
	consume(source, "moves", 4)
	consume(source, "stays", 4)
	copied.run(0, "mirror", "promote", "groups")
	for group, want := range map[string][]int64{"moves": {4, 5}, "stays": {0, 1}} {
		if got := consume(copied, group, 2); !slices.Equal(got, want) {
			t.Errorf("group %s continues with the offsets %d, want %d", group, got, want)
		}
	}
}

// awaitRemote waits until the first records of a topic are only in remote storage.
func (c *cluster) awaitRemote(topic string) {
	c.t.Helper()
	target.Eventually(c.t, timeout, func() error {
		local, err := c.adm.ListLocalLogStartOffsets(c.t.Context(), topic)
		if o, _ := local.Lookup(topic, 0); o.Offset < 3000 {
			return errors.Join(err, fmt.Errorf("the local log of %s starts at %+v", topic, o))
		}
		return nil
	})
}

// The source has its history only in remote storage. One target has a store, and the other has none.
func TestTieredStorage(t *testing.T) {
	nightly(t)
	withStore := func(nodes int) (*cluster, string) {
		url := "file://" + t.TempDir()
		return start(t, nodes, "remote.storage.url="+url, "remote.log.manager.task.interval.ms=200"), url
	}
	source, _ := withStore(1)
	tiered, store := withStore(3)
	local := start(t, 1)
	source.CreateTopic(t, "t", 1, "remote.storage.enable=true", "segment.bytes=262144", "local.retention.bytes=262144")
	for range 2 { // the history has two leader epochs
		source.write("t", 2500, strings.Repeat("x", 1000))
		source.Nodes[0].Kill(t)
		source.Nodes[0].Start(t)
	}
	source = wrap(t, source.Cluster)
	source.awaitRemote("t")
	source.deleteRecords("t", 100)

	wantText(t, local.mirror(0, "m", source, "t"), "all of it is on local disks")
	tiered.mirror(0, "m", source, "t")
	wantSame(t, source, local, "t")
	tiered.awaitRemote("t")
	wantSame(t, source, tiered, "t")
	source.deleteRecords("t", 1000)
	wantSame(t, source, tiered, "t")

	own := []kadm.AlterConfig{{Name: "local.retention.bytes", Value: new("1")}}
	_, err := tiered.adm.AlterTopicConfigs(t.Context(), own, "t")
	target.Must(t, err)
	tiered.run(0, "mirror", "promote", "m")
	if got := tiered.configs("t")["local.retention.bytes"]; got != "1" {
		t.Errorf("the target's local.retention.bytes was reverted to %s", got)
	}
	tiered.write("t", 1, "own")
	source.run(0, "tier", "restore", "t", "--from", store, "--as", "restored")
	source.write("restored", 1, "writable")
}

// Records pass from a through b to c. The second mirror starts before the first has found where its source begins.
func TestChain(t *testing.T) {
	nightly(t)
	a, b, c := start(t, 1), start(t, 1), start(t, 1)
	a.CreateTopic(t, "ahead", 1)
	a.write("ahead", 1, strings.Repeat("x", 10_000))
	b.mirror(0, "ab", a, ".*", "--max-rate", "1") // the first batch uses it up
	awaitOffsets(t, a, b, "ahead")
	a.CreateTopic(t, "orders", 1)
	a.write("orders", 10, "deleted")
	a.deleteRecords("orders", 10)
	a.write("orders", 10, "kept")
	a.commit("billing", 15)
	b.await("ab", func(s *mirrors.Status) bool { return len(s.Partitions) == 2 })
	c.mirror(0, "bc", b, ".*")
	c.awaitPartition("bc", "orders", "copying", "")
	c.run(0, "mirror", "pause", "bc")
	b.run(0, "mirror", "alter", "ab", "--max-rate", "0")
	wantSame(t, a, b, "orders")
	c.run(0, "mirror", "resume", "bc")
	wantSame(t, a, c, "orders")
	c.awaitCommitted("billing", 15)
	wantText(t, a.mirror(10, "ca", c, "orders"), "topic orders: mirror loop")

	// A mirror that is deleted and created again takes over neither the topics nor the status of the first.
	c.run(0, "mirror", "promote", "bc")
	c.run(0, "mirror", "delete", "bc")
	wantText(t, c.mirror(10, "bc", b, ".*"), "topic orders already exists")
	c.write("orders", 1, "own")
	c.deleteTopic("orders")
	wantSame(t, a, c, "orders")
}
