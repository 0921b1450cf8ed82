package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/highwater-log/highwater/core/event"
)

// Tagged fields of ours in a Fetch between replicas. Their numbers go on from those of server/api (docs/internals/protocol/brokers.md).
const (
	tagStream      = 10_008 // shard of who asks, shard of who is asked, and a 1 for partitions in bulk: one byte each
	tagFlushed     = 10_009 // int64, for each partition: what is durable; left out where that is all of the log
	tagBrokerEpoch = 10_010 // int64: registration of who answers
	tagAnswered    = 10_012 // int64 and int32, for each partition: log end and last epoch of the follower's log that this is an answer to
	tagProducers   = 10_014 // for each partition: what idempotent producers have written below its log start; left out for nothing
	tagRanges      = 10_013 // for each range: its topic, partition, first offset, the one behind it, and the running sum; left out where there are none
)

// Kafka's own that replicas set.
const (
	tagReplicaState  = 1 // of the request: node, and epoch of its registration (KIP-903)
	tagHighWatermark = 1 // of a partition: the high watermark that the replica knows (KIP-1166)
)

// What a request takes on the wire, in bytes: at least, mostly, and at most with the tags that are written.
const (
	leastStateTopic = 16 + 1 + 1
	leastState      = 4 + 4 + 8 + 4 + 8 + 4 + 1
	usualState      = leastState + (1 + 1 + 8) // who follows knows a high watermark
	mostFetchTop    = 5*4 + 1 + 5 + 1 + 1 + 1 + (1 + 1 + 13) + (2 + 1 + 3) + (2 + 5)
	mostStateTopic  = 16 + 5 + 1
	mostState       = usualState + (2 + 1 + 8)
	rangeSize       = 16 + 4 + 3*8
)

// replicaStateCost is the memory that a decoded ReplicaState takes in a list that grows, in bytes.
const replicaStateCost = 3 * 64

// Errors of who asks for what no follower asks for.
var (
	errSession = errors.New("it is of no fetch session, as it has to be between brokers, or forgets a part of it")
	errNoShard = errors.New("it does not say which shard of which broker asks")
	errFlushed = errors.New("more is durable than there is")
	errRanges  = errors.New("a part of a range")
)

// EncodeReplicaFetch gives the whole request of a follower, length prefix included. Neighbours of one topic share its id.
func EncodeReplicaFetch(h Header, b *event.ReplicaFetch) []byte {
	topics := countTopics(b.Partitions, topicOfState)
	e := encoder{flexible: true, buf: make([]byte, 0, requestHeader+mostFetchTop+topics*mostStateTopic+len(b.Partitions)*mostState+len(b.Ranges)*rangeSize)}
	e.buf = h.appendRequestHeader(e.buf)
	e.int32(int32(b.MaxWait / event.Millisecond))
	e.int32(1) // least bytes: any news will do
	e.int32(b.MaxBytes)
	e.buf = append(e.buf, 0) // isolation level
	e.int32(b.Session)
	e.int32(b.Epoch)
	e.length(topics)
	for rest := b.Partitions; len(rest) > 0; {
		n := ofOneTopic(rest, topicOfState)
		e.buf = append(e.buf, rest[0].TP.Topic[:]...)
		e.length(n)
		for i := range rest[:n] {
			e.buf = appendReplicaState(e.buf, &rest[i], b.MaxBytes)
		}
		e.tagsEnd()
		rest = rest[n:]
	}
	e.length(0) // forgotten topics
	e.length(0) // rack
	tags := len(e.buf)
	e.buf = append(e.buf, 2)
	e.tag(tagReplicaState, 4+8+1)
	e.int32(int32(b.Node))
	e.int64(b.BrokerEpoch)
	e.tagsEnd()
	if b.Bulk {
		e.tag(tagStream, 3)
		e.buf = append(e.buf, b.From, b.To, 1)
	} else {
		e.tag(tagStream, 2)
		e.buf = append(e.buf, b.From, b.To)
	}
	if len(b.Ranges) > 0 {
		e.buf[tags]++
		e.ranges(b.Ranges)
	}
	return sized(e.buf)
}

func (e *encoder) ranges(list []event.RangeSum) {
	e.tag(tagRanges, len(list)*rangeSize)
	for i := range list {
		x := &list[i]
		e.buf = append(e.buf, x.TP.Topic[:]...)
		e.int32(x.TP.Partition)
		e.int64(x.From)
		e.int64(x.To)
		e.int64(int64(x.Sum))
	}
}

// appendReplicaState writes one partition, to a buffer that it has for itself meanwhile: there may be thousands.
func appendReplicaState(p []byte, s *event.ReplicaState, maxBytes int32) []byte {
	p = binary.BigEndian.AppendUint32(p, uint32(s.TP.Partition))
	p = binary.BigEndian.AppendUint32(p, uint32(s.LeaderEpoch))
	p = binary.BigEndian.AppendUint64(p, uint64(s.Offset))
	p = binary.BigEndian.AppendUint32(p, uint32(s.LastEpoch))
	p = binary.BigEndian.AppendUint64(p, uint64(s.LogStart))
	p = binary.BigEndian.AppendUint32(p, uint32(maxBytes))
	tags := len(p)
	p = append(p, 0)
	if s.HighWatermark != math.MaxInt64 { // Kafka's default
		p = appendInt64Tag(p, tagHighWatermark, s.HighWatermark)
		p[tags]++
	}
	if s.Flushed != s.Offset {
		p = appendInt64Tag(p, tagFlushed, s.Flushed)
		p[tags]++
	}
	return p
}

