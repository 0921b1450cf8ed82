package kafka

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Standard Kafka tagged fields of a partition in a Fetch response.
const (
	tagDivergingEpoch = 0 // epoch and end offset (KIP-595)
	tagCurrentLeader  = 1 // node and epoch (KIP-951)
)

// Minimum and maximum encoded sizes of the parts of a response in bytes, excluding records.
const (
	minResponseTopic     = 16 + 1 + 1
	minResponsePartition = 4 + 2 + 3*8 + 1 + 4 + 1 + 1
	maxResponseTop       = responseHeader + 4 + 2 + 4 + 5 + 1 + (2 + 1 + 8) + (2 + 1 + 5)
	maxResponseTopic     = 16 + 5 + 1
	maxResponsePartition = minResponsePartition + 4 + maxDivergingTag + maxLeaderTag + (2 + 1 + 12) + streamTagSize
)

// replicaResponseCost is the memory charged per decoded partition in bytes, including its Records slice and allowing
// for slice growth.
const replicaResponseCost = 3 * (176 + 24)

// Errors for invalid replica fetch responses.
var (
	errNoFetchPosition = errors.New("partition does not echo the fetch offset and epoch")
	errAborted         = errors.New("unexpected aborted transactions in a replica fetch response")
	errCompaction      = errors.New("compaction offsets are out of range")
	errNoBrokerEpoch   = errors.New("broker epoch is missing")
)

// EncodeReplicaFetchResponse encodes a leader's response to a follower, including the length prefix, as buffers to
// send in order. The buffers alias the record batches in r.
func EncodeReplicaFetchResponse(h Header, r *event.ReplicaFetched) [][]byte {
	topics, pieces := countTopics(r.Partitions, topicOfResponse), 1
	for i := range r.Partitions {
		if n := len(r.Partitions[i].Records); n > 0 {
			pieces += n + 1
		}
	}
	e := fetchEncoder{encoder: encoder{flexible: true}, out: make([][]byte, 0, pieces)}
	e.buf = h.appendHeader(make([]byte, 0,
		maxResponseTop+topics*maxResponseTopic+len(r.Partitions)*maxResponsePartition))
	e.int32(0) // throttle
	e.int16(int16(r.Code))
	e.int32(0) // session ID: unused, because the follower assigns it
	e.length(topics)
	for rest := r.Partitions; len(rest) > 0; {
		n := topicRunLen(rest, topicOfResponse)
		e.buf = append(e.buf, rest[0].TP.Topic[:]...)
		e.length(n)
		for i := range rest[:n] {
			e.replicaResponse(&rest[i])
		}
		e.tagsEnd()
		rest = rest[n:]
	}
	tags := e.beginTags()
	e.addTag(tags, tagBrokerEpoch, 8)
	e.int64(r.BrokerEpoch)
	if r.Waited != 0 {
		e.addTag(tags, tagWaited, 4)
		e.microseconds(r.Waited)
	}
	return e.finish()
}

func (e *fetchEncoder) replicaResponse(a *event.ReplicaResponse) {
	e.int32(a.TP.Partition)
	e.int16(int16(a.Code))
	e.int64(a.HighWatermark)
	e.int64(-1) // last stable offset: unused by followers
	e.int64(a.LogStart)
	e.length(-1) // aborted transactions
	e.int32(-1)  // preferred read replica
	e.length(sizeOf(a.Records))
	e.splice(a.Records)
	tags := e.beginTags()
	if a.Diverging {
		e.diverging(tags, a.DivergingEpoch, a.DivergingEnd)
	}
	if a.LeaderEpoch != -1 { // Kafka's default
		e.leader(tags, event.Leader{Node: event.NoNode, Epoch: a.LeaderEpoch}) // followers use only the epoch
	}
	e.addTag(tags, tagFetchPosition, 8+4)
	e.int64(a.Offset)
	e.int32(a.LastEpoch)
	if a.Producers != nil { // An empty page tells the follower to ask for the state later.
		e.addTag(tags, tagProducers, len(a.Producers))
		e.buf = append(e.buf, a.Producers...)
	}
	if c := a.Compaction; c != (event.Compaction{}) {
		e.addTag(tags, tagCompaction, 3*8)
		e.int64(c.Purged)
		e.int64(c.Clean)
		e.int64(c.Rewritten)
	}
	if a.HasStartEpoch {
		e.addTag(tags, tagStartEpoch, 4)
		e.int32(a.StartEpoch)
	}
	if a.Stream != 0 {
		e.addTag(tags, tagStream, 4)
		e.int32(a.Stream)
	}
	if a.Behind {
		e.addTag(tags, tagBehind, 0)
	}
	if a.Complete {
		e.addTag(tags, tagComplete, 0)
	}
}

