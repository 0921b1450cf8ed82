package load

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
)

// Writes describes equal producers that write to all partitions of a topic in turn. Sizes are in bytes.
type Writes struct {
	Topic    string
	Rate     int64 // bytes per second of all producers together
	Clients  int   // default 1
	Record   int   // default 50,000
	Batch    int   // default 110,000
	Buffer   int   // A producer drops records while it has this many unacknowledged bytes; default 32 MiB.
	InFlight int   // requests for each connection; default 5
	// AcksOne selects acks=1, and implies NotIdempotent.
	AcksOne, NotIdempotent bool
	// SingleBatch sends each batch in a request of its own, as librdkafka does.
	SingleBatch bool
	// RoundTrip is their distance from the brokers. It needs a cluster with finite links.
	RoundTrip event.Time
	// Burst makes the records of each such period due at its end, as a long linger.ms does.
	Burst event.Time
}

// Producers is a running Writes. Its meter times each record from when it was due.
type Producers struct {
	*Meter
	config  Writes
	task    *task
	clients []*producer
	count   int // records so far
	due     event.Time
	encoded map[int][]record.Batch // unused batches by their number of records; never iterated
}

type producer struct {
	client
	group      *Producers
	id         int64 // -1 without one
	requestsID bool
	partitions []*partition
	buffered   int // bytes
}

// partition is what a producer has for one partition.
type partition struct {
	route
	records  []event.Time // when each record that is in no batch was due
	batches  []*batch     // unacknowledged, oldest first
	inFlight int
	sequence int32
}

type batch struct {
	partition *partition
	records   []event.Time
	sequence  int32
	wallMs    int64
	inFlight  bool
}

// Produce starts producers. The topic must exist.
func (l *Load) Produce(w Writes) *Producers {
	w.Record = cmp.Or(w.Record, 50_000)
	w.Batch = cmp.Or(w.Batch, 110_000)
	w.Buffer = cmp.Or(w.Buffer, 32<<20)
	w.InFlight = cmp.Or(w.InFlight, 5)
	g := &Producers{Meter: l.newMeter(w.Topic), config: w, due: l.cluster.Now(), encoded: map[int][]record.Batch{}}
	g.task = l.start(g.generate)
	for range max(1, w.Clients) {
		p := &producer{group: g, id: -1}
		p.client = client{task: l.start(p.run), topic: w.Topic, roundTrip: w.RoundTrip}
		for i := range g.lastSuccess {
			p.partitions = append(p.partitions, &partition{route: route{partition: int32(i)}})
		}
		g.clients = append(g.clients, p)
	}
	return g
}

// SetRate changes Writes.Rate. With 0, the producers only send what they have buffered.
func (g *Producers) SetRate(rate int64) {
	g.config.Rate = rate
	g.due = g.task.load.cluster.Now()
	g.task.wake()
}

// Finish ends the writes. The producers drop the records that they have not sent yet, and wait for the others.
func (g *Producers) Finish() {
	g.SetRate(0)
	for _, p := range g.clients {
		for _, part := range p.partitions {
			p.buffered -= len(part.records) * g.config.Record
			part.records = nil
		}
	}
}

// Backlog returns the bytes that are buffered or in flight.
func (g *Producers) Backlog() (bytes int64) {
	for _, p := range g.clients {
		bytes += int64(p.buffered)
	}
	return bytes
}

// Stop closes the connections, and abandons the backlog.
func (g *Producers) Stop() {
	g.task.stopped = true
	for _, p := range g.clients {
		p.stop()
	}
}

// nextDue returns when the next record is due.
func (g *Producers) nextDue() event.Time {
	if period := g.config.Burst; period > 0 {
		return g.due - g.due%period + period
	}
	return g.due
}

// generate gives the producers the records that are due.
func (g *Producers) generate(event.Time) {
	for w := &g.config; w.Rate > 0 && g.task.reached(g.nextDue()); g.count++ {
		round, index := g.count/len(g.clients), g.count%len(g.clients)
		if p := g.clients[index]; p.buffered+w.Record <= w.Buffer {
			part := p.partitions[(round+index)%len(p.partitions)]
			part.records = append(part.records, g.nextDue())
			p.buffered += w.Record
			p.task.wake()
		} else {
			g.counts.Dropped++
		}
		g.due += event.Time(w.Record) * event.Second / event.Time(w.Rate)
	}
}

