package kafka

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Kafka's tagged fields of one partition in an answer to replicas.
const (
	tagDivergingEpoch = 0 // epoch and end offset (KIP-595)
	tagCurrentLeader  = 1 // node and epoch (KIP-951)
)

// What an answer takes on the wire, in bytes, records aside: at least, and at most with the tags that are written.
const (
	leastAnswerTopic = 16 + 1 + 1
	leastAnswer      = 4 + 2 + 3*8 + 1 + 4 + 1 + 1
	mostAnswerTop    = responseHeader + 4 + 2 + 4 + 5 + 1 + (2 + 1 + 8)
	mostAnswerTopic  = 16 + 5 + 1
	mostAnswer       = leastAnswer + 4 + mostDiverging + mostLeader + (2 + 1 + 12)
)

// replicaAnswerCost is the memory that a decoded ReplicaAnswer takes in a list that grows, with that of its records, in bytes.
const replicaAnswerCost = 3 * (128 + 24)

// Errors of who answers.
var (
	errUnrelated = errors.New("it does not say which log of a partition it is an answer to")
	errAborted   = errors.New("aborted transactions for a replica")
	errUnsigned  = errors.New("it does not say under which registration it answers")
)

// EncodeReplicaFetched gives the whole answer to a follower, length prefix included, as buffers to be sent in order. The record batches of r are
// among them as they are: they are never copied.
func EncodeReplicaFetched(h Header, r *event.ReplicaFetched) [][]byte {
	topics, pieces := countTopics(r.Partitions, topicOfAnswer), 1
	for i := range r.Partitions {
		if n := len(r.Partitions[i].Records); n > 0 {
			pieces += n + 1
		}
	}
	e := fetchEncoder{encoder: encoder{flexible: true}, out: make([][]byte, 0, pieces)}
	e.buf = h.appendHeader(make([]byte, 0, mostAnswerTop+topics*mostAnswerTopic+len(r.Partitions)*mostAnswer))
	e.int32(0) // throttle
	e.int16(int16(r.Code))
	e.int32(0) // session: who asks has numbered it
	e.length(topics)
	for rest := r.Partitions; len(rest) > 0; {
		n := ofOneTopic(rest, topicOfAnswer)
		e.buf = append(e.buf, rest[0].TP.Topic[:]...)
		e.length(n)
		for i := range rest[:n] {
			e.replicaAnswer(&rest[i])
		}
		e.tagsEnd()
		rest = rest[n:]
	}
	e.buf = append(e.buf, 1)
	e.tag(tagBrokerEpoch, 8)
	e.int64(r.BrokerEpoch)
	return e.finish()
}

func (e *fetchEncoder) replicaAnswer(a *event.ReplicaResponse) {
	e.int32(a.TP.Partition)
	e.int16(int16(a.Code))
	e.int64(a.HighWatermark)
	e.int64(-1) // last stable offset: no replica needs it
	e.int64(a.LogStart)
	e.length(-1) // aborted transactions
	e.int32(-1)  // preferred read replica
	e.length(sizeOf(a.Records))
	e.splice(a.Records)
	tags := len(e.buf)
	e.buf = append(e.buf, 0)
	if a.Diverging {
		e.diverging(a.DivergingEpoch, a.DivergingEnd)
		e.buf[tags]++
	}
	if a.LeaderEpoch != -1 { // Kafka's default
		e.leader(event.Leader{Node: event.NoNode, Epoch: a.LeaderEpoch}) // its node: who answers, or it is not known here
		e.buf[tags]++
	}
	e.tag(tagAnswered, 8+4)
	e.int64(a.Offset)
	e.int32(a.LastEpoch)
	e.buf[tags]++
	if len(a.Producers) > 0 {
		e.tag(tagProducers, len(a.Producers))
		e.buf = append(e.buf, a.Producers...)
		e.buf[tags]++
	}
}

// DecodeReplicaFetched reads the body of an answer. Records are views of it, and not judged yet.
func DecodeReplicaFetched(h Header, body []byte) (*event.ReplicaFetched, error) {
	w, r := newWalk(h, body), new(event.ReplicaFetched)
	w.int32() // throttle
	r.Code = event.Code(w.int16())
	w.int32() // session
	topics := w.elems(leastAnswerTopic, replicaAnswerCost, false)
	r.Partitions = make([]event.ReplicaResponse, 0, topics)
	for i := 0; i < topics && w.err == nil; i++ {
		r.Partitions = w.replicaAnswers(r.Partitions)
	}
	signed := false
	w.tags(func(tag uint32, value []byte) {
		if tag == tagBrokerEpoch {
			v := reader{rest: value}
			r.BrokerEpoch, signed = v.int64(), v.err == nil
		}
	})
	if !signed {
		w.fail(errUnsigned)
	}
	if w.err != nil {
		return nil, fmt.Errorf("body of an answer: %w", w.err)
	}
	return r, nil
}

// replicaAnswers takes the partitions of one topic.
func (w *walk) replicaAnswers(list []event.ReplicaResponse) []event.ReplicaResponse {
	var topic event.UUID
	copy(topic[:], w.span(len(topic)))
	n := w.elems(leastAnswer, replicaAnswerCost, false)
	list = slices.Grow(list, n)
	for i := 0; i < n && w.err == nil; i++ {
		list = append(list, w.replicaAnswer(topic))
	}
	w.tags(nil)
	return list
}

func (w *walk) replicaAnswer(topic event.UUID) event.ReplicaResponse {
	a := event.ReplicaResponse{
		TP: event.TP{Topic: topic, Partition: w.int32()}, Code: event.Code(w.int16()), HighWatermark: w.int64(), LeaderEpoch: -1,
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
	related := false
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
		case tagAnswered:
			a.Offset, a.LastEpoch, related = r.int64(), r.int32(), true
		case tagProducers:
			a.Producers = value
		}
		if r.err != nil {
			w.fail(r.err)
		}
	})
	if !related {
		w.fail(errUnrelated)
	}
	return a
}