// DecodeReplicaFetchResponse decodes a leader's response. Records and Producers alias body and are not validated.
func DecodeReplicaFetchResponse(h Header, body []byte) (*event.ReplicaFetched, error) {
	w, r := newScanner(h, body), new(event.ReplicaFetched)
	w.int32() // throttle
	r.Code = event.Code(w.int16())
	w.int32() // session
	topics := w.arrayLen(minResponseTopic, replicaResponseCost, false)
	r.Partitions = make([]event.ReplicaResponse, 0, topics)
	for i := 0; i < topics && w.err == nil; i++ {
		r.Partitions = w.replicaResponses(r.Partitions)
	}
	hasEpoch := false
	w.tags(func(tag uint32, value []byte) {
		v := reader{rest: value}
		switch tag {
		case tagBrokerEpoch:
			r.BrokerEpoch, hasEpoch = v.int64(), v.err == nil
		case tagWaited:
			r.Waited = v.microseconds()
		}
	})
	if !hasEpoch {
		w.fail(errNoBrokerEpoch)
	}
	if w.err != nil {
		return nil, fmt.Errorf("response body: %w", w.err)
	}
	return r, nil
}

// replicaResponses reads one topic and appends its partitions to list.
func (w *scanner) replicaResponses(list []event.ReplicaResponse) []event.ReplicaResponse {
	var topic event.UUID
	copy(topic[:], w.span(len(topic)))
	n := w.arrayLen(minResponsePartition, replicaResponseCost, false)
	list = slices.Grow(list, n)
	for i := 0; i < n && w.err == nil; i++ {
		list = append(list, w.replicaResponse(topic))
	}
	w.tags(nil)
	return list
}

func (w *scanner) replicaResponse(topic event.UUID) event.ReplicaResponse {
	a := event.ReplicaResponse{
		TP: event.TP{Topic: topic, Partition: w.int32()}, Code: event.Code(w.int16()), HighWatermark: w.int64(),
		LeaderEpoch: -1,
	}
	w.int64() // last stable offset
	a.LogStart = w.int64()
	if w.length(true, true) > 0 {
		w.fail(errAborted)
	}
	w.int32() // preferred read replica
	if records := w.nullBytes(); len(records) > 0 {
		a.Records = [][]byte{records}
	}
	hasPosition := false
	w.tags(func(tag uint32, value []byte) {
		r := reader{rest: value}
		switch tag {
		case tagDivergingEpoch:
			if epoch, end := r.int32(), r.int64(); end >= 0 { // Kafka's default is -1
				a.Diverging, a.DivergingEpoch, a.DivergingEnd = true, epoch, end
			}
		case tagCurrentLeader:
			r.int32()
			a.LeaderEpoch = r.int32()
		case tagFetchPosition:
			a.Offset, a.LastEpoch, hasPosition = r.int64(), r.int32(), true
		case tagStream:
			a.Stream = r.int32()
		case tagBehind:
			a.Behind = true
		case tagComplete:
			a.Complete = true
		case tagProducers:
			a.Producers = value
		case tagStartEpoch:
			a.StartEpoch, a.HasStartEpoch = r.int32(), true
		case tagCompaction:
			a.Compaction = event.Compaction{Purged: r.int64(), Clean: r.int64(), Rewritten: r.int64()}
			if c := a.Compaction; min(c.Purged, c.Clean, c.Rewritten) < 0 || c.Purged > record.MaxOffset {
				w.fail(errCompaction)
			}
		}
		w.adopt(r.err)
	})
	if !hasPosition {
		w.fail(errNoFetchPosition)
	}
	return a
}
