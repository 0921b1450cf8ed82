package load

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// GroupResult is what one consumer group has received.
type GroupResult struct {
	Name     string
	Received int64 // records, without end markers
	Finished bool  // it has read every end marker, and committed its offsets
	Verifier *Verifier
}

// GroupError is a failure of a consumer group.
type GroupError struct {
	Group string
	Err   error
}

func (e *GroupError) Error() string { return fmt.Sprintf("consumer group %s: %v", e.Group, e.Err) }
func (e *GroupError) Unwrap() error { return e.Err }

// A groupConsumer is the only member of a consumer group. It reads and verifies the whole topic, and commits on
// franz-go's default schedule.
type groupConsumer struct {
	plan  *Plan
	poll  time.Duration
	cl    *kgo.Client
	abort context.CancelFunc // fails the requests of cl

	reading     context.Context // ends with stopReading
	stopReading context.CancelFunc
	assigned    atomic.Int64 // partitions

	next    map[int32]int64 // offset by partition
	markers int             // end markers that have been read
	result  GroupResult
	meter   // It counts no records.
}

// JoinGroups creates n consumer groups of one member, waits until each owns all partitions, and adds their names to
// plan.Groups. A member polls at most once in each interval of poll. Run.Do returns when all have read the end markers
// of the plan's keyed producers, or after Run.StopReading. The caller must close the Run.
func JoinGroups(ctx context.Context, plan *Plan, n int, poll time.Duration) (*Run, error) {
	r := &Run{plan: plan}
	for i := range n {
		c, err := newGroupConsumer(plan, fmt.Sprintf("%s-%s-%d", clientID, plan.Topic, i+1), poll)
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		r.workers = append(r.workers, c)
	}
	ctx, cancel := context.WithTimeout(ctx, plan.Timeout)
	defer cancel()
	var err error
	for _, w := range r.workers {
		c := w.(*groupConsumer)
		if err == nil {
			err = c.awaitAssignment(ctx)
		}
		if !errors.Is(err, kerr.GroupAuthorizationFailed) { // A group that was too slow to join may exist.
			plan.Groups = append(plan.Groups, c.result.Name)
		}
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// StopReading makes the consumer groups give up on the records that they have not received. Do then returns without an
// error.
func (r *Run) StopReading() {
	for _, w := range r.workers {
		if c, ok := w.(*groupConsumer); ok {
			c.stopReading()
		}
	}
}

func newGroupConsumer(plan *Plan, name string, poll time.Duration) (_ *groupConsumer, err error) {
	c := &groupConsumer{
		plan: plan, poll: poll, next: map[int32]int64{}, result: GroupResult{Name: name, Verifier: NewVerifier()},
	}
	var open context.Context
	open, c.abort = context.WithCancel(context.Background())
	c.reading, c.stopReading = context.WithCancel(open)
	c.cl, err = kgo.NewClient(kgo.SeedBrokers(plan.Seeds...), kgo.ClientID(clientID), kgo.Dialer(plan.Dial),
		kgo.SASL(plan.SASL...), kgo.WithContext(open), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ConsumerGroup(name), kgo.ConsumeTopics(plan.Topic),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
			c.assigned.Add(int64(len(added[plan.Topic])))
		}))
	if err != nil {
		c.abort()
	}
	return c, err
}

// awaitAssignment polls the empty topic, because only a poll reports a failure to join.
func (c *groupConsumer) awaitAssignment(ctx context.Context) error {
	for c.assigned.Load() < int64(c.plan.Partitions) {
		if ctx.Err() != nil {
			return &GroupError{c.result.Name,
				fmt.Errorf("%d of %d partitions are assigned: %w", c.assigned.Load(), c.plan.Partitions, ctx.Err())}
		}
		brief, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
		err := c.pollOnce(brief)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *groupConsumer) pollState() (awaited bool, done int64) { return false, 0 }

func (c *groupConsumer) collect(r *Result) {
	c.meter.collect(r)
	r.Groups = append(r.Groups, c.result)
}

// close leaves the group, so that it can be deleted. It does not wait for a broker that hangs.
func (c *groupConsumer) close() error {
	deadline := time.AfterFunc(c.plan.Timeout, c.abort)
	c.cl.Close()
	deadline.Stop()
	c.abort()
	return nil
}

func (c *groupConsumer) run(ctx context.Context) error {
	defer context.AfterFunc(ctx, c.stopReading)()
	for due := time.Now(); c.markers < c.plan.Producers*c.plan.Partitions; {
		if wait := time.Until(due); wait > 0 {
			select {
			case <-time.After(wait):
			case <-c.reading.Done():
			}
		}
		if c.reading.Err() != nil {
			return ctx.Err()
		}
		due = time.Now().Add(c.poll)
		if err := c.pollOnce(c.reading); err != nil {
			return err
		}
	}
	if err := c.plan.retry(ctx, c.cl.CommitUncommittedOffsets); err != nil {
		return &GroupError{c.result.Name, fmt.Errorf("commit offsets: %w", err)}
	}
	c.result.Finished = true
	return nil
}

// pollOnce waits for records until ctx is done, which is not an error.
func (c *groupConsumer) pollOnce(ctx context.Context) error {
	fetches := c.cl.PollFetches(ctx)
	now := Now()
	for _, failed := range fetches.Errors() {
		switch {
		case errors.Is(failed.Err, ctx.Err()):
		case isRetriable(failed.Err): // franz-go retries, or joins the group again.
		case failed.Topic == "":
			return &GroupError{c.result.Name, failed.Err}
		default:
			return &GroupError{c.result.Name,
				&PartitionError{Partition: failed.Partition, Reading: true, Err: failed.Err}}
		}
	}
	fetches.EachRecord(func(r *kgo.Record) { c.receive(r, now) })
	return nil
}

func (c *groupConsumer) receive(r *kgo.Record, now int64) {
	if r.Offset < c.next[r.Partition] { // A member that rejoins starts again at its last commit.
		return
	}
	c.next[r.Partition] = r.Offset + 1
	c.result.Verifier.Record(r.Partition, r.Offset, r.Value)
	switch v := value(r.Value); {
	case !v.hasHeader() || !v.isHead(): // The verifier has reported it.
	case v.flags()&flagEnd != 0:
		c.markers++
	default:
		c.result.Received++
		if c.window.Contains(v.sent()) {
			c.latency.Record(now - v.sent())
		}
	}
}
