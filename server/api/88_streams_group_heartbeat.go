package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// StreamsGroupHeartbeat (key 88), versions 0 and 1 (KIP-1071).
//
//	v0   topology, tasks, statuses and endpoints
//	v1   acceptable recovery lag; the status MISSING_CLIENT_TAGS
var streamsGroupHeartbeat = handler{
	key:    kafka.KeyStreamsGroupHeartbeat,
	decode: decodeStreamsGroupHeartbeat,
	encode: encodeStreamsGroupHeartbeat,
}

// convert returns f of each element of list. The result is nil only if list is.
func convert[A, B any](list []A, f func(A) B) []B {
	if list == nil {
		return nil
	}
	result := make([]B, len(list))
	for i, element := range list {
		result[i] = f(element)
	}
	return result
}

func decodeStreamsGroupHeartbeat(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.StreamsGroupHeartbeatRequest)
	if reason := invalidStreamsHeartbeat(req); reason != "" {
		return nil, streamsHeartbeatResponse(p, &event.StreamsHeartbeatReply{
			Failure: event.Failure{Code: event.CodeInvalidRequest, Reason: reason},
		})
	}
	offset := func(o kmsg.TaskOffset) event.TaskOffset {
		return event.TaskOffset{Subtopology: o.SubtopologyID, Partition: o.Partition, Offset: o.Offset}
	}
	tasks := func(t kmsg.TaskIDs) event.TaskIDs {
		return event.TaskIDs{Subtopology: t.SubtopologyID, Partitions: t.Partitions}
	}
	body := &event.StreamsHeartbeat{
		GroupID: event.GroupID(req.Group), Member: groupMember(req.MemberID, req.InstanceID), Client: p.client(),
		Epoch: req.MemberEpoch, EndpointEpoch: req.EndpointInformationEpoch, Rack: value(req.RackID),
		ProcessID: value(req.ProcessID), RebalanceTimeoutMs: req.RebalanceTimeoutMillis,
		Offsets: convert(req.TaskOffsets, offset), EndOffsets: convert(req.TaskEndOffsets, offset),
		Shutdown: req.ShutdownApplication, KnowsTagStatus: req.Version >= 1,
		Tags: convert(req.ClientTags, func(t kmsg.StreamsGroupHeartbeatRequestClientTag) event.ConfigEntry {
			return event.ConfigEntry{Key: t.Key, Value: t.Value}
		}),
	}
	slices.SortStableFunc(body.Tags, func(a, b event.ConfigEntry) int { return strings.Compare(a.Key, b.Key) })
	if req.Topology != nil {
		body.Topology = &event.Topology{
			Epoch: req.Topology.Epoch, Subtopologies: convert(req.Topology.Subtopologies, decodeSubtopology),
		}
	}
	if req.ActiveTasks != nil {
		body.Owned = &event.Tasks{
			Active: convert(req.ActiveTasks, tasks), Standby: convert(req.StandbyTasks, tasks),
			Warmup: convert(req.WarmupTasks, tasks),
		}
	}
	if e := req.UserEndpoint; e != nil {
		body.Endpoint = &event.UserEndpoint{Host: e.Host, Port: e.Port}
	}
	return body, nil
}

func decodeSubtopology(s kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) event.Subtopology {
	topic := func(t kmsg.TopicInfo) event.StreamsTopic {
		return event.StreamsTopic{
			Name: t.Topic, Partitions: t.NumPartitions, Replicas: t.ReplicationFactor,
			Configs: convert(t.Configs, func(c kmsg.TopicInfoConfig) event.ConfigEntry {
				return event.ConfigEntry{Key: c.Key, Value: c.Value}
			}),
		}
	}
	group := func(g kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup) event.CopartitionGroup {
		return event.CopartitionGroup{Sources: g.SourceTopics, Repartitions: g.RepartitionSourceTopics}
	}
	return event.Subtopology{
		ID: s.SubtopologyID, Sources: s.SourceTopics, RepartitionSinks: s.RepartitionSinkTopics,
		Changelogs: convert(s.StateChangelogTopics, topic), Repartitions: convert(s.RepartitionSourceTopics, topic),
		Copartitioned: convert(s.CopartitionGroups, group),
	}
}

