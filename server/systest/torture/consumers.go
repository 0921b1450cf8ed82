package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
)

// reader consumes all partitions from offset 0.
type reader struct {
	workload *Workload
	client   int
	kafka    *kgo.Client
	n        int
	next     []int64  // per partition: next expected offset
	invoked  []uint64 // per partition: a logical time before the next fetch was sent
	ended    []bool   // per partition: read up to the last reported high watermark
	final    bool
}

func (w *Workload) newReader(final bool) (*reader, error) {
	from := map[int32]kgo.Offset{}
	for p := range w.partitions {
		from[int32(p)] = kgo.NewOffset().At(0)
	}
	cl, err := ledger.Connect(w.seeds,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{w.topic: from}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // a missing offset must surface as an error
		kgo.RequestTimeoutOverhead(requestTimeout), kgo.MetadataMinAge(50*time.Millisecond),
	)
	if err != nil {
		return nil, err
	}
	r := &reader{
		workload: w, client: w.clients, kafka: cl, final: final,
		next: make([]int64, w.partitions), invoked: make([]uint64, w.partitions), ended: make([]bool, w.partitions),
	}
	w.clients++
	for p := range r.invoked {
		r.invoked[p] = w.now()
	}
	return r, nil
}

func (w *Workload) now() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clock++
	return w.clock
}

// poll waits for fetch responses and records them.
func (r *reader) poll(ctx context.Context) error {
	before := r.workload.now()
	fetches := r.kafka.PollFetches(ctx)
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, e := range fetches.Errors() {
		return fmt.Errorf("read partition %d at %d: %w", e.Partition, r.next[max(e.Partition, 0)], e.Err)
	}
	fetches.EachPartition(func(f kgo.FetchTopicPartition) { r.recordFetch(&f.FetchPartition, before) })
	return nil
}

// recordFetch adds a fetch response to the history. The client sends its next fetch during the poll that returned
// this one, so before is a safe invocation time for that fetch.
func (r *reader) recordFetch(f *kgo.FetchPartition, before uint64) {
	p := f.Partition
	op := r.workload.begin(&history.Op{
		Client: r.client, N: r.n, Kind: history.Fetch, Partition: p, Offset: r.next[p], Final: r.final, PID: -1,
	})
	r.n++
	r.workload.end(op, history.OK, func() {
		op.Invoke, op.HighWatermark, op.LogStart = r.invoked[p], f.HighWatermark, f.LogStartOffset
		for _, record := range f.Records {
			op.Records = append(op.Records, history.Record{
				Offset: record.Offset, Value: history.ParseValue(record.Value),
			})
			r.next[p] = record.Offset + 1
		}
	})
	r.invoked[p] = before
	r.ended[p] = r.next[p] >= f.HighWatermark
}

// Consume starts a consumer that runs until ctx is done.
func (w *Workload) Consume(ctx context.Context) error {
	r, err := w.newReader(false)
	if err != nil {
		return err
	}
	w.running.Go(func() {
		defer r.kafka.Close()
		for {
			if err := r.poll(ctx); err != nil {
				if !errors.Is(err, context.Canceled) {
					w.fail("client %d: %w", r.client, err)
				}
				return
			}
		}
	})
	return nil
}

// readAll performs the final reads. The producers must have stopped.
func (w *Workload) readAll(ctx context.Context) error {
	r, err := w.newReader(true)
	if err != nil {
		return err
	}
	defer r.kafka.Close()
	for slices.Contains(r.ended, false) {
		if err := r.poll(ctx); err != nil {
			return fmt.Errorf("final read: %w", err)
		}
	}
	return nil
}
