package scenario

import (
	"fmt"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// validator drives admission.Retries for one client connection, and checks its decisions (retry-order). It stands for
// a schema registry that accepts every record, but sometimes does not respond in time until the faults end.
type validator struct {
	run     *Run
	link    *cluster.Link
	random  *fault.Seq
	retries admission.Retries
	order   retryOrder
}

// producerStream is the batches of one producer for one leader of a partition.
type producerStream struct {
	tp          event.TP
	leaderEpoch int32
	producer    event.Producer
}

// newValidator returns the screen of a new connection. number keys its random decisions.
func newValidator(r *Run, l *cluster.Link, number uint64) *validator {
	return &validator{
		run: r, link: l, random: fault.NewRand(r.Seed(), fault.StreamValidation, number).Seq(), order: retryOrder{},
	}
}

// Screen implements api.BatchScreen.
func (v *validator) Screen(p *event.ProducePartition) (kafka.RecordCheck, event.Failure) {
	b := record.Batch(p.Batch)
	stream, known := v.streamOf(p)
	if !known {
		return nil, event.Failure{}
	}
	r := v.run
	timesOut := r.Phase() == cluster.PhaseChaos && v.random.Below(100) < r.Header().ValidationTimeouts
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
		r.Count(property.RetryOrder)
		if problem := v.order.check(stream, b.BaseSequence(), validated, timesOut); problem != "" {
			r.Failf(property.RetryOrder, "broker %d %s", v.link.Node(), problem)
		} else if !validated {
			r.Hit("world/batch-awaits-retry")
		}
	}
	return func(*kafka.Contents) (event.Code, string) { return code, reason }, event.Failure{}
}

// streamOf returns the stream of p, according to the metadata of the connection's worker.
func (v *validator) streamOf(p *event.ProducePartition) (_ producerStream, known bool) {
	im, b := v.link.Image(), record.Batch(p.Batch)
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

// retryOrder has the base sequence that each producer must go back to. It is never iterated.
type retryOrder map[producerStream]int32

// check describes what the broker has done wrong, or returns "". A batch must be validated unless it would overtake one
// that awaits its retry.
func (o retryOrder) check(s producerStream, sequence int32, validated, timesOut bool) string {
	first, awaited := o[s]
	ahead := (sequence - first) & math.MaxInt32
	overtakes := awaited && ahead > 0 && ahead <= math.MaxInt32/2
	switch {
	case overtakes && validated:
		return fmt.Sprintf("validates sequence %d of producer %d for %s, expected it to wait for the retry of "+
			"sequence %d, whose validation timed out", sequence, s.producer.ID, s.tp, first)
	case overtakes:
	case !validated:
		return fmt.Sprintf("rejects sequence %d of producer %d for %s, although no earlier batch awaits a retry",
			sequence, s.producer.ID, s.tp)
	case timesOut:
		o[s] = sequence
	default:
		delete(o, s)
	}
	return ""
}
