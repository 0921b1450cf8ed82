package router

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func (rt *Router) describeCluster(t event.RequestID, req *event.DescribeCluster) *event.DescribeClusterReply {
	return &event.DescribeClusterReply{
		ClusterID:  rt.image.ClusterID(),
		Controller: rt.cfg.Node,
		Brokers:    rt.brokers(t, req.IncludeFenced),
	}
}

// maxExtraConfigs limits the configs in a response, besides the first description of each topic. Any name is a valid
// group, and a resource can be repeated with other keys, so a request could otherwise ask for gigabytes.
// It leaves room for a thousand groups.
const maxExtraConfigs = 40_000

// describeConfigs lists the configurations of topics and of this broker.
func (rt *Router) describeConfigs(req *event.DescribeConfigs) *event.DescribeConfigsReply {
	reply := &event.DescribeConfigsReply{Resources: make([]event.ConfigResourceReply, 0, len(req.Resources))}
	described, extra := map[string]bool{}, 0
	for _, r := range req.Resources {
		isNewTopic := r.Type == event.ResourceTopic && !described[r.Name]
		if !isNewTopic && extra >= maxExtraConfigs {
			reply.Resources = append(reply.Resources, event.ConfigResourceReply{
				Type: r.Type, Name: r.Name, Code: event.CodePolicyViolation,
				Reason: "The response is full: describe fewer resources per request.",
			})
			continue
		}
		out := rt.describeResource(r)
		reply.Resources = append(reply.Resources, out)
		if !isNewTopic {
			extra += len(out.Configs)
		} else if out.Code == event.CodeNone {
			described[r.Name] = true
		}
	}
	return reply
}

func (rt *Router) describeResource(r event.ConfigResource) event.ConfigResourceReply {
	out := event.ConfigResourceReply{Type: r.Type, Name: r.Name}
	if f := metadata.CheckFormerResource(r.Type, r.Keys...); f.Code != event.CodeNone {
		out.Code, out.Reason = f.Code, f.Reason
		return out
	}
	all, settings := r.All || r.Keys == nil, rt.cfg.Settings.At(rt.image, rt.cfg.Node)
	switch r.Type {
	case event.ResourceTopic:
		if reason := metadata.BadTopicName(r.Name); reason != "" {
			out.Code, out.Reason = event.CodeInvalidTopic, reason
			return out
		}
		if rt.image.TopicNamed(r.Name) == nil {
			out.Code, out.Reason = event.CodeUnknownTopicOrPartition, fmt.Sprintf("Topic %q does not exist.", r.Name)
			return out
		}
		out.Configs = settings.DescribeTopic(rt.image.Configs(event.ResourceTopic, r.Name), r.Keys, all)
		if all || slices.Contains(r.Keys, metadata.OriginConfig) {
			out.Configs = addOriginConfig(rt.image, r.Name, out.Configs)
		}
	case event.ResourceGroup:
		if r.Name == "" {
			out.Code, out.Reason = event.CodeInvalidRequest, "Group name must not be empty."
			return out
		}
		out.Configs = settings.DescribeGroup(rt.image.Configs(r.Type, r.Name), r.Keys, all)
	case event.ResourceClientMetrics:
		if r.Name == "" {
			out.Code, out.Reason = event.CodeInvalidRequest, "A client metrics subscription needs a name."
			return out
		}
		out.Configs = metadata.DescribeClientMetrics(rt.image.Configs(r.Type, r.Name), r.Keys, all)
	case event.ResourceBrokerLogger:
		if r.Name != strconv.Itoa(int(rt.cfg.Node)) {
			out.Code, out.Reason = event.CodeInvalidRequest,
				fmt.Sprintf("This is broker %d, not %q.", rt.cfg.Node, r.Name)
		} else if all || slices.Contains(r.Keys, metadata.RootLogger) {
			out.Configs = []event.Config{{
				Key: metadata.RootLogger, Value: strings.ToUpper(settings.String(metadata.LoggingLevel)),
				Source: event.SourceBrokerLogger, Type: event.ConfigTypeString,
			}}
		}
	case event.ResourceBroker:
		switch r.Name {
		case "": // cluster-wide defaults
			out.Configs = settings.DescribeAllBrokers(r.Keys, all)
		case strconv.Itoa(int(rt.cfg.Node)):
			out.Configs = settings.DescribeBroker(r.Keys, all)
		default:
			out.Code = event.CodeInvalidRequest
			out.Reason = fmt.Sprintf("This is broker %d; send the request to broker %q to describe its configuration.",
				rt.cfg.Node, r.Name)
		}
	default:
		out.Code, out.Reason = event.CodeInvalidRequest, fmt.Sprintf("Resource type %d is not supported.", r.Type)
	}
	return out
}

// listConfigResources lists all topics and brokers, and the other resources that have configs.
func listConfigResources(im *metadata.Image, types []int8) *event.ListConfigResourcesReply {
	known := []int8{
		event.ResourceTopic, event.ResourceBroker, event.ResourceBrokerLogger, event.ResourceClientMetrics,
		event.ResourceGroup,
	}
	if slices.ContainsFunc(types, func(kind int8) bool { return !slices.Contains(known, kind) }) {
		return &event.ListConfigResourcesReply{Code: event.CodeUnsupportedVersion}
	}
	if len(types) > 0 {
		known = slices.DeleteFunc(known, func(kind int8) bool { return !slices.Contains(types, kind) })
	}
	reply := &event.ListConfigResourcesReply{}
	add := func(kind int8, name string) {
		if slices.Contains(known, kind) {
			reply.Resources = append(reply.Resources, event.ConfigResource{Type: kind, Name: name})
		}
	}
	for t := range im.Topics() {
		add(event.ResourceTopic, t.Name)
	}
	for b := range im.Brokers() {
		if !b.ControllerOnly() {
			add(event.ResourceBroker, strconv.Itoa(int(b.Node)))
			add(event.ResourceBrokerLogger, strconv.Itoa(int(b.Node)))
		}
	}
	for _, kind := range []int8{event.ResourceClientMetrics, event.ResourceGroup} {
		for _, name := range im.Configured(kind) {
			add(kind, name)
		}
	}
	return reply
}

// listReassignments lists ongoing reassignments. Unknown partitions are omitted.
func (rt *Router) listReassignments(req *event.ListPartitionReassignments) *event.ListPartitionReassignmentsReply {
	reply := &event.ListPartitionReassignmentsReply{}
	add := func(topic string, p *metadata.Partition) {
		if p != nil && p.IsReassigning() {
			reply.Partitions = append(reply.Partitions, event.OngoingReassignment{
				PartitionNamed: event.PartitionNamed{Name: topic, Partition: p.Number}, Replicas: p.Replicas,
				Adding: p.Adding, Removing: p.Removing,
			})
		}
	}
	if req.All {
		for t := range rt.image.Topics() {
			for p := range t.Partitions() {
				add(t.Name, p)
			}
		}
		return reply
	}
	for _, q := range req.Partitions {
		if t := rt.image.TopicNamed(q.Name); t != nil {
			add(t.Name, t.Partition(q.Partition))
		}
	}
	return reply
}
