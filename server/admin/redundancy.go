package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// redundantBrokers is the size from which a cluster is expected to survive the loss of a broker, and the default
// replication factor of its internal topics.
const redundantBrokers = 3

// redundancy holds the configs that say how many replicas topics should have.
type redundancy struct {
	factors map[string]int  // broker configs by name; 0 if unset or unreadable
	manual  map[string]bool // internal topics whose automatic replication is off
}

// checkRedundancy reports topics that have fewer replicas than the cluster could give them.
func (c *Cluster) checkRedundancy(ctx context.Context, cl Client, topics []Topic) {
	reachable := slices.DeleteFunc(slices.Clone(c.Brokers), func(b Broker) bool { return b.Fenced || b.Error != "" })
	if len(c.Brokers) < redundantBrokers || len(reachable) == 0 {
		return
	}
	// It is the controller that decides whether internal topics grow.
	asked := max(slices.IndexFunc(reachable, func(b Broker) bool { return b.Node == c.Quorum.Leader }), 0)
	configured, err := readRedundancy(ctx, cl, reachable[asked].Node, topics)
	c.noteFailure(finding.FewReplicas.ID, err)
	c.addRedundancy(topics, configured)
}

// readRedundancy asks one broker. Configs that the caller cannot read are taken to have their defaults.
func readRedundancy(ctx context.Context, cl Client, node int32, topics []Topic) (redundancy, error) {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(node)),
		ConfigNames: []string{
			metadata.DefaultReplicas, factorConfig(metadata.OffsetsTopic), factorConfig(metadata.TransactionsTopic),
		},
	}}
	for _, t := range topics {
		if t.Internal {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name,
				ConfigNames: []string{metadata.AutoReplication},
			})
		}
	}
	resp, err := req.RequestWith(ctx, To(cl, node))
	if err != nil {
		return redundancy{}, fmt.Errorf("read the replication factors of broker %d: %w", node, err)
	}
	return parseRedundancy(resp.Resources), nil
}

func parseRedundancy(resources []kmsg.DescribeConfigsResponseResource) redundancy {
	r := redundancy{factors: map[string]int{}, manual: map[string]bool{}}
	for _, resource := range resources {
		if resource.ResourceType == kmsg.ConfigResourceTypeTopic && resource.ErrorCode == 0 {
			// Another product lacks the config, and adds no replicas.
			r.manual[resource.ResourceName] = len(resource.Configs) == 0
		}
		for _, config := range resource.Configs {
			switch {
			case config.Value == nil:
			case config.Name == metadata.AutoReplication:
				r.manual[resource.ResourceName] = *config.Value == "false"
			default:
				r.factors[config.Name], _ = strconv.Atoi(*config.Value) // the broker has validated it
			}
		}
	}
	return r
}

// factorConfig returns the broker config that sets the replication factor of an internal topic, or "" if it has none.
func factorConfig(topic string) string {
	if !metadata.IsCoordinatorTopic(topic) {
		return ""
	}
	return metadata.TopicConfigPrefix(topic) + metadata.SuffixReplicationFactor
}

// addRedundancy adds a finding for internal topics that lack replicas which no operator has declined, and a warning
// for other topics with few replicas.
func (c *Cluster) addRedundancy(topics []Topic, r redundancy) {
	expected := min(max(r.factors[metadata.DefaultReplicas], 2), len(c.Brokers))
	var internal, others []string
	for _, t := range topics {
		fewest := len(c.Brokers)
		for _, p := range t.Partitions {
			fewest = min(fewest, len(p.Replicas))
		}
		name := fmt.Sprintf("%s (%d)", t.Name, fewest)
		intended := min(cmp.Or(r.factors[factorConfig(t.Name)], redundantBrokers), len(c.Brokers))
		switch {
		case t.Internal && !r.manual[t.Name] && fewest < intended:
			internal = append(internal, name)
		case fewest < expected:
			others = append(others, name)
		}
	}
	c.add(finding.InternalFewReplicas, len(internal), fmt.Sprintf(
		"internal topics have too few replicas: %s. The controller adds more while enough brokers are up",
		summarize(internal)))
	c.add(finding.FewReplicas, len(others), fmt.Sprintf(
		"%d topic(s) have fewer than %d replicas: %s. Add replicas with 'cluster reassign', unless this is "+
			"deliberate", len(others), expected, summarize(others)))
}
