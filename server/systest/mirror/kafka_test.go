package mirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func TestKafka(t *testing.T) {
	t.Parallel()
	kafka := target.Kafka(t, 1, append(smallCluster, "log.retention.hours=1000")...)
	ours := target.Highwater(t, highwater, 3, smallCluster...)
	for name, test := range map[string]func(t *testing.T, source, copied *cluster){
		"guide": testGuide, "contents": testContents, "stops": testStops, "skips": testSkips, "configs": testConfigs,
		"groups": testGroups, "oversized": testOversized, "compacted": testCompacted,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, wrap(t, kafka), wrap(t, ours))
		})
	}
}

// shop is the application of the guide. Each transaction writes one order and one payment, and every third is aborted.
type shop struct {
	mu        sync.Mutex
	next      int
	committed []string
	billed    []string
}

func (s *shop) counts() (committed, billed int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.committed), len(s.billed)
}

func (s *shop) produce(c *cluster) (stop func()) {
	cl, ctx := c.Client(c.t, kgo.TransactionalID("shop")), c.t.Context()
	end := background(c.t, func() error {
		s.next++
		var records []*kgo.Record
		for _, topic := range []string{"orders", "payments"} {
			records = append(records, &kgo.Record{
				Topic: topic, Partition: int32(s.next % 2), Value: []byte(topic + " " + strconv.Itoa(s.next)),
			})
		}
		commit := s.next%3 != 0
		err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(ctx, records...).FirstErr(),
			cl.EndTransaction(ctx, kgo.TransactionEndTry(commit)))
		time.Sleep(20 * time.Millisecond)
		s.mu.Lock()
		defer s.mu.Unlock()
		if commit {
			s.committed = append(s.committed, string(records[0].Value), string(records[1].Value))
		}
		return err
	})
	return func() { end(); cl.Close() }
}

// consume runs a member of the group. If it is slow, it leaves at least half of the records unread.
func (s *shop) consume(c *cluster, slow bool) (stop func()) {
	cl := c.Client(c.t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders", "payments"), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	end := background(c.t, func() error {
		limit := 1000
		if committed, billed := s.counts(); slow {
			limit = committed/2 - billed
			if limit <= 0 {
				time.Sleep(10 * time.Millisecond)
				return nil
			}
		}
		ctx, cancel := context.WithTimeout(c.t.Context(), 200*time.Millisecond)
		defer cancel()
		records := cl.PollRecords(ctx, limit).Records()
		s.mu.Lock()
		for _, r := range records {
			s.billed = append(s.billed, string(r.Value))
		}
		s.mu.Unlock()
		return cl.CommitRecords(c.t.Context(), records...)
	})
	return func() { end(); cl.Close() }
}

func (s *shop) await(t *testing.T, what string, done func(committed, billed int) bool) {
	t.Helper()
	target.Eventually(t, timeout, func() error {
		if committed, billed := s.counts(); !done(committed, billed) {
			return fmt.Errorf("waiting until %s: %d records committed and %d consumed", what, committed, billed)
		}
		return nil
	})
}

// testGuide runs the shell blocks of the migration guide, and plays the applications between them.
func testGuide(t *testing.T, kafka, ours *cluster) {
	guide, err := os.ReadFile("../../../docs/operating/migrating-from-kafka.md")
	target.Must(t, err)
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllSubmatch(guide, -1)
	step := func() string {
		t.Helper()
		cmd := process.Command(t.Context(), "sh", "-e", "-c", string(blocks[0][1]))
		cmd.Env = []string{
			"PATH=" + filepath.Dir(highwater), "KAFKA=" + kafka.Bootstrap(), "HIGHWATER=" + ours.Bootstrap(),
		}
		r := process.RunCommand(t, timeout, cmd)
		t.Logf("%s%s%s", blocks[0][1], r.Stderr, r.Stdout)
		if r.Code != 0 {
			t.Fatalf("exit code %d", r.Code)
		}
		blocks = blocks[1:]
		return r.Stdout
	}
	kafka.CreateTopic(t, "orders", 2)
	kafka.CreateTopic(t, "payments", 2)
	var s shop
	stopProducer, stopConsumer := s.produce(kafka), s.consume(kafka, true)
	s.await(t, "the applications run", func(committed, billed int) bool { return committed > 20 && billed > 5 })

	step() // create
	before, _ := s.counts()
	s.await(t, "more is written", func(committed, _ int) bool { return committed > before+20 })
	ours.await("kafka", func(s *mirrors.Status) bool { return s.Healthy() && s.Records != nil && *s.Records < 50 })
	target.Eventually(t, timeout, func() error {
		if offsets, err := ours.adm.FetchOffsets(t.Context(), "billing"); len(offsets) == 0 {
			return errors.Join(err, errors.New("the group has not been copied"))
		}
		return nil
	})
	wantText(t, step(), "copying")
	wantText(t, ours.run(3, "mirror", "promote", "kafka", "--wait", "2s"), "was not promoted, and is running again")

	stopProducer()
	stopConsumer()
	atKafka, billedAtKafka := s.counts()
	if billedAtKafka >= atKafka {
		t.Fatal("the group has read everything, so the test would not show where it resumes")
	}
	wantText(t, step(), "is promoted", "orders", "payments")
	wantSame(t, kafka, ours, "orders")
	wantSame(t, kafka, ours, "payments")

	stopProducer, stopConsumer = s.produce(ours), s.consume(ours, false)
	step() // delete
	s.await(t, "more is written", func(committed, _ int) bool { return committed > atKafka+20 })
	stopProducer()
	s.await(t, "the group has read everything", func(committed, billed int) bool { return billed >= committed })
	stopConsumer()
	slices.Sort(s.committed)
	slices.Sort(s.billed)
	if !slices.Equal(s.committed, s.billed) || len(blocks) > 0 {
		t.Fatalf("%d blocks of the guide are left\ncommitted: %q\nconsumed: %q", len(blocks), s.committed, s.billed)
	}
	fmt.Printf("mirror: migration from Kafka: %d records committed (%d at Kafka), each consumed once (%d at Kafka)\n",
		len(s.committed), atKafka, billedAtKafka)
}

