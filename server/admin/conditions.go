package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/event"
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
	for _, c := range reply.Conditions {
		since := time.UnixMilli(c.SinceMs).UTC()
		b.Conditions = append(b.Conditions, Condition{c.Kind, c.Subject, c.Detail, since, c.Remedy})
	}
	return nil
}

// checkConditions adds one finding or warning for each kind of condition that the brokers report.
func (c *Cluster) checkConditions() {
	var kinds []Condition
	reasons := map[string][]string{}
	for _, b := range c.Brokers {
		for _, one := range b.Conditions {
			if !slices.ContainsFunc(kinds, func(k Condition) bool { return k.Kind == one.Kind }) {
				kinds = append(kinds, one)
			}
			reasons[one.Kind] = append(reasons[one.Kind], fmt.Sprintf("broker %d, %s: %s (since %s)",
				b.Node, one.Subject, one.Detail, one.Since.Format(time.RFC3339)))
		}
	}
	for _, k := range kinds {
		f := Finding{k.Kind, len(reasons[k.Kind]), summarize(reasons[k.Kind]) + ". " + k.Remedy}
		if k.Kind == WarningRemoteOverwrites {
			c.Warnings = append(c.Warnings, f)
		} else {
			c.Findings = append(c.Findings, f)
		}
	}
}
