package rest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// publication is a request to publish. Each partition's messages form one batch, which succeeds or fails as a whole.
type publication struct {
	Messages messageList `json:"messages"`
	Acks     string      `json:"acks"`
	Producer *producer   `json:"producer"`

	decoded []byte // an empty buffer for Scan, with more room than the body has bytes; Messages may point into it
	count   int    // of Messages, which are dropped once they are in batches
	topic   *logs.Topic
	batches map[int32]*batch

	sequencer *sequencer
}

type batch struct {
	messages []int // indexes in the request
	size     int   // estimated bytes
	data     record.Batch
	base     int64
	err      error

	sequence *sequence // nil if the caller has a producer, or none was available
	unknown  bool      // a failed attempt may have written the batch
}

// placement is the result for one message.
type placement struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"` // -1 on error
	Duplicate bool   `json:"duplicate,omitempty"`
	Error     string `json:"error,omitempty"`
	Unknown   bool   `json:"outcome_unknown,omitempty"`
}

var errUnacknowledged = errors.New("the leader has not acknowledged the batch")

func (s *sequencer) publish(w http.ResponseWriter, r *gateway.Request) error {
	if topic := r.PathValue("topic"); !r.Allowed(event.ACLTopic, topic, event.ACLWrite) { // before the body is read
		denial := acl.Denial{
			Principal: r.Caller.Principal, Operation: event.ACLWrite, Resource: event.ACLTopic, Name: topic,
		}
		return admin.ResponseError(kerr.TopicAuthorizationFailed.Code, new(denial.String()))
	}
	p := &publication{Acks: "all", batches: map[int32]*batch{}, sequencer: s}
	if err := p.prepare(r); err != nil {
		return err
	}
	// The brokers acknowledge and throttle even with acks 0, and the connection's next request waits for that.
	if p.Acks == "0" && !p.expectsRejection(r) {
		defer r.Detach()()
		err := gateway.WriteJSON(w, http.StatusAccepted, map[string]int{"accepted": p.count})
		_ = http.NewResponseController(w).Flush() // the caller may disconnect
		p.send(r)
		return err
	}
	var ends []int64
	if p.Producer != nil {
		written := p.topic.Only(slices.Collect(maps.Keys(p.batches))...)
		ends = logs.Offsets(r.Context(), r.Kafka(), logs.Latest, written)[p.topic.Name]
	}
	p.send(r)
	return p.respond(w, ends)
}

// expectsRejection reports whether a leader will reject a batch. The caller then gets the error even with acks 0.
func (p *publication) expectsRejection(r *gateway.Request) bool {
	limit := r.MaxBatchBytes(p.topic.Name)
	for _, b := range p.batches {
		if len(b.data) > limit {
			return true
		}
	}
	return p.topic.Internal
}

func (p *publication) prepare(r *gateway.Request) error {
	body, err := r.ReadBody()
	if err != nil {
		return err
	}
	decoded, release, err := r.ReserveBuffer(len(body) + 1)
	if err != nil {
		return err
	}
	defer release()
	p.decoded = decoded
	switch err := r.DecodeJSON(body, p); {
	case err != nil:
		return err
	case len(p.Messages) == 0:
		return gateway.Invalidf("messages must have at least one message")
	case p.Acks != "0" && p.Acks != "1" && p.Acks != "all":
		return gateway.Invalidf(`acks must be "0", "1" or "all", not %.20q`, p.Acks)
	case p.Producer != nil && p.Acks != "all":
		return gateway.Invalidf(`a request with a producer needs acks "all"`)
	}
	p.topic, err = r.Topic()
	if err != nil {
		return err
	}
	if err := p.assignPartitions(); err != nil {
		return err
	}
	now := r.DateMs()
	for partition, b := range p.batches {
		builder := record.NewBuilder()
		builder.Grow(record.HeaderSize + b.size)
		if p.Producer != nil {
			p.Producer.stamp(builder, p.topic.Name, partition, len(b.messages))
		} else if q := p.sequencer.take(r.Context(), r.Kafka(), partitionID{p.topic.ID, partition}); q != nil {
			b.sequence, builder.ProducerID, builder.ProducerEpoch, builder.BaseSequence = q, q.id, q.epoch, q.next
		}
		for _, i := range b.messages {
			m := &p.Messages[i]
			builder.Add(*cmp.Or(m.Timestamp, &now), m.KeyBytes, m.Value.data, m.recordHeaders()...)
		}
		b.data = builder.Build()
	}
	p.count, p.Messages, p.decoded = len(p.Messages), nil, nil
	return nil
}

