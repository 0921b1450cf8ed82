package verify

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin"
)

// consumer follows a partition through all rounds, as an application's consumer does.
type consumer struct {
	partition *partition
	caller    *caller
	reads     *meter

	next    atomic.Int64 // the consumer's position
	goal    atomic.Int64 // the position after the last record of the closed rounds
	deleted atomic.Int64 // the run has asked to delete the records below this offset

	mu   sync.Mutex // held while a read enters the history
	from int64      // where the current round begins

	cancel  context.CancelFunc // nil before start
	running sync.WaitGroup
}

func newConsumer(p *partition) *consumer {
	kind := Read
	if p.kind == history.ReadCommitted {
		kind = ReadCommitted
	}
	return &consumer{partition: p, caller: p.run.newCaller(), reads: p.run.newMeter(kind, p.name)}
}

// start starts the consumer, unless it is running.
func (c *consumer) start() {
	if c.cancel == nil {
		var ctx context.Context
		ctx, c.cancel = context.WithCancel(c.partition.run.ctx)
		c.running.Go(func() { c.consume(ctx) })
	}
}

// stop waits until the consumer has read the last closed round, and stops it.
func (c *consumer) stop() {
	if c.cancel == nil {
		return
	}
	run := c.partition.run
	for c.next.Load() < c.goal.Load() {
		if admin.Sleep(run.ctx, 5*time.Millisecond) != nil {
			run.results.addUnknown("The consumer of %s has not reached offset %d.", c.partition.name, c.goal.Load())
			break
		}
	}
	c.cancel()
	c.running.Wait()
}

// beginRound tells the consumer that a round has been closed with the given final read.
func (c *consumer) beginRound(final *history.Op) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.from = final.End
	if n := len(final.Records); n > 0 {
		c.goal.Store(final.Records[n-1].Offset + 1)
	}
}

// consume replaces the client after each error that it returns, until ctx is done.
func (c *consumer) consume(ctx context.Context) {
	p := c.partition
	for {
		first := c.next.Load()
		err := c.follow(ctx)
		if ctx.Err() != nil {
			return
		}
		next := c.next.Load()
		_, truncated := errors.AsType[*kgo.ErrDataLoss](err)
		missing := truncated || errors.Is(err, kerr.OffsetOutOfRange)
		switch {
		case next == first: // The client knew no leader epoch yet, so it may have asked a replaced leader.
		case truncated && p.kind == history.ReadCommitted: // See findings/franz-go-false-data-loss.sh.
		case !missing:
			p.run.results.addClientError("A consumer of %s was replaced after %s.", p.name, describeError(err))
		case next >= c.deleted.Load():
			p.addAnomaly(property.CommittedReads, 0, "a consumer had read up to offset %d, which the log no longer has",
				next)
		}
		if missing {
			c.mu.Lock()
			c.next.Store(c.from)
			c.mu.Unlock()
		}
		_ = admin.Sleep(ctx, 4*retryPause) // follow checks ctx.
	}
}

// follow runs one client until it fails or ctx is done.
func (c *consumer) follow(ctx context.Context) error {
	p := c.partition
	start := map[int32]kgo.Offset{p.index: kgo.NewOffset().At(c.next.Load())}
	client := client{run: p.run, meter: c.reads, options: []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{p.topic.name: start}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchMaxWait(p.run.config.RequestTimeout / 2),
	}}
	if p.kind == history.ReadCommitted {
		client.options = append(client.options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	invoked := p.history.now()
	cl, err := client.open()
	if err != nil {
		return err
	}
	defer client.close()
	for {
		polled := p.history.now()            // The client sends a fetch during the poll that returns the previous one.
		due := time.Now().Add(p.run.pause()) // The producers need that long for the next record.
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil && p.run.ctx.Err() == nil { // Nothing is left to wait for.
			return ctx.Err()
		}
		if err := fetches.Err(); err != nil {
			c.reads.record(due, err)
			return err
		}
		fetches.EachPartition(func(f kgo.FetchTopicPartition) {
			c.recordFetch(&f.FetchPartition, invoked)
			c.reads.record(due, nil)
		})
		invoked = polled
	}
}

// recordFetch adds a response to the history of the current round, which does not know the records of earlier ones.
func (c *consumer) recordFetch(f *kgo.FetchPartition, invoked uint64) {
	p := c.partition
	op := p.newOp(p.kind)
	op.Invoke, op.LogStart = invoked, f.LogStartOffset
	op.Offset, op.End = c.next.Load(), c.next.Load()
	for _, r := range f.Records {
		op.Records = append(op.Records, history.Record{Offset: r.Offset, Value: history.ParseValue(r.Value)})
		op.End = r.Offset + 1
	}
	op.HighWatermark = p.run.highWatermark(f.HighWatermark, op.End)
	c.next.Store(op.End)
	c.mu.Lock()
	defer c.mu.Unlock()
	if op.Offset < c.from {
		op.Offset = c.from
		op.Records = slices.DeleteFunc(op.Records, func(r history.Record) bool { return r.Offset < c.from })
	}
	if len(op.Records) > 0 {
		p.history.end(p.history.begin(c.caller, op), history.OK)
	}
}
