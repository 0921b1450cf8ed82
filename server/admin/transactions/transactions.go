// Package transactions inspects and aborts transactions through the Kafka protocol (KIP-664).
package transactions

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/retry"
)

// Transaction is a transactional ID as its coordinator sees it.
type Transaction struct {
	ID          string `json:"transactional_id"`
	State       string `json:"state"`
	Coordinator int32  `json:"coordinator"`
	ProducerID  int64  `json:"producer_id"`
	Epoch       int16  `json:"producer_epoch"`
	TimeoutMs   int32  `json:"timeout_ms"`
	// Started is the start of the current or last transaction, or zero if there was none.
	Started time.Time `json:"started,omitzero"`
	// Partitions are those that have no marker yet, by topic.
	Partitions map[string][]int32 `json:"partitions"`
}

// Filter selects transactional IDs. An empty field matches all.
type Filter struct {
	States      []string
	ProducerIDs []int64
	Pattern     string // RE2, matching the whole ID
}

// List describes the matching IDs, in order. It fails if any coordinator is unavailable.
func List(ctx context.Context, cl *kgo.Client, f Filter) ([]Transaction, error) {
	list, _, err := ListFirst(ctx, cl, f, math.MaxInt)
	return list, err
}

// ListFirst is List for at most n IDs. It also returns how many match.
func ListFirst(ctx context.Context, cl *kgo.Client, f Filter, n int) (list []Transaction, total int, err error) {
	adm := kadm.NewClient(cl)
	listed, err := adm.ListTransactionsByTxPattern(ctx, f.ProducerIDs, f.States, f.Pattern)
	if failed, ok := errors.AsType[*kadm.ShardErrors](err); ok &&
		slices.ContainsFunc(failed.Errs, func(e kadm.ShardError) bool { return admin.HasLeft(e.Broker) }) {
		listed, err = adm.ListTransactionsByTxPattern(ctx, f.ProducerIDs, f.States, f.Pattern)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("list transactions: %w", err)
	}
	ids := listed.TransactionalIDs()
	list, err = describe(ctx, cl, ids[:min(n, len(ids))])
	return list, len(ids), err
}

// Describe describes one ID.
func Describe(ctx context.Context, cl *kgo.Client, id string) (Transaction, error) {
	found, err := describe(ctx, cl, []string{id})
	if err != nil {
		return Transaction{}, err
	}
	if len(found) == 0 {
		return Transaction{}, fmt.Errorf("transactional ID %q does not exist\nList them with: highwater txn list", id)
	}
	return found[0], nil
}

// describe omits the IDs that do not exist.
func describe(ctx context.Context, cl *kgo.Client, ids []string) ([]Transaction, error) {
	all := []Transaction{}
	for chunk := range slices.Chunk(ids, 1000) {
		described, err := kadm.NewClient(cl).DescribeTransactions(ctx, chunk...)
		if err != nil {
			return nil, fmt.Errorf("describe transactions: %w", err)
		}
		for _, d := range described.Sorted() {
			if errors.Is(d.Err, kerr.TransactionalIDNotFound) {
				continue
			}
			if d.Err != nil {
				return nil, fmt.Errorf("transactional ID %q: %w", d.TxnID, d.Err)
			}
			t := Transaction{
				ID: d.TxnID, State: d.State, Coordinator: d.Coordinator, ProducerID: d.ProducerID,
				Epoch: d.ProducerEpoch, TimeoutMs: d.TimeoutMillis, Partitions: map[string][]int32{},
			}
			if d.StartTimestamp >= 0 {
				t.Started = time.UnixMilli(d.StartTimestamp).UTC()
			}
			for _, topic := range d.Topics.Sorted() {
				t.Partitions[topic.Topic] = topic.Partitions
			}
			all = append(all, t)
		}
	}
	return all, nil
}

