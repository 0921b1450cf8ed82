package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// ListOffsets (key 2), versions 1 to 11.
//
//	v1   one offset and its timestamp per partition
//	v2   isolation level; throttle time
//	v3   no change in layout
//	v4   current leader epoch; leader epoch of the record in the reply (KIP-320)
//	v5   no change in layout
//	v6   flexible
//	v7   timestamp -3: the record with the largest timestamp (KIP-734)
//	v8   timestamp -4: the earliest local record (KIP-405)
//	v9   timestamp -5: the latest tiered record (KIP-1005)
//	v10  timeout
//	v11  timestamp -6: the earliest record whose upload is pending (KIP-1023)
//
// For a lookup by time, the core finds the batch and this package finds the record, because the core does not
// decompress. If nothing matches, the offset and timestamp are -1 with no error.
var listOffsets = handler{
	key:    kafka.KeyListOffsets,
	decode: decodeListOffsets,
	encode: encodeListOffsets,
}

// sinceVersion returns the first API version that supports timestamp, or the maximum int16 for an undefined negative
// value.
func sinceVersion(timestamp int64) int16 {
	switch {
	case timestamp >= event.TimestampEarliest, timestamp == event.TimestampWritable,
		timestamp == event.TimestampTierStatus, timestamp == event.TimestampDivergence:
		return 0
	case timestamp == event.TimestampMax:
		return 7
	case timestamp == event.TimestampEarliestLocal:
		return 8
	case timestamp == event.TimestampLatestTiered:
		return 9
	case timestamp == event.TimestampPendingUpload:
		return 11
	}
	return 1<<15 - 1
}

// debuggingReplicaID is Kafka's DEBUGGING_REPLICA_ID. It queries the local log, leader or not, including uncommitted
// records.
const debuggingReplicaID = -2

func decodeListOffsets(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ListOffsetsRequest)
	var items []event.ListOffsetsPartition
	for i := range req.Topics {
		topic := &req.Topics[i]
		items = slices.Grow(items, len(topic.Partitions))
		for j := range topic.Partitions {
			from := &topic.Partitions[j]
			items = append(items, event.ListOffsetsPartition{
				Name: topic.Topic, Partition: from.Partition,
				CurrentEpoch: from.CurrentLeaderEpoch, Timestamp: from.Timestamp,
			})
		}
	}
	unknown := func(item event.ListOffsetsPartition) bool { return sinceVersion(item.Timestamp) > req.Version }
	if p.indexItems(len(items), func(i int) bool { return unknown(items[i]) }) == 0 {
		return nil, listOffsetsResponse(nil, p, nil)
	}
	return &event.ListOffsets{
		Partitions: slices.DeleteFunc(items, unknown), DebugReplica: req.ReplicaID == debuggingReplicaID,
		ReadCommitted: req.IsolationLevel == 1,
	}, nil
}

func encodeListOffsets(a *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return p.reply(listOffsetsResponse(a, p, as[*event.ListOffsetsReply](p, reply).Partitions), len(p.coreIndexes))
}

func listOffsetsResponse(a *API, p *Pending, results []event.ListOffsetsPartitionReply) kmsg.Response {
	req := p.request.(*kmsg.ListOffsetsRequest)
	p.checkAcceptedCount(len(results))
	resp := response(p, kmsg.NewPtrListOffsetsResponse)
	resp.Topics = make([]kmsg.ListOffsetsResponseTopic, len(req.Topics))
	item := 0
	for i := range req.Topics {
		from, to := &req.Topics[i], &resp.Topics[i]
		to.Topic = from.Topic
		to.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, len(from.Partitions))
		for j := range from.Partitions {
			result := event.ListOffsetsPartitionReply{Code: event.CodeUnsupportedVersion}
			if index := p.coreIndex(item); index >= 0 {
				result = a.resolveOffset(results[index], from.Partitions[j].Timestamp)
			}
			to.Partitions[j] = listedPartition(from.Partitions[j].Partition, result)
			item++
		}
	}
	return resp
}

func listedPartition(number int32, r event.ListOffsetsPartitionReply) kmsg.ListOffsetsResponseTopicPartition {
	to := kmsg.NewListOffsetsResponseTopicPartition()
	to.Partition, to.ErrorCode = number, int16(r.Code)
	to.Offset, to.Timestamp, to.LeaderEpoch = r.Offset, r.Timestamp, r.Epoch
	if r.Code != event.CodeNone || r.Offset < 0 {
		to.Offset, to.Timestamp, to.LeaderEpoch = -1, -1, -1
	}
	if r.Tier != nil {
		setDetails(&to.UnknownTags, r.Tier)
	}
	return to
}

// NewOffsetResolver returns a function that makes the result of a lookup by time final and drops its batches. It is
// for one shard, and not safe for concurrent use.
func NewOffsetResolver() func(event.ListOffsetsPartitionReply, int64) event.ListOffsetsPartitionReply {
	a := New(Config{Codec: kafka.StoredLimits()})
	return func(r event.ListOffsetsPartitionReply, timestamp int64) event.ListOffsetsPartitionReply {
		r = a.resolveOffset(r, timestamp)
		r.Batch, r.Next = nil, nil
		return r
	}
}

// MayDecompress reports whether encoding reply can decompress a batch, and so wait for Config.Codecs.
func MayDecompress(reply event.Body) bool {
	if r, ok := reply.(*event.ProduceReply); ok {
		return violatesRules(r)
	}
	r, ok := reply.(*event.ListOffsetsReply)
	return ok && slices.ContainsFunc(r.Partitions, func(p event.ListOffsetsPartitionReply) bool {
		return p.Batch != nil
	})
}

// resolveOffset searches r.Batch, and also r.Next if the log start offset may have hidden the best match in r.Batch.
func (a *API) resolveOffset(r event.ListOffsetsPartitionReply, timestamp int64) event.ListOffsetsPartitionReply {
	first := a.pickRecord(r, timestamp)
	if r.Code != event.CodeNone || r.Next == nil || first.Code != event.CodeNone ||
		timestamp != event.TimestampMax && first.Offset >= 0 {
		return first
	}
	r.Batch, r.Offset, r.Epoch = r.Next, -1, record.Batch(r.Next).LeaderEpoch()
	next := a.pickRecord(r, timestamp)
	if next.Code == event.CodeNone && first.Offset >= 0 && first.Timestamp >= next.Timestamp {
		return first
	}
	return next
}

// pickRecord finds the matching record in r.Batch at or after r.Offset. Batches are validated on produce, so a
// decoding failure here is a storage error.
func (a *API) pickRecord(r event.ListOffsetsPartitionReply, timestamp int64) event.ListOffsetsPartitionReply {
	if r.Code != event.CodeNone || r.Batch == nil {
		return r
	}
	var ok bool
	var err error
	b, codec := record.Batch(r.Batch), a.codec
	if b.Codec() != record.CodecNone && a.lease.pool != nil {
		codec = a.lease.acquire()
		defer a.lease.release()
	}
	if timestamp == event.TimestampMax {
		r.Offset, r.Timestamp, ok, err = codec.FindMax(b, r.Offset)
	} else {
		r.Offset, r.Timestamp, ok, err = codec.FindTimestamp(b, r.Offset, timestamp)
	}
	switch {
	case err != nil:
		r.Code = event.CodeKafkaStorageError
	case !ok:
		r.Offset, r.Timestamp, r.Epoch = -1, -1, -1
	}
	return r
}
