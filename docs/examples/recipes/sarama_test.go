package recipes

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// dialer makes a cluster look like a proxy, which is how sarama accepts a dial function.
type dialer func(ctx context.Context, network, addr string) (net.Conn, error)

func (d dialer) Dial(network, addr string) (net.Conn, error) {
	return d(context.Background(), network, addr)
}

// sarama holds a mutex during a request, which stops virtual time. The test therefore runs without synctest.
func TestSarama(t *testing.T) {
	c := ht.New(t, ht.Config{Topics: map[string]int{"orders": 1}})
	config := sarama.NewConfig()
	config.Net.Proxy.Enable, config.Net.Proxy.Dialer = true, dialer(c.Dial)
	config.ClientID = "shop"
	config.Producer.Idempotent, config.Producer.RequiredAcks, config.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
	config.Producer.Retry.Max, config.Producer.Return.Successes = 100, true
	producer, err := sarama.NewSyncProducer(c.Addrs(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()

	c.Inject(
		ht.DropResponse(kmsg.Produce).From("shop").Nth(2),
		ht.Kill(ht.Leader("orders", 0)).On(ht.Request(kmsg.Produce)).Nth(6).For(time.Second),
	)
	for i := range 10 {
		order := &sarama.ProducerMessage{Topic: "orders", Value: sarama.StringEncoder(fmt.Sprint(i))}
		if _, _, err := producer.SendMessage(order); err != nil {
			t.Fatal(err)
		}
	}
	c.Require(t, time.Minute, ht.NoDuplicates("orders"))
}

// This search runs in real time.
func TestSearchSarama(t *testing.T) { searchRelay(t, saramaPublisher, saramaRelay) }

func saramaConfig(dial dialer) *sarama.Config {
	config := sarama.NewConfig()
	config.Net.Proxy.Enable, config.Net.Proxy.Dialer = true, dial
	config.Producer.RequiredAcks, config.Producer.Return.Successes = sarama.WaitForAll, true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	return config
}

func saramaMessage(topic string, key, value []byte) *sarama.ProducerMessage {
	return &sarama.ProducerMessage{Topic: topic, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
}

func saramaPublisher(t testing.TB, c *ht.Cluster) func(key, value []byte) error {
	var producer sarama.SyncProducer
	retry(t, func() (err error) {
		producer, err = sarama.NewSyncProducer(c.Addrs(), saramaConfig(c.Dial))
		return err
	})
	t.Cleanup(func() { producer.Close() })
	return func(key, value []byte) error {
		_, _, err := producer.SendMessage(saramaMessage("payments", key, value))
		return err
	}
}

func saramaRelay(ctx context.Context, p *ht.Process) error {
	config := saramaConfig(p.Dial)
	if *bug == "acks1" {
		config.Producer.RequiredAcks = sarama.WaitForLocal // This is sarama's default.
	}
	var send saramaHandler
	if *bug == "noflush" {
		config.Producer.Return.Successes, config.Producer.Return.Errors = false, false
		config.Producer.Flush.Frequency = 500 * time.Millisecond
		producer, err := sarama.NewAsyncProducer(p.Addrs(), config)
		if err != nil {
			return err
		}
		defer producer.Close()
		send = func(receipt *sarama.ProducerMessage) error {
			producer.Input() <- receipt
			return nil
		}
	} else {
		producer, err := sarama.NewSyncProducer(p.Addrs(), config)
		if err != nil {
			return err
		}
		defer producer.Close()
		send = func(receipt *sarama.ProducerMessage) error {
			_, _, err := producer.SendMessage(receipt)
			return err
		}
	}
	group, err := sarama.NewConsumerGroup(p.Addrs(), "relay", config)
	if err != nil {
		return err
	}
	defer group.Close()
	for ctx.Err() == nil && err == nil {
		err = group.Consume(ctx, []string{"payments"}, send)
	}
	return err
}

// saramaHandler writes a receipt.
type saramaHandler func(*sarama.ProducerMessage) error

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (send saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for payment := range claim.Messages() {
		if err := send(saramaMessage("receipts", payment.Key, payment.Value)); err != nil {
			return err
		}
		session.MarkMessage(payment, "")
	}
	return nil
}
