package kafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// Maximum encoded sizes of the parts of a Fetch response in bytes, excluding names and records.
const (
	fetchTop       = responseHeader + 4 + 2 + 4 + 5 + 1
	fetchTopic     = 16 + 5 + 5 + 1
	fetchPartition = 4 + 2 + 8 + 8 + 8 + 4 + 4 + 5 + 1 + maxDivergingTag + maxLeaderTag + maxCompactionTag + deferredTag
)

// endpointsVersion is the first Fetch version with NodeEndpoints (KIP-951).
const endpointsVersion = 16

// EncodeFetch encodes the response to req, including the length prefix, as buffers to send in order. The buffers
// alias the record batches in reply.
//
// A partition without records gets empty bytes, because librdkafka cannot read null. In a fetch session the response
// lists only changed partitions (KIP-227). The current leader is included only with a wrong-leader error (KIP-951);
// otherwise it keeps its default of -1, since 0 is a valid broker ID.
func EncodeFetch(h Header, req *kmsg.FetchRequest, reply *event.FetchReply) [][]byte {
	topics := req.Topics
	if reply.Named != nil {
		topics = groupByTopic(reply.Named)
	}
	e := newFetchEncoder(h, req, topics, reply)
	e.top(reply, len(topics), h.ThrottleMs)
	results := reply.Partitions
	for i := range topics {
		topic := &topics[i]
		e.topic(topic)
		for j := range topic.Partitions {
			e.partition(topic.Partitions[j].Partition, &results[0])
			results = results[1:]
		}
		e.tagsEnd()
	}
	if h.Version >= endpointsVersion {
		e.endpoints(reply.Leaders)
	} else {
		e.tagsEnd()
	}
	return e.finish()
}

// groupByTopic groups consecutive partitions of the same topic.
func groupByTopic(parts []event.FetchPartition) []kmsg.FetchRequestTopic {
	var topics []kmsg.FetchRequestTopic
	for i := range parts {
		p := &parts[i]
		n := len(topics) - 1
		if n < 0 || topics[n].Topic != p.Name || topics[n].TopicID != p.ID {
			topics = append(topics, kmsg.FetchRequestTopic{Topic: p.Name, TopicID: p.ID})
			n++
		}
		topics[n].Partitions = append(topics[n].Partitions, kmsg.FetchRequestTopicPartition{Partition: p.Partition})
	}
	return topics
}

// fetchEncoder writes all fields to one buffer, and splits it wherever record batches are spliced in.
type fetchEncoder struct {
	encoder
	committed bool // the client asked for read_committed
	copying   bool // the client asked for TagCompaction
	flushed   int  // buf[:flushed] is already in out
	out       [][]byte
	size      int // total bytes in out
}

// newFetchEncoder allocates the maximum size up front, so the buffer is never reallocated.
func newFetchEncoder(
	h Header, req *kmsg.FetchRequest, topics []kmsg.FetchRequestTopic, reply *event.FetchReply,
) *fetchEncoder {
	size, pieces := fetchTop+endpointsSize(reply.Leaders), 1
	for i := range topics {
		size += fetchTopic + len(topics[i].Topic) + fetchPartition*len(topics[i].Partitions)
	}
	for i := range reply.Partitions {
		size += (2*8 + 1) * len(reply.Partitions[i].Aborted)
		if n := len(reply.Partitions[i].Records); n > 0 {
			pieces += n + 1
		}
	}
	e := &fetchEncoder{encoder: encoder{version: h.Version, flexible: h.Flexible}, committed: req.IsolationLevel == 1}
	_, e.copying = Tag(&req.UnknownTags, TagCompaction)
	e.buf = h.appendHeader(make([]byte, 0, size))
	e.out = make([][]byte, 0, pieces)
	return e
}

func (e *fetchEncoder) top(reply *event.FetchReply, topics int, throttleMs int32) {
	e.int32(throttleMs)
	if e.version >= 7 {
		e.int16(int16(reply.Code))
		e.int32(reply.Session)
	}
	e.length(topics)
}

