package load

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A kgoProducer produces one record at a time through franz-go, which does the batching.
type kgoProducer struct {
	plan  *Plan
	cl    *kgo.Client
	byKey kgo.TopicPartitioner // hashes keys like the Java client

	sent, done atomic.Int64
	meter

	mu     sync.Mutex    // guards meter and the fields below; callbacks run on franz-go's goroutines
	free   []*kgo.Record // completed records available for reuse
	failed error
}

// NewKgoProducers creates franz-go producers. The caller must close the Run.
func NewKgoProducers(plan *Plan) (*Run, error) {
	r := &Run{plan: plan}
	for i := range plan.Producers {
		opts := []kgo.Opt{
			kgo.SeedBrokers(plan.Seeds...), kgo.ClientID(clientID), kgo.DefaultProduceTopic(plan.Topic),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(plan.Codec),
			kgo.ProducerBatchMaxBytes(int32(max(plan.BatchSize, plan.RecordSize+256))),
			kgo.Dialer(plan.Dial),
			kgo.SASL(plan.SASL...),
			kgo.UnknownTopicRetries(-1), // A broker may not know the new topic yet.
			// the 10,000-record default also applies
			kgo.RecordDeliveryTimeout(plan.Timeout), kgo.MaxBufferedBytes(64 << 20),
			kgo.RequiredAcks(map[int16]kgo.Acks{-1: kgo.AllISRAcks(), 1: kgo.LeaderAck(), 0: kgo.NoAck()}[plan.Acks]),
		}
		if !plan.Idempotent {
			opts = append(opts, kgo.DisableIdempotentWrite())
		}
		if plan.InFlight > 0 {
			opts = append(opts, kgo.MaxProduceRequestsInflightPerBroker(plan.InFlight))
		}
		if plan.Linger > 0 {
			opts = append(opts, kgo.ProducerLinger(plan.Linger))
		}
		cl, err := kgo.NewClient(opts...)
		if err != nil {
			return nil, err
		}
		p := &kgoProducer{plan: plan, cl: cl, byKey: kgo.StickyKeyPartitioner(nil).ForTopic(plan.Topic)}
		partitions, err := plan.producedPartitions(i)
		if err != nil {
			return nil, err
		}
		for _, partition := range partitions {
			p.chains = append(p.chains, &Chain{Producer: uint32(i), Partition: partition})
		}
		r.workers = append(r.workers, p)
	}
	return r, nil
}

// producedPartitions returns the partitions that kgo producer i writes to.
func (p *Plan) producedPartitions(i int) (partitions []int32, err error) {
	if !p.Keyed {
		_, partitions, err = p.assignPartitions(i, p.Producers)
		return partitions, err
	}
	for partition := range int32(p.Partitions) {
		partitions = append(partitions, partition)
	}
	return partitions, nil
}

func (p *kgoProducer) pollState() (awaited bool, done int64) {
	return p.done.Load() < p.sent.Load(), p.done.Load()
}

func (p *kgoProducer) close() error {
	p.cl.Close()
	return nil
}

func (p *kgoProducer) collect(r *Result) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.meter.collect(r)
}

// run produces until the window ends, at least one record. Without keys it switches partitions about once per batch,
// like franz-go's sticky partitioner.
func (p *kgoProducer) run(ctx context.Context) error {
	interval, due := float64(0), float64(Now())
	if p.plan.Rate > 0 {
		interval = float64(p.plan.RecordSize) * float64(p.plan.Producers) / p.plan.Rate * 1e9
	}
	batch := p.plan.Records()
	for n := 0; ; n++ {
		now := Now()
		if interval > 0 {
			sleepUntil(int64(due))
			now, due = int64(due), due+interval
		}
		if n > 0 && now >= p.window.End || ctx.Err() != nil || p.failure() != nil {
			break
		}
		p.sent.Add(1)
		var r *kgo.Record
		if p.plan.Keyed {
			r = p.nextKeyedRecord(n, now)
		} else {
			r = p.nextRecord(p.chains[n/batch%len(p.chains)], now)
		}
		p.cl.Produce(ctx, r, func(r *kgo.Record, err error) { p.acked(r, now, err) })
	}
	if err := p.cl.Flush(ctx); err != nil {
		return err
	}
	return p.failure()
}

// nextRecord returns the next record of a chain. Only the stamp changes, so a reused record's link stays valid.
func (p *kgoProducer) nextRecord(c *Chain, sent int64) *kgo.Record {
	r := p.allocRecord(c.Producer)
	v := value(r.Value)
	s := makeStamp(c.Groups, c.hash, sent)
	copy(v[atStamp:], s[:])
	c.add(v.link())
	*r = kgo.Record{Value: v, Partition: c.Partition} // clear the fields set during its previous use
	return r
}

// nextKeyedRecord returns the producer's record number n. It selects the partition itself, because the value continues
// that partition's chain.
func (p *kgoProducer) nextKeyedRecord(n int, sent int64) *kgo.Record {
	key := binary.BigEndian.AppendUint64(nil, uint64(n*p.plan.Producers)+uint64(p.chains[0].Producer))
	r := p.nextRecord(p.chains[p.byKey.Partition(&kgo.Record{Key: key}, len(p.chains))], sent)
	r.Key = key
	return r
}

// allocRecord reuses a completed record or creates one.
func (p *kgoProducer) allocRecord(producer uint32) *kgo.Record {
	p.mu.Lock()
	if n := len(p.free); n > 0 {
		r := p.free[n-1]
		p.free = p.free[:n-1]
		p.mu.Unlock()
		return r
	}
	p.mu.Unlock()
	v := make(value, p.plan.RecordSize)
	fillRandom(v[MinRecord:], producer)
	v.put(0, 0, producer, 1, 0)
	return &kgo.Record{Value: v}
}

func (p *kgoProducer) acked(r *kgo.Record, sent int64, err error) {
	now := Now()
	size := int64(len(r.Value))
	p.done.Add(1)
	p.mu.Lock()
	if err != nil {
		if p.failed == nil {
			p.failed = &PartitionError{Partition: r.Partition, Err: err}
		}
	} else {
		one := Counts{Records: 1, Bytes: size, Batches: size}
		p.total.Add(one)
		if p.window.Contains(now) {
			p.counts.Add(one)
		}
		measuredAt := now
		if p.plan.Rate > 0 { // A stall that outlasts the window must still count.
			measuredAt = sent
		}
		if p.window.Contains(measuredAt) && p.plan.Acks != 0 {
			p.latency.Record(now - sent)
		}
		p.bytes.Store(p.total.Bytes)
		p.records.Store(p.total.Records)
	}
	p.free = append(p.free, r)
	p.mu.Unlock()
}

func (p *kgoProducer) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed
}

// writeEndMarkers appends an end marker to every chain.
func (p *kgoProducer) writeEndMarkers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.plan.Timeout)
	defer cancel()
	for _, c := range p.chains {
		p.cl.Produce(ctx, &kgo.Record{Value: endMarker(c), Partition: c.Partition, Timestamp: time.Now()},
			func(r *kgo.Record, err error) {
				p.mu.Lock()
				defer p.mu.Unlock()
				if err != nil && p.failed == nil {
					p.failed = fmt.Errorf("write end marker: partition %d: %w", r.Partition, err)
				}
			})
	}
	if err := p.cl.Flush(ctx); err != nil {
		return err
	}
	return p.failure()
}
