package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// Finding is one kind of health problem, which package finding declares. Count is the number of affected
// brokers, voters or partitions.
type Finding struct {
	ID     string `json:"id"`
	Count  int    `json:"count"`
	Reason string `json:"reason"`
}

func newFinding(kind *finding.Kind, count int, reason string) Finding {
	return Finding{ID: kind.ID, Count: count, Reason: reason}
}

// add adds a finding or a warning, as kind says. It does nothing if count is zero.
func (c *Cluster) add(kind *finding.Kind, count int, reason string) {
	if count == 0 {
		return
	}
	list := &c.Findings
	if kind.Warning {
		list = &c.Warnings
	}
	*list = append(*list, newFinding(kind, count, reason))
}

// maxVoterLagMs is how long a voter may go without catching up before it counts as lagging: a few fetch intervals.
const maxVoterLagMs = 5000

// checkHealth adds one finding for each kind of problem present.
func (c *Cluster) checkHealth() {
	add := func(kind *finding.Kind, count int, format string, args ...any) {
		c.add(kind, count, fmt.Sprintf(format, args...))
	}
	q := &c.Quorum
	if q.Leader < 0 {
		add(finding.NoController, 1, "no active controller, so metadata cannot change and brokers cannot join: %s",
			q.Error)
	}
	var fenced, unreachable, diskless []string
	for _, b := range c.Brokers {
		if !b.Fenced && b.Offline > 0 {
			diskless = append(diskless, fmt.Sprint(b.Node))
		}
		shares := func(o Broker) bool { return o.Node != b.Node && !o.Fenced && o.Address == b.Address }
		switch {
		case b.Fenced:
			fenced = append(fenced, fmt.Sprintf("%d (%s)", b.Node, b.Address))
		case b.Error != "":
			unreachable = append(unreachable, fmt.Sprintf("%d at %s (%s)", b.Node, b.Address, b.Error))
		case slices.ContainsFunc(c.Brokers, shares):
			unreachable = append(unreachable, fmt.Sprintf("%d at %s (shared with another broker)", b.Node, b.Address))
		}
	}
	add(finding.BrokerFenced, len(fenced), "broker %s is fenced: no recent heartbeat", summarize(fenced))
	add(finding.BrokerUnreachable, len(unreachable),
		"cannot reach broker %s: check that it is running and that advertised.listeners is correct",
		summarize(unreachable))
	add(finding.DiskOffline, len(diskless),
		"broker %s has replicas on a failed or missing disk (run 'cluster log-dirs' for details)", summarize(diskless))
	add(finding.PartitionsUnwritable, len(c.Unwritable), "%d of %d partitions have a leader that rejects writes: %s",
		len(c.Unwritable), c.Partitions, summarizePartitions(c.Unwritable))
	add(finding.PartitionsOffline, len(c.Offline),
		"%d of %d partitions have no leader (run 'cluster elect' for details): %s",
		len(c.Offline), c.Partitions, summarizePartitions(c.Offline))
	add(finding.UnderMinISR, len(c.UnderMinISR),
		"%d of %d partitions are below min.insync.replicas and cannot commit records: %s",
		len(c.UnderMinISR), c.Partitions, summarizePartitions(c.UnderMinISR))
	add(finding.PartitionsRecovering, len(c.Recovering),
		"%d of %d partitions have replicas still recovering from an unclean leader election: %s",
		len(c.Recovering), c.Partitions, summarizePartitions(c.Recovering))
	add(finding.UnderReplicated, len(c.UnderReplicated), "%d of %d partitions are under-replicated: %s",
		len(c.UnderReplicated), c.Partitions, summarizePartitions(c.UnderReplicated))
	if q.Leader < 0 {
		return // only the leader tracks the voters' progress
	}
	voters := q.Voters()
	var lagging, replaced []string
	for _, v := range voters {
		switch {
		case q.replaced(v.Node):
			replaced = append(replaced, fmt.Sprint(v.Node))
		case v.SinceCaughtUpMs < 0:
			lagging = append(lagging, fmt.Sprintf("%d since broker %d became leader", v.Node, q.Leader))
		case v.SinceCaughtUpMs >= maxVoterLagMs:
			lagging = append(lagging, fmt.Sprintf("%d for %s", v.Node, milliseconds(v.SinceCaughtUpMs)))
		}
	}
	add(finding.VoterLagging, len(lagging), "not caught up with the metadata log: voter %s", summarize(lagging))
	add(finding.VoterReplaced, len(replaced), "voter %s runs with a data directory that has no vote yet",
		summarize(replaced))
	healthy, need := len(voters)-len(lagging)-len(replaced), len(voters)/2+1
	if len(c.Brokers) > 1 && healthy <= need {
		add(finding.NoSpareVoter, 1,
			"%d of %d voters are healthy and %d are required: one more failure would block metadata changes",
			healthy, len(voters), need)
	}
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// summarizePartitions is summarize for partitions. It names those of internal topics only if there are no others.
func summarizePartitions(names []string) string {
	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		name, _, _ = strings.Cut(name, " ") // An error may follow.
		return metadata.InternalTopic(name[:max(strings.LastIndex(name, "-"), 0)])
	})
	if len(others) == 0 || len(others) == len(names) {
		return summarize(names)
	}
	return fmt.Sprintf("%s, and %d of internal topics", summarize(others), len(names)-len(others))
}

// summarize joins the first few names and counts the rest.
func summarize(names []string) string {
	const few = 5
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}
