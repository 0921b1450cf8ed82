package shard

import "github.com/highwater-log/highwater/core/event"

// A shard whose disk failed a write or a flush serves what it has, and takes nothing more until a restart has read the disk anew (DISK6):
//
//	write fails --> store read-only --> in the same step: whoever waits for an acknowledgement hears that nobody knows
//	                                --> from then on: reads and watches are served; produce and DeleteRecords are refused
//	                                --> Stop: Halt, without a word that the directory is clean
//
// The code is KAFKA_STORAGE_ERROR in each case: clients ask again, and idempotent producers are not doubled by it.

// freeze tells everybody who waits for the disk.
func (s *Shard) freeze(out *event.Buf) {
	out.Hit("shard/frozen")
	s.frozen = true
	for _, sp := range s.store.Partitions() {
		if p := s.partitions[sp.TP()]; p != nil {
			s.abandon(p, s.lame(), out)
		}
	}
	held := s.held
	s.held = nil
	for _, w := range held {
		for ; w.next < len(w.answer.Items); w.next++ {
			s.settle(w, w.next, s.lame(), out)
		}
	}
	for len(s.heldTrims) > 0 {
		s.refuseTrim(s.heldTrims[0], event.CodeKafkaStorageError, out)
	}
}

// lame is the outcome of a batch that the disk did not take, or of which nobody knows.
func (s *Shard) lame() event.ProducePartitionReply {
	return failure(event.CodeKafkaStorageError, "the disk failed: "+s.store.Refusal().Text)
}
