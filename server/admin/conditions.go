package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// Condition is a local problem that a broker reports about itself; see package condition.
type Condition struct {
	Kind    string    `json:"kind"` // the ID of the finding
	Subject string    `json:"subject"`
	Detail  string    `json:"detail"`
	Since   time.Time `json:"since"` // by the broker's clock
	Remedy  string    `json:"-"`
}

// readConditions asks the broker for its conditions.
func (b *Broker) readConditions(ctx context.Context, cl Client) error {
	reply, err := Call[*event.DescribeNodeReply](ctx, To(cl, b.Node), &event.DescribeNode{})
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, ErrNotHighwater):
		return nil // The broker is reachable, and the other checks still apply.
	case err != nil:
		return err
	}
	b.mayDescribe = true
	b.Conditions = convertConditions(reply.Conditions)
	return nil
}

func convertConditions(reported []event.Condition) (list []Condition) {
	for _, c := range reported {
		list = append(list, Condition{c.Kind, c.Subject, c.Detail, time.UnixMilli(c.SinceMs).UTC(), c.Remedy})
	}
	return list
}

// checkConditions adds one finding or warning for each kind of condition that the nodes report.
func (c *Cluster) checkConditions() {
	for _, f := range findingsOf(c.nodeReports()) {
		kind := finding.Lookup(f.ID)
		switch i := slices.IndexFunc(c.Findings, func(other Finding) bool { return other.ID == f.ID }); {
		case i >= 0: // The metadata shows it too.
			c.Findings[i] = newFinding(kind, max(c.Findings[i].Count, f.Count), c.Findings[i].Reason+"; "+f.Reason)
		case kind != nil:
			c.add(kind, f.Count, f.Reason)
		default:
			c.Findings = append(c.Findings, f)
		}
	}
}

// nodeReports returns the conditions of the brokers, and of the nodes that are only controllers.
func (c *Cluster) nodeReports() (nodes []NodeReport) {
	for _, b := range c.Brokers {
		nodes = append(nodes, NodeReport{b.Node, b.Conditions})
	}
	return append(nodes, c.Controllers...)
}

// findingsOf combines the conditions of each kind, including kinds that only a newer release declares.
func findingsOf(nodes []NodeReport) (findings []Finding) {
	var kinds []Condition
	reasons := map[string][]string{}
	for _, n := range nodes {
		for _, one := range n.Conditions {
			if !slices.ContainsFunc(kinds, func(k Condition) bool { return k.Kind == one.Kind }) {
				kinds = append(kinds, one)
			}
			reasons[one.Kind] = append(reasons[one.Kind], fmt.Sprintf("broker %d, %s: %s (since %s)",
				n.Node, one.Subject, one.Detail, one.Since.Format(time.RFC3339)))
		}
	}
	for _, k := range kinds {
		findings = append(findings, Finding{k.Kind, len(reasons[k.Kind]), summarize(reasons[k.Kind]) + ". " + k.Remedy})
	}
	return findings
}
