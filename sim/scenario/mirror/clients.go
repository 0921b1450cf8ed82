package mirror

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/api/protocol"
)

// noResponse stands for the code of a request that got no response.
const noResponse event.Code = -100

// place is a partition by name, which is the same in both clusters.
type place struct {
	topic     string
	partition int32
}

func (p place) String() string { return fmt.Sprintf("%s-%d", p.topic, p.partition) }

// localKey is the key of the records that the operator writes to the target.
const localKey = "local"

// produceLocal appends a record to a partition of the target, with acks=all.
func (a *client) produceLocal(at place) (base int64, code event.Code) {
	return a.produce(a.target, at, localKey)
}

// produce appends a record with the given key to a partition, with acks=all.
func (a *client) produce(c *site, at place, key string) (base int64, code event.Code) {
	w := record.NewBuilder()
	w.Add(a.wallMs(), []byte(key), []byte(key))
	return a.produceBatch(c, at, nil, w.Build())
}

// transactionalBatch returns the first batch of a transactional producer in a partition.
func (a *client) transactionalBatch(p event.Producer) record.Batch {
	w := record.NewBuilder()
	w.Transactional, w.ProducerID, w.ProducerEpoch, w.BaseSequence = true, p.ID, p.Epoch, 0
	w.Add(a.wallMs(), []byte("transfer"), []byte("value"))
	return w.Build()
}

// produceBatch appends a batch with acks=all. transactionalID may be nil.
func (a *client) produceBatch(c *site, at place, transactionalID *string, b record.Batch) (int64, event.Code) {
	t := c.topic(at.topic)
	if t == nil {
		return -1, noResponse
	}
	resp := request[*kmsg.ProduceResponse](a, c, c.leader(at.topic, at.partition), &kmsg.ProduceRequest{
		TransactionID: transactionalID, Acks: -1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{{
			TopicID:    t.ID,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: at.partition, Records: b}},
		}},
	})
	if resp == nil {
		return -1, noResponse
	}
	p := &resp.Topics[0].Partitions[0]
	return p.BaseOffset, event.Code(p.ErrorCode)
}

// ask sends a request in the form that a mirror uses, and returns the response or nil.
func ask[R event.Body](a *client, c *site, node int, req event.Body) (reply R) {
	if resp := a.exchange(c.Dial, node, protocol.Encode(req)); resp != nil {
		reply, _ = protocol.Decode(req, resp).Reply.(R)
	}
	return reply
}

// commit commits an offset of a group without members, and reports whether that was acknowledged. The metadata names
// the offset.
func (a *client) commit(c *site, group string, at place, offset int64) bool {
	return a.commitOffset(c, group, at.topic, event.PartitionOffset{
		Partition: at.partition, Offset: offset, Metadata: strconv.FormatInt(offset, 10),
	})
}

// hasForeignMetadata reports whether o, which stems from commit, has the metadata of another offset.
func hasForeignMetadata(o event.PartitionOffset) bool {
	return o.Metadata != "" && o.Metadata != strconv.FormatInt(o.Offset, 10)
}

func (a *client) commitOffset(c *site, group, topic string, offset event.PartitionOffset) bool {
	r := ask[*event.GroupReply](a, c, a.coordinator(c, group), &event.OffsetCommit{
		GroupID: event.GroupID(group), Generation: -1, Topics: []event.TopicOffsets{{
			MetadataTopic: event.MetadataTopic{Name: topic},
			Partitions:    []event.PartitionOffset{offset},
		}},
	})
	return r != nil && r.Code == event.CodeNone && r.Items[0] == event.CodeNone
}

// offsets returns the committed offsets of a group, or nil if the request fails.
func (a *client) offsets(c *site, group string) map[place]event.PartitionOffset {
	return a.fetchOffsets(c, &event.OffsetFetch{GroupID: event.GroupID(group), All: true})
}

// stableOffsets is offsets, but also returns nil while a transaction has committed an offset and not ended.
func (a *client) stableOffsets(c *site, group string) map[place]event.PartitionOffset {
	return a.fetchOffsets(c, &event.OffsetFetch{GroupID: event.GroupID(group), All: true, RequireStable: true})
}

func (a *client) fetchOffsets(c *site, req *event.OffsetFetch) map[place]event.PartitionOffset {
	r := ask[*event.OffsetFetchReply](a, c, a.coordinator(c, string(req.GroupID)), req)
	if r == nil || r.Code != event.CodeNone {
		return nil
	}
	found := map[place]event.PartitionOffset{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if p.Code != event.CodeNone {
				return nil
			}
			found[place{t.Name, p.Partition}] = p
		}
	}
	return found
}

// parseCheckpoint returns what an offset of the mirror's group reports about a partition of t, or the zero value.
func parseCheckpoint(t *metadata.Topic, o event.PartitionOffset) mirror.Checkpoint {
	if c, ok := mirror.ParseCheckpoint(t.ID, o.Offset, o.Metadata); ok {
		return c
	}
	return mirror.Checkpoint{}
}

// contents is what a consumer has read from a partition.
type contents struct {
	start, end, stable int64
	records            []entry
}

