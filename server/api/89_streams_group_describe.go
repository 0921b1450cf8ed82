package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// StreamsGroupDescribe (key 89), versions 0 and 1 (KIP-1071).
//
//	v0   topology, members, their tasks and authorized operations
//	v1   assignor; a description of the processors, which Highwater never stores
var streamsGroupDescribe = handler{
	key:    kafka.KeyStreamsGroupDescribe,
	decode: decodeStreamsGroupDescribe,
	encode: encodeStreamsGroupDescribe,
}

// descriptionNotStored is the TopologyDescriptionStatus of a group without a description.
const descriptionNotStored = 1

func decodeStreamsGroupDescribe(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.StreamsGroupDescribeRequest)
	return groupBatch(&req.Groups, func(id event.GroupID) event.KeyedRequest {
		return &event.DescribeStreamsGroup{GroupID: id}
	}), nil
}

func encodeStreamsGroupDescribe(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, resp := p.request.(*kmsg.StreamsGroupDescribeRequest), response(p, kmsg.NewPtrStreamsGroupDescribeResponse)
	resp.Groups = make([]kmsg.StreamsGroupDescribeResponseGroup, len(req.Groups))
	for i, r := range groupResults[*event.DescribeStreamsGroupReply](p, reply, len(req.Groups)) {
		g := kmsg.NewStreamsGroupDescribeResponseGroup()
		g.ErrorCode, g.ErrorMessage, g.Group, g.State = int16(r.Code), text(r.Reason), req.Groups[i], r.State
		g.Epoch, g.AssignmentEpoch, g.AssignorName = r.Epoch, r.AssignmentEpoch, text(r.Assignor)
		g.AuthorizedOperations = authorizedOperations(req.IncludeAuthorizedOperations && g.ErrorCode == 0,
			groupOperations, r.Denied)
		if req.IncludeTopologyDescription && g.ErrorCode == 0 {
			g.TopologyDescriptionStatus = descriptionNotStored
		}
		if r.Topology != nil {
			g.Topology = describedTopology(r.Topology)
			for j := range r.Members {
				g.Members = append(g.Members, describedStreamsMember(&r.Members[j], r.Topology.Epoch))
			}
		}
		resp.Groups[i] = g
	}
	return p.reply(resp, len(resp.Groups))
}

func describedTopology(t *event.Topology) *kmsg.StreamsGroupDescribeResponseGroupTopology {
	type subtopology = kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology
	topic := func(t event.StreamsTopic) kmsg.TopicInfo {
		return kmsg.TopicInfo{
			Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.Replicas,
			Configs: convert(t.Configs, func(c event.ConfigEntry) kmsg.TopicInfoConfig {
				return kmsg.TopicInfoConfig{Key: c.Key, Value: c.Value}
			}),
		}
	}
	described := &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: t.Epoch, Subtopologies: []subtopology{}}
	for _, s := range t.Subtopologies {
		described.Subtopologies = append(described.Subtopologies, subtopology{
			SubtopologyID: s.ID, SourceTopics: s.Sources, RepartitionSinkTopics: s.RepartitionSinks,
			StateChangelogTopics: convert(s.Changelogs, topic), RepartitionSourceTopics: convert(s.Repartitions, topic),
		})
	}
	return described
}

func describedStreamsMember(m *event.StreamsMember, topologyEpoch int32) kmsg.StreamsGroupDescribeResponseGroupMember {
	offset := func(o event.TaskOffset) kmsg.TaskOffset {
		return kmsg.TaskOffset{SubtopologyID: o.Subtopology, Partition: o.Partition, Offset: o.Offset}
	}
	to := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.MemberID, MemberEpoch: m.Epoch, InstanceID: text(m.InstanceID), RackID: text(m.Rack),
		ClientID: m.ClientID, ClientHost: m.ClientHost, TopologyEpoch: topologyEpoch, ProcessID: m.ProcessID,
		TaskOffsets: convert(m.Offsets, offset), TaskEndOffsets: convert(m.EndOffsets, offset),
		Assignment: encodeTasks(m.Assigned), TargetAssignment: encodeTasks(m.Target),
		ClientTags: convert(m.Tags, func(t event.ConfigEntry) kmsg.StreamsGroupDescribeResponseGroupMemberClientTag {
			return kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: t.Key, Value: t.Value}
		}),
	}
	if e := m.Endpoint; e != nil {
		to.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.Host, Port: e.Port}
	}
	return to
}
