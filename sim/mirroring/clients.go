package mirroring

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/mirror/protocol"
)

// noResponse stands for the code of a request that got no response.
const noResponse event.Code = -100

// place is a partition by name, which is the same in both clusters.
type place struct {
	topic     string
	partition int32
}

func (p place) String() string { return fmt.Sprintf("%s-%d", p.topic, p.partition) }

// places lists the partitions of the named topics that exist in c.
func (c *cluster) places(topics ...string) (list []place) {
	for _, name := range topics {
		for t, i := c.topic(name), int32(0); t != nil && i < t.Count(); i++ {
			list = append(list, place{name, i})
		}
	}
	return list
}

// produce appends a batch with acks=all. txn is its transactional ID, or nil.
func (a *actor) produce(c *cluster, at place, b record.Batch, txn *string) (base int64, code event.Code) {
	t := c.topic(at.topic)
	if t == nil {
		a.sleep(20 * ms)
		return -1, noResponse
	}
	resp := request[*kmsg.ProduceResponse](a, c, c.leader(at.topic, at.partition), &kmsg.ProduceRequest{
		TransactionID: txn, Acks: -1, TimeoutMillis: 2000, Topics: []kmsg.ProduceRequestTopic{{
			TopicID: t.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: at.partition, Records: b}},
		}},
	})
	if resp == nil {
		return -1, noResponse
	}
	p := &resp.Topics[0].Partitions[0]
	if p.ErrorCode == 0 {
		a.Acked++
	}
	return p.BaseOffset, event.Code(p.ErrorCode)
}

// fill adds random records to w. Few keys make compaction frequent, and rare keys leave values that only a tombstone
// removes.
func (a *actor) fill(w *record.Builder) record.Batch {
	for range 1 + a.rand.IntN(4) {
		key, value := fmt.Append(nil, a.rand.IntN(1+a.rand.IntN(40))), fmt.Appendf(nil, "%0150d", a.rand.Uint64())
		if a.rand.IntN(4) == 0 {
			value = nil
		}
		w.Add(startMs+int64(a.now/ms)-a.rand.Int64N(50), key, value, record.Header{Key: "h", Value: key})
	}
	return w.Build()
}

// transact runs one transaction after another at the source, until stop returns true. It starts a new epoch after
// every error, and ends with no transaction open.
func (a *actor) transact(id string, pick func() place, stop func() bool) {
	init := &kmsg.InitProducerIDRequest{
		TransactionalID: &id, TransactionTimeoutMillis: 30_000, ProducerID: -1, ProducerEpoch: -1,
	}
	for {
		node := a.coordinator(a.source, metadata.TransactionsTopic, id)
		p := request[*kmsg.InitProducerIDResponse](a, a.source, node, init)
		if p == nil || p.ErrorCode != 0 {
			a.sleep(100 * ms)
			continue
		}
		if stop() {
			return
		}
		for ok := true; ok && !stop(); {
			ok = a.transactOnce(id, p, pick)
		}
	}
}

func (a *actor) transactOnce(id string, p *kmsg.InitProducerIDResponse, pick func() place) bool {
	sequences := map[place]int32{}
	for range 1 + a.rand.IntN(4) {
		at, w := pick(), record.NewBuilder()
		w.ProducerID, w.ProducerEpoch = p.ProducerID, p.ProducerEpoch
		w.BaseSequence, w.Transactional = sequences[at], true
		b := a.fill(w)
		if _, code := a.produce(a.source, at, b, &id); code != event.CodeNone {
			return false
		}
		sequences[at] += b.Count()
		a.sleep(a.between(0, 200*ms))
	}
	end := request[*kmsg.EndTxnResponse](a, a.source, a.coordinator(a.source, metadata.TransactionsTopic, id),
		&kmsg.EndTxnRequest{
			TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Commit: a.rand.IntN(3) > 0,
		})
	if end == nil || end.ErrorCode != 0 {
		return false
	}
	p.ProducerID, p.ProducerEpoch = end.ProducerID, end.ProducerEpoch
	a.sleep(20 * ms)
	return true
}

