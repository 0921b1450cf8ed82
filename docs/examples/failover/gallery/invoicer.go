package gallery

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Invoicer writes at least one invoice for each order.
type Invoicer struct {
	CommitFirst bool // the bug: an order is skipped if the process fails after the commit
}

// Run returns when ctx ends or an error occurs.
func (v Invoicer) Run(ctx context.Context, env Env) error {
	client, err := kgo.NewClient(env.consumerOptions(ctx)...)
	if err != nil {
		return err
	}
	defer closeOnExit(ctx, client.Close)()
	return poll(ctx, client, func(orders []*kgo.Record) error {
		first := func() error { return invoice(ctx, client, orders) }
		second := func() error { return client.CommitRecords(ctx, orders...) }
		if v.CommitFirst {
			first, second = second, first
		}
		if err := first(); err != nil {
			return err
		}
		return second()
	})
}
