package router

import (
	"fmt"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func (f *Router) describeCluster(req *event.DescribeCluster) *event.DescribeClusterReply {
	return &event.DescribeClusterReply{
		ClusterID:  f.image.ClusterID(),
		Controller: f.cfg.Node,
		Brokers:    f.brokers(req.IncludeFenced),
	}
}

// describeConfigs lists the configurations of topics and of this broker.
func (f *Router) describeConfigs(req *event.DescribeConfigs) *event.DescribeConfigsReply {
	reply := &event.DescribeConfigsReply{Resources: make([]event.ConfigResourceReply, 0, len(req.Resources))}
	for _, r := range req.Resources {
		reply.Resources = append(reply.Resources, f.describeResource(r))
	}
	return reply
}

func (f *Router) describeResource(r event.ConfigResource) event.ConfigResourceReply {
	out := event.ConfigResourceReply{Type: r.Type, Name: r.Name}
	all, settings := r.All || r.Keys == nil, f.cfg.Settings.At(f.image, f.cfg.Node)
	switch r.Type {
	case event.ResourceTopic:
		if reason := metadata.BadTopicName(r.Name); reason != "" {
			out.Code, out.Reason = event.CodeInvalidTopic, reason
			return out
		}
		if f.image.TopicNamed(r.Name) == nil {
			out.Code, out.Reason = event.CodeUnknownTopicOrPartition, fmt.Sprintf("Topic %q does not exist.", r.Name)
			return out
		}
		out.Configs = settings.DescribeTopic(f.image.Configs(event.ResourceTopic, r.Name), r.Keys, all)
	case event.ResourceBroker:
		switch r.Name {
		case "": // cluster-wide defaults
			out.Configs = settings.DescribeAllBrokers(r.Keys, all)
		case strconv.Itoa(int(f.cfg.Node)):
			out.Configs = settings.DescribeBroker(r.Keys, all)
		default:
			out.Code = event.CodeInvalidRequest
			out.Reason = fmt.Sprintf("This is broker %d: ask broker %q for its own configuration.", f.cfg.Node, r.Name)
		}
	default:
		out.Code, out.Reason = event.CodeInvalidRequest, fmt.Sprintf("Resources of type %d have no configurations here.",
			r.Type)
	}
	return out
}

// listReassignments lists ongoing reassignments. Unknown partitions are omitted.
func (f *Router) listReassignments(req *event.ListPartitionReassignments) *event.ListPartitionReassignmentsReply {
	reply := &event.ListPartitionReassignmentsReply{}
	add := func(topic string, p *metadata.Partition) {
		if p != nil && p.Reassigned() {
			reply.Partitions = append(reply.Partitions, event.MovingPartition{
				PartitionNamed: event.PartitionNamed{Name: topic, Partition: p.Number}, Replicas: p.Replicas, Adding: p.Adding, Removing: p.Removing,
			})
		}
	}
	if req.All {
		for t := range f.image.Topics() {
			for p := range t.Partitions() {
				add(t.Name, p)
			}
		}
		return reply
	}
	for _, q := range req.Partitions {
		if t := f.image.TopicNamed(q.Name); t != nil {
			add(t.Name, t.Partition(q.Partition))
		}
	}
	return reply
}