// abortHanging aborts the open transactions of a source partition, as an operator does once an unclean election has
// lost their markers (KIP-664). The producers must have stopped.
func (a *actor) abortHanging(at place) {
	a.retry(property.Liveness, func() string {
		leader := a.source.leader(at.topic, at.partition)
		resp := request[*kmsg.DescribeProducersResponse](a, a.source, leader, &kmsg.DescribeProducersRequest{
			Topics: []kmsg.DescribeProducersRequestTopic{{Topic: at.topic, Partitions: []int32{at.partition}}},
		})
		if resp == nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return fmt.Sprintf("the producers of %s cannot be described", at)
		}
		for _, p := range resp.Topics[0].Partitions[0].ActiveProducers {
			if p.CurrentTxnStartOffset >= 0 {
				a.exchange(a.source.Dial, leader, &kmsg.WriteTxnMarkersRequest{
					Markers: []kmsg.WriteTxnMarkersRequestMarker{{
						ProducerID: p.ProducerID, ProducerEpoch: int16(p.ProducerEpoch),
						CoordinatorEpoch: max(p.CoordinatorEpoch, 0),
						Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{
							{Topic: at.topic, Partitions: []int32{at.partition}},
						},
					}},
				})
				return fmt.Sprintf("producer %d has an open transaction in %s", p.ProducerID, at)
			}
		}
		return ""
	})
}

// ask sends a request in the form that a mirror uses, and returns the response or nil.
func ask[R event.Body](a *actor, c *cluster, node int, req event.Body) (reply R) {
	if resp := a.exchange(c.Dial, node, protocol.Encode(req)); resp != nil {
		reply, _ = protocol.Decode(req, resp).Reply.(R)
	}
	return reply
}

// commit commits an offset of a group without members, and reports whether that was acknowledged.
func (a *actor) commit(c *cluster, group string, at place, offset int64) bool {
	r := ask[*event.GroupReply](a, c, a.coordinator(c, metadata.OffsetsTopic, group), &event.OffsetCommit{
		GroupID: event.GroupID(group), Generation: -1, Topics: []event.TopicOffsets{{
			MetadataTopic: event.MetadataTopic{Name: at.topic},
			Partitions:    []event.PartitionOffset{{Partition: at.partition, Offset: offset}},
		}},
	})
	return r != nil && r.Items[0] == event.CodeNone
}

// offsets returns the committed offsets of a group, or nil if the request fails.
func (a *actor) offsets(c *cluster, group string) map[place]event.PartitionOffset {
	r := ask[*event.OffsetFetchReply](a, c, a.coordinator(c, metadata.OffsetsTopic, group),
		&event.OffsetFetch{GroupID: event.GroupID(group)})
	if r == nil || r.Code != event.CodeNone {
		return nil
	}
	found := map[place]event.PartitionOffset{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			found[place{t.Name, p.Partition}] = p
		}
	}
	return found
}

// checkpoint returns what the target reports about a partition, or the zero value.
func (a *actor) checkpoint(at place) mirror.Checkpoint {
	o := a.offsets(a.target, metadata.MirrorGroupPrefix+mirrorName)[at]
	if t := a.target.topic(at.topic); t != nil {
		if c, ok := mirror.ParseCheckpoint(t.ID, o.Offset, o.Metadata); ok {
			return c
		}
	}
	return mirror.Checkpoint{}
}

// contents is what a consumer has read from a partition.
type contents struct {
	start, end, stable int64
	records            []entry
}

