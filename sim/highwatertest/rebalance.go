package highwatertest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
)

// rebalanceTime exceeds the default heartbeat intervals of all group protocols, so that all members notice.
const rebalanceTime = 6 * time.Second

// viewGroup returns the coordinator of the group that t names, and the group's state there.
func viewGroup(w *simulation, t Target) (broker int, _ group.View, _ error) {
	coordinator, err := t.resolve(w)
	if err != nil {
		return 0, group.View{}, err
	}
	if w.Up(coordinator[0]) {
		groups, _, _ := w.Broker(coordinator[0]).Coordinators(0)
		for p := range groups.Loaded() {
			if view := p.State().(*group.Coordinator).View(t.name); len(view.Members) > 0 {
				return coordinator[0], view, nil
			}
		}
	}
	return 0, group.View{}, fmt.Errorf("group %q has no members, or its coordinator is not ready", t.name)
}

// joinGroup returns nil once the fault's consumer is a member of the group.
func (j *injection) joinGroup(w *simulation) error {
	broker, view, err := viewGroup(w, j.target)
	if err != nil {
		return err
	}
	o, name := &j.operation, fmt.Sprintf("force-rebalance-%08x", uint32(j.seed))
	for _, m := range view.Members {
		if strings.HasPrefix(m.MemberID, name) {
			o.leave = leaveRequest(&view, &m)
			return nil
		}
	}
	if view.State != "Stable" {
		return fmt.Errorf("group %q is in the state %s, not Stable", view.ID, view.State)
	}
	req, err := joinRequest(&view, name)
	if err != nil {
		return err
	}
	o.send(w, broker, name, req)
	return errors.New("the coordinator has not added the consumer")
}

// joinRequest returns a request that joins a group with the subscription of its first member.
func joinRequest(view *group.View, name string) (kmsg.Request, error) {
	model := &view.Members[0]
	switch view.Type {
	case "share":
		return &kmsg.ShareGroupHeartbeatRequest{
			Version: 1, GroupID: view.ID, MemberID: name, SubscribedTopicNames: model.Topics,
		}, nil
	case "streams":
		none := []kmsg.TaskIDs{}
		return &kmsg.StreamsGroupHeartbeatRequest{
			Group: view.ID, MemberID: name, ProcessID: &name, RebalanceTimeoutMillis: model.RebalanceMs,
			Topology: requestTopology(&view.Topology.Topology), ActiveTasks: none, StandbyTasks: none,
			WarmupTasks: none,
		}, nil
	case "consumer":
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: view.ID, MemberID: name, RebalanceTimeoutMillis: model.RebalanceMs,
			SubscribedTopicNames: model.Topics, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		if model.Regex != "" {
			req.SubscribedTopicRegex = &model.Regex
		}
		return req, nil
	}
	// Other assignors need user data that only their own clients can write.
	standard := []string{"range", "roundrobin", "sticky", "cooperative-sticky"}
	var subscription kmsg.ConsumerMemberMetadata
	if view.ProtocolType != "consumer" || !slices.Contains(standard, view.Protocol) ||
		subscription.ReadFrom(model.Metadata) != nil {
		return nil, fmt.Errorf("classic group %q has the protocol type %q and the assignor %q, expected consumers "+
			"that use one of %s", view.ID, view.ProtocolType, view.Protocol, strings.Join(standard, ", "))
	}
	subscription = kmsg.ConsumerMemberMetadata{Topics: subscription.Topics}
	return &kmsg.JoinGroupRequest{
		Version: 3, // the last that joins without first asking for a member ID
		Group:   view.ID, SessionTimeoutMillis: model.SessionMs, RebalanceTimeoutMillis: model.RebalanceMs,
		ProtocolType: view.ProtocolType,
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: view.Protocol, Metadata: subscription.AppendTo(nil)}},
	}, nil
}

// leaveGroup removes the fault's consumer. If the coordinator is unavailable, the consumer's session expires instead.
func (j *injection) leaveGroup(w *simulation) {
	j.operation.abandon()
	if broker, _, err := viewGroup(w, j.target); err == nil {
		j.operation.send(w, broker, "", j.operation.leave)
	}
}

// leaveRequest returns a request that removes a member from a group.
func leaveRequest(view *group.View, m *group.MemberView) kmsg.Request {
	switch {
	case m.Classic:
		return &kmsg.LeaveGroupRequest{Version: 2, Group: view.ID, MemberID: m.MemberID}
	case view.Type == "share":
		return &kmsg.ShareGroupHeartbeatRequest{
			Version: 1, GroupID: view.ID, MemberID: m.MemberID, MemberEpoch: event.EpochLeave,
		}
	case view.Type == "streams":
		return &kmsg.StreamsGroupHeartbeatRequest{
			Group: view.ID, MemberID: m.MemberID, MemberEpoch: event.EpochLeave, RebalanceTimeoutMillis: -1,
		}
	}
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: view.ID, MemberID: m.MemberID, MemberEpoch: event.EpochLeave, RebalanceTimeoutMillis: -1,
	}
}

// requestTopology returns t as a member sends it. A group admits only members that send its own topology.
func requestTopology(t *event.Topology) *kmsg.StreamsGroupHeartbeatRequestTopology {
	infos := func(topics []event.StreamsTopic) (list []kmsg.TopicInfo) {
		for _, topic := range topics {
			info := kmsg.TopicInfo{
				Topic: topic.Name, NumPartitions: topic.Partitions, ReplicationFactor: topic.Replicas,
			}
			for _, c := range topic.Configs {
				info.Configs = append(info.Configs, kmsg.TopicInfoConfig{Key: c.Key, Value: c.Value})
			}
			list = append(list, info)
		}
		return list
	}
	topology := &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: t.Epoch}
	for _, s := range t.Subtopologies {
		sub := kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			SubtopologyID: s.ID, SourceTopics: s.Sources, RepartitionSinkTopics: s.RepartitionSinks,
			StateChangelogTopics: infos(s.Changelogs), RepartitionSourceTopics: infos(s.Repartitions),
		}
		for _, g := range s.Copartitioned {
			sub.CopartitionGroups = append(sub.CopartitionGroups,
				kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{
					SourceTopics: g.Sources, RepartitionSourceTopics: g.Repartitions,
				})
		}
		topology.Subtopologies = append(topology.Subtopologies, sub)
	}
	return topology
}
