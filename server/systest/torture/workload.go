package torture

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
)

// Workload runs clients against one topic and records their history.
type Workload struct {
	// Pause is the time between two records of a producer. It may be changed until the first one starts.
	Pause time.Duration

	seeds      string // comma-separated bootstrap addresses
	topic      string
	id         kadm.TopicID
	partitions int

	clients int
	kafka   []*kgo.Client // producers that Finish must flush
	running sync.WaitGroup

	mu       sync.Mutex
	clock    uint64 // logical time
	ops      []*history.Op
	acked    []int       // by partition
	last     []time.Time // last acknowledgement, by partition
	gaps     []AckGap
	firstErr error // first unexpected client error
}

// AckGap is an interval without an acknowledgement in one partition.
type AckGap struct {
	Partition int32
	From, To  time.Time
}

// minGap is the shortest gap that is recorded.
const minGap = 50 * time.Millisecond

// NewWorkload creates a topic with the default replication factor. It starts no clients.
func NewWorkload(ctx context.Context, seeds, topic string, partitions int) (*Workload, error) {
	w := &Workload{
		seeds: seeds, topic: topic, partitions: partitions, acked: make([]int, partitions),
		last: make([]time.Time, partitions), Pause: 4 * time.Millisecond,
	}
	cl, err := ledger.Connect(seeds)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	created, err := kadm.NewClient(cl).CreateTopic(ctx, int32(partitions), -1, nil, topic)
	if err = errors.Join(err, created.Err); err != nil {
		return nil, fmt.Errorf("create topic %s: %w", topic, err)
	}
	w.id = created.ID
	for p := range w.last {
		w.last[p] = time.Now()
	}
	return w, nil
}

// begin records the invocation of op.
func (w *Workload) begin(op *history.Op) *history.Op {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clock++
	op.Topic, op.TopicID, op.Invoke, op.Outcome = w.topic, hex.EncodeToString(w.id[:]), w.clock, history.Unknown
	w.ops = append(w.ops, op)
	return op
}

// end records the return of op. It is not called if the outcome is unknown.
func (w *Workload) end(op *history.Op, outcome history.Outcome, note func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clock++
	op.Return, op.Outcome = w.clock, outcome
	note()
	if !op.Acked() {
		return
	}
	p, now := op.Partition, time.Now()
	if now.Sub(w.last[p]) >= minGap {
		w.gaps = append(w.gaps, AckGap{p, w.last[p], now})
	}
	w.last[p] = now
	w.acked[p]++
}

// fail records an unexpected client error.
func (w *Workload) fail(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.firstErr == nil {
		w.firstErr = fmt.Errorf(format, args...)
	}
}

// AwaitAcks waits until n more records are acknowledged in each partition.
func (w *Workload) AwaitAcks(ctx context.Context, n int) error {
	want := w.counts()
	for p := range want {
		want[p] += n
		for w.counts()[p] < want[p] {
			w.mu.Lock()
			firstErr := w.firstErr
			w.mu.Unlock()
			if err := errors.Join(firstErr, ctx.Err()); err != nil {
				return fmt.Errorf("waiting for acknowledgements on partition %d: %w", p, err)
			}
			time.Sleep(time.Millisecond)
		}
	}
	return nil
}

func (w *Workload) counts() []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]int(nil), w.acked...)
}

// Gaps returns the gaps that ended after the given time.
func (w *Workload) Gaps(after time.Time) []AckGap {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []AckGap
	for _, s := range w.gaps {
		if s.To.After(after) {
			out = append(out, s)
		}
	}
	return out
}

// Finish flushes the producers, performs the final reads and returns the history. The caller must first cancel the
// clients' context.
func (w *Workload) Finish(ctx context.Context) ([]*history.Op, error) {
	w.running.Wait()
	for _, cl := range w.kafka {
		if err := cl.Flush(ctx); err != nil {
			return nil, fmt.Errorf("flush: %w", err)
		}
		cl.Close()
	}
	if err := w.readAll(ctx); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	slices.SortStableFunc(w.ops, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	return w.ops, w.firstErr
}
