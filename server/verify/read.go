package verify

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
)

const fetchBytes = 256 << 10

var errNotVisible = errors.New("the leader does not return the acknowledged record")

// ReadRange visits the records from c's offset up to at least end, which a leader has acknowledged. It skips those
// below the log start offset, and returns the offset from which the visits are complete. It fails if the leader has
// nothing more to return after wait, because the high watermark of a new or a replaced leader can lag.
func ReadRange(
	ctx context.Context, cl *kgo.Client, c *logs.Cursor, end int64, wait time.Duration, visit func(logs.Record),
) (start int64, err error) {
	start = c.Offset
	for c.Offset < end {
		before := c.Offset
		err := c.Read(ctx, cl, fetchBytes, wait, func(r logs.Record) bool {
			visit(r)
			return true
		})
		if errors.Is(err, kerr.OffsetOutOfRange) {
			start, err = logStart(ctx, cl, c)
			c.Offset = max(before, start)
		}
		if err != nil {
			return 0, err
		}
		if c.Offset == before {
			return 0, errNotVisible
		}
	}
	return start, nil
}

func logStart(ctx context.Context, cl *kgo.Client, c *logs.Cursor) (int64, error) {
	want := kmsg.NewListOffsetsRequestTopicPartition()
	want.Partition, want.Timestamp = c.Partition, logs.Earliest
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: c.Topic.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{want}},
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(c.Topic.Partitions[c.Partition].Leader)))
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return 0, errOmitted
	}
	return resp.Topics[0].Partitions[0].Offset, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// consume follows the partition from the start of the round until ctx is done, as an application's consumer does.
func (p *partition) consume(ctx context.Context) {
	for next := p.from; ; {
		from := next
		err := p.follow(ctx, &next)
		_, truncated := errors.AsType[*kgo.ErrDataLoss](err)
		switch {
		case ctx.Err() != nil:
			return
		case next == from: // The consumer knew no leader epoch yet, so it may have asked a replaced leader.
		case truncated || errors.Is(err, kerr.OffsetOutOfRange):
			p.addAnomaly(property.CommittedReads, 0, "a consumer had read up to offset %d, which the log no longer has",
				next)
			return
		default:
			p.run.results.addClientError("A consumer of %s was replaced after %s.", p.name, describeError(err))
		}
		if admin.Sleep(ctx, 4*retryPause) != nil {
			return
		}
	}
}

// follow runs one consumer from the offset next, which it advances, until the consumer fails or ctx is done.
func (p *partition) follow(ctx context.Context, next *int64) error {
	c := client{run: p.run, meter: p.reads, options: []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{p.topic.name: {p.index: kgo.NewOffset().At(*next)}}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchMaxWait(p.run.config.RequestTimeout / 2),
	}}
	if p.kind == history.ReadCommitted {
		c.options = append(c.options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	invoked := p.history.now()
	cl, err := c.open()
	if err != nil {
		return err
	}
	defer c.close()
	for {
		// The client sends a fetch during the poll that returns the previous one.
		polled := p.history.now()
		due := time.Now().Add(p.run.pause()) // The producers need that long for the next record.
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			p.reads.record(due, err)
			return err
		}
		fetches.EachPartition(func(f kgo.FetchTopicPartition) {
			op := p.newOp(p.kind)
			op.Invoke, op.Offset, op.End = invoked, *next, *next
			op.HighWatermark, op.LogStart = f.HighWatermark, f.LogStartOffset
			for _, r := range f.Records {
				op.Records = append(op.Records, history.Record{Offset: r.Offset, Value: history.ParseValue(r.Value)})
				op.End = r.Offset + 1
			}
			*next = op.End
			p.history.end(p.history.begin(p.consumer, op), history.OK)
			p.reads.record(due, nil)
		})
		invoked = polled
	}
}
