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
		undo(o.says, event.CodeKafkaStorageError, reason)
		out.SendMachine(o.from, o.requestID, o.says)
	}
	h.owed = nil
}

// undo makes an answer say that nobody knows, and why: what it speaks of may come about, or not.
func undo(body event.Body, code event.Code, reason string) {
	switch r := body.(type) {
	case *event.CreateTopicsReply:
		for i := range r.Topics {
			r.Topics[i] = event.CreateTopicReply{Code: code, Reason: reason, Name: r.Topics[i].Name, Partitions: -1, Replicas: -1}
		}
	case *event.DeleteTopicsReply:
		for i := range r.Topics {
			r.Topics[i].Code, r.Topics[i].Reason = code, reason
		}
	case *event.CreatePartitionsReply:
		for i := range r.Topics {
			r.Topics[i].Code, r.Topics[i].Reason = code, reason
		}
	case *event.AlterConfigsReply:
		for i := range r.Resources {
			r.Resources[i].Code, r.Resources[i].Reason = code, reason
		}
	case *event.AlterPartitionReassignmentsReply:
		for i := range r.Partitions {
			r.Partitions[i].Code, r.Partitions[i].Reason = code, reason
		}
	case *event.ElectLeadersReply:
		for i := range r.Partitions {
			r.Partitions[i].Code, r.Partitions[i].Reason = code, reason
		}
		r.Code = code
	case *event.RegisterBrokerReply:
		*r = event.RegisterBrokerReply{Code: event.CodeNotController, Reason: reason, Epoch: -1} // it is asked for again, whatever became of it
	case *event.AutoCreated:
		for i := range r.Codes {
			r.Codes[i] = event.CodeLeaderNotAvailable
		}
	case *event.PIDBlock:
		*r = event.PIDBlock{}
	case *event.Decided:
		*r = event.Decided{Code: code, Reason: reason}
	case *event.DescribeQuorumReply:
		r.Code, r.Reason = code, reason
	case *event.AlterPartitionReply:
		*r = event.AlterPartitionReply{Code: code}
	}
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
