package load

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// ConsumeOptions configures a run of consumers.
type ConsumeOptions struct {
	Consumers int
	Verify    bool // verify every record instead of only counting batches
	Follow    bool // start at Ends and wait for new records until the window ends
	Repeat    bool // reread from offset 0 until the window ends, completing at least one pass
	// Ends holds the end offset of each partition. Without Follow or Repeat, reading stops there.
	Ends map[int32]int64
}

// A consumer is one connection of the raw client, with one fetch in flight at a time.
type consumer struct {
	plan        *Plan
	opts        *ConsumeOptions
	conn        *brokerConn // nil if the assigned leader was down
	cursors     []*cursor   // partitions still being read from conn
	all         []*cursor
	frame       *fetchFrame
	buf         []byte
	verifying   bool // verify every record in this pass
	codec       *kafka.Codec
	plain       []byte // decompression buffer
	correlation int32

	requests, responses atomic.Int64
	meter
}

// cursor is a consumer's position in one partition.
type cursor struct {
	partition int32
	next, end int64
	servedBy  int32 // correlation ID of the latest response with records of the partition
}

// Fetch size limits, in bytes.
const (
	fetchBytes     = 8 << 20
	partitionBytes = 1 << 20
)

// NewConsumers connects raw consumers. The caller must close the Run.
func NewConsumers(ctx context.Context, plan *Plan, opts *ConsumeOptions) (*Run, error) {
	r := &Run{plan: plan}
	for i := range opts.Consumers {
		c, err := newConsumer(ctx, plan, opts, i)
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		r.workers = append(r.workers, c)
	}
	return r, nil
}

func newConsumer(ctx context.Context, plan *Plan, opts *ConsumeOptions, number int) (*consumer, error) {
	address, partitions, err := plan.assignPartitions(number, opts.Consumers)
	if err != nil {
		return nil, err
	}
	c := &consumer{plan: plan, opts: opts, codec: kafka.NewCodec(kafka.Limits{}), buf: make([]byte, fetchBytes+(1<<20))}
	if opts.Verify {
		c.verifier, c.verifying = NewVerifier(), true
	}
	for _, p := range partitions {
		one := &cursor{partition: p, end: opts.Ends[p]}
		if opts.Follow {
			one.next = one.end
		}
		c.all = append(c.all, one)
	}
	c.beginPass()
	c.conn, err = plan.dial(ctx, address)
	if isRetriable(err) { // run looks for the new leader.
		return c, nil
	}
	return c, err
}

// hasRecordsLeft reports whether this pass has yet to read from p.
func (c *consumer) hasRecordsLeft(p *cursor) bool { return c.opts.Follow || p.next < p.end }

// beginPass selects the partitions that have records left to read.
func (c *consumer) beginPass() {
	c.cursors = slices.DeleteFunc(slices.Clone(c.all), func(p *cursor) bool { return !c.hasRecordsLeft(p) })
	c.encodeRequest()
}

// encodeRequest builds the Fetch request for the remaining partitions.
func (c *consumer) encodeRequest() {
	partitions := make([]int32, len(c.cursors))
	for i, p := range c.cursors {
		partitions[i] = p.partition
	}
	c.frame = newFetchFrame(c.plan.Topic, partitions, 500, 1, fetchBytes, partitionBytes)
}

func (c *consumer) pollState() (awaited bool, done int64) {
	return c.requests.Load() > c.responses.Load(), c.responses.Load()
}

func (c *consumer) close() error {
	if c.conn == nil {
		return nil
	}
	return c.conn.Close()
}