func (p *producer) run(now event.Time) {
	w := &p.group.config
	for _, k := range p.conns {
		k.receive(now)
	}
	for _, part := range p.partitions {
		if p.id < 0 || part.inFlight == 0 { // An idempotent producer retries in order.
			p.resolve(now, &part.route)
		}
	}
	if p.id < 0 && !w.AcksOne && !w.NotIdempotent {
		p.requestID(now)
		return
	}
	for _, k := range p.conns {
		for k.canSend(now, w.InFlight) {
			batches := p.takeBatches(k)
			if len(batches) == 0 {
				break
			}
			p.send(now, k, batches)
		}
	}
}

func (p *producer) requestID(now event.Time) {
	first := p.partitions[0]
	if p.requestsID || first.leader == nil {
		return
	}
	p.requestsID = true
	var response kmsg.InitProducerIDResponse
	first.leader.send(now, &kmsg.InitProducerIDRequest{Version: 1}, &response, func(ok bool) {
		p.requestsID = false
		if ok && response.ErrorCode == 0 {
			p.id = response.ProducerID
		} else {
			first.fail(p.task.load.cluster.Now())
		}
	})
}

// takeBatches returns the batches of the next request on k.
func (p *producer) takeBatches(k *conn) (batches []*batch) {
	for range p.partitions {
		part := p.partitions[k.turn]
		k.turn = (k.turn + 1) % len(p.partitions)
		if part.leader != k {
			continue
		}
		if b := p.nextBatch(part); b != nil {
			b.inFlight = true
			part.inFlight++
			batches = append(batches, b)
			if p.group.config.SingleBatch {
				break
			}
		}
	}
	return batches
}

// nextBatch returns the oldest batch that needs a retry, or else a new one, or nil.
func (p *producer) nextBatch(part *partition) *batch {
	if part.inFlight < len(part.batches) {
		return part.batches[slices.IndexFunc(part.batches, func(b *batch) bool { return !b.inFlight })]
	}
	n := min(len(part.records), max(1, p.group.config.Batch/p.group.config.Record))
	if n == 0 {
		return nil
	}
	cluster := p.task.load.cluster
	age := int64((cluster.Now() - part.records[0]) / event.Millisecond)
	b := &batch{partition: part, records: part.records[:n], sequence: part.sequence, wallMs: cluster.WallMs() - age}
	part.records = part.records[n:]
	part.sequence++
	part.batches = append(part.batches, b)
	return b
}

func (p *producer) send(now event.Time, k *conn, batches []*batch) {
	g := p.group
	topic := kmsg.ProduceRequestTopic{Topic: p.topic}
	for _, b := range batches {
		topic.Partitions = append(topic.Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: b.partition.partition, Records: p.encode(b)})
	}
	request := &kmsg.ProduceRequest{
		Version: 8, Acks: -1, TimeoutMillis: int32(brokerTimeout / event.Millisecond),
		Topics: []kmsg.ProduceRequestTopic{topic},
	}
	if g.config.AcksOne {
		request.Acks = 1
	}
	var response kmsg.ProduceResponse
	k.send(now, request, &response, func(ok bool) {
		for i, b := range batches {
			code := codeDisconnected
			if ok {
				code = event.Code(response.Topics[0].Partitions[i].ErrorCode)
			}
			p.complete(b, code)
		}
	})
	for i, b := range batches {
		g.encoded[len(b.records)] = append(g.encoded[len(b.records)], topic.Partitions[i].Records)
	}
}

// encode returns the bytes of b. It only rewrites the header of an earlier batch of the same size, if there is one.
func (p *producer) encode(b *batch) record.Batch {
	g, n := p.group, len(b.records)
	builder := record.NewBuilder()
	if p.id >= 0 {
		builder.ProducerID, builder.ProducerEpoch, builder.BaseSequence = p.id, 0, b.sequence
	}
	unused := g.encoded[n]
	if len(unused) == 0 {
		// The checkers search disks for a batch, and would find parts of a value of zeros everywhere.
		value := make([]byte, n*g.config.Record)
		for i := range value {
			value[i] = byte(rand.Mix2(0, uint64(i)))
		}
		builder.Add(b.wallMs, nil, value)
		return builder.Build()
	}
	data := unused[len(unused)-1]
	g.encoded[n] = unused[:len(unused)-1]
	builder.Add(b.wallMs, nil, nil)
	copy(data, builder.Build()[:record.HeaderSize])
	data.Seal()
	return data
}

func (p *producer) complete(b *batch, code event.Code) {
	g, part, now := p.group, b.partition, p.task.load.cluster.Now()
	b.inFlight = false
	part.inFlight--
	if code != event.CodeNone {
		g.addError(code)
		part.fail(now)
		return
	}
	part.backoff = 0
	part.batches = slices.DeleteFunc(part.batches, func(other *batch) bool { return other == b })
	for _, due := range b.records {
		p.buffered -= g.config.Record
		g.addSuccess(now, part.partition, g.config.Record, now-due)
	}
}