// read fetches a whole partition. It returns nil if a request fails.
func (a *actor) read(c *cluster, at place) *contents {
	t, leader := c.topic(at.topic), c.leader(at.topic, at.partition)
	first := ask[*event.ListOffsetsReply](a, c, leader, &event.ListOffsets{Partitions: []event.ListOffsetsPartition{
		{Name: at.topic, Partition: at.partition, CurrentEpoch: -1, Timestamp: event.TimestampEarliest},
	}})
	if first == nil || first.Partitions[0].Code != event.CodeNone {
		return nil
	}
	got := &contents{start: first.Partitions[0].Offset}
	for next := got.start; ; {
		resp := request[*kmsg.FetchResponse](a, c, leader, protocol.Encode(&event.Fetch{
			MaxBytes: 1 << 19, Partitions: []event.FetchPartition{{
				ID: t.ID, Partition: at.partition, CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: next,
				MaxBytes: 1 << 19,
			}},
		}))
		if resp == nil || len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return nil
		}
		p := &resp.Topics[0].Partitions[0]
		got.end, got.stable = p.HighWatermark, p.LastStableOffset
		for b := range record.Batches([][]byte{p.RecordBatches}) {
			got.records, next = append(got.records, entries(b, next)...), b.NextOffset()
		}
		if next >= got.end {
			return got
		}
	}
}

// admin repeats a request at any broker until it succeeds. code extracts the result, and done lists the errors that
// mean that an earlier attempt has succeeded.
func admin[R kmsg.Response](a *actor, c *cluster, req kmsg.Request, code func(R) int16, done ...event.Code) {
	a.retry(property.Liveness, func() string {
		got := noResponse
		if resp, ok := a.exchange(c.Dial, a.rand.IntN(brokers), req).(R); ok {
			got = event.Code(code(resp))
		}
		for _, accepted := range append(done, event.CodeNone) {
			if got == accepted {
				return ""
			}
		}
		return fmt.Sprintf("%s in the %s fails with %d", kmsg.NameForKey(req.Key()), c.name, got)
	})
}

// createTopic creates a topic in the source. configs alternates keys and values.
func (a *actor) createTopic(name string, partitions int32, replicas int16, configs ...string) {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: replicas}
	for i := 0; i < len(configs); i += 2 {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: configs[i], Value: &configs[i+1]})
	}
	admin(a, a.source, &kmsg.CreateTopicsRequest{TimeoutMillis: 2000, Topics: []kmsg.CreateTopicsRequestTopic{t}},
		func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode }, event.CodeTopicAlreadyExists)
	a.await(func() bool { return a.source.topic(name) != nil })
}

func (a *actor) deleteTopic(c *cluster, name string) {
	a.await(func() bool { return c.topic(name) != nil })
	req := &kmsg.DeleteTopicsRequest{
		TimeoutMillis: 2000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: c.topic(name).ID}},
	}
	admin(a, c, req, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode },
		event.CodeUnknownTopicID)
}

func (a *actor) addPartitions(name string, count int32) {
	req := &kmsg.CreatePartitionsRequest{
		TimeoutMillis: 2000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}},
	}
	admin(a, a.source, req, func(r *kmsg.CreatePartitionsResponse) int16 { return r.Topics[0].ErrorCode },
		event.CodeInvalidPartitions)
}

// configure sets configs, given as alternating keys and values. A promoted mirror rejects every change.
func (a *actor) configure(c *cluster, kind int8, name string, configs ...string) {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceType(kind), ResourceName: name}
	for i := 0; i < len(configs); i += 2 {
		r.Configs = append(r.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: configs[i], Value: &configs[i+1]})
	}
	admin(a, c, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}},
		func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode },
		event.CodePolicyViolation)
}

func (a *actor) setState(state string) {
	a.configure(a.target, event.ResourceMirror, mirrorName, metadata.MirrorState, state)
}

// deleteRecords tries once to advance a log start offset, and returns the result.
func (a *actor) deleteRecords(c *cluster, at place, offset int64) event.Code {
	resp := request[*kmsg.DeleteRecordsResponse](a, c, c.leader(at.topic, at.partition), &kmsg.DeleteRecordsRequest{
		TimeoutMillis: 2000, Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic:      at.topic,
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: at.partition, Offset: offset}},
		}},
	})
	if resp == nil {
		return noResponse
	}
	return event.Code(resp.Topics[0].Partitions[0].ErrorCode)
}