// run fetches up to the end offsets or, with Follow or Repeat, until the window ends.
func (c *consumer) run(ctx context.Context) error {
	if c.conn != nil {
		c.conn.interruptAfter(ctx)
	}
	for passes := 0; Now() < c.window.End || !c.opts.Follow && (!c.opts.Repeat || passes == 0); {
		if !slices.ContainsFunc(c.all, c.hasRecordsLeft) {
			if !c.opts.Repeat {
				return nil
			}
			for _, p := range c.all {
				p.next = 0
			}
			c.verifying = false // verify only the first pass
			passes++
			c.beginPass()
			if len(c.cursors) == 0 {
				return errors.New("the assigned partitions are empty")
			}
		}
		var err error
		isConnected := c.conn != nil && len(c.cursors) > 0
		if isConnected {
			err = c.fetch()
		}
		if !isConnected || isRetriable(err) {
			err = c.followLeader(ctx)
		}
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	return nil
}

// followLeader connects to the present leader of a partition with records left, and fetches the partitions that it
// leads once. The consumer reads those of other leaders when it has finished these.
func (c *consumer) followLeader(run context.Context) error {
	return c.plan.administer(run, func(ctx context.Context, admin *kadm.Client) error {
		first := slices.IndexFunc(c.all, c.hasRecordsLeft)
		if first < 0 {
			return nil
		}
		leaders, err := c.plan.findLeaders(ctx, admin)
		if err != nil {
			return err
		}
		address := leaders[c.all[first].partition]
		isElsewhere := func(p *cursor) bool { return leaders[p.partition] != address }
		if (c.opts.Follow || c.opts.Repeat) && slices.ContainsFunc(c.all, isElsewhere) {
			return errors.New("the partitions of a raw consumer have moved to several leaders, which its one " +
				"connection cannot read at once: repeat the run, or use --client kgo")
		}
		conn, err := c.plan.dial(ctx, address)
		if err != nil {
			return err
		}
		_ = c.close() // That connection may have failed.
		c.conn = conn
		conn.interruptAfter(run)
		c.cursors = slices.DeleteFunc(slices.Clone(c.all),
			func(p *cursor) bool { return !c.hasRecordsLeft(p) || isElsewhere(p) })
		c.encodeRequest()
		return c.fetch()
	})
}

// fetch sends one request and processes the response.
func (c *consumer) fetch() error {
	c.correlation++
	binary.BigEndian.PutUint32(c.frame.bytes[atCorrelation:], uint32(c.correlation))
	for i, p := range c.cursors {
		c.frame.setOffset(i, p.next)
	}
	c.requests.Add(1)
	if _, err := c.conn.Write(c.frame.bytes); err != nil {
		return err
	}
	if _, err := io.ReadFull(c.conn, c.buf[:4]); err != nil {
		return fmt.Errorf("fetch: %w", err)
	}
	size := int(binary.BigEndian.Uint32(c.buf))
	if size > maxResponseBytes || size < 8 {
		return fmt.Errorf("fetch: invalid response size %d", size)
	}
	if size > len(c.buf) {
		c.buf = make([]byte, size)
	}
	if _, err := io.ReadFull(c.conn, c.buf[:size]); err != nil {
		return fmt.Errorf("fetch: %w", err)
	}
	c.responses.Store(c.requests.Load()) // A lost connection leaves a request without a response.
	before := c.total
	now := Now()
	if err := c.handleResponse(c.buf[:size], now); err != nil {
		return fmt.Errorf("fetch: %w", err)
	}
	c.total.Requests++
	if c.window.Contains(now) {
		c.counts.Add(Counts{1, c.total.Records - before.Records, c.total.Bytes - before.Bytes,
			c.total.Batches - before.Batches})
	}
	c.bytes.Store(c.total.Bytes)
	c.records.Store(c.total.Records)
	c.updateRequest(size)
	return nil
}

// updateRequest prepares the request that follows a response of the given size. A broker fills a response in the order
// of the request, so after a full one, the partitions that have waited longest go first (KIP-74).
func (c *consumer) updateRequest(responseBytes int) {
	before := len(c.cursors)
	if !c.opts.Follow {
		c.cursors = slices.DeleteFunc(c.cursors, func(p *cursor) bool { return p.next >= p.end })
	}
	isFull := responseBytes > fetchBytes-partitionBytes
	if isFull {
		slices.SortStableFunc(c.cursors, func(a, b *cursor) int { return cmp.Compare(a.servedBy, b.servedBy) })
	}
	if isFull || len(c.cursors) < before {
		c.encodeRequest()
	}
}

// handleResponse processes a Fetch v11 response.
func (c *consumer) handleResponse(p []byte, now int64) error {
	r := wire.NewReader(p)
	if number := r.Int32(); number != c.correlation {
		return fmt.Errorf("response has correlation ID %d, expected %d", number, c.correlation)
	}
	r.Int32() // throttle
	if code := r.Int16(); code != 0 {
		return kerr.ErrorForCode(code)
	}
	r.Int32() // session
	for topics := r.Int32(); topics > 0 && r.Err() == nil; topics-- {
		r.Raw(int(r.Int16())) // the topic
		for i := range int(r.Int32()) {
			partition, code := r.Int32(), r.Int16()
			r.Raw(8 + 8 + 8) // high watermark, last stable offset, log start
			if aborted := r.Int32(); aborted > 0 {
				r.Raw(int(aborted) * 16)
			}
			r.Int32() // preferred replica
			records := r.Raw(int(max(0, r.Int32())))
			if r.Err() != nil {
				return io.ErrUnexpectedEOF
			}
			if code != 0 {
				return &PartitionError{Partition: partition, Reading: true, Err: kerr.ErrorForCode(code)}
			}
			if len(records) == 0 {
				continue
			}
			at := c.findCursor(i, partition)
			if at == nil {
				return fmt.Errorf("response contains unrequested partition %d", partition)
			}
			at.servedBy = c.correlation
			if err := c.handleBatches(at, records, now); err != nil {
				return fmt.Errorf("partition %d: %w", partition, err)
			}
		}
	}
	if r.Err() != nil {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// findCursor returns the cursor for the i-th partition of a response, which is usually the i-th one requested.
func (c *consumer) findCursor(i int, partition int32) *cursor {
	if i < len(c.cursors) && c.cursors[i].partition == partition {
		return c.cursors[i]
	}
	for _, p := range c.cursors {
		if p.partition == partition {
			return p
		}
	}
	return nil
}

// handleBatches processes the complete batches in p.
func (c *consumer) handleBatches(at *cursor, p []byte, now int64) error {
	for len(p) > 0 {
		b, rest, err := record.Parse(p)
		if errors.Is(err, record.ErrShort) {
			return nil // a broker may truncate the last batch
		}
		if err != nil {
			return fmt.Errorf("offset %d: %w", at.next, err)
		}
		p = rest
		if b.NextOffset() <= at.next {
			continue
		}
		if b.BaseOffset() > at.next {
			if !c.verifying {
				return fmt.Errorf("requested offset %d, but the next batch starts at %d", at.next, b.BaseOffset())
			}
			c.verifier.reportGap(at.partition, at.next, b.BaseOffset())
		}
		if err := c.handleBatch(at, b, now); err != nil {
			return fmt.Errorf("offset %d: %w", b.BaseOffset(), err)
		}
		at.next = b.NextOffset()
	}
	return nil
}

func (c *consumer) handleBatch(at *cursor, b record.Batch, now int64) error {
	c.total.Records += int64(b.Count())
	c.total.Batches += int64(len(b))
	if !c.verifying && b.Codec() == record.CodecNone {
		return c.sampleFirstRecord(b, now)
	}
	if c.verifying {
		if err := record.Verify(b); err != nil {
			c.verifier.addFinding(&c.verifier.Altered, 1, "altered: partition %d, offset %d: %s",
				at.partition, b.BaseOffset(), err)
		}
	}
	err := c.scanRecords(at, b, now)
	if err != nil && c.verifying {
		c.verifier.addFinding(&c.verifier.Altered, 1, "altered: partition %d, offset %d: cannot decode batch: %s",
			at.partition, b.BaseOffset(), err)
		return nil
	}
	return err
}

// scanRecords decodes every record of a batch.
func (c *consumer) scanRecords(at *cursor, b record.Batch, now int64) error {
	records, err := c.codec.Inflate(b, c.plain)
	if err != nil {
		return err
	}
	if b.Codec() != record.CodecNone {
		c.plain = records
	}
	return record.Walk(records, b.Count(), func(r *record.Record) error {
		c.total.Bytes += int64(len(r.Value))
		if v := value(r.Value); v.hasHeader() && v.isHead() && v.sent() > 0 && c.window.Contains(now) {
			c.latency.Record(now - v.sent())
		}
		if c.verifying {
			c.verifier.Record(at.partition, b.BaseOffset()+int64(r.Index), r.Value)
		}
		return nil
	})
}

// sampleFirstRecord decodes only the first record of a batch and assumes that the others have the same size.
func (c *consumer) sampleFirstRecord(b record.Batch, now int64) error {
	p := b.Records()
	length, n := binary.Varint(p)
	if n <= 0 || length < 0 || length > int64(len(p)-n) {
		return errors.New("malformed record")
	}
	p = p[n : n+int(length)]
	at := min(len(p), 3)
	for range 2 { // key, value
		size, n := binary.Varint(p[at:])
		at += n
		if n <= 0 || size > int64(len(p)-at) {
			return errors.New("malformed record")
		}
		p, at = p[at:], int(max(0, size))
		length = size
	}
	c.total.Bytes += max(0, length) * int64(b.Count())
	if v := value(p[:max(0, length)]); v.hasHeader() && v.isHead() && v.sent() > 0 && c.window.Contains(now) {
		c.latency.Record(now - v.sent())
	}
	return nil
}
