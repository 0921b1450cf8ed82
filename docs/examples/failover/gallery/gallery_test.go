//go:build synctests

package gallery

import (
	"context"
	"flag"
	"fmt"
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
	bug     = flag.Bool("bug", false, "turn on the bug of each application")
	derived = flag.Bool("derived", false, "use the default schedule in place of each test's own")
)

const (
	orders   = 17
	interval = 500 * time.Millisecond
	window   = 8 * time.Second // in which faults are due
	timeout  = 5 * time.Minute // of virtual time
)

// config returns a cluster whose topic of orders has the given number of partitions.
func config(partitions int, output string) ht.Config {
	return ht.Config{
		Topics:        map[string]int{"orders": partitions, output: 1},
		BrokerConfigs: map[string]string{"group.initial.rebalance.delay.ms": "200"},
	}
}

// run starts an instance of an application.
func run(c *ht.Cluster, name string, main func(context.Context, Env) error) *ht.Instance {
	return c.Run(name, func(ctx context.Context, p *ht.Process) error {
		return main(ctx, Env{name, []kgo.Opt{kgo.SeedBrokers(p.Addrs()...), kgo.Dialer(p.Dial)}, p.Logf})
	})
}

// publish returns when all orders are published. The publisher is no instance, because it would start over if the
// default schedule killed it.
func publish(t testing.TB, c *ht.Cluster, noIdempotence bool) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*timeout)
	defer cancel()
	env := Env{"publisher", []kgo.Opt{kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial)}, c.Logf}
	if err := (Publisher{orders, interval, noIdempotence}).Run(ctx, env); err != nil {
		t.Fatalf("the orders were not published: %v", err)
	}
}

// check is faultgen.Check, which ignores the schedule if -derived is set.
func check(t *testing.T, cfg ht.Config, faults *rapid.Generator[[]ht.Fault], test func(testing.TB, *ht.Cluster)) {
	t.Helper()
	if *derived {
		faults = nil
	}
	faultgen.Check(t, cfg, faults, test)
}

func TestRestoreBeforeFencing(t *testing.T) {
	faultgen.Check(t, config(1, "invoices"), nil, func(t testing.TB, c *ht.Cluster) {
		run(c, "numberer", Numberer{RestoreFirst: *bug}.Run)
		publish(t, c, false)
		// The numberer has no group, so ExactlyOnce holds only two minutes after the last fault.
		c.Require(t, timeout+2*time.Minute, ht.FaultsEnded(), ht.ExactlyOnce("orders", "invoices"),
			ht.NoOpenTransactions())
	})
}

// anyFault returns faults of every kind for consumers. commit is the API with which they commit offsets.
func anyFault(commit kmsg.Key, output string, instances ...string) *rapid.Generator[ht.Fault] {
	var clients []ht.Target
	for _, name := range instances {
		clients = append(clients, ht.Client(name))
	}
	leaders := []ht.Target{ht.Leader("orders", 0), ht.Leader(output, 0), ht.GroupCoordinator("shop")}
	return faultgen.OneOf(
		faultgen.On(faultgen.Outage(clients...), ht.Request(commit), ht.Response(commit)),
		faultgen.On(faultgen.Outage(clients...), ht.Response(kmsg.Fetch), ht.Request(kmsg.Produce),
			ht.Rebalance("shop")),
		faultgen.ForceRebalance("shop"),
		faultgen.Outage(append(leaders, clients...)...),
		faultgen.Slowdown(append(leaders, clients...)...),
		faultgen.DropResponse(kmsg.Produce, commit),
		faultgen.RetriableError(kmsg.Produce, kmsg.Fetch, commit),
		faultgen.OneOf(faultgen.MoveLeader(leaders...), faultgen.Restart(ht.AllBrokers())),
	)
}

func TestCommitBeforeProcessing(t *testing.T) {
	faults := faultgen.Schedule(window, anyFault(kmsg.OffsetCommit, "invoices", "invoicer"),
		faultgen.On(faultgen.Outage(ht.Client("invoicer")), ht.Request(kmsg.Produce), ht.Response(kmsg.OffsetCommit)))
	check(t, config(1, "invoices"), faults, func(t testing.TB, c *ht.Cluster) {
		run(c, "invoicer", Invoicer{CommitFirst: *bug}.Run)
		publish(t, c, false)
		c.Require(t, timeout, ht.FaultsEnded(), ht.CaughtUp("shop", "orders"))
		c.Require(t, 20*time.Second, ht.AtLeastOnce("orders", "invoices"))
	})
}

