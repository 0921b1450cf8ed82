package workload

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	catalog "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
)

// This file varies the requests of erratic clients, in plans with fault.ErraticLimits.Varied.

// memberOptions is the configuration of an erratic member. The zero value is the one that it starts with.
type memberOptions struct {
	extraTopic string   // a second subscribed topic, or ""
	regex      string   // of a KIP-848 member
	assignor   *string  // of a KIP-848 member
	protocols  []string // of a classic member, in order of preference; nil for roundrobin alone
	halvings   int      // of its timeouts
}

// changeOptions changes one option. A classic member then joins again.
func (e *erratic) changeOptions() {
	o := &e.group.options
	switch e.Below(4) {
	case 0, 1:
		o.extraTopic = fault.Pick(e.Seq, "", ErraticTopic, ErraticTopic, e.c.topics[len(e.c.topics)-1].Name)
		o.regex = fault.Pick(e.Seq, "", "", "", `erratic\..*`, "erratic") // The last matches only a prefix.
	case 2:
		o.assignor = fault.Pick(e.Seq, new("range"), new("uniform"))
		o.protocols = fault.Pick(e.Seq, nil, []string{"range", "roundrobin"}, []string{"range", "roundrobin"},
			[]string{"roundrobin", "range"})
	default:
		o.halvings = 1 - o.halvings
	}
	e.group.step = ""
}

// subscription returns the topics to which the member subscribes by name.
func (e *erratic) subscription() []string {
	names := []string{e.c.topics[e.group.topic].Name}
	if extra := e.group.options.extraTopic; extra != "" {
		names = slices.Compact(append(names, extra))
	}
	return names
}

// changeTopic creates, extends or deletes ErraticTopic.
func (e *erratic) changeTopic() {
	create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 500, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: ErraticTopic, NumPartitions: 1, ReplicationFactor: max(e.c.topics[0].Replicas, 1)},
	}}
	extend := &kmsg.CreatePartitionsRequest{
		Version: 3, TimeoutMillis: 500, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: ErraticTopic, Count: 2}},
	}
	remove := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 500, TopicNames: []string{ErraticTopic}}
	req := fault.Pick[kmsg.Request](e.Seq, create, create, extend, remove)
	e.send(e.c.defaultBroker, req)
}

func (e *erratic) varyJoin(req *kmsg.JoinGroupRequest) {
	if names, data := e.group.options.protocols, req.Protocols[0].Metadata; names != nil {
		req.Protocols = nil
		for _, name := range names {
			req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: data})
		}
	}
	if !e.varies(5) {
		return
	}
	switch e.Below(6) {
	case 0:
		req.SessionTimeoutMillis = fault.Pick[int32](e.Seq, 0, 1_800_001) // Both are invalid.
	case 1:
		req.ProtocolType = "connect"
	case 2:
		req.Protocols[0].Name = "sticky"
	default:
		if req.InstanceID == nil {
			req.Version = int16(e.Between(2, 4))
		}
	}
}

func (e *erratic) varyHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) {
	o := &e.group.options
	req.ServerAssignor = o.assignor
	if o.regex != "" || e.varies(2) {
		req.SubscribedTopicRegex = new(o.regex)
	}
	if req.MemberEpoch > event.EpochJoin && e.varies(3) { // as a client does while nothing changes
		req.SubscribedTopicNames, req.SubscribedTopicRegex, req.ServerAssignor = nil, nil, nil
		req.RebalanceTimeoutMillis = -1
	}
}

func (e *erratic) varyCommit(req *kmsg.OffsetCommitRequest) {
	if !e.varies(6) {
		return
	}
	switch p := &req.Topics[0].Partitions[0]; e.Below(5) {
	case 0:
		p.Metadata = new(strings.Repeat("x", 4097)) // It exceeds offset.metadata.max.bytes.
	case 1:
		p.Partition = fault.Pick(e.Seq, -1, e.c.topics[0].Partitions)
	case 2:
		if req.Version == 9 && req.Topics[0].Topic == e.c.topics[0].Name {
			req.Version, req.Topics[0].TopicID = 10, e.c.topics[0].id // A second topic has an unknown ID.
			for i := 1; i < len(req.Topics); i++ {
				req.Topics[i].TopicID = [16]byte{1}
			}
		}
	default:
		req.Version = min(req.Version, 8) // It has no member epochs.
	}
}

func (e *erratic) varyShareConfigs(r *kmsg.IncrementalAlterConfigsRequestResource) {
	if !e.varies(1) {
		return
	}
	set := func(name string, values ...string) {
		r.Configs = append(r.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: new(fault.Pick(e.Seq, values...))})
	}
	r.Configs = nil
	set("share.auto.offset.reset", "earliest", "earliest", "earliest", "latest", "by_duration:PT0.1S")
	set("share.isolation.level", "read_committed", "read_uncommitted")
	set("share.renew.acknowledge.enable", "true", "true", "false")
	// Neither topic accepts dead letters, so they wait until the group has none.
	set("errors.deadletterqueue.topic.name", "", "", "", "dlq.missing", e.c.topics[0].Name)
}

// confuseGroupType sends a request of another protocol to a group of which the client is a member.
func (e *erratic) confuseGroupType(id string) {
	var req kmsg.Request = &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: id, MemberID: e.group.current.id, MemberEpoch: e.group.current.epoch,
	}
	if member := e.shareMemberID(); id == erraticShareGroup {
		req = fault.Pick[kmsg.Request](e.Seq,
			&kmsg.HeartbeatRequest{Version: 4, Group: id, MemberID: member, Generation: e.share.epoch},
			&kmsg.JoinGroupRequest{
				Version: 5, Group: id, SessionTimeoutMillis: 20, ProtocolType: "share",
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "simple"}},
			},
			&kmsg.OffsetCommitRequest{
				Version: 9, Group: id, MemberID: member, Generation: e.share.epoch,
				Topics: []kmsg.OffsetCommitRequestTopic{
					{Topic: e.c.topics[0].Name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}},
				},
			})
	}
	e.tell(destination{key: id}, req)
}

// abortEnded sends the groups an operator's abort marker for a transaction that has ended.
func (e *erratic) abortEnded() {
	ended := e.producer.former
	ended.Epoch--
	e.tell(destination{key: fault.Pick(e.Seq, erraticGroup, erraticOtherGroup)},
		abortMarker(ended, catalog.OffsetsTopic, 0, 1))
}

// abortMarker returns the request with which an operator aborts a transaction (KIP-664).
func abortMarker(p event.Producer, topic string, partitions ...int32) kmsg.Request {
	return &kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: p.ID, ProducerEpoch: p.Epoch, CoordinatorEpoch: -1,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: partitions}},
	}}}
}
