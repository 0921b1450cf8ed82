package server_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server"
)

// This example starts a broker on a free port, and writes and reads a record with an ordinary Kafka client.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "highwater-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	properties := server.TestProperties(dir)
	properties["logging.level"] = "error"
	broker, err := server.Start(ctx, server.Config{Properties: properties, LogOutput: os.Stderr})
	if err != nil {
		log.Fatal(err)
	}
	if err := broker.WaitReady(ctx); err != nil {
		log.Fatal(err)
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addresses()...), kgo.ConsumerGroup("readers"),
		kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("greetings"), kgo.ConsumeTopics("greetings"))
	if err != nil {
		log.Fatal(err)
	}
	if err := client.ProduceSync(ctx, kgo.StringRecord("hello")).FirstErr(); err != nil {
		log.Fatal(err)
	}
	for _, r := range client.PollFetches(ctx).Records() {
		fmt.Println(r.Offset, string(r.Value))
	}
	client.Close()

	if err := broker.Stop(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: 0 hello
}
