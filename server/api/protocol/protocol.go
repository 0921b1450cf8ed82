// Package protocol converts the requests of core/mirror and core/backup to Kafka's wire format, and the responses back.
// It does no I/O, so the simulator uses it too.
//
// A response has one item for each item of the request, in the same order, whatever the broker sent.
package protocol

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/net/kafka"
)

// minFetchVersion is the first version that names topics by ID, so that a fetch cannot read a recreated topic.
const minFetchVersion = 13

// Encode returns the wire form of the Request of an event.MirrorCall. The caller chooses the version.
func Encode(body event.Body) kmsg.Request {
	switch b := body.(type) {
	case *event.Metadata:
		req := kmsg.NewPtrMetadataRequest()
		for _, t := range b.Topics {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &t.Name})
		}
		return req
	case *event.DescribeConfigs:
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, r := range b.Resources {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceType(r.Type), ResourceName: r.Name, ConfigNames: r.Keys,
			})
		}
		return req
	case event.Operation:
		return kafka.OperationRequest(b)
	case *event.Fetch:
		return encodeFetch(b)
	case *event.ListOffsets:
		return encodeListOffsets(b)
	case *event.ListGroups:
		return kmsg.NewPtrListGroupsRequest()
	case *event.ListConfigResources:
		req := kmsg.NewPtrListConfigResourcesRequest()
		req.ResourceTypes = b.Types
		return req
	case *event.ShareOffsets: // It describes all of them.
		req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: string(b.GroupID)}}
		return req
	case *event.OffsetFetch:
		req, group := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewOffsetFetchRequestGroup()
		group.Group = string(b.GroupID)
		req.Groups, req.RequireStable = append(req.Groups, group), b.RequireStable
		return req
	case *event.OffsetCommit:
		return encodeOffsetCommit(b)
	}
	invariant.Violated("MI-5: a mirror cannot send %T", body)
	return nil
}

// MaxVersion limits the version of a request, because later ones name the topics of offsets by ID.
func MaxVersion(key int16) int16 {
	if key == int16(kmsg.OffsetCommit) || key == int16(kmsg.OffsetFetch) {
		return 9
	}
	return kmsg.RequestForKey(key).MaxVersion()
}

func encodeFetch(b *event.Fetch) kmsg.Request {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxWaitMillis, req.MinBytes, req.MaxBytes = -1, b.MaxWaitMs, b.MinBytes, b.MaxBytes
	req.UnknownTags.Set(kafka.TagCompaction, nil)
	for _, from := range b.Partitions {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != from.ID {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: from.Name, TopicID: from.ID})
		}
		p, t := kmsg.NewFetchRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = from.Partition, from.Offset, from.MaxBytes
		p.CurrentLeaderEpoch, p.LastFetchedEpoch = from.CurrentEpoch, from.LastFetchedEpoch
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

func encodeListOffsets(b *event.ListOffsets) kmsg.Request {
	req, at := kmsg.NewPtrListOffsetsRequest(), map[string]int{}
	req.ReplicaID = -1
	if b.DebugReplica {
		req.ReplicaID = -2
	}
	for _, from := range b.Partitions {
		if _, listed := at[from.Name]; !listed {
			at[from.Name] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: from.Name})
		}
		p, t := kmsg.NewListOffsetsRequestTopicPartition(), &req.Topics[at[from.Name]]
		p.Partition, p.CurrentLeaderEpoch, p.Timestamp = from.Partition, from.CurrentEpoch, from.Timestamp
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

