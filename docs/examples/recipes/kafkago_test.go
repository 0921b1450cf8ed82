package recipes

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// kafka-go has two ways to connect: a Writer uses a Transport, and a Reader uses a Dialer. Both work in virtual time.
func TestKafkaGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
	})
}
