package model

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/pretty"
)

// checker is the state of one cluster. No map of this package is iterated, unless its keys are sorted first.
type checker struct {
	cluster.NopObserver
	cl      *cluster.Cluster
	brokers []*broker
	local   map[storedOffset]bool // the offsets that clients of this cluster have committed
	drafts  []*metadata.Image     // that the controller has had after each request about ACLs or configs
	node    int                   // whose step is in progress
}

// broker is one incarnation of a broker.
type broker struct {
	offsets  offsetChecker
	requests requestChecker
	rate     rateChecker
}

// Hooks returns the hooks that attach the model to one cluster with the given number of nodes.
func Hooks(nodes int) cluster.Hooks {
	c := &checker{brokers: make([]*broker, nodes), local: map[storedOffset]bool{}}
	return cluster.Hooks{
		Observer: c,
		OnBoot:   c.onBoot,
		OnEvent:  func(_ *cluster.Cluster, node int, _ *event.Event) { c.node = node },
		OnReply: func(_ *cluster.Cluster, node int, id event.RequestID, req, reply event.Body) {
			c.brokers[node].requests.onReply(id, req, reply)
		},
	}
}

func (c *checker) onBoot(cl *cluster.Cluster, node int) {
	c.cl = cl
	c.brokers[node] = &broker{offsets: newOffsetChecker(c), requests: newRequestChecker(c), rate: newRateChecker(c)}
}

func (c *checker) failf(name property.Name, format string, args ...any) {
	c.cl.Failf(name, "broker %d: %s", c.node, pretty.Sprintf(format, args...))
}

// Stepped implements event.Observer.
func (c *checker) Stepped(ev *event.Event, effects []event.Effect) {
	switch b := c.brokers[c.node]; ev.To.Role {
	case event.RoleRouter:
		b.requests.stepped(ev)
	case event.RoleGroups:
		b.offsets.stepped(ev, effects)
	case event.RoleMirror:
		b.rate.stepped(ev, effects)
	}
}