// Abort fences the producer of an ongoing transaction, and waits until that has ended in all its partitions. It is
// aborted unless the producer commits first. Abort returns the state that it found.
func Abort(ctx context.Context, cl *kgo.Client, id string, dryRun bool) (Transaction, error) {
	t, err := Describe(ctx, cl, id)
	if err != nil {
		return t, err
	}
	if t.State != "Ongoing" {
		return t, fmt.Errorf("transactional ID %q has no transaction to abort: its state is %s", id, t.State)
	}
	if dryRun {
		return t, nil
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, t.TimeoutMs
	err = retry.Do(ctx, retry.Every(50*time.Millisecond), func() (bool, error) {
		resp, err := req.RequestWith(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		return errors.Is(err, kerr.ConcurrentTransactions), err
	})
	if err != nil && ctx.Err() != nil {
		return t, ctx.Err() // the transaction may still end, so this is a timeout rather than a refusal
	}
	return t, err
}

// Open is a transaction that holds back the last stable offset of a partition.
type Open struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	StartOffset int64  `json:"start_offset"`
	ProducerID  int64  `json:"producer_id"`
	Epoch       int16  `json:"producer_epoch"`
	// ID is the transactional ID whose coordinator will end the transaction. It is empty if the caller sees none.
	ID string `json:"transactional_id"`
	// Hidden is set if ID is empty, but the transaction may have one that the caller may not describe.
	Hidden bool `json:"id_hidden,omitempty"`

	coordinatorEpoch int32
}

// OpenIn returns the open transactions in some partitions of a topic, or in all if none is given.
func OpenIn(ctx context.Context, cl *kgo.Client, topic string, partitions ...int32) ([]Open, error) {
	before, err := openProducers(ctx, cl, topic, partitions)
	if err != nil || len(before) == 0 {
		return before, err
	}
	var filter Filter
	for _, o := range before {
		filter.ProducerIDs = append(filter.ProducerIDs, o.ProducerID)
	}
	owners, err := List(ctx, cl, filter)
	if err != nil {
		return nil, err
	}
	// Only a transaction that was open both before and after the listing can be judged by it.
	open, err := openProducers(ctx, cl, topic, partitions)
	if err != nil {
		return nil, err
	}
	open = slices.DeleteFunc(open, func(o Open) bool { return !slices.Contains(before, o) })
	for i, o := range open {
		for _, t := range owners {
			if t.ProducerID == o.ProducerID && slices.Contains(t.Partitions[topic], o.Partition) {
				open[i].ID = t.ID
			}
		}
	}
	if !slices.ContainsFunc(open, func(o Open) bool { return o.ID == "" }) {
		return open, nil
	}
	hidden, err := hidesIDs(ctx, cl)
	if err == nil && !hidden {
		err = checkCoordinators(ctx, cl)
	}
	for i := range open {
		open[i].Hidden = hidden && open[i].ID == ""
	}
	return open, err
}

// hidesIDs reports whether the caller lacks an ACL for all transactional IDs. Listings omit the others without an
// error. Any broker checks the permission before it looks for the coordinator.
func hidesIDs(ctx context.Context, cl *kgo.Client) (bool, error) {
	m, err := kadm.NewClient(cl).BrokerMetadata(ctx)
	if err != nil || len(m.Brokers) == 0 {
		return true, err
	}
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"*"}}
	resp, err := req.RequestWith(ctx, cl.Broker(int(m.Brokers[0].NodeID)))
	if err != nil || len(resp.TransactionStates) == 0 {
		return true, err
	}
	return resp.TransactionStates[0].ErrorCode == kerr.TransactionalIDAuthorizationFailed.Code, nil
}

// checkCoordinators fails if a coordinator has no leader, because listings then omit its IDs without an error.
func checkCoordinators(ctx context.Context, cl *kgo.Client) error {
	const topic = "__transaction_state"
	m, err := kadm.NewClient(cl).Metadata(ctx, topic)
	for _, p := range m.Topics[topic].Partitions.Sorted() {
		if p.Leader < 0 {
			return fmt.Errorf("cannot tell which transactions hang: %s-%d has no leader", topic, p.Partition)
		}
	}
	return err
}

func openProducers(ctx context.Context, cl *kgo.Client, topic string, partitions []int32) ([]Open, error) {
	adm := kadm.NewClient(cl)
	m, err := adm.Metadata(ctx, topic)
	if err = errors.Join(err, m.Topics.Error()); err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if _, exists := m.Topics[topic].Partitions[p]; !exists {
			return nil, fmt.Errorf("topic %q has no partition %d", topic, p)
		}
	}
	if len(partitions) == 0 {
		partitions = m.Topics[topic].Partitions.Numbers()
	}
	var set kadm.TopicsSet
	set.Add(topic, partitions...)
	described, err := adm.DescribeProducers(ctx, set)
	if err != nil {
		return nil, fmt.Errorf("describe the producers of %q: %w", topic, err)
	}
	open := []Open{}
	for _, p := range described.SortedPartitions() {
		if p.Err != nil {
			return nil, fmt.Errorf("partition %s-%d: %w", topic, p.Partition, p.Err)
		}
		for _, d := range p.ActiveProducers.Sorted() {
			if d.CurrentTxnStartOffset >= 0 {
				open = append(open, Open{
					Topic: topic, Partition: p.Partition, StartOffset: d.CurrentTxnStartOffset,
					ProducerID: d.ProducerID, Epoch: d.ProducerEpoch, coordinatorEpoch: d.CoordinatorEpoch,
				})
			}
		}
	}
	return open, nil
}

// AbortHanging writes an abort marker for the transaction that starts at offset. It refuses if a coordinator knows the
// transaction, which could then commit in its other partitions.
func AbortHanging(
	ctx context.Context, cl *kgo.Client, topic string, partition int32, offset int64, dryRun bool,
) (Open, error) {
	open, err := OpenIn(ctx, cl, topic, partition)
	if err != nil {
		return Open{}, err
	}
	i := slices.IndexFunc(open, func(o Open) bool { return o.StartOffset == offset })
	if i < 0 {
		return Open{}, fmt.Errorf("no open transaction starts at offset %d of %s-%d\n"+
			"List them with: highwater txn describe --topic %[2]s", offset, topic, partition)
	}
	o := open[i]
	if o.ID != "" {
		return o, fmt.Errorf("the transaction at offset %d of %s-%d is not hanging\n"+
			"Abort it in all its partitions with: highwater txn abort %s", offset, topic, partition, quote.Shell(o.ID))
	}
	if o.Hidden {
		return o, fmt.Errorf("cannot tell whether the transaction at offset %d of %s-%d hangs: that needs DESCRIBE on "+
			"all transactional IDs (*)", offset, topic, partition)
	}
	if dryRun {
		return o, nil
	}
	results, err := kadm.NewClient(cl).WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: o.ProducerID, ProducerEpoch: o.Epoch, CoordinatorEpoch: max(o.coordinatorEpoch, 0),
		Topics: kadm.TopicsSet{topic: {partition: {}}},
	})
	results.EachPartition(func(r kadm.TxnMarkersPartitionResponse) { err = errors.Join(err, r.Err) })
	return o, err
}
