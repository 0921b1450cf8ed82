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
	"github.com/highwater-log/highwater/server/retry"
)

// maxBehind limits the closed rounds that wait for a consumer.
const maxBehind = 10_000

// consumer follows a partition through all rounds, as an application's consumer does. What it reads of the current
// round enters the history. All that it reads, however late, is compared with the digest of its round.
type consumer struct {
	partition *partition
	caller    *caller
	reads     *meter

	next atomic.Int64 // the consumer's position

	mu      sync.Mutex // held while a read enters the history
	from    int64      // where the current round begins
	unread  []span     // the closed rounds that the consumer has not read to their end
	pending []entry    // what it has read since the last round that was compared
	skipped int64      // the records below this offset are not compared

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
	for c.isBehind() && !run.results.hasAnomalyOn(c.partition.name) {
		if retry.Sleep(run.ctx, 5*time.Millisecond) != nil {
			run.results.addUnknown("The consumer of %s has not reached offset %d.", c.partition.name, c.from)
			break
		}
	}
	c.cancel()
	c.running.Wait()
}

func (c *consumer) isBehind() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.unread) > 0
}

// needs returns the lowest offset that the consumer may still ask for.
func (c *consumer) needs() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.next.Load(), c.skipped)
}

// beginRound tells the consumer that a round has been closed.
func (c *consumer) beginRound(closed span) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rolledBack := closed.from < c.from
	c.from = closed.to
	c.unread = append(c.unread, closed)
	switch {
	case rolledBack: // The partition has reported that.
		c.skipClosedRounds()
	case len(c.unread) > maxBehind:
		c.partition.run.results.addUnknown("The consumer of %s fell %d rounds behind.", c.partition.name, maxBehind)
		c.skipClosedRounds()
	}
	c.compareRounds()
}

// skipClosedRounds gives up their comparison. The caller holds the mutex, and has made sure that the run cannot pass.
func (c *consumer) skipClosedRounds() {
	c.unread = nil
	c.pending = nil
	c.skipped = c.from
}

// compareRounds compares the closed rounds that the consumer has passed. The caller holds the mutex.
func (c *consumer) compareRounds() {
	p := c.partition
	missing, extra := property.NoGaps, property.CommittedReads
	if p.kind == history.ReadCommitted {
		missing, extra = property.PartialTransaction, property.AbortedRead
	}
	for len(c.unread) > 0 && c.unread[0].last < c.next.Load() {
		s := c.unread[0]
		n := countBelow(c.pending, s.to)
		const counts = "a consumer got %d records from offsets [%d, %d), which had %d in round %d"
		switch {
		case n < s.records:
			p.addAnomaly(missing, s.round, counts, n, s.from, s.to, s.records, s.round)
		case n > s.records:
			p.addAnomaly(extra, s.round, counts, n, s.from, s.to, s.records, s.round)
		case digest(c.pending[:n]) != s.digest:
			p.addAnomaly(property.StableOffsets, s.round, "a consumer got other records from offsets [%d, %d) than "+
				"they had in round %d", s.from, s.to, s.round)
		}
		p.run.results.compared(consumerReads, n)
		c.pending = slices.Delete(c.pending, 0, n)
		c.unread = slices.Delete(c.unread, 0, 1)
	}
}

// checkRest checks what a stopped consumer has read beyond the last round, which must have been closed. Only a write
// with an unknown outcome can be there.
func (c *consumer) checkRest() {
	writes := c.partition.history.writes()
	for _, e := range c.pending {
		if len(c.unread) == 0 && writes[e.Value] == nil {
			c.partition.addAnomaly(property.CommittedReads, 0, "a consumer got %v at offset %d, after the last write",
				e.Value, e.Offset)
		}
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
		case isMalformed(err):
			p.reportMalformed(next, err)
		case next == first: // The client knew no leader epoch yet, so it may have asked a replaced leader.
		case truncated && p.kind == history.ReadCommitted: // See docs/findings/franz-go-false-data-loss.sh.
		case !missing:
			p.run.results.addClientError("A consumer of %s was replaced after %s.", p.name, describeError(err))
		case next >= p.deleted.Load():
			p.addAnomaly(property.CommittedReads, 0, "a consumer had read up to offset %d, which the log no longer has",
				next)
		}
		// Unless the records are known to be gone, the next client asks for the same offset.
		if missing && (next < p.deleted.Load() || p.run.results.hasAnomalyOn(p.name)) {
			c.mu.Lock()
			c.skipClosedRounds()
			c.next.Store(c.from)
			c.mu.Unlock()
		}
		_ = retry.Sleep(ctx, 4*retryPause) // follow checks ctx.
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
		fetches.EachPartition(func(f kgo.FetchTopicPartition) {
			if len(f.Records) > 0 { // An application also gets the records that precede an error.
				c.recordFetch(&f.FetchPartition, invoked)
				c.reads.record(due, nil)
			}
		})
		if err := fetches.Err(); err != nil {
			c.reads.record(due, err)
			return err
		}
		invoked = polled
	}
}

// recordFetch checks a response that has records.
func (c *consumer) recordFetch(f *kgo.FetchPartition, invoked uint64) {
	p := c.partition
	op := p.newOp(p.kind)
	op.Invoke, op.LogStart = invoked, f.LogStartOffset
	entries := p.checkFetch(f)
	op.Records = historyRecords(entries)
	op.Offset, op.End = c.next.Load(), entries[len(entries)-1].Offset+1
	op.HighWatermark = p.run.readLimit(f.HighWatermark, op.End)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next.Store(op.End)
	c.pending = append(c.pending, entries[countBelow(entries, c.skipped):]...)
	c.compareRounds()
	if op.Offset < c.from { // The history of this round does not know the writes of earlier ones.
		op.Offset = c.from
		op.Records = slices.DeleteFunc(op.Records, func(r history.Record) bool { return r.Offset < c.from })
	}
	if len(op.Records) > 0 {
		p.history.end(p.history.begin(c.caller, op), history.OK)
	}
}