func encodeOffsetCommit(b *event.OffsetCommit) kmsg.Request {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = string(b.GroupID), b.MemberID, b.Generation
	for _, from := range b.Topics {
		t := kmsg.OffsetCommitRequestTopic{Topic: from.Name}
		for _, o := range from.Partitions {
			p := kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.Metadata = o.Partition, o.Offset, &o.Metadata
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

// Decode converts the response to Encode(sent). The result may point into resp, and modifies its records.
func Decode(sent event.Body, resp kmsg.Response) *event.MirrorResult {
	var reply event.Body
	switch r := resp.(type) {
	case *kmsg.MetadataResponse:
		if r.ErrorCode != 0 {
			return &event.MirrorResult{Error: "Metadata failed with " + event.Code(r.ErrorCode).String()}
		}
		reply = decodeMetadata(r)
	case *kmsg.DescribeConfigsResponse:
		reply = decodeConfigs(sent.(*event.DescribeConfigs), r)
	case *kmsg.DescribeClusterResponse:
		reply = decodeOperation(sent.(event.Operation), r)
	case *kmsg.FetchResponse:
		if r.Version < minFetchVersion {
			return &event.MirrorResult{Error: "the source must be Apache Kafka 3.1 or later"}
		}
		reply = decodeFetch(sent.(*event.Fetch), r, mirror.Convert)
	case *kmsg.ListOffsetsResponse:
		reply = decodeListOffsets(sent.(*event.ListOffsets), r)
	case *kmsg.ListGroupsResponse:
		list := &event.ListGroupsReply{Code: event.Code(r.ErrorCode)}
		for _, g := range r.Groups {
			list.Groups = append(list.Groups, event.ListedGroup{ID: g.Group, Type: g.GroupType})
		}
		reply = list
	case *kmsg.ListConfigResourcesResponse:
		reply = decodeConfigResources(r)
	case *kmsg.DescribeShareGroupOffsetsResponse:
		reply = decodeShareOffsets(r)
	case *kmsg.OffsetFetchResponse:
		reply = decodeOffsets(r)
	case *kmsg.OffsetCommitResponse:
		reply = decodeCommit(sent.(*event.OffsetCommit), r)
	}
	return &event.MirrorResult{Reply: reply}
}

// missing is the code of an item that a response omits.
const missing = event.CodeUnknownServer

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// decodeOperation gives an error code to a response without a valid result, because a retry would not help.
func decodeOperation(sent event.Operation, r *kmsg.DescribeClusterResponse) event.Body {
	reply, err := kafka.ReadOperationReply(sent, r)
	if err != nil {
		return sent.ErrorReply(event.Failure{Code: event.CodeUnsupportedVersion, Reason: err.Error()})
	}
	return reply
}

func decodeMetadata(r *kmsg.MetadataResponse) event.Body {
	reply := &event.MetadataReply{ClusterID: text(r.ClusterID)}
	for _, b := range r.Brokers {
		reply.Brokers = append(reply.Brokers, event.Broker{Node: event.NodeID(b.NodeID)})
	}
	for _, from := range r.Topics {
		t := event.MetadataTopicReply{
			Code: event.Code(from.ErrorCode), Name: text(from.Topic), ID: from.TopicID, Internal: from.IsInternal,
		}
		for _, p := range from.Partitions {
			t.Partitions = append(t.Partitions, event.MetadataPartition{
				Partition: p.Partition, Leader: event.Leader{Node: event.NodeID(p.Leader), Epoch: p.LeaderEpoch},
				Replicas: nodeIDs(p.Replicas),
			})
		}
		slices.SortFunc(t.Partitions, func(a, b event.MetadataPartition) int {
			return cmp.Compare(a.Partition, b.Partition)
		})
		for i, p := range t.Partitions {
			if int(p.Partition) != i {
				t.Code = cmp.Or(t.Code, event.CodeLeaderNotAvailable)
			}
		}
		reply.Topics = append(reply.Topics, t)
	}
	slices.SortFunc(reply.Topics, func(a, b event.MetadataTopicReply) int { return cmp.Compare(a.Name, b.Name) })
	return reply
}

func nodeIDs(ids []int32) []event.NodeID {
	nodes := make([]event.NodeID, len(ids))
	for i, id := range ids {
		nodes[i] = event.NodeID(id)
	}
	return nodes
}

func decodeConfigs(sent *event.DescribeConfigs, r *kmsg.DescribeConfigsResponse) event.Body {
	reply := &event.DescribeConfigsReply{}
	for _, asked := range sent.Resources {
		to := event.ConfigResourceReply{Code: missing}
		for _, from := range r.Resources {
			if from.ResourceName != asked.Name {
				continue
			}
			to = event.ConfigResourceReply{Code: event.Code(from.ErrorCode)}
			for _, c := range from.Configs {
				if c.Value != nil {
					to.Configs = append(to.Configs, event.Config{Key: c.Name, Value: *c.Value, Source: int8(c.Source)})
				}
			}
		}
		reply.Resources = append(reply.Resources, to)
	}
	return reply
}

func decodeConfigResources(r *kmsg.ListConfigResourcesResponse) event.Body {
	if r.Version == 0 { // It cannot list groups.
		return &event.ListConfigResourcesReply{Code: event.CodeUnsupportedVersion}
	}
	reply := &event.ListConfigResourcesReply{Code: event.Code(r.ErrorCode)}
	for _, from := range r.ConfigResources {
		reply.Resources = append(reply.Resources, event.ConfigResource{Type: from.Type, Name: from.Name})
	}
	return reply
}

func decodeFetch(sent *event.Fetch, r *kmsg.FetchResponse, split func([]byte) ([][]byte, event.Code)) event.Body {
	reply, at := event.NewFetchReply(len(sent.Partitions), missing), make(map[event.TP]int, len(sent.Partitions))
	reply.Code = event.Code(r.ErrorCode)
	for i, p := range sent.Partitions {
		at[event.TP{Topic: p.ID, Partition: p.Partition}] = i
		if r.ThrottleMillis > 0 { // a throttled response has no partitions
			reply.Partitions[i].Code = event.CodeThrottlingQuotaExceeded
		}
	}
	total := 0
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			total += len(p.RecordBatches)
		}
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			i, asked := at[event.TP{Topic: t.TopicID, Partition: p.Partition}]
			if !asked {
				continue
			}
			// The core counts only a partition's own bytes, so one whose appends are slow must not keep the whole
			// response in memory.
			if len(p.RecordBatches) < total/2 {
				p.RecordBatches = slices.Clone(p.RecordBatches)
			}
			batches, code := split(p.RecordBatches)
			reply.Partitions[i] = event.FetchPartitionReply{
				Code: cmp.Or(event.Code(p.ErrorCode), code), Records: batches, HighWatermark: p.HighWatermark,
				LastStable: p.LastStableOffset, LogStart: p.LogStartOffset, Diverging: p.DivergingEpoch.EndOffset >= 0,
				DivergingEpoch: p.DivergingEpoch.Epoch, DivergingEnd: p.DivergingEpoch.EndOffset,
			}
			reply.Partitions[i].Clean, reply.Partitions[i].Purged = kafka.Compaction(&p.UnknownTags)
			_, reply.Partitions[i].Deferred = kafka.Tag(&p.UnknownTags, kafka.TagDeferred)
		}
	}
	return reply
}

