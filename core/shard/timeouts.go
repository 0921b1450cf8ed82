package shard

import "github.com/highwater-log/highwater/core/event"

// localWriteGrace is how long a request may wait for the leader's own disk after its timeout. As in Kafka, the
// timeout bounds only the wait for other brokers, but a stalled disk must not hold requests forever.
const localWriteGrace = 30 * event.Second

// stalledFlush is how long an append may wait for the disk before health checks report the shard as unwritable, and
// it hands over its leaderships.
const stalledFlush = 5 * event.Second

// expireRequests times out overdue DeleteRecords and produce requests.
func (s *Shard) expireRequests(out *event.Buf) {
	for key, due := s.deadlines.Pop(s.now); due; key, due = s.deadlines.Pop(s.now) {
		out.Hit("shard/trim-timed-out")
		s.expireTrim(s.trims[key], out)
	}
	for w, due := s.produces.Pop(s.now); due; w, due = s.produces.Pop(s.now) {
		out.Hit("shard/produce-timed-out")
		s.expireProduce(w, out)
	}
}

// needsFollowers reports whether p, which may be nil, cannot commit without another replica.
func needsFollowers(p *partition) bool { return p != nil && p.replica.NeedsFollowers() }

// expireTrim fails the items that wait for followers or for the controller, and the others after localWriteGrace.
func (s *Shard) expireTrim(w *pendingTrim, out *event.Buf) {
	for i, tp := range w.tps {
		p := s.partitions[tp]
		needsController := p != nil && p.isTiered() // The log start offset of a tiered log is in the metadata log.
		if w.overdue || needsFollowers(p) || needsController {
			s.completeTrimItem(w, i, event.CodeRequestTimedOut, -1, out)
		}
	}
	if w.remaining == 0 {
		s.removeBlockedTrim(w)
		return
	}
	w.overdue = true
	s.deadlines.Set(w.key, s.now+localWriteGrace)
}

// expireProduce fails the items that wait for followers, and the others after localWriteGrace. A batch that was
// appended may still commit later, so the error codes are those that mean an unknown outcome.
func (s *Shard) expireProduce(w *pendingProduce, out *event.Buf) {
	for i := range w.response.Items {
		p := s.partitions[w.response.Items[i].TP]
		replicated := w.acks == -1 && needsFollowers(p)
		if !replicated && !w.overdue {
			continue
		}
		r := errorReply(event.CodeRequestTimedOut, "timed out waiting for flush or replication")
		if i >= w.next {
			r.Reason = "timed out waiting for journal space; nothing was appended"
		} else if replicated && !p.replica.EnoughReplicas() {
			r = errorReply(event.CodeNotEnoughReplicasAfter, "ISR fell below min.insync.replicas after the append")
		}
		s.completeProduceItem(w, i, r, out)
	}
	if w.closed {
		s.removeBlockedProduce(w)
		return
	}
	w.overdue = true
	w.key = s.produces.Set(w, localWriteGrace, s.now+localWriteGrace)
}
