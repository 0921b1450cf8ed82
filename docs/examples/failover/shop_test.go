package failover

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
	"github.com/highwater-log/highwater/sim/highwatertest/faultgen"
)

var topics = map[string]int{"orders": 1, "invoices": 1}

func TestShop(t *testing.T) {
	schedule := faultgen.Schedule(10*time.Second,
		faultgen.DropResponse(kmsg.Produce, kmsg.OffsetCommit),
		faultgen.Outage(ht.Leader("invoices", 0), ht.Leader("orders", 0), ht.GroupCoordinator("billing")),
	)
	faultgen.Check(t, ht.Config{Topics: topics}, schedule, func(t testing.TB, c *ht.Cluster) {
		checkShop(t, Shop{Connect: []kgo.Opt{kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial)}})
	})
}

// checkShop runs the application and checks its promises.
func checkShop(t ht.TB, shop Shop) {
	var billing sync.WaitGroup
	defer billing.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	billing.Go(func() { shop.Bill(ctx, t.Logf) })

	var orders []string
	for i := range 20 {
		orders = append(orders, fmt.Sprintf("%02d", i))
	}
	if err := shop.Publish(ctx, orders, 500*time.Millisecond); err != nil {
		t.Fatalf("publish: %v", err)
	}
	if got := readUntil(ctx, t, shop, "orders", orders[len(orders)-1]); !slices.Equal(got, orders) {
		t.Fatalf("an order was not published exactly once")
	}
	got := readUntil(ctx, t, shop, "invoices", orders[len(orders)-1])
	slices.Sort(got)
	if !slices.Equal(slices.Compact(got), orders) {
		t.Fatalf("an order has no invoice")
	}
}

// readUntil reads a topic until it has seen the value last or ctx ends.
func readUntil(ctx context.Context, t ht.TB, shop Shop, topic, last string) (values []string) {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.ConsumeTopics(topic)}, shop.Connect...)...)
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer client.Close()
	for ctx.Err() == nil && !slices.Contains(values, last) {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	t.Logf("%s: %v", topic, values)
	return values
}
