package logs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// Record is a record that is valid only while it is visited.
type Record struct {
	*record.Record
	Offset, Timestamp int64
}

// Cursor is a position in a partition.
type Cursor struct {
	Topic       *Topic
	Partition   int32
	Offset      int64 // of the next record
	Uncommitted bool  // also read open and aborted transactions

	// As of the last Read:
	HighWatermark int64
	End           int64 // the offset up to which the cursor could read
	Fetched       int   // bytes, in total
}

// Read sends one Fetch, and advances c past each record until visit refuses one. visit must not block.
func (c *Cursor) Read(
	ctx context.Context, cl *kgo.Client, maxBytes int32, wait time.Duration, visit func(Record) bool,
) error {
	p, err := c.fetch(ctx, cl, maxBytes, wait)
	if err == nil {
		c.HighWatermark, c.End, c.Fetched = p.HighWatermark, p.LastStableOffset, c.Fetched+len(p.RecordBatches)
		if c.Uncommitted {
			c.End = p.HighWatermark
		}
		err = c.walk(ctx, p, visit)
	}
	if err != nil && !errors.Is(err, errRefused) {
		return fmt.Errorf("read %s-%d at offset %d: %w", c.Topic.Name, c.Partition, c.Offset, err)
	}
	return nil
}

func (c *Cursor) fetch(
	ctx context.Context, cl *kgo.Client, maxBytes int32, wait time.Duration,
) (*kmsg.FetchResponseTopicPartition, error) {
	at := c.Topic.Partitions[c.Partition]
	if at.Leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	want := kmsg.NewFetchRequestTopicPartition()
	want.Partition, want.CurrentLeaderEpoch = c.Partition, at.Epoch
	want.FetchOffset, want.PartitionMaxBytes = c.Offset, maxBytes
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxBytes = 1, maxBytes
	req.MaxWaitMillis = int32(max(0, wait+time.Millisecond-1).Milliseconds())
	if !c.Uncommitted {
		req.IsolationLevel = 1
	}
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: c.Topic.Name, TopicID: c.Topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{want}},
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(at.Leader)))
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0:
		p := &resp.Topics[0].Partitions[0]
		if p.ErrorCode == kerr.OffsetOutOfRange.Code && c.Offset >= max(p.LogStartOffset, 0) {
			return nil, cmp.Or(c.Topic.ConfirmLeader(ctx, cl, c.Partition), error(kerr.OffsetOutOfRange))
		}
		if resp.ThrottleMillis > 0 && p.ErrorCode == 0 && len(p.RecordBatches) == 0 && c.Offset < p.HighWatermark {
			return nil, kerr.ThrottlingQuotaExceeded // The broker may have withheld records.
		}
		return p, kerr.ErrorForCode(p.ErrorCode)
	case resp.ThrottleMillis > 0:
		return nil, kerr.ThrottlingQuotaExceeded
	}
	return nil, errOmitted
}

func (c *Cursor) walk(ctx context.Context, p *kmsg.FetchResponseTopicPartition, visit func(Record) bool) error {
	for b := range record.Batches([][]byte{p.RecordBatches}) {
		contains := func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return b.Transactional() && a.ProducerID == b.ProducerID() && a.FirstOffset <= b.BaseOffset()
		}
		if err := cmp.Or(ctx.Err(), record.Verify(b)); err != nil { // a compressed response can take long
			return err
		}
		if b.Control() {
			p.AbortedTransactions = slices.DeleteFunc(p.AbortedTransactions, contains)
		} else if b.Count() > 0 && !slices.ContainsFunc(p.AbortedTransactions, contains) {
			if err := c.walkBatch(ctx, b, visit); err != nil {
				return err
			}
		}
		c.Offset = max(c.Offset, b.NextOffset())
	}
	return nil
}

var (
	errRefused = errors.New("the visitor refused a record")
	// inflating limits the decompressed batches in memory, which can be far larger than the fetched bytes.
	inflating = make(chan struct{}, 2)
	codecs    = sync.Pool{New: func() any { return kafka.NewRecompressor() }}
)

func (c *Cursor) walkBatch(ctx context.Context, b record.Batch, visit func(Record) bool) (err error) {
	records := b.Records()
	if b.Codec() != record.CodecNone {
		select {
		case inflating <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		defer func() { <-inflating }()
		codec := codecs.Get().(*kafka.Recompressor)
		defer codecs.Put(codec)
		records, err = codec.Inflate(b, nil)
		if err != nil {
			return err
		}
	}
	return b.WalkStored(records, func(stored *record.Record) error {
		r := Record{stored, b.BaseOffset() + int64(stored.Index), b.BaseTimestamp() + stored.TimestampDelta}
		if b.LogAppendTime() {
			r.Timestamp = b.MaxTimestamp()
		}
		if r.Offset < c.Offset {
			return nil
		}
		c.Offset = r.Offset
		if !visit(r) {
			return errRefused
		}
		c.Offset++
		return nil
	})
}

// Scan visits the records before the offset end, until visit refuses one or about maxBytes have been fetched.
func (c *Cursor) Scan(ctx context.Context, cl *kgo.Client, end int64, maxBytes int, visit func(Record) bool) error {
	const (
		step       = 256 << 10
		remoteWait = 5 * time.Second
	)
	for limit, more := c.Fetched+maxBytes, true; more && c.Offset < end && c.Fetched < limit; {
		from := c.Offset
		read := func(wait time.Duration) error {
			return c.Read(ctx, cl, int32(min(step, maxBytes)), wait, func(r Record) bool {
				more = r.Offset < end && visit(r)
				return more
			})
		}
		err := read(0)                                              // a wait would be in vain at the last stable offset
		if err == nil && more && c.Offset == from && from < c.End { // the leader is loading remote records
			err = read(remoteWait)
		}
		if err != nil || c.Offset == from {
			return err
		}
	}
	return nil
}
