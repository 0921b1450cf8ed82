package world

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/fault"
)

// validator drives admission.Retries for one client connection, and checks its decisions (retry-order). It stands for
// a schema registry that accepts every record, but sometimes does not respond in time until the faults end.
type validator struct {
	link     *link
	random   *fault.Seq
	retries  admission.Retries
	timedOut map[producerStream]int32 // the base sequence that the producer must go back to; never iterated
}

// producerStream is the batches of one producer for one leader of a partition.
type producerStream struct {
	tp          event.TP
	leaderEpoch int32
	producer    event.Producer
}

// newValidator returns the screen of a new connection, or nil if it has none. number keys its random decisions.
func newValidator(l *link, number uint64) api.BatchScreen {
	h := &l.node.w.plan.Header
	if _, isClient := l.caller.(*client); !isClient || h.ValidationTimeouts == 0 {
		return nil
	}
	return &validator{
		link: l, random: fault.NewRand(h.Seed, fault.StreamValidation, number).Seq(),
		timedOut: map[producerStream]int32{},
	}
}

// Screen implements api.BatchScreen.
func (v *validator) Screen(p *event.ProducePartition) (kafka.RecordCheck, event.Failure) {
	b := record.Batch(p.Batch)
	stream, known := v.streamOf(p)
	if !known {
		return nil, event.Failure{}
	}
	w := v.link.node.w
	timesOut := w.phase == phaseChaos && v.random.Below(100) < w.plan.Header.ValidationTimeouts
	validated := false
	check := v.retries.KeepOrder(stream.tp, stream.leaderEpoch, b, func(*kafka.Contents) (event.Code, string) {
		validated = true
		if timesOut {
			return event.CodeRequestTimedOut, "schema validation timed out"
		}
		return event.CodeNone, ""
	})
	// The result is the same for every record, so one call decides it for the batch.
	code, reason := check(nil)
	if stream.producer.ID >= 0 {
		v.checkOrder(stream, b.BaseSequence(), validated, timesOut)
	}
	return func(*kafka.Contents) (event.Code, string) { return code, reason }, event.Failure{}
}

// streamOf returns the stream of p, according to the metadata of the connection's worker.
func (v *validator) streamOf(p *event.ProducePartition) (_ producerStream, known bool) {
	im, b := v.link.image(), record.Batch(p.Batch)
	if im == nil || len(b) < record.HeaderSize {
		return producerStream{}, false
	}
	t := im.Topic(p.ID)
	if p.ID.IsZero() {
		t = im.TopicNamed(p.Name)
	}
	if t == nil || t.Partition(p.Partition) == nil {
		return producerStream{}, false
	}
	producer := event.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}
	return producerStream{t.TP(p.Partition), t.Partition(p.Partition).LeaderEpoch, producer}, true
}

// checkOrder checks that a batch is validated unless it would overtake one that awaits its retry.
func (v *validator) checkOrder(s producerStream, sequence int32, validated, timesOut bool) {
	n := v.link.node
	first, awaited := v.timedOut[s]
	ahead := (sequence - first) & math.MaxInt32
	overtakes := awaited && ahead > 0 && ahead <= math.MaxInt32/2
	switch {
	case overtakes && validated:
		n.w.Failf(property.RetryOrder, "broker %d validates sequence %d of producer %d for %s, expected it to wait "+
			"for the retry of sequence %d, whose validation timed out", n.id, sequence, s.producer.ID, s.tp, first)
	case overtakes:
		n.w.hit("world/batch-awaits-retry")
	case !validated:
		n.w.Failf(property.RetryOrder, "broker %d rejects sequence %d of producer %d for %s, although no earlier "+
			"batch awaits a retry", n.id, sequence, s.producer.ID, s.tp)
	case timesOut:
		v.timedOut[s] = sequence
	default:
		delete(v.timedOut, s)
	}
}