func (e *fetchEncoder) topic(t *kmsg.FetchRequestTopic) {
	switch {
	case e.version >= 13:
		e.buf = append(e.buf, t.TopicID[:]...)
	case e.flexible:
		e.length(len(t.Topic))
		e.buf = append(e.buf, t.Topic...)
	default:
		e.int16(int16(len(t.Topic)))
		e.buf = append(e.buf, t.Topic...)
	}
	e.length(len(t.Partitions))
}

func (e *fetchEncoder) partition(number int32, p *event.FetchPartitionReply) {
	e.int32(number)
	e.int16(int16(p.Code))
	e.int64(p.HighWatermark)
	e.int64(p.LastStable)
	if e.version >= 5 {
		e.int64(p.LogStart)
	}
	e.aborted(p.Aborted)
	if e.version >= 11 {
		preferred := event.NodeID(-1) // no preferred read replica (KIP-392)
		if p.HasPreferred {
			preferred = p.Preferred
		}
		e.int32(int32(preferred))
	}
	e.length(p.Bytes())
	e.splice(p.Records)
	e.partitionTags(p)
}

// aborted writes the aborted transactions, which are null unless the fetch is read_committed.
func (e *fetchEncoder) aborted(list []event.AbortedTxn) {
	if !e.committed {
		e.length(-1)
		return
	}
	e.length(len(list))
	for _, x := range list {
		e.int64(x.ProducerID)
		e.int64(x.First)
		e.tagsEnd()
	}
}

// splice inserts records at the current position without copying them.
func (e *fetchEncoder) splice(records [][]byte) {
	for _, r := range records {
		if len(r) > 0 {
			e.flush()
			e.out = append(e.out, r)
			e.size += len(r)
		}
	}
}

// flush appends the unflushed part of buf to out.
func (e *fetchEncoder) flush() {
	if part := e.buf[e.flushed:len(e.buf):len(e.buf)]; len(part) > 0 {
		e.out = append(e.out, part)
		e.size += len(part)
		e.flushed = len(e.buf)
	}
}

// partitionTags writes DivergingEpoch, CurrentLeader, TagCompaction and TagDeferred, where they apply.
func (e *fetchEncoder) partitionTags(p *event.FetchPartitionReply) {
	if !e.flexible {
		return
	}
	tags := len(e.buf)
	e.buf = append(e.buf, 0)
	if p.Diverging {
		e.diverging(p.DivergingEpoch, p.DivergingEnd)
		e.buf[tags]++
	}
	if p.Leader.Node >= 0 && p.Code.WrongLeader() {
		e.leader(p.Leader)
		e.buf[tags]++
	}
	if e.copying && (p.Clean > 0 || p.Purged > 0) {
		e.compaction(p)
		e.buf[tags]++
	}
	if e.copying && p.Deferred {
		e.tag(TagDeferred, 0)
		e.buf[tags]++
	}
}

// Maximum encoded sizes of a partition's tagged fields, in bytes.
const (
	maxDivergingTag = 1 + 1 + 13
	maxLeaderTag    = 1 + 1 + 9
)

// diverging writes DivergingEpoch: the last epoch that both logs may share, and its end offset.
func (e *fetchEncoder) diverging(epoch int32, end int64) {
	e.tag(tagDivergingEpoch, 4+8+1)
	e.int32(epoch)
	e.int64(end)
	e.tagsEnd()
}

// leader writes the CurrentLeader field.
func (e *fetchEncoder) leader(l event.Leader) {
	e.tag(tagCurrentLeader, 4+4+1)
	e.int32(int32(l.Node))
	e.int32(l.Epoch)
	e.tagsEnd()
}

// finish fills in the length prefix and returns the buffers.
func (e *fetchEncoder) finish() [][]byte {
	e.flush()
	binary.BigEndian.PutUint32(e.out[0], uint32(e.size-4))
	return e.out
}
