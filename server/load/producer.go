package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
)

// A producer is one connection of the raw client, with a writer and a reader goroutine.
//
//	writer: stamp a template -> frame -> TCP      sent:  requests written
//	reader: TCP -> responses -> histogram         acked: responses received, in order
//
// sent exceeds acked by at most Plan.InFlight.
type producer struct {
	plan      *Plan
	conn      *brokerConn
	templates []*template
	frames    []*produceFrame // one per template, whose batch aliases the frame
	reply     produceReply
	id        int64 // idempotent producer ID, or -1
	epoch     int16

	sent  atomic.Int64
	acked atomic.Int64
	ended atomic.Bool   // the writer has finished
	wake  chan struct{} // signaled when acked advances
	ring  []pending     // in-flight requests, indexed by request number modulo the length
	out   []byte        // small frames buffered for one write

	meter
}

// pending describes an in-flight request.
type pending struct {
	sent  int64 // scheduled send time
	chain int32
	bytes int32 // batch size
}

// Frames of up to coalesceFrame bytes are buffered into writes of about coalesceBytes.
const (
	coalesceFrame = 32 << 10
	coalesceBytes = 256 << 10
)

func newProducer(ctx context.Context, plan *Plan, number int) (_ *producer, err error) {
	p := &producer{
		plan: plan, wake: make(chan struct{}, 1), ring: make([]pending, plan.InFlight), id: -1,
		epoch: -1,
	}
	address, partitions, err := plan.assignPartitions(number, plan.Producers)
	if err != nil {
		return nil, err
	}
	p.conn, err = plan.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.conn.Close())
		}
	}()
	if plan.Idempotent {
		initialize := func(context.Context) error { return p.initProducerID() }
		if err := plan.retry(ctx, initialize); err != nil {
			return nil, err
		}
	}
	for _, partition := range partitions {
		p.chains = append(p.chains, &Chain{Producer: uint32(number), Partition: partition})
	}
	p.templates, err = newTemplates(plan.Shape, uint32(number), p.id, p.epoch)
	if err != nil {
		return nil, err
	}
	for _, t := range p.templates {
		f := newProduceFrame(plan.Topic, plan.Acks, int32(plan.Timeout.Milliseconds()), t.batch)
		t.batch = record.Batch(f.bytes[f.atBatch:])
		p.frames = append(p.frames, f)
	}
	p.reply = newProduceReply(plan.Topic)
	return p, nil
}

func (p *producer) initProducerID() error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version = 1
	resp, err := p.conn.roundTrip(req)
	if err != nil {
		return fmt.Errorf("InitProducerId: %w", err)
	}
	got := resp.(*kmsg.InitProducerIDResponse)
	p.id, p.epoch = got.ProducerID, got.ProducerEpoch
	return kerr.ErrorForCode(got.ErrorCode)
}

// run produces until the window ends, then waits for the remaining responses.
func (p *producer) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(ctx, func() { _ = p.conn.SetDeadline(time.Unix(1, 0)) }) // wakes both goroutines
	defer stop()
	var readErr error
	var reading sync.WaitGroup
	reading.Go(func() {
		readErr = p.read()
		if readErr != nil {
			cancel(readErr)
		}
	})
	err := p.write(ctx)
	if err == nil {
		err = p.drain(ctx)
	}
	p.ended.Store(true)
	if err != nil {
		cancel(err) // no effect if the reader failed first
		reading.Wait()
		return context.Cause(ctx)
	}
	_ = p.conn.SetReadDeadline(time.Unix(1, 0)) // unblock the idle reader
	reading.Wait()
	if readErr != nil {
		return readErr
	}
	return p.conn.SetDeadline(time.Time{})
}

// write sends requests until the window ends. It sends at least one.
func (p *producer) write(ctx context.Context) error {
	values := p.templates[0].records * p.plan.RecordSize
	interval, due := float64(0), float64(Now())
	if p.plan.Rate > 0 {
		interval = float64(values) * float64(p.plan.Producers) / p.plan.Rate * 1e9
		due += interval * float64(p.chains[0].Producer) / float64(p.plan.Producers)
	}
	limit := int64(math.MaxInt64)
	if p.plan.MaxBytes > 0 {
		limit = max(1, p.plan.MaxBytes/int64(p.plan.Producers)/int64(values))
	}
	wall := time.Now().UnixMilli() - Now()/1e6
	for turn := 0; ; turn++ {
		if err := p.awaitSlot(ctx); err != nil {
			return err
		}
		now := Now()
		if interval > 0 {
			if now < int64(due) {
				if err := p.flush(); err != nil {
					return err
				}
				sleepUntil(int64(due))
			}
			now, due = int64(due), due+interval
		}
		if turn > 0 && now >= p.window.End || p.sent.Load() >= limit || ctx.Err() != nil {
			return p.flush()
		}
		if err := p.send(turn%len(p.chains), now, wall+now/1e6); err != nil {
			return err
		}
	}
}

