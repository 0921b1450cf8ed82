package reference

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// checkDescription checks the responses that a router builds from its image.
func (m *Model) checkDescription(body, reply event.Body) {
	im := m.routerImage()
	switch req := body.(type) {
	case *event.Metadata:
		got := reply.(*event.MetadataReply)
		m.checkBrokers(im, got.ClusterID, got.Controller, got.Brokers, false)
		m.cl.Count(property.AdminResponse)
		m.checkMetadata(im, req, got)
	case *event.DescribeCluster:
		got := reply.(*event.DescribeClusterReply)
		m.checkBrokers(im, got.ClusterID, got.Controller, got.Brokers, req.IncludeFenced)
	case *event.DescribeTopicPartitions:
		m.checkPage(im, req, reply.(*event.DescribeTopicPartitionsReply))
	case *event.ListDeletedTopics:
		m.checkTrashList(im, req.Name, reply.(*event.ListDeletedTopicsReply).Topics)
	case *event.DescribeConfigs:
		for i := range req.Resources {
			m.checkConfigs(im, &req.Resources[i], &reply.(*event.DescribeConfigsReply).Resources[i])
		}
	case *event.ListPartitionReassignments:
		m.checkReassignments(im, req, reply.(*event.ListPartitionReassignmentsReply))
	}
}

func (m *Model) checkBrokers(
	im *metadata.Image, cluster string, controller event.NodeID, got []event.Broker, fenced bool,
) {
	want := make([]event.Broker, 0, im.BrokerCount())
	for b := range im.Brokers() {
		if (fenced || !b.Fenced) && int(b.Node) < m.cl.BrokerCount() {
			want = append(want, event.Broker{
				Node: b.Node, Host: "node-" + strconv.Itoa(int(b.Node)), Port: 9092,
				Rack: m.cl.Rack(int(b.Node)), Fenced: b.Fenced,
			})
		}
	}
	if !slices.Equal(got, want) || cluster != im.ClusterID() || controller != m.node.id {
		m.failf(property.AdminResponse, "response has cluster %s, controller %d and brokers %v, expected %s, %d and %v",
			cluster, controller, got, im.ClusterID(), m.node.id, want)
	}
}

// missingTopicCode returns the error for a topic name that does not exist.
func missingTopicCode(name string) event.Code {
	illegal := func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '_' && c != '-'
	}
	if name == "" || name == "." || name == ".." || len(name) > 249 || strings.ContainsFunc(name, illegal) {
		return event.CodeInvalidTopic
	}
	return event.CodeUnknownTopicOrPartition
}

func (m *Model) checkMetadata(im *metadata.Image, req *event.Metadata, reply *event.MetadataReply) {
	topics := req.Topics
	if req.All {
		topics = nil
		for t := range im.Topics() {
			topics = append(topics, event.MetadataTopic{Name: t.Name})
		}
	}
	if len(reply.Topics) != len(topics) {
		m.failf(property.AdminResponse, "Metadata describes %d topics, expected %d", len(reply.Topics), len(topics))
		return
	}
	for i, named := range topics {
		got := &reply.Topics[i]
		t, want := findTopic(im, named.Name, named.ID)
		if t != nil {
			m.checkTopic(im, t, 0, t.Count(), got)
			continue
		}
		if named.ID.IsZero() {
			want = missingTopicCode(named.Name)
		}
		creating := req.AllowAutoCreate && want == event.CodeUnknownTopicOrPartition && got.Code != event.CodeNone
		if got.Code != want && !creating || got.Name != named.Name || len(got.Partitions) > 0 {
			m.failf(property.AdminResponse, "Metadata for missing topic %+v is %+v, expected error %s", named, *got,
				want)
		}
	}
}

// checkTopic checks the description of partitions [from, to) of t.
func (m *Model) checkTopic(im *metadata.Image, t *metadata.Topic, from, to int32, got *event.MetadataTopicReply) {
	if got.Code != event.CodeNone || got.Name != t.Name || got.ID != t.ID || len(got.Partitions) != int(to-from) ||
		got.Internal != strings.HasPrefix(t.Name, "__") {
		m.failf(property.AdminResponse, "topic is described as %+v, expected partitions [%d, %d) of %s", *got, from, to,
			t.Name)
		return
	}
	for i := range got.Partitions {
		g, p, code := &got.Partitions[i], t.Partition(from+int32(i)), event.CodeNone
		if p.Leader == metadata.NoLeader {
			code = event.CodeLeaderNotAvailable
		}
		var offline []event.NodeID
		for _, id := range p.Replicas {
			if isDown(im, id, t.TP(p.Number)) {
				offline = append(offline, id)
			}
		}
		if g.Code != code || g.Partition != p.Number ||
			g.Leader != (event.Leader{Node: p.Leader, Epoch: p.LeaderEpoch}) ||
			!slices.Equal(g.Replicas, p.Replicas) || !slices.Equal(g.ISR, p.ISR) || !slices.Equal(g.ELR, p.ELR) ||
			!slices.Equal(g.LastELR, p.LastELR) || !slices.Equal(g.Offline, offline) || g.Recovering != p.Recovering {
			m.failf(property.AdminResponse, "partition of %s is described as %+v, expected %+v with %v offline", t.Name,
				*g, *p, offline)
		}
	}
}

func (m *Model) checkPage(
	im *metadata.Image, req *event.DescribeTopicPartitions, reply *event.DescribeTopicPartitionsReply,
) {
	names, left, rest := slices.Clone(req.Names), max(req.Limit, 1), reply.Topics
	if req.All {
		for t := range im.Topics() {
			names = append(names, t.Name)
		}
	}
	var next *event.TopicCursor
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name < req.From.Name }) {
		if left == 0 {
			next = cmp.Or(next, &event.TopicCursor{Name: name})
			break
		}
		t := im.TopicNamed(name)
		if len(rest) == 0 || t == nil && rest[0].Code != missingTopicCode(name) {
			m.failf(property.AdminResponse,
				"DescribeTopicPartitions of %+v omits topic %q or has the wrong error for it", *req, name)
			return
		}
		if t != nil {
			from := int32(0)
			if name == req.From.Name {
				from = min(req.From.Partition, t.Count())
			}
			to := min(t.Count(), from+left)
			left -= to - from
			if to < t.Count() {
				next = &event.TopicCursor{Name: name, Partition: to}
			}
			m.checkTopic(im, t, from, to, &rest[0])
		}
		rest = rest[1:]
	}
	if len(rest) > 0 || !reflect.DeepEqual(next, reply.Next) {
		m.failf(property.AdminResponse,
			"DescribeTopicPartitions of %+v has %d extra topics and cursor %v, expected cursor %v", *req, len(rest),
			reply.Next, next)
	}
}

func (m *Model) checkReassignments(
	im *metadata.Image, req *event.ListPartitionReassignments, reply *event.ListPartitionReassignmentsReply,
) {
	var want []event.OngoingReassignment
	for t := range im.Topics() {
		for p := range t.Partitions() {
			named := event.PartitionNamed{Name: t.Name, Partition: p.Number}
			if len(p.Adding)+len(p.Removing) > 0 && (req.All || slices.Contains(req.Partitions, named)) {
				want = append(want, event.OngoingReassignment{
					PartitionNamed: named, Replicas: p.Replicas, Adding: p.Adding, Removing: p.Removing,
				})
			}
		}
	}
	if !reflect.DeepEqual(reply.Partitions, want) { // simulated clients list partitions in order
		m.failf(property.AdminResponse, "ListPartitionReassignments returned %+v, expected %+v", reply.Partitions, want)
	}
}
