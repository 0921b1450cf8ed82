package kafka

import (
	"encoding/binary"
	"slices"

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

// FetchEncoder encodes Fetch responses, and uses its memory again for each. The zero value is ready to use.
type FetchEncoder struct{ fetchEncoder }

// Encode encodes the response to req, including the length prefix, as buffers to send in order. They alias the record
// batches in reply, and are valid until the next call of Encode or Reset.
//
// A partition without records gets empty bytes, because librdkafka cannot read null. In a fetch session the response
// lists only changed partitions (KIP-227). The current leader is included only with a wrong-leader error (KIP-951);
// otherwise it keeps its default of -1, since 0 is a valid broker ID.
func (e *FetchEncoder) Encode(h Header, req *FetchRequest, reply *event.FetchReply) [][]byte {
	parts, results := reply.Named, reply.Partitions
	if parts == nil {
		parts = req.Partitions
	}
	topics := e.begin(h, req, parts, reply)
	e.top(reply, topics, h.ThrottleMs)
	for len(parts) > 0 {
		n := topicRun(parts)
		e.topic(&parts[0], n)
		for i := range n {
			e.partition(parts[i].Partition, &results[i])
		}
		e.tagsEnd()
		parts, results = parts[n:], results[n:]
	}
	if h.Version >= endpointsVersion {
		e.endpoints(reply.Leaders)
	} else {
		e.tagsEnd()
	}
	return e.finish()
}

// Reset drops the references to the records of the last response.
func (e *FetchEncoder) Reset() {
	e.fetchEncoder = fetchEncoder{encoder: encoder{buf: e.buf[:0]}, out: event.Emptied(e.out)}
}

// Size returns the bytes of memory that e keeps.
func (e *FetchEncoder) Size() int { return cap(e.buf) + 24*cap(e.out) }

// topicRun returns how many consecutive partitions have the topic of the first. As in Kafka, they form one entry.
func topicRun(parts []event.FetchPartition) int {
	n := 1
	for n < len(parts) && parts[n].ID == parts[0].ID && parts[n].Name == parts[0].Name {
		n++
	}
	return n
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

// begin reserves the maximum size, so that the buffer is never reallocated, and writes the header. It returns the
// number of topic entries.
func (e *FetchEncoder) begin(
	h Header, req *FetchRequest, parts []event.FetchPartition, reply *event.FetchReply,
) (topics int) {
	size, pieces := fetchTop+endpointsSize(reply.Leaders)+fetchPartition*len(parts), 1
	for rest := parts; len(rest) > 0; rest = rest[topicRun(rest):] {
		size += fetchTopic + len(rest[0].Name)
		topics++
	}
	for i := range reply.Partitions {
		size += (2*8 + 1) * len(reply.Partitions[i].Aborted)
		if n := len(reply.Partitions[i].Records); n > 0 {
			pieces += n + 1
		}
	}
	e.Reset()
	e.version, e.flexible, e.committed, e.copying = h.Version, h.Flexible, req.ReadCommitted, req.Copying
	e.buf = h.appendHeader(slices.Grow(e.buf, size))
	e.out = slices.Grow(e.out, pieces)
	return topics
}

func (e *fetchEncoder) top(reply *event.FetchReply, topics int, throttleMs int32) {
	e.int32(throttleMs)
	if e.version >= 7 {
		e.int16(int16(reply.Code))
		e.int32(reply.Session)
	}
	e.length(topics)
}

func (e *fetchEncoder) topic(t *event.FetchPartition, partitions int) {
	switch {
	case e.version >= 13:
		e.buf = append(e.buf, t.ID[:]...)
	case e.flexible:
		e.length(len(t.Name))
		e.buf = append(e.buf, t.Name...)
	default:
		e.int16(int16(len(t.Name)))
		e.buf = append(e.buf, t.Name...)
	}
	e.length(partitions)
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
	tags := e.beginTags()
	if p.Diverging {
		e.diverging(tags, p.DivergingEpoch, p.DivergingEnd)
	}
	if p.Leader.Node >= 0 && p.Code.WrongLeader() {
		e.leader(tags, p.Leader)
	}
	if e.copying && (p.Clean > 0 || p.Purged > 0) {
		e.compaction(tags, p)
	}
	if e.copying && p.Deferred {
		e.addTag(tags, TagDeferred, 0)
	}
}

// Maximum encoded sizes of a partition's tagged fields, in bytes.
const (
	maxDivergingTag = 1 + 1 + 13
	maxLeaderTag    = 1 + 1 + 9
)

// diverging writes DivergingEpoch: the last epoch that both logs may share, and its end offset.
func (e *encoder) diverging(section int, epoch int32, end int64) {
	e.addTag(section, tagDivergingEpoch, 4+8+1)
	e.int32(epoch)
	e.int64(end)
	e.tagsEnd()
}

// leader writes the CurrentLeader field.
func (e *encoder) leader(section int, l event.Leader) {
	e.addTag(section, tagCurrentLeader, 4+4+1)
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
