package txn

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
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
	if t.state != event.TxnOngoing { // a version 2 client aborts a transaction that has no partitions
		t.startedAt = t.runtime.Date()
	}
	t.setState(outcome)
	if outcome == event.TxnPrepareCommit {
		t.stampCommit()
	}
	t.preparedAt = t.runtime.Now()
	t.runtime.Cancel(&t.timer)
	t.store()

	if mutant.Enabled(mutant.TxnMarkersEarly) {
		t.sendMarkers()
		return
	}
	t.runtime.AfterCommit(t.sendMarkers)
}

// stampCommit chooses the timestamp of the commit markers (TX-10).
func (t *transaction) stampCommit() {
	t.committedAt = max(t.runtime.Wall(), t.committedAt+1)
}

// awaitMarkers holds a call until the prepared transaction completes. A verification fails at once if the markers are
// overdue, because holding each retry would delay the verifications of all producers on the same relay connection.
func (t *transaction) awaitMarkers(call *coordinator.Call) {
	_, relayed := call.Request.(*event.VerifyTxn)
	overdue := t.runtime.Now()-t.preparedAt >= maxWait
	if relayed && overdue {
		t.coordinator.failAsBusy(call)
		return
	}
	t.coordinator.hold(&t.awaitingMarkers, call)
}

// sendMarkers sends a marker to every partition of a prepared transaction.
func (t *transaction) sendMarkers() {
	t.unsent = slices.Clone(t.partitions)
	t.backoff = timer.Backoff{Min: minBackoff, Max: maxBackoff}
	t.sendUnsent()
}

// sendUnsent sends a marker to each partition of t.unsent. A partition leaves t.partitions once it has its marker.
func (t *transaction) sendUnsent() {
	if !t.prepared() {
		invariant.Violated("TX-2: transactional ID %q sends markers in state %s", t.id, t.state)
	}
	marker := event.Marker{
		Producer: t.producer, Commit: t.state == event.TxnPrepareCommit, CoordinatorEpoch: t.runtime.Epoch(),
		Bumped: t.bumped,
	}
	if marker.Commit {
		marker.CommittedMs = t.committedAt
	}
	if mutant.Enabled(mutant.BackupMarkersUnstamped) {
		marker.CommittedMs = 0
	}

	for _, p := range t.unsent {
		topic, current := t.coordinator.lookup(p)
		// A mirrored topic cannot be added to a transaction, so it has reused the name of a deleted one.
		deleted := current == nil || t.runtime.Image().IsMirrored(topic.Name)
		if mutant.Enabled(mutant.TrashGetsNoMarkers) {
			deleted = deleted || topic.IsDeleted()
		}
		if deleted {
			t.partitions.remove(p)
			continue
		}
		req := &event.WriteMarker{
			Marker: marker, TP: event.TP{Topic: topic.ID, Partition: p.number}, LeaderEpoch: current.LeaderEpoch,
		}
		t.runtime.Relay(req, func(result *event.TxnResult) { t.onMarkerResult(p, result.Code) })
	}
	t.unsent = nil
	t.completeIfDone()
}

// onMarkerResult retries after every error but an obsolete producer epoch. A fenced coordinator is unloaded soon.
func (t *transaction) onMarkerResult(p partition, code event.Code) {
	if !t.prepared() || !t.partitions.contains(p) {
		invariant.Violated("TX-2: transactional ID %q in state %s does not wait for a marker in %s-%d",
			t.id, t.state, p.topic, p.number)
	}
	if mutant.Enabled(mutant.TxnMarkerDropped) {
		if code == event.CodeNotLeaderOrFollower {
			code = event.CodeNone
		}
	}
	if code == event.CodeNone || code == event.CodeInvalidProducerEpoch {
		t.partitions.remove(p)
		t.completeIfDone()
		return
	}

	t.unsent = append(t.unsent, p)
	if len(t.unsent) == 1 { // later failures join this retry
		t.runtime.Schedule(&t.timer, t.backoff.Next(), t.sendUnsent)
	}
}

// completeIfDone stores the completion once every partition has its marker, and serves the calls that waited for it.
func (t *transaction) completeIfDone() {
	if len(t.partitions) > 0 {
		return
	}

	if t.state == event.TxnPrepareCommit {
		t.setState(event.TxnCompleteCommit)
	} else {
		t.setState(event.TxnCompleteAbort)
	}
	if t.nextID >= 0 {
		t.setProducer(event.Producer{ID: t.nextID})
		t.nextID = -1
	}
	t.partitions = nil
	t.fenceIfOutdated()
	t.store()

	t.scheduleTimeout()
	t.coordinator.release(&t.awaitingMarkers, t.coordinator.Handle)
}
