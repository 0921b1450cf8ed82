package smoke

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(process.Main(m, &highwater)) }

// timeout limits every wait. It is generous, to allow for slow machines.
const timeout = time.Minute

// small keeps the files and the internal topics small, so that a broker starts quickly.
var small = []string{
	"journal.bytes=64MiB", "log.reserve.bytes=0", "num.shards=1", "offsets.topic.num.partitions=3",
	"transaction.state.log.num.partitions=3", "group.initial.rebalance.delay.ms=0",
}

func TestSmoke(t *testing.T) {
	_, httpPort, err := net.SplitHostPort(process.FreeAddress(t))
	target.Must(t, err)
	c := target.Highwater(t, highwater, 3, append(small, "http.listener=127.0.0.{id}:"+httpPort,
		"remote.storage.url=file://"+t.TempDir(), "remote.log.manager.task.interval.ms=100",
		"log.cleaner.backoff.ms=100")...)
	c.ClientOptions = []kgo.Opt{
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(100 * time.Millisecond), kgo.ProducerLinger(0),
		kgo.UnknownTopicRetries(-1),
	}
	url := "http://127.0.0.1:" + httpPort
	passed := t.Run("features", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *target.Cluster){
			"classic group": testClassicGroup,
			"KIP-848 group": testConsumerGroup,
			"transaction":   testTransaction,
			"share group":   testShareGroup,
			"compaction":    testCompaction,
			"tiering":       testTiering,
			"mirror":        testMirror,
			"backup":        testBackup,
			"HTTP":          func(t *testing.T, c *target.Cluster) { testHTTP(t, c, url) },
			"schema":        func(t *testing.T, c *target.Cluster) { testSchema(t, c, url) },
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, c)
			})
		}
	})
	if passed {
		t.Run("kill", func(t *testing.T) { testKill(t, c) })
	}
}

// produce appends one record for each value. All have the same key, and thus the same partition.
func produce(t *testing.T, cl *kgo.Client, topic string, values ...string) {
	t.Helper()
	for _, value := range values {
		record := &kgo.Record{Topic: topic, Key: []byte("key"), Value: []byte(value)}
		target.Must(t, cl.ProduceSync(target.Deadline(t, timeout), record).FirstErr())
	}
}

// consume checks that the next records of cl have the given values, and returns those records.
func consume(t *testing.T, cl *kgo.Client, want ...string) (records []*kgo.Record) {
	t.Helper()
	ctx := target.Deadline(t, timeout)
	var got []string
	for len(got) < len(want) {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("consumed %q, want %q: %v", got, want, err)
		}
		for r := range fetches.RecordsAll() {
			records = append(records, r)
			got = append(got, string(r.Value))
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("consumed %q, want %q", got, want)
	}
	return records
}

// request sends an HTTP request until the response has status 200 and contains want.
func request(t *testing.T, method, url, body, want string) {
	t.Helper()
	target.Eventually(t, timeout, func() error {
		req, err := http.NewRequestWithContext(target.Deadline(t, timeout), method, url, strings.NewReader(body))
		target.Must(t, err)
		resp, err := new(http.Client).Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		got, err := io.ReadAll(resp.Body)
		target.Must(t, err)
		return target.Expect(resp.StatusCode == http.StatusOK && strings.Contains(string(got), want),
			"%s %s: got %s with %.500s, want %q", method, url, resp.Status, got, want)
	})
}

func testClassicGroup(t *testing.T, c *target.Cluster) { testGroup(t, c, "classic") }

func testConsumerGroup(t *testing.T, c *target.Cluster) {
	testGroup(t, c, "kip848", kgo.ServerSideBalancer())
}

// A second member continues from the offset that the first one committed.
func testGroup(t *testing.T, c *target.Cluster, name string, opts ...kgo.Opt) {
	c.CreateTopic(t, name, 3)
	producer := c.Client(t)
	for _, value := range []string{"first", "second"} {
		produce(t, producer, name, value)
		member := c.Client(t, append(opts, kgo.ConsumerGroup(name), kgo.ConsumeTopics(name))...)
		target.Must(t, member.CommitRecords(target.Deadline(t, timeout), consume(t, member, value)...))
		member.Close()
	}
}