// awaitSlot blocks until fewer than Plan.InFlight requests are in flight.
func (p *producer) awaitSlot(ctx context.Context) error {
	for p.sent.Load()-p.acked.Load() >= int64(p.plan.InFlight) {
		if err := p.flush(); err != nil {
			return err
		}
		if p.sent.Load()-p.acked.Load() < int64(p.plan.InFlight) {
			return nil // with acks=0, flushing completes the requests
		}
		select {
		case <-p.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// send builds the next request of a chain and writes or buffers it.
func (p *producer) send(chain int, sent, wall int64) error {
	c := p.chains[chain]
	number := p.sent.Load()
	which := int(c.Groups % uint64(len(p.templates)))
	t, f := p.templates[which], p.frames[which]
	t.stamp(c, sent, wall)
	f.setTarget(int32(number), c.Partition)
	p.ring[number%int64(len(p.ring))] = pending{sent: sent, chain: int32(chain), bytes: int32(len(t.batch))}
	p.sent.Store(number + 1)
	if len(f.bytes) > coalesceFrame {
		if err := p.flush(); err != nil {
			return err
		}
		if _, err := p.conn.Write(f.bytes); err != nil {
			return err
		}
		return p.completeIfNoAcks()
	}
	p.out = append(p.out, f.bytes...)
	if len(p.out) >= coalesceBytes {
		return p.flush()
	}
	return nil
}

// flush writes the buffered frames.
func (p *producer) flush() error {
	if len(p.out) > 0 {
		if _, err := p.conn.Write(p.out); err != nil {
			return err
		}
		p.out = p.out[:0]
	}
	return p.completeIfNoAcks()
}

// completeIfNoAcks counts written requests as complete when acks=0, because the broker does not respond.
func (p *producer) completeIfNoAcks() error {
	if p.plan.Acks == 0 {
		p.complete(p.sent.Load(), Now())
	}
	return nil
}

// complete records the completion of all requests below number.
func (p *producer) complete(number, now int64) {
	records := int64(p.templates[0].records)
	for n := p.acked.Load(); n < number; n++ {
		r := p.ring[n%int64(len(p.ring))]
		one := Counts{Requests: 1, Records: records, Bytes: records * int64(p.plan.RecordSize), Batches: int64(r.bytes)}
		p.total.Add(one)
		if p.window.Contains(now) {
			p.counts.Add(one)
			if p.plan.Acks != 0 {
				p.latency.Record(now - r.sent)
			}
		}
	}
	p.acked.Store(number)
	p.bytes.Store(p.total.Bytes)
	p.records.Store(p.total.Records)
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// drain waits for all outstanding responses. With acks=0 there are none, and confirmDelivery checks later.
func (p *producer) drain(ctx context.Context) error {
	for p.acked.Load() < p.sent.Load() {
		select {
		case <-p.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// read processes responses until the writer has finished and no request is in flight.
func (p *producer) read() error {
	if p.plan.Acks == 0 {
		return nil
	}
	buf := make([]byte, max(64<<10, 2*p.reply.size))
	have := 0
	for {
		n, err := p.conn.Read(buf[have:])
		have += n
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) && p.ended.Load() {
				return nil
			}
			if errors.Is(err, io.EOF) {
				return fmt.Errorf("the broker closed the connection: %w", io.ErrUnexpectedEOF)
			}
			return err
		}
		taken, err := p.handleResponses(buf[:have])
		if err != nil {
			return err
		}
		have = copy(buf, buf[taken:have])
	}
}

// handleResponses processes the complete responses in buf and returns the number of bytes consumed.
func (p *producer) handleResponses(buf []byte) (taken int, err error) {
	number := p.acked.Load()
	for requests := p.sent.Load(); len(buf)-taken >= p.reply.size; {
		if number >= requests {
			return 0, errors.New("received a response with no request in flight")
		}
		correlation, partition, code, _, ok := p.reply.read(buf[taken:])
		sent := p.chains[p.ring[number%int64(len(p.ring))].chain].Partition
		switch {
		case !ok:
			return 0, errors.New("malformed Produce v7 response")
		case correlation != int32(number) || partition != sent:
			return 0, fmt.Errorf("got a response to request %d for partition %d, expected request %d for partition %d",
				correlation, partition, int32(number), sent)
		case code != 0:
			return 0, writeError(partition, code)
		}
		number++
		taken += p.reply.size
	}
	p.complete(number, Now())
	return taken, nil
}

// writeEndMarkers appends an end marker to every chain.
func (p *producer) writeEndMarkers() error {
	wall := time.Now().UnixMilli()
	for _, c := range p.chains {
		req := kmsg.NewPtrProduceRequest()
		req.Version, req.TimeoutMillis, req.Acks = versionProduce, int32(p.plan.Timeout.Milliseconds()), p.plan.Acks
		if req.Acks == 0 {
			req.Acks = 1 // the response confirms that all earlier batches arrived
		}
		partition := kmsg.NewProduceRequestTopicPartition()
		partition.Partition, partition.Records = c.Partition, endBatch(c, p.id, p.epoch, wall)
		topic := kmsg.NewProduceRequestTopic()
		topic.Topic, topic.Partitions = p.plan.Topic, []kmsg.ProduceRequestTopicPartition{partition}
		req.Topics = []kmsg.ProduceRequestTopic{topic}
		resp, err := p.conn.roundTrip(req)
		if err != nil {
			return fmt.Errorf("write end marker: %w", err)
		}
		if code := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
			return fmt.Errorf("write end marker: %w", writeError(c.Partition, code))
		}
	}
	return nil
}

// confirmDelivery ensures that the broker has received every acks=0 request. Requests are handled in order, so one
// round trip is enough.
func (p *producer) confirmDelivery() error {
	if p.plan.Acks != 0 {
		return nil
	}
	_, err := p.conn.roundTrip(&kmsg.ApiVersionsRequest{Version: 0})
	return err
}
