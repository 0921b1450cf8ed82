package trial

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape"
)

// Limits returns sentences that say what the runs of f scale down or do not simulate.
func Limits(f *clusterfile.File) (limits []string) {
	add := func(applies bool, format string, args ...any) {
		if applies {
			limits = append(limits, fmt.Sprintf(format, args...))
		}
	}
	var unplaced, rackless, manyDisks []string
	for _, t := range f.Topics {
		if t.Placement == nil {
			unplaced = append(unplaced, t.Name)
		}
	}
	for node, n := range f.Nodes {
		if n.Rack == "" && len(f.Racks()) > 0 {
			rackless = append(rackless, nameNodes(f, node))
		}
		if n.Disks > shape.Disks(&n) {
			manyDisks = append(manyDisks, nameNodes(f, node))
		}
	}
	quorumLosses := listQuorumLosses(f)
	total, brokerKeys, topicKeys := countPartitions(f), ignoredBrokerKeys(f), ignoredTopicKeys(f)
	add(total > maxPartitions, "Each seed creates about %d of the %d partitions, with some of every combination of "+
		"settings and failed replicas.", maxPartitions, total)
	add(manyDisks != nil, "Fewer disks, at most %d, are simulated for %s.", shape.MaxDisks, List(manyDisks))
	add(rackless != nil, "No failure of a rack includes the nodes without one: %s.", List(rackless))
	add(quorumLosses != nil, "The metadata quorum has no majority after these failures: %s. Writes continue, but no "+
		"leader can be elected if a broker fails meanwhile, and a destroyed quorum does not return. Run three voters, "+
		"in different racks.", List(quorumLosses))
	add(unplaced != nil, "The simulated controller places the topics without a placement: %s.", List(unplaced))
	add(len(Topics(f)) > len(f.Topics),
		"An internal topic that the file lacks is created with one partition per broker.")
	add(brokerKeys != nil, "These broker configs are not applied: %s.", strings.Join(brokerKeys, ", "))
	add(topicKeys != nil, "These topic configs are not applied: %s.", strings.Join(topicKeys, ", "))
	add(true, "Of the partitions with the same settings and the same failed replicas, a seed writes to one, every %s. "+
		"The counts of lost writes are those of that light load.", time.Duration(writeInterval))
	add(true, "The clients reach every running broker, give up a request after %s, and learn a new leader at once. "+
		"A client with a longer request.timeout.ms can stall for that long if its leader goes silent.",
		time.Duration(requestTimeout))
	add(true, "Each failure strikes a healthy cluster. Two at once, slow disks, corruption, and the replacement of a "+
		"lost broker by self-healing are not simulated.")
	add(true, "Disks and links are fast, logs are nearly empty, and each disk has one shard with replicas of the "+
		"simulator's choice. Nothing here predicts throughput, or the time to copy or recover real data.")
	add(true, "The brokers are Highwater's, also for a file from Apache Kafka. They have no TLS, ACLs, quotas, tiered "+
		"storage or schemas. Offset commits and producer starts stand for groups and transactions.")
	return limits
}

// listQuorumLosses returns the failures of dedicated controllers alone that leave no majority. They stall no probe.
func listQuorumLosses(f *clusterfile.File) (texts []string) {
	t := &trial{file: f}
	for _, c := range Cases(f) {
		isLoss := c.Failure == clusterfile.Broker || c.Failure == clusterfile.Disk || c.Failure == clusterfile.Rack
		if isLoss && slices.Min(c.nodes) >= len(f.Brokers()) && !t.hasQuorumWithout(c.nodes) {
			texts = append(texts, c.Text)
		}
	}
	return texts
}

func ignoredBrokerKeys(f *clusterfile.File) []string {
	keys := slices.Clone(f.Ignored)
	for _, n := range f.Nodes {
		for _, e := range n.Core {
			same := func(other event.ConfigEntry) bool { return other.Key == e.Key }
			if !shape.Simulates(e.Key) || slices.ContainsFunc(overrides(f), same) {
				keys = append(keys, e.Key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func ignoredTopicKeys(f *clusterfile.File) []string {
	keys := map[string]string{}
	for _, t := range f.Topics {
		maps.Copy(keys, t.Configs)
	}
	maps.DeleteFunc(keys, func(key, _ string) bool { return slices.Contains(appliedConfigs, key) })
	return slices.Sorted(maps.Keys(keys))
}

// List joins names, and counts those after the eighth.
func List(names []string) string {
	const shown = 8
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
