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
type dialer struct{ cluster *ht.Cluster }

func (d dialer) Dial(network, addr string) (net.Conn, error) {
	return d.cluster.Dial(context.Background(), network, addr)
}

// sarama holds a mutex during a request, which stops virtual time. The test therefore runs without synctest.
func TestSarama(t *testing.T) {
	c := ht.New(t, ht.Config{Topics: map[string]int{"orders": 1}})
	config := sarama.NewConfig()
	config.Net.Proxy.Enable, config.Net.Proxy.Dialer = true, dialer{c}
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
