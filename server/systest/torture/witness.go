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

// Witness is clients of one topic, and what they have seen of it.
type Witness struct {
	seeds      string // addresses of brokers, with commas between them
	topic      string
	id         kadm.TopicID
	partitions int

	clients int
	kafka   []*kgo.Client // of producers that have to flush
	running sync.WaitGroup

	mu       sync.Mutex
	moment   uint64 // the last one
	ops      []*history.Op
	acked    []int       // by partition
	last     []time.Time // acknowledgement, by partition
	silences []Silence
	trouble  error // the first thing that a client must never meet
}

// Silence is a time without an acknowledgement in one partition.
type Silence struct {
	Partition int32
	From, To  time.Time
}

// shortest is the silence that is worth a note.
const shortest = 50 * time.Millisecond

// NewWitness makes a topic whose partitions have as many replicas as brokers choose. Nobody writes yet.
func NewWitness(ctx context.Context, seeds, topic string, partitions int) (*Witness, error) {
	w := &Witness{seeds: seeds, topic: topic, partitions: partitions, acked: make([]int, partitions), last: make([]time.Time, partitions)}
	cl, err := ledger.Connect(seeds)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	made, err := kadm.NewClient(cl).CreateTopic(ctx, int32(partitions), -1, nil, topic)
	if err = errors.Join(err, made.Err); err != nil {
		return nil, fmt.Errorf("create topic %s: %w", topic, err)
	}
	w.id = made.ID
	for p := range w.last {
		w.last[p] = time.Now()
	}
	return w, nil
}

// begin notes that an operation is called.
func (w *Witness) begin(op *history.Op) *history.Op {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.moment++
	op.Topic, op.TopicID, op.Invoke, op.Outcome = w.topic, hex.EncodeToString(w.id[:]), w.moment, history.Unknown
	w.ops = append(w.ops, op)
	return op
}

// end notes how an operation has returned. Where that leaves open what it did, it is not called.
func (w *Witness) end(op *history.Op, outcome history.Outcome, note func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.moment++
	op.Return, op.Outcome = w.moment, outcome
	note()
	if !op.Acked() {
		return
	}
	p, now := op.Partition, time.Now()
	if now.Sub(w.last[p]) >= shortest {
		w.silences = append(w.silences, Silence{p, w.last[p], now})
	}
	w.last[p] = now
	w.acked[p]++
}

// fail notes something that a client must never meet.
func (w *Witness) fail(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.trouble == nil {
		w.trouble = fmt.Errorf(format, args...)
	}
}

// AwaitAcks waits until n more records are acknowledged in each partition.
func (w *Witness) AwaitAcks(ctx context.Context, n int) error {
	want := w.counts()
	for p := range want {
		want[p] += n
		for w.counts()[p] < want[p] {
			w.mu.Lock()
			trouble := w.trouble
			w.mu.Unlock()
			if err := errors.Join(trouble, ctx.Err()); err != nil {
				return fmt.Errorf("partition %d acknowledges nothing: %w", p, err)
			}
			time.Sleep(time.Millisecond)
		}
	}
	return nil
}

func (w *Witness) counts() []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]int(nil), w.acked...)
}

// Silences are all that ended after a moment.
func (w *Witness) Silences(after time.Time) []Silence {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []Silence
	for _, s := range w.silences {
		if s.To.After(after) {
			out = append(out, s)
		}
	}
	return out
}

// Finish has the producers, who were told to stop, wait for what is under way, reads everything, and returns the history.
func (w *Witness) Finish(ctx context.Context) ([]*history.Op, error) {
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
	return w.ops, w.trouble
}
