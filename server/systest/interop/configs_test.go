package interop

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(
		scenario{name: "config production topics", run: productionTopics},
		scenario{name: "config compression.type", run: topicCodecs},
		scenario{name: "config 64 MiB batches", exclusive: true, run: largestBatches},
		scenario{name: "config tool reassign-partitions", run: reassignTool},
		scenario{name: "config tool configs", run: configsTool},
	)
}

func productionTopics(e *env) {
	for i, line := range strings.Split(strings.TrimSpace(e.read("testdata/production_topics.txt")), "\n")[1:] {
		configs := map[string]*string{}
		for config := range strings.FieldsSeq(line) {
			key, value, _ := strings.Cut(config, "=")
			configs[key] = &value
		}
		_, err := e.admin.CreateTopic(e.Context(), 1, -1, configs, fmt.Sprint(e.topic, i))
		target.Must(e, err)
	}
}

// readRecords returns the first n records of the scenario's topic.
func (e *env) readRecords(n int) (got []*kgo.Record) {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), timeout)
	defer cancel()
	for consumer := e.cluster.Client(e, kgo.ConsumeTopics(e.topic)); len(got) < n; target.Must(e, ctx.Err()) {
		got = append(got, consumer.PollFetches(ctx).Records()...)
	}
	return got
}

// send writes one batch to partition 0.
func (e *env) send(codec kgo.CompressionCodec, value []byte) error {
	ctx, cancel := context.WithTimeout(e.Context(), timeout)
	defer cancel()
	producer := e.cluster.Client(e, kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(65<<20),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return producer.ProduceSync(ctx, &kgo.Record{Topic: e.topic, Value: value}).FirstErr()
}

func topicCodecs(e *env) {
	base, value := e.topic, bytes.Repeat([]byte("value"), 20_000)
	for codec, name := range []string{"uncompressed", "gzip", "snappy", "lz4", "zstd"} {
		e.topic = base + "-" + name
		e.createTopic("compression.type="+name, "max.decompressed.message.bytes=150000")
		target.Must(e, e.send(kgo.NoCompression(), value))
		target.Must(e, e.send(kgo.ZstdCompression(), value))
		if err := e.send(kgo.Lz4Compression(), slices.Repeat(value, 2)); !errors.Is(err, kerr.InvalidRecord) {
			e.Errorf("%s: a record above max.decompressed.message.bytes got %v", name, err)
		}
		for _, r := range e.readRecords(2) {
			if got := int(r.Attrs.CompressionType()); got != codec || !bytes.Equal(r.Value, value) {
				e.Errorf("%s: got %d bytes with codec %d", name, len(r.Value), got)
			}
		}
	}
	e.match(e.run(tool(e, "consumer.ConsoleConsumer", "--include", base+"-.*", "--from-beginning",
		"--max-messages", "10")), 10, "^(value)+$")
}

// largestBatches writes across a segment roll, and reads after killing the leader.
func largestBatches(e *env) {
	e = newEnv(e.T, startCluster(e.T, len(e.cluster.Nodes)), "largest")
	e.createTopic("max.message.bytes=67108864", "segment.bytes=100000000")
	value := make([]byte, 64<<20)
	rand.Read(value)
	sizes := []int{100, len(value) - 74, 5 << 20, 100, 40 << 20} // the headers take 74 bytes
	for _, size := range sizes {
		target.Must(e, e.send(kgo.NoCompression(), value[:size]))
	}
	if err := e.send(kgo.NoCompression(), value[73:]); !errors.Is(err, kerr.MessageTooLarge) {
		e.Errorf("a batch of 64 MiB and one byte got %v", err)
	}
	leader := e.cluster.Nodes[e.firstPartition().Leader-1]
	leader.Kill(e)
	if len(e.cluster.Nodes) == 1 {
		leader.Start(e)
	}
	for i, r := range e.readRecords(len(sizes)) {
		if !bytes.Equal(r.Value, value[:sizes[i]]) {
			e.Errorf("record %d differs: it has %d bytes, want %d", i, len(r.Value), sizes[i])
		}
	}
}

func (e *env) firstPartition() kadm.PartitionDetail {
	topics, err := kadm.NewClient(e.cluster.Client(e)).ListTopics(e.Context(), e.topic) // a new client has no cache
	target.Must(e, err)
	return topics[e.topic].Partitions[0]
}

// reassignTool starts a move at a rate at which it would take hours, and then raises the rate.
func reassignTool(e *env) {
	if len(e.cluster.Nodes) < 3 {
		e.Skip("needs three brokers")
	}
	run := func(args ...string) string { return e.run(tool(e, "reassign.ReassignPartitionsCommand", args...)) }
	_, err := e.admin.CreateTopic(e.Context(), 1, 1, nil, e.topic)
	target.Must(e, err)
	e.endOffsets()
	for range 4 {
		target.Must(e, e.send(kgo.NoCompression(), make([]byte, 500_000)))
	}
	to := e.firstPartition().Leader%3 + 1
	_, proposal, _ := strings.Cut(run("--generate", "--broker-list", fmt.Sprint(to), "--topics-to-move-json-file",
		e.write(fmt.Sprintf(`{"version":1,"topics":[{"topic":%q}]}`, e.topic))), "reassignment configuration")
	plan := "--reassignment-json-file=" + e.write(proposal)
	e.match(run(plan, "--execute", "--throttle", "100"), 1, "^Successfully started")
	if testsize.AtLeast(testsize.Nightly) {
		e.match(run("--list"), 1, e.topic+"-0: replicas")
		e.match(run(plan, "--cancel"), 1, "^Successfully cancelled")
		run(plan, "--execute", "--throttle", "100", "--replica-alter-log-dirs-throttle", "100")
	}
	e.match(run(plan, "--verify"), 1, "is still in progress")
	run(plan, "--execute", "--additional", "--throttle", "5000000")
	e.await(func() error {
		if got := e.firstPartition().Replicas; !slices.Equal(got, []int32{to}) {
			return fmt.Errorf("the replicas are %v", got)
		}
		return nil
	})
	e.match(run(plan, "--verify"), 3, "is completed|^Clearing (broker|topic)-level throttles")
	e.readRecords(4)
}

func configsTool(e *env) {
	run := func(args string) string {
		return e.run(tool(e, "ConfigCommand", strings.Fields(args)...))
	}
	run("--alter --group " + e.topic + " --add-config consumer.session.timeout.ms=50000")
	e.match(run("--describe --entity-type groups"), 1, "^ +consumer.session.timeout.ms=50000")
	if !testsize.AtLeast(testsize.Nightly) {
		return
	}
	run("--alter --broker 1 --add-config log.cleaner.threads=2,max.decompressed.message.bytes=900000000")
	e.match(run("--describe --entity-type brokers"), 2, "^ +(log.cleaner.threads=2|max.decompressed.message.bytes=9)")
	run("--alter --broker 1 --delete-config log.cleaner.threads,max.decompressed.message.bytes")
	run("--describe --entity-type client-metrics")
	if !e.cluster.IsKafka { // it runs without Log4j here
		run("--alter --broker-logger 1 --add-config root=WARN")
		e.match(run("--describe --broker-logger 1"), 1, "^ +root=WARN")
	}
}
