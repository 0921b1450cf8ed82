package shard

import "github.com/highwater-log/highwater/core/event"

// After a failed write or flush, a shard is read-only until the broker reopens its stores (DISK6):
//   - Requests waiting for an acknowledgement fail in the same step. Their outcome is unknown.
//   - Reads and watches are still served. Produce and DeleteRecords are rejected.
//   - A stop request halts the shard without marking the directory as cleanly shut down.
//
// The error is always KAFKA_STORAGE_ERROR. Clients retry it, and idempotent producers do so without duplicates.

// enterReadOnly fails every request that is waiting for a write.
func (s *Shard) enterReadOnly(out *event.Buf) {
	out.Hit("shard/read-only")
	s.readOnly = true
	if s.cfg.FailsAlone {
		out.SendMachine(event.MetadataManager, event.RequestID{}, &event.ShardFailed{Damage: s.unrecoverable})
	}
	for _, sp := range s.store.Partitions() {
		if p := s.partitions[sp.TP()]; p != nil {
			s.failPending(p, s.storageErrorReply(), out)
		}
	}
	s.blocked.fail(s, s.storageErrorReply(), out)
	for len(s.blockedTrims) > 0 {
		s.failTrim(s.blockedTrims[0], event.CodeKafkaStorageError, out)
	}
}

// storageErrorReply returns the produce result used after a disk failure.
func (s *Shard) storageErrorReply() event.ProducePartitionReply {
	return errorReply(event.CodeKafkaStorageError, "the disk failed: "+s.store.Refusal().Text)
}
