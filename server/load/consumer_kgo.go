package load

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A kgoConsumer reads a set of partitions with a franz-go client.
type kgoConsumer struct {
	opts      *ConsumeOptions
	cl        *kgo.Client
	cursors   map[int32]*cursor
	left      int  // partitions not yet read to the end
	verifying bool // verify every record in this pass
	topic     string

	done atomic.Int64
	meter
}

// NewKgoConsumers creates franz-go consumers. The caller must close the Run.
func NewKgoConsumers(plan *Plan, opts *ConsumeOptions) (*Run, error) {
	r := &Run{plan: plan}
	for i := range opts.Consumers {
		_, partitions, err := plan.assignPartitions(i, opts.Consumers)
		if err != nil {
			return nil, err
		}
		c := &kgoConsumer{opts: opts, cursors: map[int32]*cursor{}, topic: plan.Topic}
		if opts.Verify {
			c.verifier, c.verifying = NewVerifier(), true
		}
		for _, p := range partitions {
			one := &cursor{partition: p, end: opts.Ends[p]}
			if opts.Follow {
				one.next = one.end
			} else if one.end == 0 {
				continue
			}
			c.cursors[p] = one
		}
		c.left = len(c.cursors)
		c.cl, err = kgo.NewClient(kgo.SeedBrokers(plan.Seeds...), kgo.ClientID(clientID), kgo.Dialer(plan.Dial),
			kgo.SASL(plan.SASL...),
			kgo.ConsumePartitions(c.offsets()),
			kgo.FetchMaxWait(500*time.Millisecond))
		if err != nil {
			return nil, err
		}
		r.workers = append(r.workers, c)
	}
	return r, nil
}

// offsets returns the next offset to read in each partition.
func (c *kgoConsumer) offsets() map[string]map[int32]kgo.Offset {
	at := map[int32]kgo.Offset{}
	for p, one := range c.cursors {
		at[p] = kgo.NewOffset().At(one.next)
	}
	return map[string]map[int32]kgo.Offset{c.topic: at}
}

func (c *kgoConsumer) pollState() (awaited bool, done int64) { return !c.opts.Follow, c.done.Load() }
func (c *kgoConsumer) close() error {
	c.cl.Close()
	return nil
}

func (c *kgoConsumer) run(ctx context.Context) error {
	window, cancel := context.WithDeadline(ctx, time.Now().Add(time.Duration(min(c.window.End-Now(), int64(1<<62)))))
	defer cancel()
	until := ctx // the first pass completes even if the window ends
	if c.opts.Follow {
		until = window
	}
	for {
		if c.left == 0 && !c.opts.Follow {
			if !c.opts.Repeat || len(c.cursors) == 0 || window.Err() != nil {
				return ctx.Err()
			}
			c.rewind()
			until = window
		}
		fetches := c.cl.PollFetches(until)
		if err := fetches.Err0(); err != nil && until.Err() != nil {
			return ctx.Err() // the end of the window is not an error
		}
		for _, failed := range fetches.Errors() {
			if !isRetriable(failed.Err) { // franz-go retries the others, although it reports some.
				return &PartitionError{Partition: failed.Partition, Reading: true, Err: failed.Err}
			}
		}
		if fetches.Empty() { // An error is no progress.
			continue
		}
		if err := c.handleFetches(&fetches); err != nil {
			return err
		}
	}
}

// rewind restarts all partitions at offset 0.
func (c *kgoConsumer) rewind() {
	c.verifying = false // verify only the first pass
	c.left = len(c.cursors)
	for _, p := range c.cursors {
		p.next = 0
	}
	c.cl.AddConsumePartitions(c.offsets())
}

func (c *kgoConsumer) handleFetches(fetches *kgo.Fetches) error {
	now := Now()
	var one Counts
	var finished []int32
	for records := fetches.RecordIter(); !records.Done(); {
		r := records.Next()
		p := c.cursors[r.Partition]
		if p == nil || !c.opts.Follow && r.Offset >= p.end {
			continue
		}
		if r.Offset != p.next {
			if !c.verifying || r.Offset < p.next {
				return fmt.Errorf("partition %d: got offset %d, expected %d", r.Partition, r.Offset, p.next)
			}
			c.verifier.reportGap(r.Partition, p.next, r.Offset)
		}
		p.next = r.Offset + 1
		one.Add(Counts{Records: 1, Bytes: int64(len(r.Value)), Batches: int64(len(r.Value))})
		if v := value(r.Value); v.hasHeader() && v.isHead() && v.sent() > 0 && c.window.Contains(now) {
			c.latency.Record(now - v.sent())
		}
		if c.verifying {
			c.verifier.Record(r.Partition, r.Offset, r.Value)
		}
		if p.next == p.end && !c.opts.Follow {
			finished = append(finished, r.Partition)
		}
	}
	c.total.Add(one)
	if c.window.Contains(now) {
		c.counts.Add(one)
	}
	c.done.Add(1)
	c.bytes.Store(c.total.Bytes)
	c.records.Store(c.total.Records)
	if len(finished) > 0 {
		c.left -= len(finished)
		c.cl.RemoveConsumePartitions(map[string][]int32{c.topic: finished})
	}
	return nil
}
