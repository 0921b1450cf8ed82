package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// TxnOffsetCommit (key 28), versions 0 to 6.
//
//	v2   leader epoch
//	v3   flexible; member and generation (KIP-447)
//	v4   TRANSACTION_ABORTABLE (KIP-890)
//	v5   needs no AddOffsetsToTxn (KIP-890)
//	v6   topics by id; the errors of KIP-848
var txnOffsetCommit = handler{
	key:    kafka.KeyTxnOffsetCommit,
	decode: decodeTxnOffsetCommit,
	encode: encodeTxnOffsetCommit,
}

func decodeTxnOffsetCommit(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.TxnOffsetCommitRequest)
	body := &event.TxnOffsetCommit{
		TransactionalID: event.TransactionalID(req.TransactionalID),
		Producer:        event.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
		Add:             req.Version >= 5,
		OffsetCommit: event.OffsetCommit{
			GroupID: event.GroupID(req.Group), Member: groupMember(req.MemberID, req.InstanceID),
			Generation: req.Generation, KnowsEpochs: true, RetentionMs: -1,
			Topics: make([]event.TopicOffsets, len(req.Topics)),
		},
	}
	for i, t := range req.Topics {
		offsets := make([]event.PartitionOffset, len(t.Partitions))
		for j, o := range t.Partitions {
			offsets[j] = event.PartitionOffset{
				Partition: o.Partition, LeaderEpoch: o.LeaderEpoch, Offset: o.Offset, Metadata: value(o.Metadata),
			}
		}
		body.Topics[i] = event.TopicOffsets{MetadataTopic: nameOrID(&t.Topic, t.TopicID), Partitions: offsets}
	}
	return body, nil
}

func encodeTxnOffsetCommit(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, items := p.request.(*kmsg.TxnOffsetCommitRequest), 0
	for _, t := range req.Topics {
		items += len(t.Partitions)
	}
	codes := itemCodes(p, as[*event.GroupReply](p, reply), items)
	resp := response(p, kmsg.NewPtrTxnOffsetCommitResponse)
	resp.Topics = make([]kmsg.TxnOffsetCommitResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		results := make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		for j := range results {
			results[j].Partition = t.Partitions[j].Partition
			results[j].ErrorCode = int16(txnOffsetCommitCode(req.Version, codes[j]))
		}
		codes = codes[len(results):]
		resp.Topics[i] = kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: results}
	}
	return p.reply(resp, items/8)
}

// txnOffsetCommitCode replaces the errors that clients of the given version do not handle.
func txnOffsetCommitCode(version int16, code event.Code) event.Code {
	switch {
	case code == event.CodeProducerFenced:
		return event.CodeInvalidProducerEpoch
	case code == event.CodeConcurrentTransactions, code == event.CodeCoordinatorLoadInProgress && version < 2:
		return event.CodeCoordinatorNotAvailable
	case code == event.CodeTransactionAbortable && version < 4:
		return event.CodeInvalidTxnState
	case (code == event.CodeStaleMemberEpoch || code == event.CodeGroupIDNotFound) && version < 6:
		return event.CodeIllegalGeneration
	}
	return code
}
