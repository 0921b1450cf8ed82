package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// NodeReport holds what a node reports about itself.
type NodeReport struct {
	Node       int32       `json:"node"`
	Conditions []Condition `json:"conditions,omitempty"`
}

// maxClockDifference is far above what NTP leaves, and below the default tolerance for the times in tokens.
const maxClockDifference = 5 * time.Second

// clockOffset bounds how far a node's clock is ahead of the caller's. A slow response only widens the bounds, so it
// cannot pass for a wrong clock.
type clockOffset struct {
	node        int32
	least, most time.Duration
}

func (b *Broker) mayBeAsked() bool { return b.mayDescribe && b.Error == "" }

// controllersHeardWithin returns the voters that are no brokers, and have fetched within the last ms milliseconds.
func (c *Cluster) controllersHeardWithin(ms int64) (nodes []int32) {
	for _, v := range c.Quorum.Voters() {
		isBroker := slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Node == v.Node })
		if !isBroker && v.SinceFetchMs >= 0 && v.SinceFetchMs < ms {
			nodes = append(nodes, v.Node)
		}
	}
	return nodes
}

// askNode has a node run the checks of subject. A broker passes the query on to a controller, which has no client
// listener. If no broker is Highwater's, the result is empty.
func (c *Cluster) askNode(
	ctx context.Context, cl Client, node int32, subject diagnostics.Subject,
) (health diagnostics.Health, err error) {
	q, receiver := &diagnostics.Query{Subject: subject}, node
	switch brokers := c.nodesWhere((*Broker).mayBeAsked); {
	case len(brokers) == 0:
		return health, nil
	case !slices.Contains(brokers, node):
		q.Node, receiver = &node, brokers[0]
	}
	content, err := Diagnose(ctx, To(cl, receiver), q)
	if err == nil {
		err = json.Unmarshal(content, &health)
	}
	if err != nil {
		return health, fmt.Errorf("ask node %d for the results of its checks: %w", node, err)
	}
	return health, nil
}

// checkNodes replaces the conditions of each running node with current ones, and compares the clocks.
func (c *Cluster) checkNodes(ctx context.Context, cl Client) {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	type response struct {
		health         diagnostics.Health
		sent, received time.Time
	}
	nodes := append(c.nodesWhere((*Broker).mayBeAsked), c.controllersHeardWithin(maxVoterLagMs)...)
	responses, err := askBrokers(ctx, nodes, func(node int32) (response, error) {
		sent := process.Now(ctx)
		health, err := c.askNode(ctx, cl, node, diagnostics.SubjectHealth)
		return response{health, sent, process.Now(ctx)}, err
	})
	c.noteFailure("certificates, files and clocks", err)
	var offsets []clockOffset
	for _, node := range nodes {
		r := responses[node]
		if r.health.Now.IsZero() {
			continue
		}
		offsets = append(offsets, clockOffset{node, r.health.Now.Sub(r.received), r.health.Now.Sub(r.sent)})
		conditions := convertConditions(r.health.Conditions)
		if i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.Node == node }); i >= 0 {
			c.Brokers[i].Conditions = conditions
		} else {
			c.Controllers = append(c.Controllers, NodeReport{node, conditions})
		}
	}
	c.checkClocks(offsets)
}

// checkClocks names the two clocks that are furthest apart, if they certainly differ by too much.
func (c *Cluster) checkClocks(offsets []clockOffset) {
	if len(offsets) == 0 {
		return
	}
	ahead := slices.MaxFunc(offsets, func(a, b clockOffset) int { return cmp.Compare(a.least, b.least) })
	behind := slices.MinFunc(offsets, func(a, b clockOffset) int { return cmp.Compare(a.most, b.most) })
	if difference := ahead.least - behind.most; difference > maxClockDifference {
		c.add(finding.ClocksDiffer, 1, fmt.Sprintf("the clock of node %d is %s ahead of that of node %d. %s",
			ahead.node, difference.Round(time.Second), behind.node, finding.ClocksDiffer.Remedy))
	}
}