func decodeListOffsets(sent *event.ListOffsets, r *kmsg.ListOffsetsResponse) event.Body {
	reply, at := event.NewListOffsetsReply(len(sent.Partitions), missing), map[event.PartitionNamed]int{}
	for i, p := range sent.Partitions {
		at[event.PartitionNamed{Name: p.Name, Partition: p.Partition}] = i
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			i, asked := at[event.PartitionNamed{Name: t.Topic, Partition: p.Partition}]
			if asked && (p.ErrorCode != 0 || p.Offset >= 0 || mayFindNothing(sent.Partitions[i].Timestamp)) {
				reply.Partitions[i].Code, reply.Partitions[i].Offset = event.Code(p.ErrorCode), p.Offset
			}
		}
	}
	return reply
}

// mayFindNothing reports whether -1 is a valid result of a ListOffsets request for timestamp.
func mayFindNothing(timestamp int64) bool {
	return timestamp >= 0 || timestamp == event.TimestampLatestTiered
}

func decodeOffsets(r *kmsg.OffsetFetchResponse) event.Body {
	if len(r.Groups) != 1 {
		return &event.OffsetFetchReply{Code: missing}
	}
	reply := &event.OffsetFetchReply{Code: event.Code(r.Groups[0].ErrorCode)}
	if reply.Code == event.CodeGroupIDNotFound {
		reply.Code = event.CodeNone
	}
	for _, from := range r.Groups[0].Topics {
		t := event.TopicOffsets{MetadataTopic: event.MetadataTopic{Name: from.Topic}}
		for _, p := range from.Partitions {
			t.Partitions = append(t.Partitions, event.PartitionOffset{
				Partition: p.Partition, Offset: p.Offset, Metadata: text(p.Metadata), Code: event.Code(p.ErrorCode),
			})
		}
		reply.Topics = append(reply.Topics, t)
	}
	return reply
}

func decodeCommit(sent *event.OffsetCommit, r *kmsg.OffsetCommitResponse) event.Body {
	codes := map[event.PartitionNamed]event.Code{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			codes[event.PartitionNamed{Name: t.Topic, Partition: p.Partition}] = event.Code(p.ErrorCode)
		}
	}
	reply := &event.GroupReply{}
	for _, t := range sent.Topics {
		for _, p := range t.Partitions {
			code, found := codes[event.PartitionNamed{Name: t.Name, Partition: p.Partition}]
			if !found {
				code = missing
			}
			reply.Items = append(reply.Items, code)
		}
	}
	return reply
}