func TestRetryWithoutIdempotence(t *testing.T) {
	leader := ht.Leader("orders", 0)
	faults := faultgen.Schedule(window,
		faultgen.DropResponse(kmsg.Produce), faultgen.RetriableError(kmsg.Produce), faultgen.MoveLeader(leader),
		faultgen.Outage(leader, ht.Controller()), faultgen.On(faultgen.Outage(leader), ht.Response(kmsg.Produce)),
		faultgen.Slowdown(leader, ht.Client("publisher")), faultgen.Restart(ht.AllBrokers()),
	)
	check(t, ht.Config{Topics: map[string]int{"orders": 1}}, faults, func(t testing.TB, c *ht.Cluster) {
		publish(t, c, *bug)
		c.Require(t, timeout, ht.FaultsEnded(), ht.NoDuplicates("orders"))
	})
}

func TestStateAfterAbort(t *testing.T) {
	balance := func(r ht.Record) string {
		if r.Topic == "orders" {
			return fmt.Sprint("balance ", (r.Offset+1)*Price)
		}
		return string(r.Value)
	}
	faults := faultgen.Schedule(window, anyFault(kmsg.TxnOffsetCommit, "balances", "bookkeeper"),
		rapid.Map(faultgen.ReturnError(kmsg.Produce), func(f ht.Fault) ht.Fault { return f.From("bookkeeper") }))
	check(t, config(1, "balances"), faults, func(t testing.TB, c *ht.Cluster) {
		run(c, "bookkeeper", Bookkeeper{KeepAborted: *bug}.Run)
		publish(t, c, false)
		c.Require(t, timeout, ht.FaultsEnded(), ht.CaughtUp("shop", "orders"), ht.NoOpenTransactions())
		c.Require(t, 0, ht.ExactlyOnce("orders", "balances").By(balance))
	})
}

func TestZombieWriter(t *testing.T) {
	faults := faultgen.Schedule(window, anyFault(kmsg.TxnOffsetCommit, "invoices", "copier-1", "copier-2"),
		faultgen.On(faultgen.Outage(ht.Client("copier-1")), ht.Request(kmsg.Produce), ht.Request(kmsg.TxnOffsetCommit)))
	check(t, config(2, "invoices"), faults, func(t testing.TB, c *ht.Cluster) {
		run(c, "copier-1", Copier{NoGeneration: *bug}.Run)
		run(c, "copier-2", Copier{NoGeneration: *bug}.Run)
		publish(t, c, false)
		c.Require(t, timeout, ht.FaultsEnded(), ht.ExactlyOnce("orders", "invoices"), ht.NoOpenTransactions())
	})
}

func TestCommitAfterRevocation(t *testing.T) {
	faults := faultgen.Schedule(window, anyFault(kmsg.OffsetCommit, "invoices", "tracker-1", "tracker-2"),
		rapid.Just(ht.ForceRebalance("shop").For(2*time.Second)))
	check(t, config(2, "invoices"), faults, func(t testing.TB, c *ht.Cluster) {
		run(c, "tracker-1", Tracker{KeepRevoked: *bug}.Run)
		run(c, "tracker-2", Tracker{KeepRevoked: *bug}.Run)
		publish(t, c, false)
		c.Require(t, timeout, ht.FaultsEnded(), ht.AtLeastOnce("orders", "invoices"))
		c.Require(t, time.Minute, ht.CaughtUp("shop", "orders"))
	})
}

func TestSideEffectAfterCrash(t *testing.T) {
	cashier := faultgen.Outage(ht.Client("cashier"))
	faults := faultgen.Schedule(window,
		faultgen.On(cashier, ht.Request(kmsg.OffsetCommit), ht.Response(kmsg.OffsetCommit), ht.Response(kmsg.Fetch)),
		cashier, faultgen.Outage(ht.Leader("orders", 0)), faultgen.DropResponse(kmsg.OffsetCommit),
	)
	check(t, config(1, "unused"), faults, func(t testing.TB, c *ht.Cluster) {
		service := &payments{keys: map[string]bool{}, charges: map[string]int{}}
		run(c, "cashier", Cashier{Charge: service.charge, NoKey: *bug}.Run)
		publish(t, c, false)
		c.Require(t, timeout, ht.FaultsEnded(), ht.CaughtUp("shop", "orders"))
		for i := range orders {
			if order := fmt.Sprint("order ", i); service.count(order) != 1 {
				t.Fatalf("%q was charged %d times", order, service.count(order))
			}
		}
	})
}

// payments is a fake payment service.
type payments struct {
	mu      sync.Mutex
	keys    map[string]bool
	charges map[string]int // by order
}

func (p *payments) charge(ctx context.Context, order, key string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() == nil && (key == "" || !p.keys[key]) { // a process that has been killed can do nothing
		p.keys[key] = true
		p.charges[order]++
	}
	return ctx.Err()
}

func (p *payments) count(order string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.charges[order]
}
