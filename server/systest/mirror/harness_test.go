package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run())
}

// timeout is how long anything may take on a busy machine.
const timeout = 2 * time.Minute

// cluster is a cluster with an admin client.
type cluster struct {
	*target.Cluster
	t     *testing.T
	adm   *kadm.Client
	flags []string // of every command
}

var smallCluster = []string{
	"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "group.initial.rebalance.delay.ms=0",
	"log.cleaner.backoff.ms=100",
}

func start(t *testing.T, nodes int, properties ...string) *cluster {
	return wrap(t, target.Highwater(t, highwater, nodes, slices.Concat(smallCluster, properties)...))
}

// wrap returns the view that test t has of a cluster, whose clients use opts.
func wrap(t *testing.T, running *target.Cluster, opts ...kgo.Opt) *cluster {
	own := *running
	own.Binary = highwater // commands also run against Kafka
	own.ClientOptions = append([]kgo.Opt{
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.UnknownTopicRetries(-1), kgo.FetchMaxWait(100 * time.Millisecond), kgo.ProducerLinger(0),
	}, opts...)
	return &cluster{Cluster: &own, t: t, adm: own.Admin(t)}
}

// run runs a command against c, and checks its exit code. It returns all output.
func (c *cluster) run(code int, args ...string) string {
	c.t.Helper()
	r := c.Command(c.t, slices.Concat(args, c.flags)...)
	if r.Code != code {
		c.t.Fatalf("%s: exit code %d, want %d\n%s%s", args, r.Code, code, r.Stdout, r.Stderr)
	}
	return r.Stdout + r.Stderr
}

// mirror creates a mirror of source in c.
func (c *cluster) mirror(code int, name string, source *cluster, topics string, args ...string) string {
	c.t.Helper()
	return c.run(code, append([]string{
		"mirror", "create", name, "--source", source.Bootstrap(), "--topics", topics, "--refresh", "200ms",
	}, args...)...)
}

// await waits until check accepts the status of a mirror.
func (c *cluster) await(name string, check func(*mirrors.Status) bool) (s *mirrors.Status) {
	c.t.Helper()
	target.Eventually(c.t, timeout, func() error {
		r := c.Command(c.t, append([]string{"mirror", "status", name, "--output", "json"}, c.flags...)...)
		s = new(mirrors.Status)
		if json.Unmarshal([]byte(r.Stdout), s) != nil || !check(s) {
			return fmt.Errorf("unexpected status of mirror %s: %s%s", name, r.Stdout, r.Stderr)
		}
		if wrong := !s.Healthy() && s.State != "promoted"; (r.Code == 10) != wrong {
			c.t.Fatalf("exit code %d for the status %s", r.Code, r.Stdout)
		}
		return nil
	})
	return s
}

// awaitPartition waits until partition 0 of a topic has a state, and a reason that contains the text.
func (c *cluster) awaitPartition(name, topic, state, reason string) {
	c.t.Helper()
	c.await(name, func(s *mirrors.Status) bool {
		return slices.ContainsFunc(s.Partitions, func(p mirrors.Partition) bool {
			return p.Topic == topic && p.Partition == 0 && p.State == state && strings.Contains(p.Reason, reason)
		})
	})
}

func wantText(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("the output lacks %q:\n%s", text, output)
		}
	}
}

func (c *cluster) deleteTopic(name string) {
	c.t.Helper()
	_, err := c.adm.DeleteTopic(c.t.Context(), name)
	target.Must(c.t, err)
}

// write appends n records to partition 0.
func (c *cluster) write(topic string, n int, value string) {
	c.t.Helper()
	cl := c.Client(c.t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))
	defer cl.Close()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: []byte(value)}
	}
	target.Must(c.t, cl.ProduceSync(c.t.Context(), records...).FirstErr())
}

// offsetsOf returns the start and end offsets of a topic's partitions as text.
func (c *cluster) offsetsOf(topic string) (ends kadm.ListedOffsets, text string, err error) {
	starts, err := c.adm.ListStartOffsets(c.t.Context(), topic)
	if err == nil {
		ends, err = c.adm.ListEndOffsets(c.t.Context(), topic)
	}
	for p := range int32(len(ends[topic])) {
		text += fmt.Sprintf("[%d, %d) ", starts[topic][p].Offset, ends[topic][p].Offset)
	}
	if err == nil {
		err = ends.Error()
	}
	return ends, text, err
}

// read returns one line for each record and marker that a read_committed consumer receives, sorted.
func (c *cluster) read(topic string) (lines []string) {
	c.t.Helper()
	var ends kadm.ListedOffsets
	target.Eventually(c.t, timeout, func() (err error) { ends, _, err = c.offsetsOf(topic); return err })
	starts, err := c.adm.ListStartOffsets(c.t.Context(), topic)
	target.Must(c.t, err)
	pending := map[int32]int64{}
	for p, end := range ends[topic] {
		if end.Offset > starts[topic][p].Offset {
			pending[p] = end.Offset
		}
	}
	cl := c.Client(c.t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	for len(pending) > 0 {
		fetches := cl.PollFetches(ctx)
		target.Must(c.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			lines = append(lines, fmt.Sprintf("%d %09d %d/%d %q %q %t %q codec %d", r.Partition, r.Offset,
				r.Timestamp.UnixMilli(), r.Attrs.TimestampType(), r.Key, r.Value, r.Value == nil, r.Headers,
				r.Attrs.CompressionType()))
			if r.Offset+1 >= pending[r.Partition] {
				delete(pending, r.Partition)
			}
		}
	}
	slices.Sort(lines)
	return lines
}

// awaitOffsets waits until a topic has the same start and end offsets in both clusters.
func awaitOffsets(t *testing.T, source, copied *cluster, topic string) {
	t.Helper()
	target.Eventually(t, timeout, func() error {
		_, want, _ := source.offsetsOf(topic)
		if _, got, err := copied.offsetsOf(topic); err != nil || got != want {
			return errors.Join(err, fmt.Errorf("topic %s has the offsets %s, want %s", topic, got, want))
		}
		return nil
	})
}

// wantSame waits until a topic has been copied, compares it, and returns the number of records.
func wantSame(t *testing.T, source, copied *cluster, topic string) int {
	t.Helper()
	awaitOffsets(t, source, copied, topic)
	want, got := source.read(topic), copied.read(topic)
	for i := range min(len(want), len(got)) {
		if want[i] != got[i] {
			t.Fatalf("topic %s has %.200s, but its source has %.200s", topic, got[i], want[i])
		}
	}
	if len(want) != len(got) {
		t.Fatalf("topic %s has %d records, but its source has %d", topic, len(got), len(want))
	}
	return len(got)
}

// background calls step until the result is called, which waits for the last step.
func background(t *testing.T, step func() error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		var err error
		for ctx.Err() == nil && err == nil {
			err = step()
		}
		done <- err
	}()
	return func() {
		t.Helper()
		cancel()
		target.Must(t, <-done)
	}
}
