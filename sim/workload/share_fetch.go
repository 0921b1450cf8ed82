package workload

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetch sends a ShareFetch to the leader of op's partition. Only DoFetch acquires records.
func (s *shareConsumer) fetch(op *fault.Op) bool {
	t, rand := &s.c.topics[0], choices(op.Variant)
	broker := s.c.leader(t, op.Partition)
	if !s.configured[broker] {
		return s.configure(broker)
	}
	session := &s.sessions[broker]
	req := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new(ShareGroup), MemberID: &s.member, ShareSessionEpoch: session.epoch,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: t.id}}, IsRenewAck: op.Do == DoAcknowledge,
	}
	switch {
	case s.final:
		req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.MaxRecords = 10, 1, 1<<20, 1000
	case op.Do == DoCloseSession:
		req.ShareSessionEpoch = event.EpochLeave
	case op.Do == DoFetch:
		req.MaxWaitMillis, req.MinBytes = int32(rand.Below(40)), fault.Pick[int32](rand, 0, 1, 1, 5000)
		req.MaxBytes, req.MaxRecords = int32(rand.LogBetween(100, 1<<20)), int32(rand.LogBetween(1, 40))
		req.ShareAcquireMode = int8(rand.Below(2))
	}
	if session.epoch == event.EpochJoin {
		session.held = map[int32][]int64{}
	}
	forgotten := kmsg.ShareFetchRequestForgottenTopicsData{TopicID: t.id}
	for p := range t.Partitions {
		if p == op.Partition || len(session.held[p]) > 0 {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, s.acknowledge(session, p, rand, req.IsRenewAck))
		}
		if s.c.leader(t, p) != broker {
			forgotten.Partitions = append(forgotten.Partitions, p)
		}
	}
	req.ForgottenTopicsData, session.epoch = append(req.ForgottenTopicsData, forgotten), event.EpochJoin
	r, ok := s.exchange(broker, req).resp.(*kmsg.ShareFetchResponse)
	if !ok {
		return false
	}
	ok = s.expect(r.ErrorCode, event.CodeShareSessionNotFound, event.CodeInvalidShareSessionEpoch,
		event.CodeShareSessionLimitReached)
	if ok {
		session.epoch = req.ShareSessionEpoch + 1
	}
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			ok = s.receive(session, &p) && ok
		}
	}
	return ok
}

func (s *shareConsumer) receive(session *shareSession, p *kmsg.ShareFetchResponseTopicPartition) bool {
	for _, a := range p.AcquiredRecords {
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			session.held[p.Partition] = append(session.held[p.Partition], offset)
		}
	}
	s.expect(p.AcknowledgeErrorCode, event.CodeInvalidRecordState, event.CodeNotLeaderOrFollower,
		event.CodeRequestTimedOut, event.Code(p.ErrorCode))
	return s.expect(p.ErrorCode, event.CodeNotLeaderOrFollower, event.CodeFencedLeaderEpoch,
		event.CodeUnknownLeaderEpoch, event.CodeKafkaStorageError, event.CodeUnknownTopicID,
		event.CodeUnknownTopicOrPartition)
}

// acknowledge decides the outcome of the records held in a partition. Some offsets are always released, so that they
// reach the delivery limit.
func (s *shareConsumer) acknowledge(
	session *shareSession, partition int32, rand *fault.Seq, mayRenew bool,
) kmsg.ShareFetchRequestTopicPartition {
	var batches []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	offsets := slices.Compact(slices.Sorted(slices.Values(session.held[partition])))
	delete(session.held, partition)
	for _, offset := range offsets {
		kind := event.AckAccept
		switch {
		case s.final:
		case offset%23 == 5:
			kind = event.AckRelease
		case rand.OneIn(5):
			kind = fault.Pick(rand, event.AckRelease, event.AckReject, event.AckRenew)
		}
		if kind == event.AckRenew {
			session.held[partition] = append(session.held[partition], offset)
			if !mayRenew {
				continue
			}
		}
		if n := len(batches); n == 0 || batches[n-1].LastOffset+1 != offset {
			batches = append(batches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: offset})
		}
		b := &batches[len(batches)-1]
		b.LastOffset, b.AcknowledgeTypes = offset, append(b.AcknowledgeTypes, int8(kind))
	}
	return kmsg.ShareFetchRequestTopicPartition{Partition: partition, AcknowledgementBatches: batches}
}
