package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// runReadOnly handles a metadata log that accepts no more appends after a disk failure (DISK6) or corruption (DISK8).
// Committed records are still published and the shards keep serving, but controller requests fail with reason. During
// startup, and at the end of shutdown, the broker halts with refusal instead, so the directory is not marked clean.
func (h *home) freeze(refusal store.Refusal, reason string, out *event.Buf) {
	if h.phase < serving || h.phase == ending && !slices.Contains(h.stopped, false) {
		h.halt(refusal.Code, refusal.Text, out)
		return
	}
	if h.phase != serving {
		return
	}
	if h.leaving != 0 { // controlled shutdown cannot finish without metadata updates
		h.quit(out)
		return
	}
	if !h.frozen {
		h.frozen = true
		h.log.Resign(h.now, out) // let a voter with a healthy disk lead
	}
	for h.apply(out) || h.publish(out) {
	}
	if h.publishing.stage != published {
		return
	}
	h.handOver(h.desk.epoch, event.CodeKafkaStorageError, reason, out)
	for _, e := range h.errands {
		h.jobs = append(h.jobs, e.job)
	}
	for _, j := range h.jobs {
		h.giveUp(j, event.CodeKafkaStorageError, reason, out)
	}
	h.jobs, h.errands = nil, nil
	for _, o := range h.owed {
		if reply, ok := o.says.(event.ControllerReply); ok {
			reply.Fail(event.Failure{Code: event.CodeKafkaStorageError, Reason: reason})
		}
		out.SendMachine(o.from, o.requestID, o.says)
	}
	h.owed = nil
}

// failMetadataLog handles metadata log corruption that no snapshot can repair. A standalone broker keeps serving,
// because it has the only copy of its records. A cluster member halts, because it would otherwise direct clients to
// stale leaders forever.
func (h *home) giveUpLog(refusal store.Refusal, out *event.Buf) {
	if len(h.quorum) > 1 {
		out.Hit("broker/metadata-given-up")
		h.halt(refusal.Code, refusal.Text, out)
		return
	}
	h.freeze(refusal, "the metadata log is damaged; the log of the broker says what to do", out)
}
