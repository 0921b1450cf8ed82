package operator

import (
	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// site is the plan's cluster, or one that the operator has created.
type site struct {
	*cluster.Cluster
	// A cluster of the operator's runs only while it has users. Its clock is ahead of the plan's by offset.
	users  int
	offset event.Time
}

// nodes returns the number of brokers, without dedicated controllers.
func (c *site) nodes() int { return c.BrokerCount() }

// newCluster starts a cluster of one broker, with the defaults of production. It has one user.
func (o *Operator) newCluster(hooks cluster.Hooks, call func(*event.MirrorCall, func(*event.MirrorResult))) *site {
	seed := rand.Mix2(o.plan.Header.Seed, uint64(len(o.others)))
	cfg := cluster.Production(seed, o.wall(o.now).UnixMilli(), []string{"node-0:9092"}, []event.ConfigEntry{
		{Key: metadata.Authorizer, Value: acl.StandardAuthorizer},
		{Key: metadata.SuperUsers, Value: event.Anonymous},
		{Key: "offsets.topic.num.partitions", Value: "1"},
		{Key: "log.retention.check.interval.ms", Value: "200"},
		{Key: "group.min.session.timeout.ms", Value: "1"},
	})
	observed := o.source.Observation()
	cfg.CallMirror, cfg.Probes, cfg.Lenient = call, observed.Probes, observed.Lenient
	c := &site{Cluster: cluster.New(cfg)}
	c.Attach(external.New(event.Never).Hooks(), cluster.Hooks{OnAppend: o.checker.history.Hooks().OnAppend}, hooks)
	c.Launch()
	o.others = append(o.others, c)
	o.use(c)
	return c
}

// use adds a user to c, which continues if it had none.
func (o *Operator) use(c *site) {
	if c.users == 0 {
		c.offset = c.Now() - o.now
		c.SetWall(o.wall(o.now).UnixMilli())
	}
	c.users++
}

func (o *Operator) advance(c *site) {
	if c.users == 0 {
		return
	}
	c.AdvanceTo(o.now + c.offset)
	if checker, text := c.Failure(); checker != "" {
		o.source.Fail(checker, "in a cluster of the operator: "+text)
	}
}

// nextStep returns when c must advance, on the plan's clock. Each step is an event of the plan's cluster, so a step
// covers several events of c.
func (c *site) nextStep(now event.Time) event.Time {
	if c.users == 0 || c.Next() == event.Never {
		return event.Never
	}
	return max(c.Next()-c.offset, now+2*event.Millisecond)
}

func (o *Operator) cutPower(c *site, seed uint64) {
	o.source.Hit("operator/target-lost-power")
	c.Inject(fault.NewCrash(true, seed), cluster.On(0))
	c.Boot(0)
}
