package cluster

import (
	"context"
	"encoding/hex"
	"errors"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func TestCompaction_OfflineReplica(t *testing.T) {
	t.Parallel()
	runCompaction(t, 1000, 500, 1<<20)
}

func TestNightly_Compaction(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "writes 1.2 GB to three brokers")
	runCompaction(t, 240_000, 100_000, 64<<20)
}

// compactedTopic is a one-partition topic and the state that it must hold.
type compactedTopic struct {
	t     *testing.T
	ctx   context.Context
	seeds []string
	want  map[string]int64 // offset of each live key
	last  int64            // offset of the last record
}

const (
	compactedName     = "table"
	compactionTimeout = 10 * time.Minute
)

// runCompaction writes perCodec records of 1 KB with each codec. A follower is killed while it compacts, misses
// deletions until their tombstones are gone, and then becomes the leader.
func runCompaction(t *testing.T, perCodec, keys, segmentBytes int) {
	ctx, cancel := context.WithTimeout(t.Context(), compactionTimeout)
	defer cancel()
	cluster := target.Highwater(t, highwater, 3, "log.cleaner.backoff.ms=50")
	c := &compactedTopic{t: t, ctx: ctx, seeds: cluster.Addresses(), want: map[string]int64{}}
	client := c.client()
	admin := kadm.NewClient(client)
	target.Until(t, compactionTimeout, "the topic", func() bool {
		_, err := admin.CreateTopic(ctx, 1, 3, map[string]*string{
			"cleanup.policy": kadm.StringPtr("compact"), "delete.retention.ms": kadm.StringPtr("1"),
			"segment.bytes": kadm.StringPtr(strconv.Itoa(segmentBytes)),
		}, compactedName)
		return err == nil || errors.Is(err, kerr.TopicAlreadyExists)
	})
	if err := client.ProduceSync(ctx, kgo.StringRecord("no key")).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
		t.Fatalf("a record without a key got %v, want INVALID_RECORD", err)
	}
	describe := func() kadm.PartitionDetail {
		m, _ := admin.Metadata(ctx, compactedName) // callers poll
		return m.Topics[compactedName].Partitions[0]
	}
	var p kadm.PartitionDetail
	target.Until(t, compactionTimeout, "three replicas", func() bool { p = describe(); return len(p.ISR) == 3 })
	id := p.Leader%3 + 1
	follower := cluster.Brokers[id-1]

	noise := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // never fails
	noise = hex.AppendEncode(nil, noise)           // compressible, or the client would not use its codec
	random := rand.New(rand.NewPCG(1, 2))
	for n, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
		kgo.ZstdCompression(),
	} {
		c.produce(codec, perCodec, func(int) (int, []byte) { // some keys of each codec are never overwritten
			return n*keys/10 + random.IntN(keys), append(make([]byte, 100, 1000), noise[random.IntN(1<<20):][:900]...)
		})
	}
	target.Until(t, compactionTimeout, "a compacted segment", func() bool {
		names, _ := filepath.Glob(filepath.Join(follower.Data, "shard-0/topics/*/*-*.log")) // the pattern is valid
		return len(names) > 0
	})
	c.checkMemory(follower)
	follower.Kill(t)
	c.produce(kgo.NoCompression(), keys/3, func(i int) (int, []byte) { return 3 * i, nil })
	c.produce(kgo.NoCompression(), 1, func(int) (int, []byte) { return 1, []byte("last") })
	target.Until(t, compactionTimeout, "the config change", func() bool {
		lag := []kadm.AlterConfig{{Name: "max.compaction.lag.ms", Value: kadm.StringPtr("1")}}
		r, err := admin.AlterTopicConfigs(ctx, lag, compactedName)
		return err == nil && r[0].Err == nil
	})
	target.Until(t, compactionTimeout, "one record per key", func() bool { return c.read() == len(c.want) })

	follower.Start(t)
	// Each step fails harmlessly until the previous one is done.
	target.Until(t, compactionTimeout, "the follower to lead", func() bool {
		order := []int32{id, id%3 + 1, (id+1)%3 + 1}
		_, _ = admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{compactedName: {0: order}})
		_, _ = admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{compactedName: {0: {}}})
		return describe().Leader == id
	})
	if n := c.read(); n != len(c.want) {
		t.Errorf("the former follower has %d records, want one for each of %d keys", n, len(c.want))
	}
	t.Logf("%d of %d records remain", len(c.want), c.last+1)
	t.Run("kcat", c.readWithKcat)
	for _, b := range cluster.Brokers {
		c.checkMemory(b)
	}
	follower.Stop(t)
	for _, b := range cluster.Brokers {
		b.EnsureKilled()
		if r := process.Run(t, 5*time.Minute, highwater, "log", "verify", b.Data); r.Code != 0 {
			t.Errorf("log verify: %s%s", r.Stdout, r.Stderr)
		}
	}
}

