package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

func runFranzGo(ctx context.Context) {
	opts := []kgo.Opt{kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic(topic)}
	if action == "consume" {
		opts = append(opts, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic))
	}
	client, err := kgo.NewClient(opts...)
	check(err)
	defer client.Close()
	if action == "produce" {
		var records []*kgo.Record
		for _, line := range lines() {
			records = append(records, kgo.KeyStringRecord(line[0], line[1]))
		}
		check(client.ProduceSync(ctx, records...).FirstErr())
		return
	}
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { show(r.Key, r.Value) })
	}
}
