package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/highwater-log/highwater/core/event"
)

// Standard Kafka tagged fields that followers set.
const (
	tagReplicaState  = 1 // per request: node ID and broker epoch (KIP-903)
	tagHighWatermark = 1 // per partition: the follower's high watermark (KIP-1166)
)

// Minimum, typical and maximum encoded sizes of the parts of a request, in bytes.
const (
	minStateTopic = 16 + 1 + 1
	minState      = 4 + 4 + 8 + 4 + 8 + 4 + 1
	typicalState  = minState + (1 + 1 + 8) + streamTagSize // followers usually send a high watermark
	streamTagSize = 2 + 1 + 4
	maxFetchTop   = 5*4 + 1 + 5 + 1 + 1 + 1 + (1 + 1 + 13) + (2 + 1 + 3) + (2 + 5) + (2 + 1 + 9)
	maxStateTopic = 16 + 5 + 1
	maxState      = typicalState + (2 + 1 + 8) + (2 + 1 + 1)
	rangeSize     = 16 + 4 + 3*8
)

// replicaStateCost is the memory charged per decoded partition in bytes, allowing for slice growth.
const replicaStateCost = 3 * 80

// Errors for invalid replica fetch requests.
var (
	errSession = errors.New("replica fetch must use a fetch session and have no forgotten topics")
	errNoShard = errors.New("replica fetch does not identify the follower's broker and shard")
	errFlushed = errors.New("flushed offset exceeds the fetch offset")
	errRanges  = errors.New("checksum range is truncated")
)

// EncodeReplicaFetch encodes a follower's Fetch request, including the length prefix. Consecutive partitions of a
// topic share one topic entry.
func EncodeReplicaFetch(h Header, b *event.ReplicaFetch) []byte {
	topics := countTopics(b.Partitions, topicOfState)
	e := encoder{
		flexible: true, buf: make([]byte, 0,
			requestHeader+maxFetchTop+topics*maxStateTopic+len(b.Partitions)*maxState+len(b.Ranges)*rangeSize),
	}
	e.buf = h.appendRequestHeader(e.buf)
	e.int32(int32(b.MaxWait / event.Millisecond))
	e.int32(1) // min bytes
	e.int32(b.MaxBytes)
	e.buf = append(e.buf, 0) // isolation level
	e.int32(b.Session)
	e.int32(b.Epoch)
	e.length(topics)
	for rest := b.Partitions; len(rest) > 0; {
		n := topicRunLen(rest, topicOfState)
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
	if flags := fetcherFlags(b); flags != 0 {
		e.tag(tagFetcher, 3)
		e.buf = append(e.buf, b.From, b.To, flags)
	} else {
		e.tag(tagFetcher, 2)
		e.buf = append(e.buf, b.From, b.To)
	}
	if len(b.Ranges) > 0 {
		e.ranges(tags, b.Ranges)
	}
	if b.Depth != 0 || b.RoundTrip != 0 || b.Transit != 0 {
		e.addTag(tags, tagPipeline, 1+4+4)
		e.buf = append(e.buf, b.Depth)
		e.microseconds(b.RoundTrip)
		e.microseconds(b.Transit)
	}
	return setFrameLength(e.buf)
}

func (e *encoder) microseconds(t event.Time) { e.int32(int32(min(t/event.Microsecond, math.MaxInt32))) }

func (r *reader) microseconds() event.Time { return event.Time(max(r.int32(), 0)) * event.Microsecond }

// The flags in tagFetcher.
const (
	flagCatchUp = 1 << iota
	flagLazyWatermarks
	allFetcherFlags = flagCatchUp | flagLazyWatermarks
)

func fetcherFlags(b *event.ReplicaFetch) (flags byte) {
	if b.CatchUp {
		flags |= flagCatchUp
	}
	if b.LazyWatermarks {
		flags |= flagLazyWatermarks
	}
	return flags
}

func (e *encoder) ranges(section int, list []event.RangeChecksum) {
	e.addTag(section, tagRanges, len(list)*rangeSize)
	for i := range list {
		x := &list[i]
		e.buf = append(e.buf, x.TP.Topic[:]...)
		e.int32(x.TP.Partition)
		e.int64(x.From)
		e.int64(x.To)
		e.int64(int64(x.Checksum))
	}
}

// appendReplicaState appends one partition. It bypasses the encoder for speed, since a request can have thousands.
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
	if s.ProducersCursor != 0 {
		p = appendInt64Tag(p, tagProducersPage, s.ProducersCursor)
		p[tags]++
	}
	if s.Stream != 0 {
		p = append(binary.AppendUvarint(p, tagStream), 4)
		p = binary.BigEndian.AppendUint32(p, uint32(s.Stream))
		p[tags]++
	}
	if s.Space != event.SpaceAmple {
		p = append(binary.AppendUvarint(p, tagSpace), 1, byte(s.Space))
		p[tags]++
	}
	if s.PreviousEnd != 0 {
		p = append(binary.AppendUvarint(p, tagPreviousEpoch), 12)
		p = binary.BigEndian.AppendUint64(p, uint64(s.PreviousEnd))
		p = binary.BigEndian.AppendUint32(p, uint32(s.PreviousEpoch))
		p[tags]++
	}
	if s.Restarted {
		p = append(binary.AppendUvarint(p, tagRestarted), 0)
		p[tags]++
	}
	return p
}

func appendInt64Tag(p []byte, number uint32, v int64) []byte {
	p = append(binary.AppendUvarint(p, uint64(number)), 8)
	return binary.BigEndian.AppendUint64(p, uint64(v))
}

