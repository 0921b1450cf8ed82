package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// readCanaries sets Canaries to the newest report of each canary that any reachable broker has.
func (c *Cluster) readCanaries(ctx context.Context, cl Client) {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	var responded atomic.Bool
	nodes := c.nodesWhere((*Broker).mayBeAsked)
	received, err := askBrokers(ctx, nodes, func(node int32) (reports []diagnostics.ReceivedReport, err error) {
		content, err := Diagnose(ctx, To(cl, node), &diagnostics.Query{Subject: diagnostics.SubjectCanaries})
		if err == nil {
			err = json.Unmarshal(content, &reports)
		}
		if err != nil {
			return nil, fmt.Errorf("ask broker %d for the reports of canaries: %w", node, err)
		}
		responded.Store(true)
		return reports, nil
	})
	if !responded.Load() { // One response is enough, because all brokers have the same reports.
		c.noteFailure(finding.CanaryViolation.ID, err)
	}
	newest := map[string]diagnostics.ReceivedReport{}
	for _, node := range nodes {
		for _, r := range received[node] {
			if old, known := newest[r.Topic]; !known || r.AgeMs < old.AgeMs {
				newest[r.Topic] = r
			}
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(newest)) {
		c.Canaries = append(c.Canaries, newest[topic])
	}
}

// checkCanaries adds the findings and warnings for Canaries. Of an old report, only the violations still count.
func (c *Cluster) checkCanaries() {
	var failing, violations, silent, unprobed []string
	for _, r := range c.Canaries {
		for _, v := range r.Violations {
			violations = append(violations, fmt.Sprintf("%s: %d record(s) %s, last at %s (%s)",
				r.Topic, v.Records, v.Kind, v.At.UTC().Format(time.RFC3339), v.Detail))
		}
		if age := milliseconds(r.AgeMs); age > diagnostics.CanarySilentAfter {
			if !r.Temporary {
				silent = append(silent, fmt.Sprintf("%s for %s", r.Topic, age.Round(time.Second)))
			}
			continue
		}
		if r.Problem != "" {
			failing = append(failing, r.Topic+": "+r.Problem)
		}
		for _, b := range r.Brokers {
			if b.Problem != "" {
				failing = append(failing, fmt.Sprintf("%s, broker %d: %s", r.Topic, b.Node, b.Problem))
			}
			if b.Unprobed {
				unprobed = append(unprobed, fmt.Sprintf("broker %d (%s)", b.Node, r.Topic))
			}
		}
	}
	add := func(kind *finding.Kind, items []string, format string) {
		c.add(kind, len(items), fmt.Sprintf(format, quote.Text(summarize(items))))
	}
	add(finding.CanaryViolation, violations, "%s. Unless an unclean election or a deletion of records "+
		"explains this, run 'debug bundle' now and report it")
	add(finding.CanaryFailing, failing, "%s. Other clients probably fail in the same way")
	add(finding.CanarySilent, silent, "no report from the canary of %s. Start it, or delete its topic")
	add(finding.CanaryUnprobed, unprobed,
		"no canary record passes through %s, which leads no partition of that topic")
}