// read fetches a whole partition. It returns nil if a request fails.
func (a *client) read(c *site, at place) *contents {
	t, leader := c.topic(at.topic), c.leader(at.topic, at.partition)
	first := ask[*event.ListOffsetsReply](a, c, leader, &event.ListOffsets{Partitions: []event.ListOffsetsPartition{
		{Name: at.topic, Partition: at.partition, CurrentEpoch: -1, Timestamp: event.TimestampEarliest},
	}})
	if t == nil || first == nil || first.Partitions[0].Code != event.CodeNone {
		return nil
	}
	// A broker that limits its bandwidth keeps an allowance for each connection, which a new one would lose.
	conn := a.connect(c.Dial, leader)
	if conn == nil {
		return nil
	}
	defer conn.Close()
	got := &contents{start: first.Partitions[0].Offset}
	for next, waitMs := got.start, int32(0); ; waitMs = 1000 {
		resp, _ := a.roundTrip("", conn, protocol.Encode(&event.Fetch{
			MaxBytes: 1 << 19, MinBytes: 1, MaxWaitMs: waitMs, Partitions: []event.FetchPartition{{
				ID: t.ID, Partition: at.partition, CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: next,
				MaxBytes: 1 << 19,
			}},
		})).(*kmsg.FetchResponse)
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
		if len(p.RecordBatches) == 0 && waitMs > 0 { // the leader is waiting for the object store
			return nil
		}
	}
}

// deleteCopy tries once to delete a topic of the target, which the mirror then copies again.
func (a *client) deleteCopy(name string) {
	if t := a.target.topic(name); t != nil {
		a.deleting[name] = true
		a.exchange(a.target.Dial, a.rand.IntN(a.target.brokers), &kmsg.DeleteTopicsRequest{
			TimeoutMillis: 1000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: t.ID}},
		})
	}
}

// hasDeleted reports whether a topic of the target is gone at the operator's request. One that timed out may take
// effect after the promotion.
func (r *run) hasDeleted(name string) bool {
	im := r.target.LatestImage()
	return r.deleting[name] && im != nil && im.TopicNamed(name) == nil
}

// tryConfigure tries once to set configs, given as alternating keys and values, and returns the result.
func (a *client) tryConfigure(c *site, kind int8, name string, configs ...string) event.Code {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceType(kind), ResourceName: name}
	for i := 0; i < len(configs); i += 2 {
		r.Configs = append(r.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: configs[i], Value: &configs[i+1]})
	}
	resp := request[*kmsg.IncrementalAlterConfigsResponse](a, c, a.rand.IntN(c.brokers),
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}})
	if resp == nil {
		return noResponse
	}
	return event.Code(resp.Resources[0].ErrorCode)
}

// configure repeats tryConfigure until it succeeds.
func (a *client) configure(c *site, kind int8, name string, configs ...string) {
	a.retry(property.Liveness, func() string {
		if code := a.tryConfigure(c, kind, name, configs...); code != event.CodeNone && !a.isPromoted() {
			return fmt.Sprintf("setting %q for %s fails with %d", configs, name, code)
		}
		return ""
	})
}

// tryOperation sends one of Highwater's own operations to any broker, and returns the result.
func (a *client) tryOperation(c *site, op event.Operation) event.Code {
	resp := a.exchange(c.Dial, a.rand.IntN(c.brokers), protocol.Encode(op))
	if resp == nil {
		return noResponse
	}
	return protocol.Decode(op, resp).Reply.(event.OperationReply).Outcome().Code
}

// tryMirror tries once to give a mirror a state, unless that is "", and configs as in tryConfigure. It creates the
// mirror if necessary.
func (a *client) tryMirror(c *site, name, state string, configs ...string) event.Code {
	var entries []event.ConfigEntry
	for pair := range slices.Chunk(configs, 2) {
		entries = append(entries, event.ConfigEntry{Key: pair[0], Value: pair[1]})
	}
	switch {
	case state == metadata.MirrorPromoting || state == metadata.MirrorPromoted:
		if len(entries) > 0 {
			if code := a.tryMirror(c, name, "", configs...); code != event.CodeNone {
				return code
			}
		}
		return a.tryOperation(c, &event.PromoteMirror{Mirror: name, Force: state == metadata.MirrorPromoted})
	case c.mirror(name).State == "" && slices.Contains(configs, metadata.MirrorServers):
		return a.tryOperation(c, &event.CreateMirror{Mirror: name, State: state, Configs: entries})
	}
	return a.tryOperation(c, &event.AlterMirror{Mirror: name, State: state, Configs: entries})
}

// mirror returns a mirror in the newest metadata. Its State is "" if there is none.
func (c *site) mirror(name string) (m metadata.Mirror) {
	if im := c.LatestImage(); im != nil {
		m, _ = im.Mirror(name)
	}
	return m
}

// deleteRecords tries once to advance a log start offset, and returns the result.
func (a *client) deleteRecords(c *site, at place, offset int64) event.Code {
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

// hasNoOpenTransaction reports whether every transaction has ended in the partition from which got was read. It returns
// false if a request fails.
func (a *client) hasNoOpenTransaction(c *site, at place, got *contents) bool {
	if got.start < got.end || got.end == 0 {
		return got.stable >= got.end
	}
	// The last stable offset is never below the log start offset. If all records have been deleted, it therefore shows
	// an open transaction only after the next append.
	resp := request[*kmsg.DescribeProducersResponse](a, c, c.leader(at.topic, at.partition),
		&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{
			{Topic: at.topic, Partitions: []int32{at.partition}},
		}})
	if resp == nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		return false
	}
	isOpen := func(p kmsg.DescribeProducersResponseTopicPartitionActiveProducer) bool {
		return p.CurrentTxnStartOffset >= 0
	}
	return !slices.ContainsFunc(resp.Topics[0].Partitions[0].ActiveProducers, isOpen)
}
