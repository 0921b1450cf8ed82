package txn

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/timer"
)

// Limits of the exponential backoff between attempts to write a marker.
const (
	minBackoff = 2 * event.Millisecond
	maxBackoff = 200 * event.Millisecond
)

// prepare stores the outcome, and sends the markers once it is committed (TX-2).
func (t *transaction) prepare(outcome event.TxnState) {
	if t.state != event.TxnOngoing {
		t.startedAt = t.rt.Wall()
	}
	t.state, t.preparedAt = outcome, t.rt.Now()
	t.rt.Cancel(&t.timer)
	t.store()
	if mutant.Enabled(mutant.TxnMarkersEarly) {
		t.sendMarkers()
		return
	}
	t.rt.AfterCommit(t.sendMarkers)
}

// awaitMarkers holds a call until the prepared transaction completes. A verification fails at once if the markers are
// overdue, because holding each retry would delay the verifications of all producers on the same relay connection.
func (t *transaction) awaitMarkers(call *coordinator.Call) {
	if _, relayed := call.Request.(*event.VerifyTxn); relayed && t.rt.Now()-t.preparedAt >= maxWait {
		t.fail(call, event.CodeConcurrentTransactions)
		return
	}
	t.hold(&t.awaitingMarkers, call)
}

func (t *transaction) sendMarkers() {
	t.unsent = slices.Clone(t.partitions)
	t.backoff = timer.Backoff{Min: minBackoff, Max: maxBackoff}
	t.sendUnsent()
}

// sendUnsent sends a marker to each partition of t.unsent. A partition leaves t.partitions once it has its marker.
func (t *transaction) sendUnsent() {
	marker := event.Marker{
		Producer: t.producer, Commit: t.state == event.TxnPrepareCommit, CoordinatorEpoch: t.rt.Epoch(),
		Bumped: t.bumped,
	}
	for _, p := range t.unsent {
		topic, current := t.lookup(p)
		if current == nil || t.rt.Image().IsMirrored(p.topic) { // deleted; a mirror may have reused the name
			t.partitions.remove(p)
			continue
		}
		t.rt.Relay(&event.WriteMarker{
			Marker: marker, TP: event.TP{Topic: topic.ID, Partition: p.number}, LeaderEpoch: current.LeaderEpoch,
		}, func(r *event.TxnResult) { t.onMarkerResult(p, r.Code) })
	}
	t.unsent = nil
	t.completeIfDone()
}

// onMarkerResult retries after every error but an obsolete producer epoch. A fenced coordinator is unloaded soon.
func (t *transaction) onMarkerResult(p partition, code event.Code) {
	if mutant.Enabled(mutant.TxnMarkerDropped) {
		if code == event.CodeNotLeaderOrFollower {
			code = event.CodeNone
		}
	}
	if code == event.CodeNone || code == event.CodeInvalidProducerEpoch {
		t.partitions.remove(p)
		t.completeIfDone()
	} else {
		t.unsent = append(t.unsent, p)
		if len(t.unsent) == 1 {
			t.rt.Schedule(&t.timer, t.backoff.Next(), t.sendUnsent)
		}
	}
}

func (t *transaction) completeIfDone() {
	if len(t.partitions) > 0 {
		return
	}
	if t.state == event.TxnPrepareCommit {
		t.state = event.TxnCompleteCommit
	} else {
		t.state = event.TxnCompleteAbort
	}
	if t.nextID >= 0 {
		t.producer, t.nextID = event.Producer{ID: t.nextID}, -1
	}
	t.partitions = nil
	t.store()
	t.scheduleTimeout()
	t.release(&t.awaitingMarkers, t.Handle)
}
