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

// reader reads all partitions from their start on.
type reader struct {
	witness *Witness
	client  int
	kafka   *kgo.Client
	n       int
	next    []int64  // by partition: the offset that is due
	asked   []uint64 // by partition: a moment before the next answer was asked for
	ended   []bool   // by partition: it was read to the end that it told last
	final   bool
}

func (w *Witness) newReader(final bool) (*reader, error) {
	from := map[int32]kgo.Offset{}
	for p := range w.partitions {
		from[int32(p)] = kgo.NewOffset().At(0)
	}
	cl, err := ledger.Connect(w.seeds,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{w.topic: from}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // an offset that is gone is a finding, not a reason to go elsewhere
		kgo.RequestTimeoutOverhead(patience), kgo.MetadataMinAge(50*time.Millisecond),
	)
	if err != nil {
		return nil, err
	}
	r := &reader{
		witness: w, client: w.clients, kafka: cl, final: final,
		next: make([]int64, w.partitions), asked: make([]uint64, w.partitions), ended: make([]bool, w.partitions),
	}
	w.clients++
	for p := range r.asked {
		r.asked[p] = w.now()
	}
	return r, nil
}

func (w *Witness) now() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.moment++
	return w.moment
}

// poll takes what has come.
func (r *reader) poll(ctx context.Context) error {
	before := r.witness.now()
	fetches := r.kafka.PollFetches(ctx)
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, e := range fetches.Errors() {
		return fmt.Errorf("read partition %d at %d: %w", e.Partition, r.next[max(e.Partition, 0)], e.Err)
	}
	fetches.EachPartition(func(f kgo.FetchTopicPartition) { r.note(&f.FetchPartition, before) })
	return nil
}

// note writes down one answer. The client asks for the next one while it hands out this one: at some moment after before.
func (r *reader) note(f *kgo.FetchPartition, before uint64) {
	p := f.Partition
	op := r.witness.begin(&history.Op{Client: r.client, N: r.n, Kind: history.Fetch, Partition: p, Offset: r.next[p], Final: r.final, PID: -1})
	r.n++
	r.witness.end(op, history.OK, func() {
		op.Invoke, op.HighWatermark, op.LogStart = r.asked[p], f.HighWatermark, f.LogStartOffset
		for _, record := range f.Records {
			op.Records = append(op.Records, history.Record{Offset: record.Offset, Value: history.ParseValue(record.Value)})
			r.next[p] = record.Offset + 1
		}
	})
	r.asked[p] = before
	r.ended[p] = r.next[p] >= f.HighWatermark
}

// Consume has a new client read what comes until ctx ends.
func (w *Witness) Consume(ctx context.Context) error {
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

// readAll reads every partition to its end. Nobody writes any more.
func (w *Witness) readAll(ctx context.Context) error {
	r, err := w.newReader(true)
	if err != nil {
		return err
	}
	defer r.kafka.Close()
	for slices.Contains(r.ended, false) {
		if err := r.poll(ctx); err != nil {
			return fmt.Errorf("not everything can be read at the end: %w", err)
		}
	}
	return nil
}