func (p *publication) assignPartitions() error {
	murmur2, keyed, keyless := kgo.StickyKeyPartitioner(nil).ForTopic(""), &kgo.Record{}, p.keylessPartition()
	for i := range p.Messages {
		m, partition := &p.Messages[i], keyless
		if m.Partition != nil {
			partition = *m.Partition
		} else {
			keyed.Key = m.KeyBytes
			if keyed.Key != nil {
				partition = int32(murmur2.Partition(keyed, len(p.topic.Partitions)))
			}
		}
		if err := p.topic.Check(partition); err != nil {
			return err
		}
		b := p.batches[partition]
		if b == nil {
			b = &batch{err: errUnacknowledged, messages: make([]int, 0, len(p.Messages)/len(p.topic.Partitions))}
			p.batches[partition] = b
		}
		b.messages, b.size = append(b.messages, i), b.size+len(m.KeyBytes)+len(m.Value.data)+16
	}
	return nil
}

// keylessPartition chooses one partition for the request. A producer's repeated request must get the same one.
func (p *publication) keylessPartition() int32 {
	all := p.topic.Partitions
	if p.Producer != nil {
		return p.Producer.choose(p.topic.Name, len(all))
	}
	first := rand.IntN(len(all))
	for i := range all {
		if candidate := all[(first+i)%len(all)]; candidate.Leader >= 0 {
			return candidate.Partition
		}
	}
	return int32(first)
}

// respond reports every message. ends, if not nil, has the high watermarks from before the request.
func (p *publication) respond(w http.ResponseWriter, ends []int64) error {
	resp := struct {
		*gateway.Error
		Offsets []placement `json:"offsets"`
	}{Offsets: make([]placement, p.count)}
	for _, partition := range slices.Sorted(maps.Keys(p.batches)) {
		b := p.batches[partition]
		at := placement{Partition: partition, Offset: b.base, Duplicate: ends != nil && b.base < ends[partition]}
		if b.err != nil {
			e := gateway.Classify(fmt.Errorf("partition %s-%d: %w", p.topic.Name, partition, b.err))
			if b.unknown {
				e = p.unknownOutcome(e)
			}
			if resp.Error == nil || e.Status > resp.Status { // 503 prevails, because its outcome is unknown
				resp.Error = e
			}
			at = placement{Partition: partition, Offset: -1, Error: e.Name, Unknown: b.unknown}
		}
		for _, i := range b.messages {
			resp.Offsets[i] = at
			if b.err == nil {
				at.Offset++
			}
		}
	}
	if resp.Error != nil {
		resp.SetRetryAfter(w)
		return gateway.WriteJSON(w, resp.Status, resp)
	}
	const placementBytes = 48 // an estimate, which is less than DecodeJSON has reserved for each message
	body := appendPlacements(append(gateway.TakeBuffer(placementBytes*p.count), `{"offsets":`...), resp.Offsets)
	if p.Producer != nil {
		token, err := p.Producer.MarshalText()
		if err != nil {
			return err
		}
		body = appendText(append(body, `,"producer":`...), token)
	}
	body = append(body, "}\n"...)
	gateway.WriteEncoded(w, http.StatusOK, body)
	gateway.GiveBuffer(body)
	return nil
}

// unknownOutcome returns the response for a batch that may have been written, and whose last attempt failed with e.
func (p *publication) unknownOutcome(e *gateway.Error) *gateway.Error {
	unknown := *e
	unknown.Message += ". Its messages may or may not have been written"
	if p.Producer == nil { // A caller with a token needs the status to choose between a retry and a new token.
		unknown.Status = http.StatusServiceUnavailable
	}
	return &unknown
}