// DecodeReplicaFetch decodes a follower's Fetch request into b in one pass. b does not alias body, and is invalid
// after an error. Tests compare the result with Check and kmsg.
func DecodeReplicaFetch(h Header, body []byte, b *event.ReplicaFetch) error {
	w := newScanner(h, body)
	b.MaxWait = event.Time(max(w.int32(), 0)) * event.Millisecond
	w.int32() // min bytes
	b.MaxBytes = max(w.int32(), 0)
	w.span(1) // isolation level
	b.Session, b.Epoch = w.int32(), w.int32()
	if b.Session <= 0 || b.Epoch < 0 {
		w.fail(errSession)
	}
	topics := w.arrayLen(minStateTopic, replicaStateCost, false)
	b.Partitions = make([]event.ReplicaState, 0, len(w.rest)/typicalState)
	for i := 0; i < topics && w.err == nil; i++ {
		b.Partitions = w.replicaStates(b.Partitions)
	}
	if w.length(false, true) > 0 { // forgotten topics
		w.fail(errSession)
	}
	w.str(false) // rack
	w.replicaFetchTags(b)
	if w.err != nil {
		return fmt.Errorf("request body: %w", w.err)
	}
	return nil
}

// replicaStates reads one topic and appends its partitions to list.
func (w *scanner) replicaStates(list []event.ReplicaState) []event.ReplicaState {
	var topic event.UUID
	copy(topic[:], w.span(len(topic)))
	n := w.arrayLen(minState, replicaStateCost, false)
	for i := 0; i < n && w.err == nil; i++ {
		list = append(list, w.replicaState(topic))
	}
	w.tags(nil)
	return list
}

func (w *scanner) replicaState(topic event.UUID) event.ReplicaState {
	s := event.ReplicaState{HighWatermark: math.MaxInt64}
	p := w.span(minState - 1)
	if p == nil {
		return s
	}
	s.TP = event.TP{Topic: topic, Partition: int32(binary.BigEndian.Uint32(p))}
	s.LeaderEpoch = int32(binary.BigEndian.Uint32(p[4:]))
	s.Offset = int64(binary.BigEndian.Uint64(p[8:]))
	s.LastEpoch = int32(binary.BigEndian.Uint32(p[16:]))
	s.LogStart = int64(binary.BigEndian.Uint64(p[20:])) // partition max bytes follows and is ignored
	s.Flushed = s.Offset
	w.tags(func(tag uint32, value []byte) {
		r := reader{rest: value}
		switch tag {
		case tagHighWatermark:
			s.HighWatermark = r.int64()
		case tagProducersPage:
			s.ProducersCursor = r.int64()
		case tagStream:
			s.Stream = r.int32()
		case tagSpace:
			if space := r.span(1); r.err == nil {
				s.Space = min(event.Space(space[0]), event.SpaceNone)
			}
		case tagPreviousEpoch:
			s.PreviousEnd = r.int64()
			s.PreviousEpoch = r.int32()
		case tagRestarted:
			s.Restarted = true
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

// replicaFetchTags reads the request's tagged fields, which must identify the follower and its shard.
func (w *scanner) replicaFetchTags(b *event.ReplicaFetch) {
	hasNode, hasShards := false, false
	w.tags(func(tag uint32, value []byte) {
		r := reader{rest: value}
		switch tag {
		case tagReplicaState:
			b.Node, b.BrokerEpoch = event.NodeID(r.int32()), r.int64()
			hasNode = r.err == nil
		case tagFetcher:
			flags := byte(0)
			if len(value) == 3 {
				flags = value[2]
			}
			hasShards = len(value) == 2 || 0 < flags && flags <= allFetcherFlags
			if hasShards {
				b.From, b.To = value[0], value[1]
				b.CatchUp, b.LazyWatermarks = flags&flagCatchUp != 0, flags&flagLazyWatermarks != 0
			}
		case tagPipeline:
			depth := r.span(1)
			b.RoundTrip = r.microseconds()
			b.Transit = r.microseconds()
			if r.err != nil {
				w.fail(r.err)
				return
			}
			b.Depth = depth[0]
		case tagRanges:
			if len(value)%rangeSize != 0 {
				w.fail(errRanges)
				return
			}
			b.Ranges = make([]event.RangeChecksum, len(value)/rangeSize)
			for i := range b.Ranges {
				b.Ranges[i] = r.rangeSum()
			}
		}
	})
	if !hasNode || !hasShards {
		w.fail(errNoShard)
	}
}

func (r *reader) rangeSum() (x event.RangeChecksum) {
	copy(x.TP.Topic[:], r.span(len(x.TP.Topic)))
	x.TP.Partition, x.From, x.To, x.Checksum = r.int32(), r.int64(), r.int64(), uint64(r.int64())
	return x
}

// FirstFetchTopic returns the first topic ID in an inter-broker Fetch body, or zero if there is none. It
// distinguishes metadata log fetches from replica fetches.
func FirstFetchTopic(body []byte) (topic event.UUID) {
	r := reader{rest: body}
	r.span(5*4 + 1)
	if r.uvarint() > 1 {
		copy(topic[:], r.span(len(topic)))
	}
	return topic
}

func topicOfState(s *event.ReplicaState) *event.UUID       { return &s.TP.Topic }
func topicOfResponse(a *event.ReplicaResponse) *event.UUID { return &a.TP.Topic }

// topicRunLen returns how many leading elements of the non-empty list have the same topic.
func topicRunLen[T any](list []T, topic func(*T) *event.UUID) int {
	n := 1
	for n < len(list) && *topic(&list[n]) == *topic(&list[0]) {
		n++
	}
	return n
}

// countTopics returns the number of topic entries needed for list: one per run of consecutive partitions of a topic.
func countTopics[T any](list []T, topic func(*T) *event.UUID) int {
	topics := 0
	for ; len(list) > 0; topics++ {
		list = list[topicRunLen(list, topic):]
	}
	return topics
}
