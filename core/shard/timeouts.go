package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// expireRequests times out overdue DeleteRecords and produce requests.
func (s *Shard) expireRequests(out *event.Buf) {
	for key, due := s.deadlines.Pop(s.now); due; key, due = s.deadlines.Pop(s.now) {
		out.Hit("shard/trim-timed-out")
		s.failTrim(s.trims[key], event.CodeRequestTimedOut, out)
	}
	for w, due := s.produces.Pop(s.now); due; w, due = s.produces.Pop(s.now) {
		out.Hit("shard/produce-timed-out")
		if s.store.Full() && s.store.StalledSince() != event.Never {
			out.Hit("shard/produce-timed-out-for-space")
		}
		s.expireProduce(w, out)
	}
}

// expireProduce fails the incomplete items of w, whether they wait for followers or for the disk. A batch that was
// appended may still commit later, so the error codes are those that mean an unknown outcome.
func (s *Shard) expireProduce(w *pendingProduce, out *event.Buf) {
	if mutant.Enabled(mutant.TimeoutIgnoresDisk) {
		if s.store.StalledSince() != event.Never {
			w.key = s.produces.Set(w, event.Second, s.now+event.Second)
			return
		}
	}
	for i := range w.response.Items {
		p := s.partitions[w.response.Items[i].TP]
		r := errorReply(event.CodeRequestTimedOut, "timed out waiting for flush or replication")
		if i >= w.next {
			r.Reason = "timed out waiting for earlier writes to be flushed or replicated; nothing was appended"
		} else if w.acks == -1 && p != nil && !p.Replica().EnoughReplicas() {
			r = errorReply(event.CodeNotEnoughReplicasAfter, "ISR fell below min.insync.replicas after the append")
		}
		s.completeProduceItem(w, i, r, out)
	}
	s.blocked.remove(w.sender(), func(other *pendingProduce) bool { return other == w })
}
