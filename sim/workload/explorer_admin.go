package workload

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	meta "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
)

// absentBroker is a broker ID that no run uses.
const absentBroker = 99

func codes(list ...event.Code) []event.Code { return list }

// scratchReplicas returns consecutive brokers for a partition of ScratchTopic.
func (e *explorer) scratchReplicas() (list []int32) {
	n, count := e.header.BrokerCount(), 1
	if e.header.Replicated() {
		count = min(3, n)
	}
	for first, i := e.Below(n), 0; i < count; i++ {
		list = append(list, int32((first+i)%n))
	}
	return list
}

type assignment = kmsg.CreateTopicsRequestTopicReplicaAssignment

func createTopicCode(r kmsg.Response) int16 {
	return r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
}

func (e *explorer) createScratch() experiment {
	t := kmsg.CreateTopicsRequestTopic{
		Topic: ScratchTopic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []assignment{{Replicas: e.scratchReplicas()}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}},
	}
	if e.OneIn(4) {
		t.ReplicaAssignment = slices.Insert(t.ReplicaAssignment, 0, assignment{
			Partition: 1, Replicas: e.scratchReplicas(),
		})
	}
	return experiment{
		req:     &kmsg.CreateTopicsRequest{TimeoutMillis: 500, Topics: []kmsg.CreateTopicsRequestTopic{t}},
		outcome: createTopicCode, want: e.ifBrokersUp(event.CodeNone, event.CodeTopicAlreadyExists),
	}
}

// ifBrokersUp adds the errors that replica placement may get while brokers are unregistered or fenced.
func (e *explorer) ifBrokersUp(want ...event.Code) []event.Code {
	if e.header.BrokerCount() == 1 {
		return want
	}
	return append(want, event.CodeInvalidReplicaAssignment, event.CodeInvalidReplicationFactor)
}

// ifMoved returns the errors that only a reassignment of ScratchTopic can cause, if the controller's self-healing or
// the operator's drains and rebalances may start one.
func (e *explorer) ifMoved(list ...event.Code) []event.Code {
	if e.header.Healing == nil && e.header.Operator == nil {
		return nil
	}
	return list
}

// administer returns an admin request. ScratchTopic exists.
func (e *explorer) administer(c *Client, t *topic) experiment {
	switch e.Below(19) {
	case 0, 1, 2:
		return e.createTopic()
	case 3, 4, 5, 6:
		return e.alterConfig()
	case 7:
		return e.replaceConfigs()
	case 8:
		return e.createPartitions(c.topics[len(c.topics)-1].count)
	case 9:
		return e.reassign()
	case 10:
		topics := []kmsg.ElectLeadersRequestTopic{{Topic: t.Name, Partitions: e.partitions(t)}}
		return experiment{
			req: &kmsg.ElectLeadersRequest{
				TimeoutMillis: fault.Pick[int32](e.Seq, 1, 500), Topics: fault.Pick(e.Seq, nil, topics),
			},
		}
	case 11:
		return experiment{req: kmsg.NewPtrInitProducerIDRequest()}
	case 12:
		return e.updateFeatures()
	case 14, 15, 16, 17, 18:
		return e.credentials()
	}
	return e.removeMissing()
}

