package console

import (
	"encoding/json"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/metrics"
)

// readTopicRates returns the traffic of topics on all brokers, by name. It omits a topic if one of its leaders has not
// reported, and all topics if the caller may not describe the cluster.
func readTopicRates(r *gateway.Request, topics []*logs.Topic) map[string]*metrics.TopicRates {
	if !r.Allowed(event.ACLCluster, event.ACLClusterName, event.ACLDescribe) {
		return nil
	}
	contents, _, _ := askBrokers(r.Context(), r.Kafka(), diagnostics.SubjectTopics) // The rates are then unknown.
	reported := map[int32]map[string]metrics.TopicRates{}
	for node, content := range contents {
		var rates map[string]metrics.TopicRates
		if json.Unmarshal(content, &rates) == nil && rates != nil {
			reported[node] = rates
		}
	}
	totals := map[string]*metrics.TopicRates{}
	for _, t := range topics {
		if slices.ContainsFunc(t.Partitions, func(p logs.Partition) bool {
			return p.Leader >= 0 && reported[p.Leader] == nil
		}) {
			continue
		}
		total := &metrics.TopicRates{}
		for _, rates := range reported {
			total.In += rates[t.Name].In
			total.Out += rates[t.Name].Out
			total.Errors += rates[t.Name].Errors
		}
		totals[t.Name] = total
	}
	return totals
}
