package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// runReadOnly handles a metadata log that accepts no more appends after a disk failure (DISK6) or corruption (DISK8).
// Committed records are still published and the shards keep serving, but controller requests fail with reason. During
// startup, and at the end of shutdown, the broker halts with refusal instead, so the directory is not marked clean.
func (mm *metadataManager) runReadOnly(refusal store.Refusal, reason string, out *event.Buf) {
	if mm.phase < serving || mm.phase == stopping && !slices.Contains(mm.stopped, false) {
		mm.halt(refusal.Code, refusal.Text, out)
		return
	}
	if mm.phase != serving {
		return
	}
	if mm.shutdownDeadline != 0 { // controlled shutdown cannot finish without metadata updates
		mm.stopShards(out)
		return
	}
	if !mm.readOnly {
		mm.readOnly = true
		mm.log.Resign(mm.now, out) // let a voter with a healthy disk lead
	}
	for mm.phase == serving && (mm.applyCommitted(out) || mm.publish(out)) {
	}
	if mm.phase != serving || mm.publisher.stage != published || mm.applier.task.IsBusy() {
		return
	}
	mm.active.Abort(mm.controllerInput(), event.Failure{Code: event.CodeKafkaStorageError, Reason: reason}, out)
	for _, e := range mm.forwarded {
		mm.pending = append(mm.pending, e.localRequest)
	}
	for _, j := range mm.pending {
		mm.failRequest(j, event.CodeKafkaStorageError, reason, out)
	}
	mm.pending, mm.forwarded = nil, nil
	for _, o := range mm.held {
		if reply, ok := o.reply.(event.ControllerReply); ok {
			reply.Fail(event.Failure{Code: event.CodeKafkaStorageError, Reason: reason})
		}
		out.SendMachine(o.from, o.requestID, o.reply)
	}
	mm.held = nil
}

// failMetadataLog handles metadata log corruption that no snapshot can repair. A standalone broker keeps serving,
// because it has the only copy of its records. A cluster member halts, because it would otherwise direct clients to
// stale leaders forever.
func (mm *metadataManager) failMetadataLog(refusal store.Refusal, out *event.Buf) {
	if !mm.standalone() {
		out.Hit("broker/metadata-log-failed")
		mm.haltOnUnreadableLog(refusal, out)
		return
	}
	mm.runReadOnly(refusal, "the metadata log is damaged; see the broker's log for recovery steps", out)
}
