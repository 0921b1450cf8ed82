package load

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Reads describes consumers of which each reads all partitions of a topic, with the fetch sizes of the Java client.
type Reads struct {
	Topic   string
	Clients int  // default 1
	History bool // They start at the first record instead of the end.
	// RoundTrip is their distance from the brokers. It needs a cluster with finite links.
	RoundTrip event.Time
	// Processing is the time between a response and the next fetch from that broker.
	Processing event.Time
	// PartitionBytes is max.partition.fetch.bytes. The default is 1 MiB.
	PartitionBytes int32
}

// Consumers is a running Reads. Its meter has the age of each batch as its delay.
type Consumers struct {
	*Meter
	clients []*consumer
}

type consumer struct {
	client
	meter       *Meter
	positions   []position
	processing  event.Time
	maxBytes    int32 // for each partition
	pausedUntil event.Time
}

type position struct {
	route
	offset int64 // -1 until the end of the log is known
}

// Consume starts consumers. The topic must exist.
func (l *Load) Consume(r Reads) *Consumers {
	g := &Consumers{Meter: l.newMeter(r.Topic)}
	start := int64(-1)
	if r.History {
		start = 0
	}
	for range max(1, r.Clients) {
		c := &consumer{meter: g.Meter, processing: r.Processing, maxBytes: cmp.Or(r.PartitionBytes, 1<<20)}
		c.client = client{task: l.start(c.run), topic: r.Topic, roundTrip: r.RoundTrip}
		for i := range g.lastSuccess {
			c.positions = append(c.positions, position{route{partition: int32(i)}, start})
		}
		g.clients = append(g.clients, c)
	}
	return g
}

// Pause makes the consumers send no fetch for d.
func (g *Consumers) Pause(d event.Time) {
	for _, c := range g.clients {
		c.pausedUntil = g.cluster.Now() + d
	}
}

// Stop closes the connections.
func (g *Consumers) Stop() {
	for _, c := range g.clients {
		c.stop()
	}
}

func (c *consumer) run(now event.Time) {
	for _, k := range c.conns {
		// A partial response counts until it ends, because large responses would otherwise make the rate jump.
		c.meter.bytes -= int64(len(k.in))
		k.receive(now)
		c.meter.bytes += int64(len(k.in))
	}
	for i := range c.positions {
		c.resolve(now, &c.positions[i].route)
	}
	for _, k := range c.conns {
		if c.task.reached(c.pausedUntil) && k.canSend(now, 1) {
			c.fetch(now, k)
		}
	}
}

func (c *consumer) fetch(now event.Time, k *conn) {
	topic := kmsg.FetchRequestTopic{Topic: c.topic}
	for i := range c.positions {
		p := &c.positions[(k.turn+i)%len(c.positions)]
		if p.leader != k {
			continue
		}
		if p.offset < 0 {
			c.findEnd(now, p)
			return
		}
		topic.Partitions = append(topic.Partitions, kmsg.FetchRequestTopicPartition{
			Partition: p.partition, FetchOffset: p.offset, PartitionMaxBytes: c.maxBytes, CurrentLeaderEpoch: -1,
		})
	}
	if len(topic.Partitions) == 0 {
		return
	}
	k.turn = int(topic.Partitions[0].Partition) + 1
	request := &kmsg.FetchRequest{
		Version: 11, ReplicaID: -1, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 50 << 20, SessionEpoch: -1,
		Topics: []kmsg.FetchRequestTopic{topic},
	}
	var response kmsg.FetchResponse
	k.send(now, request, &response, func(ok bool) {
		k.mutedUntil = max(k.mutedUntil, c.task.load.cluster.Now()+c.processing)
		if !ok {
			for _, p := range topic.Partitions {
				c.apply(p.Partition, codeDisconnected, nil)
			}
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				c.apply(p.Partition, event.Code(p.ErrorCode), p.RecordBatches)
			}
		}
	})
}

func (c *consumer) findEnd(now event.Time, p *position) {
	request := &kmsg.ListOffsetsRequest{Version: 3, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: c.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.partition, Timestamp: -1}},
	}}}
	var response kmsg.ListOffsetsResponse
	p.leader.send(now, request, &response, func(ok bool) {
		if ok && response.Topics[0].Partitions[0].ErrorCode == 0 {
			p.offset = response.Topics[0].Partitions[0].Offset
		} else {
			p.fail(c.task.load.cluster.Now())
		}
	})
}

func (c *consumer) apply(partition int32, code event.Code, batches []byte) {
	p, cluster := &c.positions[partition], c.task.load.cluster
	if code != event.CodeNone {
		c.meter.addError(code)
		p.fail(cluster.Now())
		return
	}
	p.backoff = 0
	for b, rest, err := record.Parse(batches); err == nil; b, rest, err = record.Parse(rest) {
		if b.NextOffset() > p.offset {
			p.offset = b.NextOffset()
			age := event.Time(cluster.WallMs()-b.BaseTimestamp()) * event.Millisecond
			c.meter.addSuccess(cluster.Now(), partition, len(b), age)
		}
	}
}