// createTopic validates a topic, or tries to create an invalid one.
func (e *explorer) createTopic() experiment {
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: fault.Pick[int32](e.Seq, 1, 500, 500),
		Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "never", NumPartitions: 1, ReplicationFactor: 1,
		}}}
	t, want := &req.Topics[0], codes(event.CodeInvalidRequest)
	switch e.Below(10) {
	case 0:
		t.Topic = fault.Pick(e.Seq, "", ".", "..", "a/b", strings.Repeat("x", 250), "scratch_topic",
			"__cluster_metadata")
		if t.Topic != "__cluster_metadata" {
			want = codes(event.CodeInvalidTopic)
		}
	case 1:
		t.Topic, want = ScratchTopic, codes(event.CodeTopicAlreadyExists)
	case 2:
		t.NumPartitions, want = fault.Pick[int32](e.Seq, 0, -2), codes(event.CodeInvalidPartitions)
	case 3:
		t.ReplicationFactor = fault.Pick(e.Seq, 0, -2, int16(e.header.BrokerCount()+1))
		want = codes(event.CodeInvalidReplicationFactor)
	case 4:
		req.Topics = append(req.Topics, *t)
	case 5:
		t.ReplicaAssignment, t.NumPartitions = []assignment{{Replicas: []int32{0}}}, fault.Pick[int32](e.Seq, -1, 1)
	case 6:
		t.NumPartitions, t.ReplicationFactor, want = -1, -1, codes(event.CodeInvalidReplicaAssignment)
		t.ReplicaAssignment = fault.Pick(e.Seq, []assignment{{Replicas: e.invalidReplicas()}},
			[]assignment{{Partition: 1, Replicas: []int32{0}}},
			[]assignment{{Replicas: []int32{0}}, {Replicas: []int32{0}}},
			[]assignment{{Replicas: []int32{0}}, {Partition: 1, Replicas: []int32{0, 1}}})
	case 7:
		key, value, _ := strings.Cut(fault.Pick(e.Seq, invalidConfigs...), "=")
		t.Configs, want = []kmsg.CreateTopicsRequestTopicConfig{{Name: key, Value: &value}},
			codes(event.CodeInvalidConfig)
	default:
		t.Topic = fault.Pick(e.Seq, strings.Repeat("x", 249), "azAZ09._-", "...")
		req.ValidateOnly, want = true, e.ifBrokersUp(event.CodeNone)
	}
	return experiment{req: req, outcome: createTopicCode, want: want}
}

func (e *explorer) invalidReplicas() []int32 {
	return fault.Pick(e.Seq, []int32{}, []int32{0, 0}, []int32{0, absentBroker})
}

// Topic configs just inside and just outside their ranges. None of the valid ones deletes records.
var (
	validConfigs = []string{
		"max.message.bytes=154", "max.message.bytes=155", "message.timestamp.after.max.ms=1000",
		"message.timestamp.before.max.ms=1000", "message.timestamp.type=LogAppendTime", "segment.ms=1",
		"segment.ms=1000",
		"retention.ms=-1", "retention.bytes=-1", "flush.ms=0", "preallocate=true", "min.cleanable.dirty.ratio=1.0",
		"compression.zstd.level=22", "cleanup.policy=delete", "index.interval.bytes=2147483647",
	}
	invalidConfigs = []string{
		"max.message.bytes=-1", "message.timestamp.type=Now", "segment.ms=0", "retention.ms=-2", "retention.ms=1s",
		"flush.ms=-1", "preallocate=yes", "min.cleanable.dirty.ratio=1.1", "compression.zstd.level=23",
		"cleanup.policy=delete,keep", "index.interval.bytes=2147483648", "min.insync.replicas=0", "retention.mss=1",
	}
)

func (e *explorer) alterConfig() experiment {
	key, value, _ := strings.Cut(fault.Pick(e.Seq, validConfigs...), "=")
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: ScratchTopic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	r, want := &req.Resources[0], codes(event.CodeNone)
	switch c := &r.Configs[0]; e.Below(16) {
	case 0, 1, 2:
		c.Name, value, _ = strings.Cut(fault.Pick(e.Seq, invalidConfigs...), "=")
		want = codes(event.CodeInvalidConfig)
	case 3:
		r.Configs, want = append(r.Configs, *c), codes(event.CodeInvalidRequest)
	case 4:
		req.Resources, want = append(req.Resources, *r), codes(event.CodeInvalidRequest)
	case 5:
		r.ResourceName, want = "missing", codes(event.CodeUnknownTopicOrPartition)
	case 6:
		c.Name, c.Op, want = "flush.ms", kmsg.IncrementalAlterConfigOpAppend, codes(event.CodeInvalidConfig)
	case 7:
		c.Name, value = "cleanup.policy", "delete"
		c.Op = fault.Pick(e.Seq, kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract)
	case 8:
		c.Op, c.Value = kmsg.IncrementalAlterConfigOpDelete, nil
	case 9:
		req.ValidateOnly = true
	case 10:
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, strconv.Itoa(e.Below(e.header.BrokerCount()))
		c.Name, value, _ = strings.Cut(fault.Pick(e.Seq, "log.flush.interval.ms=5", "message.max.bytes=15000"), "=")
		if e.header.BrokerCount() > 1 {
			want = append(want, event.CodeInvalidRequest) // it may not have registered yet
		}
	}
	return experiment{req: req, want: want, outcome: alterConfigsCode}
}

