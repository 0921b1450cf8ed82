package gallery

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Cashier charges for each order once, at a payment service outside Kafka.
type Cashier struct {
	// Charge calls the service, which ignores a request whose idempotency key it has seen, unless that is empty.
	Charge func(ctx context.Context, order, idempotencyKey string) error
	NoKey  bool // the bug: an order is charged again if the process fails before the commit
}

// Run returns when ctx ends or an error occurs.
func (c Cashier) Run(ctx context.Context, env Env) error {
	client, err := kgo.NewClient(env.consumerOptions(ctx)...)
	if err != nil {
		return err
	}
	defer closeOnExit(ctx, client.Close)()
	return poll(ctx, client, func(orders []*kgo.Record) error {
		for _, order := range orders {
			key := fmt.Sprintf("%s-%d-%d", order.Topic, order.Partition, order.Offset)
			if c.NoKey {
				key = ""
			}
			if err := c.Charge(ctx, string(order.Value), key); err != nil {
				return err
			}
			env.Logf("charges for %q with the idempotency key %q", order.Value, key)
		}
		return client.CommitRecords(ctx, orders...)
	})
}