func (c *compactedTopic) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.seeds...), kgo.DefaultProduceTopic(compactedName),
		kgo.MetadataMinAge(50*time.Millisecond))...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(client.Close)
	return client
}

func (c *compactedTopic) produce(codec kgo.CompressionCodec, n int, next func(i int) (key int, value []byte)) {
	client := c.client(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(128<<10))
	for i := range n {
		key, value := next(i)
		client.Produce(c.ctx, kgo.KeySliceRecord([]byte(strconv.Itoa(key)), value), func(r *kgo.Record, err error) {
			if err != nil {
				c.t.Error(err)
			}
			c.last = r.Offset
			applyKeyed(c.want, r)
		})
	}
	if err := client.Flush(c.ctx); err != nil {
		c.t.Fatal(err)
	}
}

func applyKeyed(state map[string]int64, r *kgo.Record) {
	state[string(r.Key)] = r.Offset
	if r.Value == nil {
		delete(state, string(r.Key))
	}
}

// read replays the topic, checks that every live key has its latest value, and returns the number of records.
func (c *compactedTopic) read() (records int) {
	client := c.client(kgo.ConsumeTopics(compactedName))
	defer client.PurgeTopicsFromClient(compactedName)
	got := map[string]int64{}
	for at := int64(-1); at < c.last; {
		fetches := client.PollFetches(c.ctx)
		if err := fetches.Err(); err != nil {
			c.t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			at, records = r.Offset, records+1
			applyKeyed(got, r)
		})
	}
	for key, want := range c.want {
		if offset, ok := got[key]; !ok || offset != want {
			c.t.Fatalf("key %s has offset %d (present: %t), want %d", key, offset, ok, want)
		}
	}
	return records
}

func (c *compactedTopic) readWithKcat(t *testing.T) {
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("kcat is not installed")
	}
	r := process.Run(t, 5*time.Minute, "kcat", "-C", "-b", strings.Join(c.seeds, ","), "-t", compactedName, "-e",
		"-X", "check.crcs=true", "-f", "%k %o\n")
	got := map[string]int64{}
	for line := range strings.Lines(r.Stdout) {
		key, offset, _ := strings.Cut(strings.TrimSpace(line), " ")
		got[key], _ = strconv.ParseInt(offset, 10, 64) // a bad number fails the comparison
	}
	if r.Code != 0 || !maps.Equal(got, c.want) {
		t.Errorf("kcat read %d keys, want %d with their latest offsets: %s", len(got), len(c.want), r.Stderr)
	}
}

func (c *compactedTopic) checkMemory(b *process.Broker) {
	_, peak := process.Memory(c.t, b.PID())
	if peak > 512<<20 {
		c.t.Errorf("peak memory is %d MiB, want at most 512", peak>>20)
	}
	c.t.Logf("peak memory of %s: %d MiB", b.Address, peak>>20)
}
