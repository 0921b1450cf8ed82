package gallery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Numberer writes one numbered invoice for each order, in transactions. It stores its counter nowhere else: a new
// process counts the invoices, and continues with the next order. Both topics must have one partition.
type Numberer struct {
	// RestoreFirst is the bug: the process restores its counter before it fences its predecessor, whose last
	// transaction can still commit in between.
	RestoreFirst bool
}

// Run returns when ctx ends or an error occurs.
func (n Numberer) Run(ctx context.Context, env Env) error {
	client, err := kgo.NewClient(env.options(ctx, kgo.TransactionalID("numberer"))...)
	if err != nil {
		return err
	}
	defer closeOnExit(ctx, client.Close)()
	findEnd := fence
	if n.RestoreFirst {
		findEnd = stableOffset // the first transaction then fences the predecessor
	}
	end, err := findEnd(ctx, client)
	if err != nil {
		return err
	}
	counter, err := countInvoices(ctx, env, end)
	if err != nil {
		return err
	}
	env.Logf("restores the counter %d", counter)
	return read(ctx, env, "orders", counter, func(order *kgo.Record) error {
		counter++
		invoice := &kgo.Record{Topic: "invoices", Key: fmt.Append(nil, counter), Value: order.Value}
		return transact(ctx, client, invoice, kgo.TryCommit)
	})
}

// fence ends the transactions of earlier processes, and returns the offset after their invoices. It gets that from a
// write that it aborts, because a broker that has lost the leadership may still answer a query with an old offset.
func fence(ctx context.Context, client *kgo.Client) (end int64, _ error) {
	probe := &kgo.Record{Topic: "invoices"}
	err := transact(ctx, client, probe, kgo.TryAbort)
	return probe.Offset, err
}

// stableOffset returns the offset up to which all transactions have ended.
func stableOffset(ctx context.Context, client *kgo.Client) (int64, error) {
	offsets, err := kadm.NewClient(client).ListCommittedOffsets(ctx, "invoices")
	return offsets["invoices"][0].Offset, errors.Join(err, offsets.Error())
}

func transact(ctx context.Context, client *kgo.Client, r *kgo.Record, end kgo.TransactionEndTry) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, end)
}

// countInvoices returns the number of committed invoices before an offset that follows the end of a transaction.
func countInvoices(ctx context.Context, env Env, end int64) (count int64, _ error) {
	if end == 0 {
		return 0, nil
	}
	done := errors.New("done")
	err := read(ctx, env, "invoices", 0, func(r *kgo.Record) error {
		if !r.Attrs.IsControl() {
			count++
		}
		if r.Offset >= end-1 {
			return done
		}
		return nil
	})
	if !errors.Is(err, done) {
		return 0, err
	}
	return count, nil
}

// read passes the committed records and transaction markers of a topic to process, until an error occurs.
func read(ctx context.Context, env Env, topic string, from int64, process func(*kgo.Record) error) error {
	client, err := kgo.NewClient(env.options(ctx,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(from)}}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.MetadataMaxAge(30*time.Second),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
	if err != nil {
		return err
	}
	defer closeOnExit(ctx, client.Close)()
	return poll(ctx, client, func(records []*kgo.Record) error {
		for _, r := range records {
			if err := process(r); err != nil {
				return err
			}
		}
		return nil
	})
}
