package network

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// phase is a period with a constant offered load.
type phase struct {
	rate    float64 // MB/s
	seconds int
}

// load describes franz-go clients with the Java client's timeouts. Zero fields use their defaults.
type load struct {
	topic   string // default orders
	clients int    // default 1
	size    int    // bytes in a record; default 50,000
	buffer  int    // bytes that each client may buffer; default 32 MiB
	batch   int32  // bytes in a batch; by default a tenth of the usual, for links of a tenth of 1 Gbit/s
	options []kgo.Opt
}

func (c *cluster) connect(l load) (clients []*kgo.Client) {
	backoff := func(n int) time.Duration { return min(50*time.Millisecond<<min(n, 5), time.Second) }
	for range max(l.clients, 1) {
		clients = append(clients, c.voters.Client(c.t, append([]kgo.Opt{
			kgo.WithContext(c.t.Context()), kgo.DefaultProduceTopic(cmp.Or(l.topic, orders)),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(cmp.Or(l.batch, 110_000)),
			kgo.MaxBufferedBytes(cmp.Or(l.buffer, 32<<20)), kgo.MaxBufferedRecords(1 << 20),
			kgo.ProduceRequestTimeout(30 * time.Second), kgo.MetadataMinAge(100 * time.Millisecond),
			kgo.RetryBackoffFn(backoff),
		}, l.options...)...))
	}
	return clients
}

// background runs a function that returns once the test's context is done.
func (c *cluster) background(run func()) {
	var running sync.WaitGroup
	running.Go(run)
	c.t.Cleanup(running.Wait)
}

// write starts to produce to all partitions on a schedule, whatever the responses. A full buffer drops records.
func (c *cluster) write(l load, phases ...phase) *meter {
	ctx, clients, value := c.t.Context(), c.connect(l), make([]byte, cmp.Or(l.size, 50_000))
	m := c.newMeter("write", cmp.Or(l.topic, orders), len(phases))
	c.background(func() {
		sent := 0
		for _, p := range phases {
			end := time.Now().Add(time.Duration(p.seconds) * time.Second)
			interval := time.Duration(1000 * float64(len(value)) / p.rate)
			for due := time.Now(); due.Before(end) && target.Sleep(ctx, time.Until(due)); due = due.Add(interval) {
				round, i := sent/len(clients), sent%len(clients)
				r := &kgo.Record{Value: value, Partition: int32((round + i) % len(m.lastSuccess))}
				clients[i].TryProduce(ctx, r, func(r *kgo.Record, err error) { m.add(r, due, err) })
				sent++
			}
			target.Sleep(ctx, time.Until(end))
			m.endPhase(p.seconds)
		}
	})
	return m
}

// read starts consumers that each read the whole topic. Each phase is given in seconds.
func (c *cluster) read(topic string, clients int, from kgo.Offset, phases ...int) *meter {
	ctx, m := c.t.Context(), c.newMeter("read", topic, len(phases))
	for _, client := range c.connect(load{clients: clients, options: []kgo.Opt{
		kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(from), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.RequestTimeoutOverhead(30 * time.Second),
	}}) {
		c.background(func() {
			for ctx.Err() == nil {
				client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { m.add(r, r.Timestamp, nil) })
			}
		})
	}
	c.background(func() {
		for _, seconds := range phases {
			target.Sleep(ctx, time.Duration(seconds)*time.Second)
			m.endPhase(seconds)
		}
	})
	return m
}

// fill writes megabytes to the partitions of a topic in turn, while the links have no limit.
func (c *cluster) fill(topic string, megabytes int) {
	c.shape(0, 0)
	defer c.shape(c.mbit, c.rtt)
	ctx, client := target.Deadline(c.t, 2*time.Minute), c.connect(load{topic: topic})[0]
	all, err := describe(ctx, client, topic)
	target.Must(c.t, err)
	value := make([]byte, 100_000)
	var records []*kgo.Record
	for i := range 10 * megabytes {
		records = append(records, &kgo.Record{Value: value, Partition: int32(i % len(all))})
	}
	target.Must(c.t, client.ProduceSync(ctx, records...).FirstErr())
}

//go:embed testdata/producers.py
var producersScript string

// librdkafkaResult is the output of producersScript for one phase.
type librdkafkaResult struct {
	Offered, Rate float64 // MB/s
	BacklogMB     int     `json:"backlog_mb"`
	Failed        int
}

// writeWithLibrdkafka starts six producers with default settings on twelve partitions of orders. next is like that of a
// meter.
func (c *cluster) writeWithLibrdkafka(phases ...phase) (next func() librdkafkaResult) {
	const python = "/usr/bin/python3"
	if err := exec.Command(python, "-c", "import confluent_kafka").Run(); err != nil {
		c.t.Skipf("needs the package python3-confluent-kafka: %v", err)
	}
	args := []string{"-c", producersScript, c.voters.Bootstrap(), "6"}
	for _, p := range phases {
		args = append(args, fmt.Sprintf("%f:%d", p.rate, p.seconds))
	}
	cmd := process.Command(target.Deadline(c.t, 5*time.Minute), python, args...)
	cmd.Stderr = os.Stderr
	output := json.NewDecoder(target.Value(cmd.StdoutPipe()))
	target.Must(c.t, process.StartChild(cmd))
	c.t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test may have killed it.
	return func() (r librdkafkaResult) {
		c.t.Helper()
		target.Must(c.t, output.Decode(&r))
		c.t.Logf("librdkafka: %+v", r)
		return r
	}
}
