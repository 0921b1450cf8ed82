package gallery

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Price is the price of every order.
const Price = 10

// Bookkeeper writes the running balance after each order, in transactions. It saves the balance as the metadata of its
// committed offset. It needs a topic of orders with one partition.
type Bookkeeper struct {
	KeepAborted bool // the bug: the balance still includes the orders of an aborted transaction, which are read again
}

// Run returns when ctx ends or an error occurs.
func (b Bookkeeper) Run(ctx context.Context, env Env) error {
	var saved atomic.Int64 // the balance when the partition was last assigned
	session, err := kgo.NewGroupTransactSession(env.consumerOptions(ctx, kgo.TransactionalID("bookkeeper"),
		kgo.OnOffsetsFetched(func(_ context.Context, _ *kgo.Client, resp *kmsg.OffsetFetchResponse) error {
			saved.Store(savedBalance(resp))
			return nil
		}))...)
	if err != nil {
		return err
	}
	defer closeOnExit(ctx, session.Close)()
	if _, _, err := session.Client().ProducerID(ctx); err != nil { // ends the transaction of the previous process
		return err
	}
	balance := int64(-1)
	return poll(ctx, session.Client(), func(orders []*kgo.Record) error {
		if balance < 0 {
			balance = saved.Load()
		}
		committed, err := book(ctx, session, balance, len(orders))
		if committed || b.KeepAborted {
			balance += Price * int64(len(orders))
		}
		return err
	})
}

// book writes the balances after some more orders, and commits them unless an error or a rebalance prevents it.
func book(ctx context.Context, session *kgo.GroupTransactSession, balance int64, orders int) (bool, error) {
	if err := session.Begin(); err != nil {
		return false, err
	}
	var balances []*kgo.Record
	for range orders {
		balance += Price
		balances = append(balances, &kgo.Record{Topic: "balances", Value: fmt.Appendf(nil, "balance %d", balance)})
	}
	written := session.ProduceSync(ctx, balances...).FirstErr() == nil
	return session.End(kgo.PreTxnCommitFnContext(ctx, func(req *kmsg.TxnOffsetCommitRequest) error {
		req.Topics[0].Partitions[0].Metadata = new(strconv.FormatInt(balance, 10))
		return nil
	}), kgo.TransactionEndTry(written))
}

func savedBalance(resp *kmsg.OffsetFetchResponse) (balance int64) {
	for _, t := range resp.Topics {
		if metadata := t.Partitions[0].Metadata; metadata != nil {
			balance, _ = strconv.ParseInt(*metadata, 10, 64) // 0 before the first commit
		}
	}
	return balance
}