// A read_committed consumer does not see the aborted transaction.
func testTransaction(t *testing.T, c *target.Cluster) {
	c.CreateTopic(t, "payments", 1)
	producer := c.Client(t, kgo.TransactionalID("payments"))
	for _, value := range []string{"aborted", "committed"} {
		target.Must(t, producer.BeginTransaction())
		produce(t, producer, "payments", value)
		target.Must(t, producer.EndTransaction(target.Deadline(t, timeout), value == "committed"))
	}
	consume(t, c.Client(t, kgo.ConsumeTopics("payments"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), "committed")
}

// A released record is delivered again, and an accepted one is not.
func testShareGroup(t *testing.T, c *target.Cluster) {
	c.CreateTopic(t, "jobs", 1)
	c.Run(t, 0, "group config workers share.auto.offset.reset=earliest")
	produce(t, c.Client(t), "jobs", "accepted", "released")
	member := c.Client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	records := consume(t, member, "accepted", "released")
	member.MarkAcks(kgo.AckAccept, records[0])
	member.MarkAcks(kgo.AckRelease, records[1])
	target.Must(t, member.FlushAcks(target.Deadline(t, timeout)))
	consume(t, member, "released")
}

// Compaction removes the older value of a key.
func testCompaction(t *testing.T, c *target.Cluster) {
	c.CreateTopic(t, "table", 1, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0")
	producer := c.Client(t)
	produce(t, producer, "table", "old")
	target.Eventually(t, timeout, func() error {
		produce(t, producer, "table", "new") // also seals the previous segment
		reader := c.Client(t, kgo.ConsumeTopics("table"))
		defer reader.Close()
		fetches := reader.PollRecords(target.Deadline(t, timeout), 1)
		target.Must(t, fetches.Err())
		first := fetches.Records()[0]
		return target.Expect(string(first.Value) == "new", "the first record is still %q", first.Value)
	})
}

// A record that the brokers have deleted locally is read from the object store.
func testTiering(t *testing.T, c *target.Cluster) {
	c.CreateTopic(t, "archive", 1, "remote.storage.enable=true", "local.retention.ms=1", "segment.ms=100")
	produce(t, c.Client(t), "archive", "cold")
	admin := c.Admin(t)
	target.Eventually(t, timeout, func() error {
		starts, err := admin.ListLocalLogStartOffsets(t.Context(), "archive")
		if err != nil {
			return err
		}
		start, _ := starts.Lookup("archive", 0)
		return target.Expect(start.Offset == 1, "the local log starts at %+v, want offset 1", start)
	})
	consume(t, c.Client(t, kgo.ConsumeTopics("archive")), "cold")
}

// Another cluster copies a topic.
func testMirror(t *testing.T, c *target.Cluster) {
	c.CreateTopic(t, "orders", 1)
	produce(t, c.Client(t), "orders", "a", "b")
	copied := target.Highwater(t, highwater, 1, small...)
	copied.ClientOptions = c.ClientOptions
	copied.Run(t, 0, "mirror create copy --topics orders --refresh 200ms --source "+c.Bootstrap())
	target.Eventually(t, timeout, func() error {
		_, err := copied.Try(t, 0, "topic describe orders")
		return err
	})
	consume(t, copied.Client(t, kgo.ConsumeTopics("orders")), "a", "b")
}

// A topic is restored from a backup beside its original.
func testBackup(t *testing.T, c *target.Cluster) {
	c.CreateTopic(t, "invoices", 1)
	produce(t, c.Client(t), "invoices", "a", "b")
	location := "file://" + t.TempDir()
	c.Run(t, 0, "backup create --to "+location)
	c.Run(t, 0, "backup restore invoices --as restored --from "+location)
	consume(t, c.Client(t, kgo.ConsumeTopics("restored")), "a", "b")
}

// The HTTP API writes and reads a message, and the console, metrics and probes are served.
func testHTTP(t *testing.T, c *target.Cluster, url string) {
	c.CreateTopic(t, "web", 1)
	request(t, "POST", url+"/topics/web/messages", `{"messages":[{"value":"aGk="}]}`, `"offset":0`)
	request(t, "GET", url+"/topics/web/messages?offset=0", "", `"value":"aGk="`)
	request(t, "GET", url+"/console/", "", "<html")
	request(t, "GET", url+"/metrics", "", "highwater_")
	request(t, "GET", url+"/readyz", "", "")
}

// A topic with schema validation accepts a record of the registered schema, and rejects another.
func testSchema(t *testing.T, c *target.Cluster, url string) {
	request(t, "POST", url+"/subjects/typed-value/versions", `{"schema":"\"string\""}`, `"id":1`)
	c.CreateTopic(t, "typed", 1, "confluent.value.schema.validation=true")
	producer := c.Client(t)
	produce(t, producer, "typed", "\x00\x00\x00\x00\x01\x04hi") // the magic byte, schema ID 1 and an Avro string
	invalid := &kgo.Record{Topic: "typed", Value: []byte("hi")}
	err := producer.ProduceSync(target.Deadline(t, timeout), invalid).FirstErr()
	if !errors.Is(err, kerr.InvalidRecord) {
		t.Errorf("a record without a schema: got %v, want INVALID_RECORD", err)
	}
}

// No acknowledged record is lost when its leader is killed, and the files of all brokers are intact afterwards.
func testKill(t *testing.T, c *target.Cluster) {
	c.CreateTopic(t, "durable", 1)
	producer := c.Client(t)
	produce(t, producer, "durable", "before")
	topics, err := c.Admin(t).ListTopics(t.Context(), "durable")
	target.Must(t, err)
	leader := c.Brokers[topics["durable"].Partitions[0].Leader-1]
	leader.Kill(t)
	produce(t, producer, "durable", "during")
	leader.Start(t)
	target.Eventually(t, timeout, func() error {
		_, err := c.Try(t, 0, "cluster status")
		return err
	})
	consume(t, c.Client(t, kgo.ConsumeTopics("durable")), "before", "during")
	for _, b := range c.Brokers {
		b.Kill(t)
		if r := process.Run(t, timeout, highwater, "log", "verify", b.Data); r.Code != 0 {
			t.Errorf("log verify: exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
	}
}