func (e *explorer) replaceConfigs() experiment {
	key, value, _ := strings.Cut(fault.Pick(e.Seq, validConfigs...), "=")
	req := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: ScratchTopic,
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Value: new("2")},
			{Name: key, Value: &value}},
	}}}
	return experiment{req: req, want: codes(event.CodeNone), outcome: func(r kmsg.Response) int16 {
		return r.(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode
	}}
}

// createPartitions grows ScratchTopic, which has at least count partitions, or tries to.
func (e *explorer) createPartitions(count int32) experiment {
	req := &kmsg.CreatePartitionsRequest{TimeoutMillis: 500, ValidateOnly: e.OneIn(3),
		Topics: []kmsg.CreatePartitionsRequestTopic{{
			Topic: ScratchTopic, Count: count + 1,
			Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: e.scratchReplicas()}},
		}}}
	t, want := &req.Topics[0], codes(event.CodeInvalidPartitions)
	switch e.Below(5) {
	case 0:
		t.Count, t.Assignment = count-int32(e.Below(2)), nil
	case 1:
		t.Topic, want = "missing", codes(event.CodeUnknownTopicOrPartition)
	case 2:
		t.Assignment[0].Replicas, want = e.invalidReplicas(), append(want, event.CodeInvalidReplicaAssignment)
	default:
		want = e.ifBrokersUp(event.CodeNone, event.CodeInvalidPartitions)
	}
	want = append(want, e.ifMoved(event.CodeReassignmentInProgress)...)
	return experiment{req: req, want: want, outcome: func(r kmsg.Response) int16 {
		return r.(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode
	}}
}

// reassign requests a reassignment that must be rejected, or cancels one.
func (e *explorer) reassign() experiment {
	var p kmsg.AlterPartitionAssignmentsRequestTopicPartition
	want := append(e.ifMoved(event.CodeNone, event.CodeInvalidReplicaAssignment), event.CodeNoReassignmentInProgress)
	switch e.Below(3) {
	case 0:
		p.Partition, want = 1000, codes(event.CodeUnknownTopicOrPartition)
	case 1:
		p.Replicas, want = e.invalidReplicas(), codes(event.CodeInvalidReplicaAssignment)
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: ScratchTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{p},
	}}
	return experiment{req: req, want: want, outcome: func(r kmsg.Response) int16 {
		return r.(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0].ErrorCode
	}}
}

func (e *explorer) updateFeatures() experiment {
	u := kmsg.UpdateFeaturesRequestFeatureUpdate{
		Feature: meta.VersionFeature, MaxVersionLevel: meta.MaxVersion, UpgradeType: 1,
	}
	want := event.CodeInvalidUpdateVersion
	switch e.Below(4) {
	case 0:
		u.Feature = "missing"
	case 1:
		u.MaxVersionLevel++
	case 2:
		u.MaxVersionLevel, u.UpgradeType = meta.MinVersion-1, 2
	default:
		want = event.CodeNone
	}
	return experiment{
		req: &kmsg.UpdateFeaturesRequest{
			TimeoutMillis: 500, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{u},
		},
		want: codes(want), outcome: func(r kmsg.Response) int16 { return r.(*kmsg.UpdateFeaturesResponse).ErrorCode },
	}
}

// removeMissing tries to remove a topic or a broker that does not exist, or the only broker.
func (e *explorer) removeMissing() experiment {
	x := experiment{outcome: func(r kmsg.Response) int16 {
		if deleted, ok := r.(*kmsg.DeleteTopicsResponse); ok {
			return deleted.Topics[0].ErrorCode
		}
		return r.(*kmsg.UnregisterBrokerResponse).ErrorCode
	}}
	switch kind := e.Below(3); {
	case kind == 0:
		x.req = &kmsg.DeleteTopicsRequest{
			TimeoutMillis: 500, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: [16]byte{1}}},
		}
		x.minVersion, x.want = 6, codes(event.CodeUnknownTopicID)
	case kind == 1 && e.header.BrokerCount() == 1:
		x.req, x.want = &kmsg.UnregisterBrokerRequest{}, codes(event.CodeInvalidRequest)
	default:
		x.req, x.want = &kmsg.UnregisterBrokerRequest{BrokerID: absentBroker}, codes(event.CodeBrokerIDNotRegistered)
	}
	return x
}
