package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// fencedProbeTimeout is how long a fenced broker has to respond and to reach the active controller.
const fencedProbeTimeout = 1500 * time.Millisecond

// checkLinks reports the broken links that the active controller knows of, and those that lead to the controller
// itself. The controller cannot tell the latter from a broker that is down. It omits the links of a broker that
// checkDegraded names as cut off, because their other ends are healthy.
func (c *Cluster) checkLinks(ctx context.Context, cl Client) {
	if c.Quorum.Leader < 0 {
		return
	}
	fenced := c.nodesWhere(func(b *Broker) bool { return b.Fenced && b.Node != c.Quorum.Leader })
	cutOff, _ := askBrokers(ctx, fenced, func(node int32) (bool, error) {
		i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.Node == node })
		return c.lacksController(ctx, cl, &c.Brokers[i]), nil
	})
	var links []string
	for _, node := range fenced {
		if cutOff[node] {
			links = append(links, fmt.Sprintf("broker %d cannot reach broker %d (the active controller)",
				node, c.Quorum.Leader))
		}
	}
	for _, l := range c.Quorum.brokenLinks {
		explains := func(w HealingNote) bool {
			return w.Kind == event.WaitCutOff && (w.Broker == int32(l.From) || w.Broker == int32(l.To))
		}
		if c.Healing == nil || !slices.ContainsFunc(c.Healing.Waits, explains) {
			links = append(links, fmt.Sprintf("broker %d cannot reach broker %d", l.From, l.To))
		}
	}
	c.add(finding.LinkBroken, len(links),
		summarize(links)+": check the network and the firewall rules for the inter-broker listener")
}

// lacksController reports whether the broker at address serves clients, but gets no response from the active
// controller. It needs a client of its own, because cl knows only unfenced brokers.
func (c *Cluster) lacksController(ctx context.Context, cl Client, b *Broker) bool {
	probe, cancel := process.WithTimeout(ctx, fencedProbeTimeout)
	defer cancel()
	broker := To(cl, b.Node)
	if known, ok := cl.(*kgo.Client); ok { // franz-go knows only the brokers that are not fenced.
		opts := append(slices.Clone(known.Opts()), kgo.WithContext(probe), kgo.SeedBrokers(b.Address))
		direct, err := kgo.NewClient(opts...)
		if err != nil {
			return false
		}
		defer direct.Close()
		broker = direct.SeedBrokers()[0]
	}
	if own, err := listBrokers(probe, broker); err != nil || own.ClusterID != c.ID {
		return false
	}
	q, err := DescribeQuorum(probe, broker)
	return q.timedOut || err != nil && probe.Err() != nil && ctx.Err() == nil
}
