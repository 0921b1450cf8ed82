package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape"
	"github.com/highwater-log/highwater/sim/shape/analysis"
	"github.com/highwater-log/highwater/sim/shape/trial"
)

// listLimits returns sentences that say what a sweep assumes, scales down or does not simulate.
func listLimits(a *analysis.Analysis) (limits []string) {
	add := func(applies bool, format string, args ...any) {
		if applies {
			limits = append(limits, fmt.Sprintf(format, args...))
		}
	}
	f := a.File
	var unplaced, manyDisks []string
	for _, t := range a.Topics {
		if t.Replicas > 0 {
			unplaced = append(unplaced, t.Name)
		}
	}
	for node, n := range f.Brokers() {
		if n.Disks > shape.Disks(&n) {
			manyDisks = append(manyDisks, analysis.NameNodes(f, node))
		}
	}
	add(f.Origin == "", "The file has no origin, so it describes a new Highwater cluster. For Kafka, add origin: "+
		"kafka. For the values that a running cluster stores, such as min.insync.replicas, add dynamic_configs.")
	add(f.Origin == clusterfile.Kafka, "The analysis is for Kafka, but the simulated brokers and the measured stalls "+
		"are Highwater's. Kafka is assumed to elect new leaders within %s.", f.KafkaFailover)
	add(true, "Producers use acks=all, unless a rule under expect gives another value for their topic.")
	add(unplaced != nil, "These topics have no placement, and get the worst one that is even over the racks: %s.",
		list(unplaced))
	add(manyDisks != nil, "Fewer disks, at most %d, are simulated for %s.", shape.MaxDisks, list(manyDisks))
	add(true, "The analysis covers every partition. Of those with the same settings and as many failed replicas, a "+
		"seed creates a few, and writes every %s. The counts of lost writes are those of that light load.",
		time.Duration(trial.WriteInterval))
	add(true, "The clients reach every running broker, give up a request after %s, and learn a new leader at once. "+
		"A client with a longer request.timeout.ms can stall for that long if its leader goes silent.",
		time.Duration(trial.RequestTimeout))
	add(true, "A loss counts if it needs one lagging replica, or any number with min.insync.replicas=1. Otherwise "+
		"each failure strikes a healthy cluster. Two at once, slow disks, corruption and self-healing are not covered.")
	add(true, "Disks and links are fast, and logs are nearly empty. Nothing here predicts throughput, or the time to "+
		"copy or recover real data, or to move very many leaderships.")
	add(true, "The brokers have no TLS, ACLs, quotas, tiered storage or schemas. Offset commits and producer starts "+
		"stand for groups and transactions.")
	return limits
}

// listConditions returns the known dangers to the expectations that are not missed.
func (r *Report) listConditions() []string {
	conditions, limitsStalls := []string{}, false
	for _, k := range r.Kinds {
		var topics []string
		for _, t := range k.Topics {
			limitsStalls = limitsStalls || t.MaxStall > 0
			if t.NoLoss && t.LosesIfLagging && !t.Loses {
				topics = append(topics, t.Name)
			}
		}
		event := "destroyed"
		if k.Failure == clusterfile.Split {
			event = "cut off"
		}
		if topics != nil {
			conditions = append(conditions, fmt.Sprintf("Acknowledged records are still lost if a rack is %s while "+
				"all replicas outside it lag, because one rack alone meets min.insync.replicas for %s", event,
				list(topics)))
		}
	}
	if failover := r.analysis.File.KafkaFailover; failover > 0 && limitsStalls {
		conditions = append(conditions, fmt.Sprintf("The limits on stalls hold if Kafka elects new leaders within %s, "+
			"which only highwater verify can measure", failover))
	}
	// An export cannot read their configs, although they decide about elections and about the internal topics.
	unread := func(n clusterfile.Node) bool { return n.Dedicated && n.Voter && len(n.Configs) == 0 }
	if f := r.analysis.File; f.Origin != "" && slices.ContainsFunc(f.Nodes, unread) {
		conditions = append(conditions, "This assumes that the dedicated controllers have the configs of the brokers, "+
			"which an export does not check")
	}
	return conditions
}

// withConditions appends the conditions to a sentence that reports a success.
func (r *Report) withConditions(success string) string {
	return strings.Join(append([]string{success}, r.Conditions...), ". ")
}

// UnusedLines returns a line for each reason why configs had no effect.
func (r *Report) UnusedLines() (lines []string) {
	var keys []string
	for i, u := range r.Unused {
		keys = append(keys, u.Key)
		if i+1 == len(r.Unused) || r.Unused[i+1].Reason != u.Reason {
			lines = append(lines, strings.Join(keys, ", ")+": "+u.Reason+".")
			keys = nil
		}
	}
	return lines
}

// list joins names, and counts those after the eighth.
func list(names []string) string {
	const shown = 8
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// hasGap reports whether the file leaves something open that bears on a kind of failure.
func (r *Report) hasGap(kind clusterfile.Failure) bool {
	return slices.ContainsFunc(r.analysis.Gaps, func(g analysis.Gap) bool {
		return g.Failure == "" || g.Failure == kind || g.Failure == clusterfile.Rack && kind == clusterfile.Split
	})
}
