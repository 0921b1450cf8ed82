package gallery

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Publisher publishes each order once.
type Publisher struct {
	Orders        int
	Interval      time.Duration
	NoIdempotence bool // the bug: a retry can publish an order twice
}

// Run returns when all orders are published.
func (p Publisher) Run(ctx context.Context, env Env) error {
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.RoundRobinPartitioner())}
	if p.NoIdempotence {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	client, err := kgo.NewClient(env.options(ctx, opts...)...)
	if err != nil {
		return err
	}
	defer closeOnExit(ctx, client.Close)()
	for i := range p.Orders {
		order := &kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, "order %d", i)}
		if err := client.ProduceSync(ctx, order).FirstErr(); err != nil {
			return err
		}
		time.Sleep(p.Interval)
	}
	return nil
}
