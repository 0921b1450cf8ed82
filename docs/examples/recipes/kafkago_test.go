package recipes

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// kafka-go has two ways to connect: a Writer uses a Transport, and a Reader uses a Dialer.
// A Reader with a group holds a mutex during a request, which can stop virtual time, so this test uses real time.
func TestKafkaGo(t *testing.T) {
	c := ht.New(t, ht.Config{Topics: map[string]int{"orders": 1, "invoices": 1}})
	transport := &kafka.Transport{Dial: c.Dial, ClientID: "shop"}
	defer transport.CloseIdleConnections()
	writer := &kafka.Writer{
		Addr: kafka.TCP(c.Addrs()...), Transport: transport, RequiredAcks: kafka.RequireAll, BatchSize: 1,
		MaxAttempts: 100,
	}
	defer writer.Close()
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: c.Addrs(), Dialer: &kafka.Dialer{DialFunc: c.Dial, ClientID: "billing", Timeout: 10 * time.Second},
		GroupID: "billing", Topic: "orders",
	})
	defer reader.Close()

	c.Inject(
		ht.Kill(ht.Leader("orders", 0)).On(ht.Response(kmsg.Produce)).Nth(3).For(5*time.Second),
		ht.Disconnect(ht.Client("billing")).On(ht.Response(kmsg.OffsetCommit)),
	)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for i := range 10 {
		order := kafka.Message{Topic: "orders", Value: fmt.Append(nil, i)}
		if err := writer.WriteMessages(ctx, order); err != nil {
			t.Fatal(err)
		}
	}
	go func() {
		for ctx.Err() == nil {
			order, err := reader.FetchMessage(ctx)
			invoice := kafka.Message{Topic: "invoices", Value: order.Value}
			if err == nil && writer.WriteMessages(ctx, invoice) == nil {
				reader.CommitMessages(ctx, order) // After a failure, the order is read again.
			}
		}
	}()
	c.Require(t, 5*time.Minute, ht.AtLeastOnce("orders", "invoices"), ht.CaughtUp("billing", "orders"))
}

// This search changes to real time when a heartbeat first waits for a commit.
func TestSearchKafkaGo(t *testing.T) { searchRelay(t, kafkaGoPublisher, kafkaGoRelay) }

func kafkaGoWriter(addrs []string, transport *kafka.Transport, topic string) *kafka.Writer {
	return &kafka.Writer{
		Addr: kafka.TCP(addrs...), Transport: transport, Topic: topic, Balancer: &kafka.Hash{},
		RequiredAcks: kafka.RequireAll, BatchTimeout: 10 * time.Millisecond,
	}
}

func kafkaGoPublisher(t testing.TB, c *ht.Cluster) func(key, value []byte) error {
	transport := &kafka.Transport{Dial: c.Dial, ClientID: "publisher"}
	t.Cleanup(transport.CloseIdleConnections)
	writer := kafkaGoWriter(c.Addrs(), transport, "payments")
	t.Cleanup(func() { writer.Close() })
	return func(key, value []byte) error {
		return writer.WriteMessages(t.Context(), kafka.Message{Key: key, Value: value})
	}
}

func kafkaGoRelay(ctx context.Context, p *ht.Process) error {
	transport := &kafka.Transport{Dial: p.Dial}
	defer transport.CloseIdleConnections()
	writer := kafkaGoWriter(p.Addrs(), transport, "receipts")
	defer writer.Close()
	switch *bug {
	case "acks1":
		writer.RequiredAcks = kafka.RequireOne
	case "noflush":
		writer.Async = true
	}
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: p.Addrs(), Dialer: &kafka.Dialer{DialFunc: p.Dial, Timeout: 10 * time.Second},
		GroupID: "relay", Topic: "payments",
	})
	defer reader.Close()
	for {
		payment, err := reader.FetchMessage(ctx)
		if err != nil {
			return err
		}
		if err := writer.WriteMessages(ctx, kafka.Message{Key: payment.Key, Value: payment.Value}); err != nil {
			return err
		}
		if err := reader.CommitMessages(ctx, payment); err != nil {
			return err
		}
	}
}