func appendInt64Tag(p []byte, number uint32, v int64) []byte {
	p = append(binary.AppendUvarint(p, uint64(number)), 8)
	return binary.BigEndian.AppendUint64(p, uint64(v))
}

// DecodeReplicaFetch reads the body of what EncodeReplicaFetch wrote, in one pass: Check and kmsg, which it stands in for, are its oracle in the
// tests. Nothing in b is a view of body. Where it fails b is not to be used.
func DecodeReplicaFetch(h Header, body []byte, b *event.ReplicaFetch) error {
	w := newWalk(h, body)
	b.MaxWait = event.Time(max(w.int32(), 0)) * event.Millisecond
	w.int32() // least bytes
	b.MaxBytes = max(w.int32(), 0)
	w.span(1) // isolation level
	if b.Session, b.Epoch = w.int32(), w.int32(); b.Session <= 0 || b.Epoch < 0 {
		w.fail(errSession)
	}
	topics := w.elems(leastStateTopic, replicaStateCost, false)
	b.Partitions = make([]event.ReplicaState, 0, len(w.rest)/usualState)
	for i := 0; i < topics && w.err == nil; i++ {
		b.Partitions = w.replicaStates(b.Partitions)
	}
	if w.length(false, true) > 0 { // forgotten topics
		w.fail(errSession)
	}
	w.str(false) // rack
	w.replica(b)
	if w.err != nil {
		return fmt.Errorf("request body: %w", w.err)
	}
	return nil
}

// replicaStates takes the partitions of one topic.
func (w *walk) replicaStates(list []event.ReplicaState) []event.ReplicaState {
	var topic event.UUID
	copy(topic[:], w.span(len(topic)))
	n := w.elems(leastState, replicaStateCost, false)
	for i := 0; i < n && w.err == nil; i++ {
		list = append(list, w.replicaState(topic))
	}
	w.tags(nil)
	return list
}

func (w *walk) replicaState(topic event.UUID) event.ReplicaState {
	s := event.ReplicaState{HighWatermark: math.MaxInt64}
	p := w.span(leastState - 1)
	if p == nil {
		return s
	}
	s.TP = event.TP{Topic: topic, Partition: int32(binary.BigEndian.Uint32(p))}
	s.LeaderEpoch = int32(binary.BigEndian.Uint32(p[4:]))
	s.Offset = int64(binary.BigEndian.Uint64(p[8:]))
	s.LastEpoch = int32(binary.BigEndian.Uint32(p[16:]))
	s.LogStart = int64(binary.BigEndian.Uint64(p[20:])) // behind it: the most bytes, of which one partition may have all
	s.Flushed = s.Offset
	w.tags(func(tag uint32, value []byte) {
		r := reader{rest: value}
		switch tag {
		case tagHighWatermark:
			s.HighWatermark = r.int64()
		case tagFlushed:
			s.Flushed = r.int64()
		}
		if r.err != nil {
			w.fail(r.err)
		}
	})
	if s.Flushed > s.Offset {
		w.fail(errFlushed)
	}
	return s
}

// replica takes the tagged fields behind the request: who asks.
func (w *walk) replica(b *event.ReplicaFetch) {
	named, placed := false, false
	w.tags(func(tag uint32, value []byte) {
		r := reader{rest: value}
		switch tag {
		case tagReplicaState:
			b.Node, b.BrokerEpoch = event.NodeID(r.int32()), r.int64()
			named = r.err == nil
		case tagStream:
			if placed = len(value) == 2 || len(value) == 3 && value[2] == 1; placed {
				b.From, b.To, b.Bulk = value[0], value[1], len(value) == 3
			}
		case tagRanges:
			if len(value)%rangeSize != 0 {
				w.fail(errRanges)
				return
			}
			b.Ranges = make([]event.RangeSum, len(value)/rangeSize)
			for i := range b.Ranges {
				b.Ranges[i] = r.rangeSum()
			}
		}
	})
	if !named || !placed {
		w.fail(errNoShard)
	}
}

func (r *reader) rangeSum() (x event.RangeSum) {
	copy(x.TP.Topic[:], r.span(len(x.TP.Topic)))
	x.TP.Partition, x.From, x.To, x.Sum = r.int32(), r.int64(), r.int64(), uint64(r.int64())
	return x
}

// FirstFetched is the topic that the body of a Fetch request between brokers asks for first: the metadata log, or one with replicas. Zero where
// there is none.
func FirstFetched(body []byte) (topic event.UUID) {
	r := reader{rest: body}
	r.span(5*4 + 1)
	if r.uvarint() > 1 {
		copy(topic[:], r.span(len(topic)))
	}
	return topic
}

func topicOfState(s *event.ReplicaState) *event.UUID     { return &s.TP.Topic }
func topicOfAnswer(a *event.ReplicaResponse) *event.UUID { return &a.TP.Topic }

// ofOneTopic is how many of list, which is not empty, are of the topic of the first one: up to the first of another.
func ofOneTopic[T any](list []T, topic func(*T) *event.UUID) int {
	n := 1
	for n < len(list) && *topic(&list[n]) == *topic(&list[0]) {
		n++
	}
	return n
}

// countTopics is how many topics a message has for list. One whose partitions stand apart counts more than once.
func countTopics[T any](list []T, topic func(*T) *event.UUID) int {
	topics := 0
	for ; len(list) > 0; topics++ {
		list = list[ofOneTopic(list, topic):]
	}
	return topics
}