// testContents copies topics that are compacted, trimmed, empty and compressed, and follows changes to them.
func testContents(t *testing.T, source, copied *cluster) {
	ctx := t.Context()
	source.CreateTopic(t, "c.table", 1, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0.01")
	source.CreateTopic(t, "c.log", 1, "message.timestamp.type=LogAppendTime", "max.message.bytes=9000000")
	source.CreateTopic(t, "c.emptied", 1)
	source.CreateTopic(t, "c.excluded", 1)
	fillTable(t, source)
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.ZstdCompression(), kgo.NoCompression()} {
		cl := source.Client(t, kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(9_000_000))
		headers := []kgo.RecordHeader{{Key: "h", Value: []byte("v")}, {Key: "null"}}
		target.Must(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "c.log"}, &kgo.Record{Topic: "c.log", Headers: headers},
			&kgo.Record{Topic: "c.log", Value: make([]byte, 5<<20)}).FirstErr())
	}
	source.write("c.emptied", 7, "gone")
	source.deleteRecords("c.log", 1)
	source.deleteRecords("c.emptied", 7)

	copied.mirror(0, "contents", source, `c\..*`, "--exclude", ".*excluded")
	awaitOffsets(t, source, copied, "c.table")
	target.Eventually(t, timeout, func() error { // each side compacts on its own, so only the latest values must agree
		if want, got := latest(source.read("c.table")), latest(copied.read("c.table")); !slices.Equal(want, got) {
			return fmt.Errorf("the table is %q, want %q", got, want)
		}
		return nil
	})
	wantSame(t, source, copied, "c.log")
	wantSame(t, source, copied, "c.emptied")

	source.write("c.emptied", 3, "new")
	source.deleteRecords("c.log", 4)
	source.CreateTopic(t, "c.later", 1)
	_, err := source.adm.UpdatePartitions(ctx, 3, "c.emptied")
	target.Must(t, err)
	_, err = source.adm.AlterTopicConfigs(ctx,
		[]kadm.AlterConfig{{Name: "segment.bytes", Value: new("2000000")}}, "c.log")
	target.Must(t, err)
	for _, topic := range []string{"c.log", "c.emptied", "c.later"} {
		wantSame(t, source, copied, topic)
	}
	target.Eventually(t, timeout, func() error {
		want, got := source.configs("c.log"), copied.configs("c.log")
		for _, key := range []string{"segment.bytes", "retention.ms", "max.message.bytes", "message.timestamp.type"} {
			if got[key] != want[key] || got["segment.bytes"] != "2000000" {
				return fmt.Errorf("%s is %s, want %s", key, got[key], want[key])
			}
		}
		return nil
	})
	if s := copied.await("contents", (*mirrors.Status).Healthy); len(s.Partitions) != 6 {
		t.Errorf("the mirror has %d partitions, want 6", len(s.Partitions))
	}
}

