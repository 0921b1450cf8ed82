// Shop writes an order, and then reads orders in a group until it has seen that one.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	opts, err := clientOptions() // `highwater profile print franz-go` writes this function.
	if err != nil {
		return err
	}
	// The client is idempotent and uses acks=all by default.
	client, err := kgo.NewClient(append(opts,
		kgo.ConsumerGroup("shop.billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())...)
	if err != nil {
		return err
	}
	defer client.Close()

	order := fmt.Sprint("tea from Go at ", time.Now().UnixNano())
	written, err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Key: []byte("anna"), Value: []byte(order)}).
		First()
	if err != nil {
		return err
	}
	fmt.Printf("wrote partition %d, offset %d\n", written.Partition, written.Offset)

	for seen := false; !seen; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			fmt.Printf("read %s: %s\n", record.Key, record.Value)
			seen = seen || string(record.Value) == order
		}
		// Commit after processing, so that a crash cannot skip an order.
		if err := client.CommitUncommittedOffsets(ctx); err != nil {
			return err
		}
	}
	return nil
}
