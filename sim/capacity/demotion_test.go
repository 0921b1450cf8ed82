package capacity

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/load"
	"github.com/highwater-log/highwater/sim/resource"
)

// demotionCase is a fault, and whether the cluster must blame the broker that it strikes.
type demotionCase struct {
	name  string
	size  testsize.Size
	setup setup
	// strike injects the fault, and runs until the verdict is due.
	strike func(c *testCluster, victim int)
	blamed bool
}

var demotionCases = []demotionCase{
	{"slow-link", testsize.CI, setup{}, func(c *testCluster, victim int) {
		c.slowDown(victim)
		c.measure("fault", 30*second)
	}, true},
	{"slow-since-start", testsize.Nightly, setup{}, func(c *testCluster, victim int) {
		c.Restart(victim, second)
		c.measure("restart", 2*second)
		c.slowDown(victim)
		c.measure("fault", 35*second)
	}, true},
	{"lossy-link", testsize.Nightly, setup{}, func(c *testCluster, victim int) {
		c.changePaths(victim, func(p *resource.Path) { p.Loss = 150_000 })
		c.measure("fault", 35*second)
	}, true},
	{"black-hole", testsize.Nightly, setup{}, func(c *testCluster, victim int) {
		c.changePaths(victim, func(p *resource.Path) { p.MTU = 1400 })
		c.measure("fault", 9*second)
	}, true},
	{"pauses", testsize.Nightly, setup{}, func(c *testCluster, victim int) {
		for range 3 {
			c.Inject(fault.NewPause(3*second), cluster.On(victim))
			c.measure("pause", 15*second)
		}
	}, true},
	{"stalled-observer", testsize.Nightly, setup{brokers: 4, twoDisks: true}, func(c *testCluster, victim int) {
		c.Host(victim).Disks[0].StalledUntil = c.Now() + 3600*second
		c.topic("other", on(1, c.a, c.b))
		c.measure("fault", 10*second)
	}, true},
	{"busy-leader", testsize.Nightly, setup{brokers: 4}, func(c *testCluster, victim int) {
		c.topic("all", spread(2))
		c.write(load.Writes{Topic: "all", Rate: 2 * mB})
		for follower := range 3 {
			name := fmt.Sprint("busy-", follower)
			c.topic(name, on(1, victim, follower))
			c.write(load.Writes{Topic: name, Rate: 6 * mB, Clients: 3, Batch: 500 * kB})
		}
		c.measure("overload", 25*second)
	}, false},
	{"backlog-on-one-link", testsize.Nightly, setup{brokers: 4}, func(c *testCluster, victim int) {
		c.topic("busy", slices.Concat(on(1, victim, 0, 1), on(1, victim, 1, 2), on(1, victim, 2, 0)))
		c.write(load.Writes{Topic: "busy", Rate: 9 * mB, AcksOne: true})
		c.measure("overload", 25*second)
	}, false},
	{"distance", testsize.Nightly, setup{}, func(c *testCluster, victim int) {
		c.changePaths(victim, func(p *resource.Path) { p.Delay = 35 * ms })
		c.measure("distant", 40*second)
	}, false},
	{"all-slow", testsize.Nightly, setup{}, func(c *testCluster, _ int) {
		for node := range 3 {
			c.slowDown(node)
		}
		c.measure("fault", 60*second)
	}, false},
	{"restarts", testsize.Nightly, setup{}, func(c *testCluster, victim int) {
		for range 4 {
			c.Restart(victim, 2*second)
			c.measure("restart", 8*second)
		}
	}, false},
}

// The status must name a degraded broker and no other, and the other brokers must take over its roles.
func TestDemotion(t *testing.T) {
	for _, d := range demotionCases {
		for _, controller := range []bool{false, true} {
			if controller && d.setup.brokers > 3 {
				continue
			}
			t.Run(fmt.Sprintf("%s,controller=%t", d.name, controller), func(t *testing.T) {
				testsize.Require(t, d.size, "simulates a minute of load")
				t.Parallel()
				if err := d.run(t, controller); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// run strikes the controller, or else a broker without a vote if there is one.
func (d demotionCase) run(t *testing.T, controller bool) error {
	c, writes := newLoadedCluster(t, d.setup)
	victim := c.a
	if controller {
		victim = c.c
	} else if d.setup.brokers > 3 {
		victim = 3
	}
	d.strike(c, victim)
	if !d.blamed {
		return c.checkBlamed()
	}
	if err := c.checkBlamed(victim); err != nil {
		return err
	}
	c.measure("demoted", 10*second)
	if got := writes.Figures().Rate; got < demotionLoad*9/10 {
		return fmt.Errorf("goodput is %d bytes per second, want 0.9 of %d", got, demotionLoad)
	}
	return c.checkBlamed(victim)
}

const demotionLoad = 2 * mB

func newLoadedCluster(t *testing.T, s setup) (*testCluster, *load.Producers) {
	c := newCluster(t, s)
	c.topic("orders", spread(2))
	writes := c.write(load.Writes{Rate: demotionLoad, Clients: 2})
	c.measure("before", 4*second)
	return c, writes
}

// checkBlamed returns an error unless the status names exactly the given brokers, and they lead nothing.
func (c *testCluster) checkBlamed(want ...int) error {
	var named []int
	for node := range c.NodeCount() {
		if _, leads := c.Leads(node); !leads {
			continue
		}
		if slices.Contains(want, node) {
			return fmt.Errorf("broker %d is the active controller, want another", node)
		}
		status := c.Broker(node).Workers()[0].Stats().Healing
		if status == nil {
			return fmt.Errorf("the active controller %d has no status, want one", node)
		}
		for _, w := range status.Waits {
			c.t.Logf("%s: %s", w.Kind, w.Detail)
			if event.IsDegraded(w.Kind) {
				named = append(named, int(w.Broker))
			}
		}
	}
	if !slices.Equal(slices.Compact(named), want) {
		return fmt.Errorf("the status names the brokers %v, want %v", named, want)
	}
	for p := range c.Ledger().Image().TopicNamed("orders").Partitions() {
		if slices.Contains(want, int(p.Leader)) {
			return fmt.Errorf("broker %d leads partition %d, want another leader", p.Leader, p.Number)
		}
	}
	return nil
}

func (c *testCluster) wantBlamed(want ...int) {
	c.t.Helper()
	if err := c.checkBlamed(want...); err != nil {
		c.missed("MISSED: %v", err)
	}
}

func TestDemotion_EndsAfterTheFault(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "simulates three minutes of load")
	if err := runRecovery(t); err != nil {
		t.Error(err)
	}
}

func runRecovery(t *testing.T) error {
	c, _ := newLoadedCluster(t, setup{})
	c.slowDown(c.a)
	for range 4 {
		c.measure("fault", 30*second)
		if err := c.checkBlamed(c.a); err != nil {
			return err
		}
	}
	c.Host(c.a).Link.Rate = link
	hasReturned := func() bool {
		preferred := c.Ledger().Image().TopicNamed("orders").Partition(int32(c.a))
		return c.inSync("orders")() && preferred.Leader == event.NodeID(c.a)
	}
	c.measureUntil("repaired", 120*second, hasReturned)
	if !hasReturned() {
		return fmt.Errorf("got %s, want broker %d in sync and leading", c.describe(), c.a)
	}
	return c.checkBlamed()
}
