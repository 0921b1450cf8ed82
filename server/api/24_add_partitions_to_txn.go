package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AddPartitionsToTxn (key 24), versions 0 to 5.
//
//	v2   PRODUCER_FENCED (KIP-588)
//	v3   flexible
//	v4   several transactions at once, and verification; meant for brokers (KIP-890)
//	v5   no change in layout
var addPartitionsToTxn = handler{
	key:    kafka.KeyAddPartitionsToTxn,
	decode: decodeAddPartitionsToTxn,
	encode: encodeAddPartitionsToTxn,
}

func decodeAddPartitionsToTxn(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AddPartitionsToTxnRequest)
	if req.Version < 4 {
		one := kmsg.AddPartitionsToTxnRequestTransaction{
			TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch,
			Topics: make([]kmsg.AddPartitionsToTxnRequestTransactionTopic, len(req.Topics)),
		}
		for i, t := range req.Topics {
			one.Topics[i] = kmsg.AddPartitionsToTxnRequestTransactionTopic(t)
		}
		req.Transactions = append(req.Transactions, one)
	}
	body := &event.GroupBatch{Items: make([]event.KeyedRequest, len(req.Transactions))}
	for i, txn := range req.Transactions {
		item := &event.AddPartitionsToTxn{
			TransactionalID: event.TransactionalID(txn.TransactionalID), VerifyOnly: txn.VerifyOnly,
			Producer: event.Producer{ID: txn.ProducerID, Epoch: txn.ProducerEpoch},
			Topics:   make([]event.TopicPartitions, len(txn.Topics)), ForBrokers: req.Version >= 4,
		}
		for j, t := range txn.Topics {
			item.Topics[j].Name, item.Topics[j].Partitions = t.Topic, t.Partitions
		}
		body.Items[i] = item
	}
	return body, nil
}

func encodeAddPartitionsToTxn(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, resp := p.request.(*kmsg.AddPartitionsToTxnRequest), response(p, kmsg.NewPtrAddPartitionsToTxnResponse)
	resp.Transactions = make([]kmsg.AddPartitionsToTxnResponseTransaction, len(req.Transactions))
	for i, r := range groupResults[*event.GroupReply](p, reply, len(req.Transactions)) {
		if r.Code == event.CodeClusterAuthorizationFailed {
			resp.ErrorCode, resp.Transactions = int16(r.Code), nil
			break
		}
		txn, to, items := &req.Transactions[i], &resp.Transactions[i], 0
		for _, t := range txn.Topics {
			items += len(t.Partitions)
		}
		codes := itemCodes(p, r, items)
		to.TransactionalID = txn.TransactionalID
		for _, t := range txn.Topics {
			if req.Version < 4 {
				resp.Topics = append(resp.Topics, kmsg.AddPartitionsToTxnResponseTopic{
					Topic: t.Topic, Partitions: addResults[addResultV0](p, t.Partitions, codes),
				})
			} else {
				to.Topics = append(to.Topics, kmsg.AddPartitionsToTxnResponseTransactionTopic{
					Topic: t.Topic, Partitions: addResults[addResultV4](p, t.Partitions, codes),
				})
			}
			codes = codes[len(t.Partitions):]
		}
	}
	return p.reply(resp, len(req.Transactions))
}

type (
	addResultV0 = kmsg.AddPartitionsToTxnResponseTopicPartition
	addResultV4 = kmsg.AddPartitionsToTxnResponseTransactionTopicPartition
)

func addResults[R addResultV0 | addResultV4](p *Pending, partitions []int32, codes []event.Code) []R {
	results := make([]R, len(partitions))
	for i, partition := range partitions {
		results[i] = R(addResultV0{Partition: partition, ErrorCode: p.fencedSince(2, codes[i])})
	}
	return results
}

// fencedSince returns code, but replaces PRODUCER_FENCED before the version that introduced it.
func (p *Pending) fencedSince(version int16, code event.Code) int16 {
	if code == event.CodeProducerFenced && p.header.Version < version {
		code = event.CodeInvalidProducerEpoch
	}
	return int16(code)
}
