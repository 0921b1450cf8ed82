package gallery

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Env is what a process gets from its surroundings.
type Env struct {
	Name    string    // of the instance
	Connect []kgo.Opt // how to reach the cluster
	Logf    func(format string, args ...any)
}

// options returns the options of a client that gives up when ctx ends.
func (e Env) options(ctx context.Context, opts ...kgo.Opt) []kgo.Opt {
	// By default franz-go gives up if a broker disconnects during the first request of a connection.
	return slices.Concat(e.Connect, []kgo.Opt{kgo.WithContext(ctx), kgo.ClientID(e.Name), kgo.AlwaysRetryEOF()}, opts)
}

// consumerOptions is options for a member of the group "shop" that reads orders and commits by itself.
func (e Env) consumerOptions(ctx context.Context, opts ...kgo.Opt) []kgo.Opt {
	return e.options(ctx, append(opts,
		kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second), kgo.RebalanceTimeout(10*time.Second),
	)...)
}

// closeOnExit closes a client when ctx ends or the result is called. Only Close makes franz-go give up an idempotent
// batch that it has sent, so a canceled context alone may leave ProduceSync waiting.
func closeOnExit(ctx context.Context, closeClient func()) func() {
	ctx, cancel := context.WithCancel(ctx)
	closed := make(chan struct{})
	context.AfterFunc(ctx, func() {
		closeClient()
		close(closed)
	})
	return func() {
		cancel()
		<-closed
	}
}

// poll passes records to process, until ctx ends or an error occurs. The application then exits, and its supervisor
// restarts it.
func poll(ctx context.Context, client *kgo.Client, process func([]*kgo.Record) error) error {
	defer client.AllowRebalance()
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		if orders := fetches.Records(); len(orders) > 0 {
			if err := process(orders); err != nil {
				return err
			}
		}
		client.AllowRebalance()
	}
}

// invoice writes an invoice for each order.
func invoice(ctx context.Context, client *kgo.Client, orders []*kgo.Record) error {
	var invoices []*kgo.Record
	for _, order := range orders {
		invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value})
	}
	return client.ProduceSync(ctx, invoices...).FirstErr()
}