// invalidStreamsHeartbeat returns why req is malformed, or "".
func invalidStreamsHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) string {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch {
	case blank(&req.Group), blank(&req.MemberID), blank(req.InstanceID), blank(req.RackID):
		return "GroupId, MemberId, InstanceId and RackId can't be empty."
	case req.MemberEpoch < event.EpochStaticLeave:
		return fmt.Sprintf("MemberEpoch is %d, but must be at least -2.", req.MemberEpoch)
	case req.MemberEpoch == event.EpochStaticLeave && req.InstanceID == nil:
		return "InstanceId can't be null."
	case (req.ActiveTasks == nil) != (req.StandbyTasks == nil), (req.ActiveTasks == nil) != (req.WarmupTasks == nil):
		return "Either all three lists of tasks or none of them must be null."
	case (req.MemberEpoch == event.EpochJoin) != (req.Topology != nil):
		return "A member must send its topology when it joins, and only then."
	case req.MemberEpoch != event.EpochJoin:
		return ""
	case req.RebalanceTimeoutMillis == -1:
		return "RebalanceTimeoutMs must be provided in first request."
	case req.ActiveTasks == nil || len(req.ActiveTasks)+len(req.StandbyTasks)+len(req.WarmupTasks) > 0:
		return "A member that joins must send three empty lists of tasks."
	}
	for _, s := range req.Topology.Subtopologies {
		if len(s.SourceTopicRegex) > 0 {
			return "Source topics cannot be given by a pattern: name them, or set group.protocol=classic."
		}
	}
	return ""
}

func encodeStreamsGroupHeartbeat(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	resp := streamsHeartbeatResponse(p, as[*event.StreamsHeartbeatReply](p, reply))
	return p.reply(resp, 1+len(resp.ActiveTasks)+len(resp.PartitionsByUserEndpoint))
}

func streamsHeartbeatResponse(p *Pending, r *event.StreamsHeartbeatReply) *kmsg.StreamsGroupHeartbeatResponse {
	resp := response(p, kmsg.NewPtrStreamsGroupHeartbeatResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	resp.MemberID, resp.MemberEpoch, resp.EndpointInformationEpoch = r.MemberID, r.Epoch, r.EndpointEpoch
	resp.HeartbeatIntervalMillis, resp.TaskOffsetIntervalMillis = r.IntervalMs, r.OffsetIntervalMs
	if r.Epoch > 0 {
		resp.AcceptableRecoveryLag = r.RecoveryLag
	}
	resp.Status = []kmsg.StreamsGroupHeartbeatResponseStatus{}
	for _, s := range r.Statuses {
		resp.Status = append(resp.Status,
			kmsg.StreamsGroupHeartbeatResponseStatus{StatusCode: s.Code, StatusDetail: s.Detail})
	}
	if r.Assigned != nil {
		tasks := encodeTasks(*r.Assigned)
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = tasks.ActiveTasks, tasks.StandbyTasks, tasks.WarmupTasks
	}
	resp.PartitionsByUserEndpoint = convert(r.Endpoints, encodeEndpoint)
	return resp
}

func encodeEndpoint(e event.EndpointPartitions) kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint {
	type (
		active  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
		standby = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
	)
	return kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint{
		UserEndpoint: kmsg.Endpoint{Host: e.Host, Port: e.Port},
		ActivePartitions: convert(e.Active, func(t event.TopicPartitions) active {
			return active{Topic: t.Name, Partitions: t.Partitions}
		}),
		StandbyPartitions: convert(e.Standby, func(t event.TopicPartitions) standby {
			return standby{Topic: t.Name, Partitions: t.Partitions}
		}),
	}
}

// encodeTasks returns three lists that are not null.
func encodeTasks(tasks event.Tasks) kmsg.StreamsAssignment {
	list := func(from []event.TaskIDs) []kmsg.TaskIDs {
		to := []kmsg.TaskIDs{}
		for _, ids := range from {
			to = append(to, kmsg.TaskIDs{SubtopologyID: ids.Subtopology, Partitions: ids.Partitions})
		}
		return to
	}
	return kmsg.StreamsAssignment{
		ActiveTasks: list(tasks.Active), StandbyTasks: list(tasks.Standby), WarmupTasks: list(tasks.Warmup),
	}
}
