package canary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/server/verify"
)

const (
	retryPause = 50 * time.Millisecond
	// maxRecordsRead bounds the memory of a read. A correct log has far fewer records in the checker's window.
	maxRecordsRead = 100_000
)

// probe writes to one partition and reads it back. It has its own client, so that a failing broker does not delay the
// probes of the others.
type probe struct {
	canary    *canary
	topicID   [16]byte
	partition int32
	checker   *checker
	client    *kgo.Client // nil before the first round and after a failed one
}

// outcome is the result of one round of a probe.
type outcome struct {
	partition, broker int32
	begun             time.Time
	write, total      time.Duration // until the acknowledgment, and until the end of the round
	err               error
	violations        []violation
}

// run starts a round in each interval until ctx is done.
func (p *probe) run(ctx context.Context) {
	ticker := time.NewTicker(p.canary.interval)
	defer ticker.Stop()
	defer p.closeClient()
	for {
		o := p.round(ctx)
		if ctx.Err() != nil {
			return
		}
		p.canary.results.recordProbe(o)
		if o.err != nil {
			p.closeClient() // An idempotent producer cannot give up a write, and does not recover from some errors.
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

func (p *probe) closeClient() {
	if p.client != nil {
		p.client.Close()
		p.client = nil
	}
}

// round writes one record, reads it together with its predecessors, and checks them.
func (p *probe) round(ctx context.Context) *outcome {
	o := &outcome{partition: p.partition, begun: time.Now()}
	limited, cancel := context.WithTimeout(ctx, p.canary.timeout)
	defer cancel()
	step, err := "connect", p.connect(ctx)
	if err == nil {
		step, err = "write", p.retry(limited, p.write)
		o.write = time.Since(o.begun)
	}
	if err == nil {
		step, err = "read", p.retry(limited, func(ctx context.Context) (err error) {
			o.violations, err = p.readAndCheck(ctx)
			return err
		})
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no result within %s", p.canary.timeout)
	}
	if err != nil {
		o.err = fmt.Errorf("%s of partition %d: %w", step, p.partition, explain(err))
	}
	o.total, o.broker = time.Since(o.begun), p.responsibleBroker()
	return o
}

// connect creates the client if there is none. It starts from the partition's leader, if that is known.
func (p *probe) connect(ctx context.Context) (err error) {
	if p.client != nil {
		return nil
	}
	options := verify.ProducerOptions(p.canary.timeout)
	if b := p.canary.view.Load().broker(p.responsibleBroker()); b != nil && !b.Fenced {
		options = append(options, kgo.SeedBrokers(b.Address))
	}
	p.client, err = p.canary.newClient(ctx, options...)
	return err
}

// leader returns the leader as the client knows it, or -1.
func (p *probe) leader() int32 {
	if p.client == nil {
		return -1
	}
	leader, _, err := p.client.PartitionLeader(p.canary.topic, p.partition)
	if err != nil {
		return -1
	}
	return leader
}

// responsibleBroker returns the broker that an outcome counts for: the leader, or without one the preferred leader.
func (p *probe) responsibleBroker() int32 {
	if leader := p.leader(); leader >= 0 {
		return leader
	}
	t := p.canary.view.Load().topic
	if t == nil || t.Check(p.partition) != nil {
		return -1
	}
	if at := t.Partitions[p.partition]; at.Leader < 0 && len(at.Replicas) > 0 {
		return at.Replicas[0]
	}
	return t.Partitions[p.partition].Leader
}

// retry repeats attempt with fresh metadata until it succeeds or ctx is done.
func (p *probe) retry(ctx context.Context, attempt func(context.Context) error) error {
	return retry.Do(ctx, retry.Backoff{First: retryPause, Max: 10 * retryPause}, func() (bool, error) {
		err := attempt(ctx)
		if err != nil {
			p.client.ForceMetadataRefresh()
		}
		return err != nil, err
	})
}

// write appends the next record with acks=all. The client's own retries are idempotent, so they must not duplicate it.
func (p *probe) write(ctx context.Context) error {
	record := &kgo.Record{Topic: p.canary.topic, Partition: p.partition, Value: p.checker.nextValue()}
	done := make(chan error, 1)
	p.client.Produce(ctx, record, func(_ *kgo.Record, err error) { done <- err })
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil || record.Offset < 0 { // A duplicate of an old batch is acknowledged without its offset.
		p.checker.failed()
		return cmp.Or(err, errNoOffset)
	}
	p.checker.acknowledged(record.Offset, time.Now())
	return nil
}

var errNoOffset = errors.New("the acknowledgment has no offset")

// readAndCheck reads the checker's window from the leader. It fetches by topic ID, so that a topic that has been
// replaced causes an error and no violation.
func (p *probe) readAndCheck(ctx context.Context) ([]violation, error) {
	leader := p.leader()
	t := &logs.Topic{Name: p.canary.topic, ID: p.topicID, Partitions: make([]logs.Partition, p.partition+1)}
	t.Partitions[p.partition] = logs.Partition{Leader: leader, Epoch: -1}
	from, latest := p.checker.offsets()
	cursor := &logs.Cursor{Topic: t, Partition: p.partition, Offset: from, Uncommitted: true}
	var log []stored
	from, err := readRange(ctx, p.client, cursor, latest+1, 0, func(r logs.Record) {
		if s, ours := p.checker.decode(r.Offset, r.Value); ours && r.Offset <= latest && len(log) < maxRecordsRead {
			log = append(log, s)
		}
	})
	if err != nil {
		return nil, err
	}
	return p.checker.check(log, from, time.Now()), nil
}
