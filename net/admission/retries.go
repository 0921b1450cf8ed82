package admission

import (
	"maps"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// maxRetries limits the Retries of a connection.
const maxRetries = 1024

// Retries holds the base sequences of idempotent batches whose validation timed out, for one connection. A partition
// accepts a new producer at any sequence, so the next batch in flight could otherwise be appended before the retry.
type Retries map[retryKey]int32

// retryKey includes the leader epoch, because the retry may go to another leader.
type retryKey struct {
	tp            event.TP
	leaderEpoch   int32
	producer      int64
	producerEpoch int16
}

// KeepOrder returns check, extended to fail b while an earlier batch of its producer awaits a retry.
func (r *Retries) KeepOrder(
	tp event.TP, leaderEpoch int32, b record.Batch, check kafka.RecordCheck,
) kafka.RecordCheck {
	if len(b) < record.HeaderSize || b.ProducerID() < 0 {
		return check
	}
	if mutant.Enabled(mutant.RetryOvertaken) {
		return check
	}
	key := retryKey{tp, leaderEpoch, b.ProducerID(), b.ProducerEpoch()}
	if first, ok := (*r)[key]; ok && (b.BaseSequence()-first)<<1 > 0 { // sequences wrap at 31 bits
		return func(*kafka.Contents) (event.Code, string) {
			return event.CodeRequestTimedOut, "schema validation of an earlier batch timed out: retry that one first"
		}
	}
	if mutant.Enabled(mutant.RetryAwaitedForever) {
		if _, ok := (*r)[key]; ok {
			return check
		}
	}
	delete(*r, key)
	return func(c *kafka.Contents) (event.Code, string) {
		code, reason := check(c)
		if code == event.CodeRequestTimedOut {
			if *r == nil || len(*r) >= maxRetries {
				*r = Retries{}
			}
			(*r)[key] = b.BaseSequence()
		}
		return code, reason
	}
}

// Forget drops the retries of a topic that is no longer validated, because KeepOrder would not see them.
func (r Retries) Forget(topic event.UUID) {
	maps.DeleteFunc(r, func(k retryKey, _ int32) bool { return k.tp.Topic == topic })
}
