package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var (
	highwater string
	mebibytes = flag.Int("mib", 0, "MiB of records in TestDisasterRecovery and TestSpeed; 0 for the test size's")
)

func TestMain(m *testing.M) {
	s3.UseCredentials()
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run())
}

// timeout limits every wait. At the nightly size, a wait may cover the copy of gigabytes.
var timeout = testsize.Pick(5*time.Minute, 5*time.Minute, 20*time.Minute)

var smallCluster = []string{
	"num.shards=1", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
	"group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=100", "memory.max.bytes=1GiB",
}

// cluster is a cluster, and the flags with which commands reach it.
type cluster struct {
	*target.Cluster
	t     *testing.T
	admin *kadm.Client
	flags []string
}

func start(t *testing.T, nodes int, properties ...string) *cluster {
	t.Helper()
	c := target.Highwater(t, highwater, nodes, append(properties, smallCluster...)...)
	return &cluster{Cluster: c, t: t, admin: c.Admin(t), flags: []string{"-b", c.Bootstrap()}}
}

// destroy kills the brokers and removes their data.
func (c *cluster) destroy() {
	for i, b := range c.Brokers {
		b.EnsureKilled()
		target.Must(c.t, os.RemoveAll(c.Nodes[i].Data))
	}
}

func writeFile(t *testing.T, name string, lines ...string) string {
	path := filepath.Join(t.TempDir(), name)
	target.Must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

// run runs a command, and returns its standard output. It must exit with code, and print each of texts.
func run(t *testing.T, code int, line string, texts ...string) string {
	t.Helper()
	r := process.Run(t, timeout, highwater, strings.Fields(line)...)
	for _, text := range texts {
		if !strings.Contains(r.Stdout+r.Stderr, text) {
			t.Fatalf("%s does not print %q:\n%s%s", line, text, r.Stdout, r.Stderr)
		}
	}
	if r.Code != code {
		t.Fatalf("%s exits with %d, want %d:\n%s%s", line, r.Code, code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

func (c *cluster) line(line string) string { return line + " " + strings.Join(c.flags, " ") }

// run is the function run against the cluster.
func (c *cluster) run(code int, line string, texts ...string) string {
	c.t.Helper()
	return run(c.t, code, c.line(line), texts...)
}

// decode runs a command that must succeed, and decodes its JSON output.
func decode[T any](t *testing.T, line string) (result T) {
	t.Helper()
	target.Must(t, json.Unmarshal([]byte(run(t, 0, line+" --output json")), &result))
	return result
}

// fill appends incompressible records of 1 KiB, evenly over the partitions of a topic.
func (c *cluster) fill(topic string, partitions, bytes int) {
	c.t.Helper()
	cl := c.Client(c.t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedBytes(32<<20),
		kgo.MaxBufferedRecords(1<<20), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	ctx, random := target.Deadline(c.t, timeout), rand.NewChaCha8([32]byte{})
	var first kgo.FirstErrPromise
	for i := range bytes >> 10 {
		value := make([]byte, 1<<10)
		_, _ = random.Read(value) // never fails
		cl.Produce(ctx, &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: value}, first.Promise())
	}
	target.Must(c.t, first.Err())
}

// read passes the committed records of a topic to visit, in the order of each partition. No transaction may be open.
func (c *cluster) read(topic string, visit func(*kgo.Record)) {
	c.t.Helper()
	ctx := target.Deadline(c.t, timeout)
	remaining := map[int32]int64{}
	target.Eventually(c.t, timeout, func() error {
		starts, err := c.admin.ListStartOffsets(ctx, topic)
		ends, endErr := c.admin.ListEndOffsets(ctx, topic)
		ends.Each(func(end kadm.ListedOffset) {
			if start, _ := starts.Lookup(topic, end.Partition); start.Offset < end.Offset {
				remaining[end.Partition] = end.Offset
			}
		})
		return cmp.Or(err, endErr, starts.Error(), ends.Error())
	})
	cl := c.Client(c.t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	defer cl.Close()
	for len(remaining) > 0 {
		fetches := cl.PollFetches(ctx)
		target.Must(c.t, ctx.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				visit(r)
			}
			if r.Offset+1 >= remaining[r.Partition] {
				delete(remaining, r.Partition)
			}
		})
	}
}

// digest summarizes the committed records of a topic, with their partitions, offsets and timestamps.
func (c *cluster) digest(topic string) string {
	c.t.Helper()
	count, sum := 0, uint64(0)
	c.read(topic, func(r *kgo.Record) {
		head := fmt.Appendf(nil, "%d %d %d %q", r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key)
		count++
		sum += uint64(crc32.Update(crc32.ChecksumIEEE(head), crc32.IEEETable, r.Value))
	})
	return fmt.Sprintf("%d records with the sum %x", count, sum)
}

func (c *cluster) wantDigest(topic, want string) {
	c.t.Helper()
	if got := c.digest(topic); got != want {
		c.t.Fatalf("topic %s has %s, want %s", topic, got, want)
	}
}

// background runs functions until stop is called or the test ends.
type background struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newBackground(t *testing.T) *background {
	b := &background{}
	b.ctx, b.cancel = context.WithCancel(t.Context())
	t.Cleanup(b.stop)
	return b
}

func (b *background) stop() {
	b.cancel()
	b.running.Wait()
}
