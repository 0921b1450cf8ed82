// Package failover is a small franz-go application that publishes orders and writes an invoice for each. It knows
// nothing about the simulator, and its checks also run on real brokers. Package gallery has applications with bugs.
package failover

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Shop is the application. It promises that each order is published once and invoiced at least once.
type Shop struct {
	Connect []kgo.Opt // how to reach the cluster
}

// Publish publishes the orders, one per interval.
func (s Shop) Publish(ctx context.Context, orders []string, interval time.Duration) error {
	// By default franz-go gives up if a broker disconnects during the first request of a connection.
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.AlwaysRetryEOF()}, s.Connect...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, order := range orders {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(order)}).FirstErr(); err != nil {
			return err
		}
		time.Sleep(interval)
	}
	return nil
}

// Bill invoices orders until ctx ends. After an error it logs it and starts again from the committed offsets.
func (s Shop) Bill(ctx context.Context, logf func(string, ...any)) {
	for err := s.bill(ctx); ctx.Err() == nil; err = s.bill(ctx) {
		logf("billing restarts: %v", err)
		time.Sleep(time.Second)
	}
}

func (s Shop) bill(ctx context.Context) error {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
	}, s.Connect...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		if err := invoice(ctx, client, fetches.Records()); err != nil {
			return err
		}
		if err := client.CommitUncommittedOffsets(ctx); err != nil {
			return err
		}
	}
}

func invoice(ctx context.Context, client *kgo.Client, orders []*kgo.Record) error {
	var invoices []*kgo.Record
	for _, order := range orders {
		invoices = append(invoices, &kgo.Record{Topic: "invoices", Value: order.Value})
	}
	done := make(chan error, 1)
	go func() { done <- client.ProduceSync(ctx, invoices...).FirstErr() }()
	select {
	case err := <-done:
		return err
	case <-time.After(time.Second):
		return errors.New("writing invoices timed out")
	}
}
