package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// Restart says whether a node can be stopped without making a partition or the metadata quorum unavailable, and
// would work after its next start.
type Restart struct {
	Node     int32     `json:"node"`
	Safe     bool      `json:"safe"`
	Findings []Finding `json:"findings"` // why not
}

// maxVoterSilenceMs is how recently a voter must have fetched to count as running: two fetch intervals. A voter with
// the controller role alone cannot be probed.
const maxVoterSilenceMs = 1500

// CheckRestart reports whether node is safe to restart now. The caller must not stop another node meanwhile.
func CheckRestart(ctx context.Context, cl *kgo.Client, node int32) (*Restart, error) {
	c, topics, err := describeCluster(ctx, cl, true)
	if err != nil {
		return nil, err
	}
	if c.Quorum.Leader >= 0 && !slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Node == node }) &&
		!slices.ContainsFunc(c.Quorum.Members, func(m QuorumMember) bool { return m.Node == node }) {
		return nil, fmt.Errorf("%w: no broker %d is registered", ErrInvalidArgument, node)
	}
	if err := CheckSeesAllTopics(ctx, cl); err != nil {
		return nil, err
	}
	inSync := func(p Partition) bool { return slices.Contains(p.ISR, node) }
	minISR, err := readMinISR(ctx, cl, topics, inSync)
	if err != nil {
		return nil, err
	}
	for _, t := range topics {
		hosted := slices.ContainsFunc(t.Partitions, inSync)
		if _, known := minISR[t.Name]; hosted && !known {
			return nil, fmt.Errorf("cannot read min.insync.replicas of topic %s: this needs DESCRIBE_CONFIGS", t.Name)
		}
	}
	r := c.checkRestart(node, topics, minISR)
	blocking, err := c.checkNextStart(ctx, cl, node)
	if err != nil && r.Safe {
		return nil, err
	}
	r.Findings = append(r.Findings, blocking...)
	r.Safe = len(r.Findings) == 0
	return r, nil
}

// nextStartTimeout is longer than a node waits for its checks.
const nextStartTimeout = 8 * time.Second

// checkNextStart has node check what it needs to start and to serve again, and returns the findings that block its
// restart. A node that is down has none. A broker that only the caller cannot reach, as with an expired certificate,
// still runs, and is asked through another.
func (c *Cluster) checkNextStart(ctx context.Context, cl Client, node int32) (blocking []Finding, err error) {
	isRunning := slices.Contains(c.nodesWhere(func(b *Broker) bool { return !b.Fenced }), node) ||
		slices.Contains(c.controllersHeardWithin(maxVoterSilenceMs), node)
	if !isRunning {
		return nil, nil
	}
	ctx, cancel := process.WithTimeout(ctx, nextStartTimeout)
	defer cancel()
	health, err := c.askNode(ctx, cl, node, diagnostics.SubjectRestart)
	if err != nil {
		return nil, err
	}
	for _, f := range findingsOf([]NodeReport{{node, convertConditions(health.Conditions)}}) {
		if kind := finding.Lookup(f.ID); kind != nil && kind.Blocks == finding.BlocksRestart {
			blocking = append(blocking, f)
		}
	}
	return blocking, nil
}

func (c *Cluster) checkRestart(node int32, topics []Topic, minISR map[string]int) *Restart {
	// The metadata lists a broker as in sync for a few seconds after it has stopped.
	down := map[int32]bool{node: true}
	for _, b := range c.Brokers {
		down[b.Node] = down[b.Node] || b.Fenced || b.Error != ""
	}
	// A node whose files are gone still acknowledges writes, but would lose them in its next crash.
	missing := slices.DeleteFunc(c.nodeReports(), func(n NodeReport) bool { return n.Node == node })
	for i := range missing {
		n := &missing[i]
		n.Conditions = slices.DeleteFunc(slices.Clone(n.Conditions), func(one Condition) bool {
			return one.Kind != finding.StoreMissing.ID
		})
		down[n.Node] = down[n.Node] || len(n.Conditions) > 0
	}
	var lagging, noSpare []string
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if !slices.Contains(p.ISR, node) {
				continue
			}
			need := max(1, min(minISR[t.Name], len(p.Replicas)))
			left := slices.DeleteFunc(slices.Clone(p.ISR), func(n int32) bool { return down[n] })
			if name := fmt.Sprintf("%s-%d", t.Name, p.Partition); len(p.Replicas) == need {
				noSpare = append(noSpare, name)
			} else if len(left) < need {
				lagging = append(lagging, name)
			}
		}
	}
	r := &Restart{Node: node, Findings: c.checkQuorumWithout(node, down)}
	isOther := func(d event.Duplicate) bool { return int32(d.Node) != node }
	duplicates := slices.DeleteFunc(slices.Clone(c.Quorum.duplicates), isOther)
	r.Findings = append(r.Findings, describeDuplicates(duplicates)...)
	if len(lagging) > 0 {
		r.Findings = append(r.Findings, newFinding(finding.RestartUnderMinISR, len(lagging),
			"these would be below min.insync.replicas until other replicas catch up: "+summarize(lagging)))
	}
	if len(noSpare) > 0 {
		r.Findings = append(r.Findings, newFinding(finding.RestartNoSpare, len(noSpare),
			"these need all their replicas to commit; add one with 'cluster reassign': "+summarize(noSpare)))
	}
	r.Safe = len(r.Findings) == 0
	if !r.Safe {
		r.Findings = append(r.Findings, findingsOf(missing)...)
	}
	return r
}

// checkQuorumWithout returns a finding if the quorum has no leader, or would lose its majority with node.
func (c *Cluster) checkQuorumWithout(node int32, down map[int32]bool) []Finding {
	q, voters := &c.Quorum, c.Quorum.Voters()
	if q.Leader < 0 {
		return []Finding{
			newFinding(finding.NoController, 1, "no active controller, so no leader could move: "+q.Error),
		}
	}
	left, need := 0, len(voters)/2+1
	for _, v := range voters {
		if !down[v.Node] && !q.replaced(v.Node) && v.SinceCaughtUpMs >= 0 && v.SinceCaughtUpMs < maxVoterLagMs &&
			v.SinceFetchMs < maxVoterSilenceMs {
			left++
		}
	}
	if left >= need || !slices.ContainsFunc(voters, func(v QuorumMember) bool { return v.Node == node }) {
		return []Finding{}
	}
	return []Finding{newFinding(finding.RestartLosesQuorum, 1,
		fmt.Sprintf("%d of %d voters would be healthy, and %d are required", left, len(voters), need))}
}

// describeDuplicates returns a finding if there are any duplicates.
func describeDuplicates(duplicates []event.Duplicate) []Finding {
	if len(duplicates) == 0 {
		return nil
	}
	var details []string
	for _, d := range duplicates {
		details = append(details, fmt.Sprintf("the process at %s claims the ID of broker %d", d.Address, d.Node))
	}
	reason := summarize(details) + ". " + finding.DuplicateBroker.Remedy
	return []Finding{newFinding(finding.DuplicateBroker, len(duplicates), reason)}
}
