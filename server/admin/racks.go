package admin

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// checkRacks reports the voters and replicas that the registered brokers could spread over the racks more evenly.
func (c *Cluster) checkRacks(topics []Topic) {
	// Only the active controller knows the racks of dedicated controllers.
	for i := 0; c.Healing != nil && i < len(c.Healing.Waits); i++ {
		if note := &c.Healing.Waits[i]; note.Kind == finding.VotersShareRack.ID {
			c.add(finding.VotersShareRack, 1, note.Detail)
		}
	}
	var weak []string
	for _, t := range topics {
		for _, p := range t.Partitions {
			if c.sharesRackNeedlessly(p.Replicas) {
				weak = append(weak, fmt.Sprintf("%s-%d", t.Name, p.Partition))
			}
		}
	}
	c.add(finding.ReplicasShareRack, len(weak), fmt.Sprintf(
		"%d partition(s) have more replicas in one rack than necessary: %s. Self-healing, unless it is paused, "+
			"spreads those that it has moved once their rack is back. To spread all, run 'cluster rebalance "+
			"--execute'", len(weak), summarize(weak)))
}

// sharesRackNeedlessly reports whether a broker without a replica is in a rack that has two fewer than another.
func (c *Cluster) sharesRackNeedlessly(replicas []int32) bool {
	inRack, most := map[string]int{}, 0
	for _, b := range c.Brokers {
		if b.Rack != "" && slices.Contains(replicas, b.Node) {
			inRack[b.Rack]++
			most = max(most, inRack[b.Rack])
		}
	}
	return slices.ContainsFunc(c.Brokers, func(b Broker) bool {
		return b.Rack != "" && inRack[b.Rack] < most-1 && !slices.Contains(replicas, b.Node)
	})
}