// fillTable writes transactions and tombstones until compaction has left gaps.
func fillTable(t *testing.T, c *cluster) {
	cl, n := c.Client(c.t, kgo.TransactionalID("table")), 0
	target.Eventually(t, timeout, func() error {
		for range 5 {
			target.Must(t, cl.BeginTransaction())
			for range 4 {
				r := &kgo.Record{Topic: "c.table", Key: fmt.Append(nil, n*n%23)}
				n++
				if n%5 != 0 {
					r.Value = fmt.Append(nil, n)
				}
				cl.Produce(t.Context(), r, nil)
			}
			target.Must(t, errors.Join(cl.Flush(t.Context()), cl.EndTransaction(t.Context(), n%3 != 0)))
		}
		if left := len(c.read("c.table")); left > n/2 {
			return fmt.Errorf("%d records and markers are left of %d records", left, n)
		}
		return nil
	})
}

// latest returns the last line of each key, of lines from cluster.read.
func latest(lines []string) (last []string) {
	key, seen := regexp.MustCompile(` "\d+" `), map[string]bool{}
	for _, line := range slices.Backward(lines) {
		if k := key.FindString(line); k != "" && !seen[k] {
			seen[k], last = true, append(last, line)
		}
	}
	return last
}

func (c *cluster) deleteRecords(topic string, before int64) {
	c.t.Helper()
	resp, err := c.adm.DeleteRecords(c.t.Context(), kadm.OffsetsList{{Topic: topic, At: before}}.Offsets())
	target.Must(c.t, errors.Join(err, resp.Error()))
}

func (c *cluster) configs(topic string) map[string]string {
	found, err := c.adm.DescribeTopicConfigs(c.t.Context(), topic)
	target.Must(c.t, err)
	values := map[string]string{}
	for _, config := range found[0].Configs {
		values[config.Key] = config.MaybeValue()
	}
	return values
}

// testStops breaks the source in ways that a copy cannot follow. The copies must stay as they are.
func testStops(t *testing.T, source, copied *cluster) {
	topics := []string{"s.recreated", "s.overtaken", "s.deleted", "s.fine"}
	for _, topic := range append(topics, "s.existing") {
		source.CreateTopic(t, topic, 1)
		source.write(topic, 10, "first")
	}
	copied.CreateTopic(t, "s.existing", 1)
	copied.write("s.existing", 1, "own")
	wantText(t, copied.mirror(10, "stops", source, `s\..*`), "topic s.existing already exists in this cluster")
	before := map[string][]string{"s.existing": copied.read("s.existing")}
	for _, topic := range topics {
		wantSame(t, source, copied, topic)
		before[topic] = copied.read(topic)
	}
	copied.run(0, "mirror", "pause", "stops")
	copied.awaitPartition("stops", "s.overtaken", "paused", "")
	source.write("s.overtaken", 10, "second")
	copied.await("stops", func(s *mirrors.Status) bool { return s.Records != nil && *s.Records == 10 })
	source.deleteRecords("s.overtaken", 15)
	source.deleteTopic("s.deleted")
	source.deleteTopic("s.recreated")
	source.CreateTopic(t, "s.recreated", 1)
	source.write("s.recreated", 20, "second")
	source.write("s.fine", 10, "second")
	copied.run(0, "mirror", "resume", "stops")

	copied.awaitPartition("stops", "s.overtaken", "stopped", "deleted offsets 10 to 14 before they were copied")
	copied.awaitPartition("stops", "s.recreated", "stopped", "the source topic was recreated")
	copied.awaitPartition("stops", "s.deleted", "failing", "deleted from the source")
	wantSame(t, source, copied, "s.fine")
	for _, topic := range []string{"s.existing", "s.overtaken", "s.recreated", "s.deleted"} {
		if got := copied.read(topic); !slices.Equal(got, before[topic]) {
			t.Errorf("topic %s has changed from %q to %q", topic, before[topic], got)
		}
	}
	wantText(t, copied.run(10, "mirror", "promote", "stops"), "has stopped")
	wantText(t, copied.run(1, "mirror", "delete", "stops"), "still writes 4 topic(s)")

	wantText(t, copied.run(2, "mirror", "promote", "stops", "--force", "--topic", "s.existing"), "does not write")
	wantText(t, copied.run(0, "mirror", "promote", "stops", "--force", "--topic", "s.deleted"), "at least 10")
	copied.write("s.deleted", 1, "kept")
	if got := copied.read("s.deleted"); len(got) != 11 {
		t.Errorf("the promoted topic has %q", got)
	}
	for _, topic := range []string{"s.existing", "s.overtaken", "s.recreated"} {
		copied.deleteTopic(topic)
	}
	for _, topic := range []string{"s.existing", "s.overtaken", "s.recreated"} {
		wantSame(t, source, copied, topic)
	}
	copied.run(0, "mirror", "promote", "stops")
}
