package failover

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
	"github.com/highwater-log/highwater/sim/highwatertest/faultgen"
)

var (
	noIdempotence = flag.Bool("no-idempotence", false, "enable the bug Shop.NoIdempotence")
	commitFirst   = flag.Bool("commit-first", false, "enable the bug Shop.CommitFirst")

	topics = map[string]int{"orders": 1, "invoices": 1}
)

func TestShop(t *testing.T) {
	schedule := faultgen.Schedule(10*time.Second,
		faultgen.DropResponse(kmsg.Produce, kmsg.OffsetCommit),
		faultgen.Outage(ht.Leader("invoices", 0), ht.Leader("orders", 0), ht.GroupCoordinator("billing")),
	)
	rapid.Check(t, func(t *rapid.T) {
		faults := schedule.Draw(t, "faults")
		rapid.SyncTest(t, func(t *rapid.T) {
			cluster := ht.New(t, ht.Config{Topics: topics})
			cluster.Inject(faults...)
			checkShop(t, Shop{
				Connect:       []kgo.Opt{kgo.SeedBrokers(cluster.Addrs()...), kgo.Dialer(cluster.Dial)},
				NoIdempotence: *noIdempotence, CommitFirst: *commitFirst,
			})
		})
	})
}

// checkShop runs the application and checks its promises. The failure messages are constant, so that rapid recognizes
// a failure when it repeats.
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
