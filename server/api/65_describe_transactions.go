package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeTransactions (key 65), version 0 (KIP-664). Duplicate IDs get one result.
var describeTransactions = handler{
	key:    kafka.KeyDescribeTransactions,
	decode: decodeDescribeTransactions,
	encode: encodeDescribeTransactions,
}

func decodeDescribeTransactions(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeTransactionsRequest)
	return groupBatch(&req.TransactionalIDs, func(id event.TransactionalID) event.KeyedRequest {
		return &event.DescribeTransaction{TransactionalID: id}
	}), nil
}

func encodeDescribeTransactions(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	ids := p.request.(*kmsg.DescribeTransactionsRequest).TransactionalIDs
	resp := response(p, kmsg.NewPtrDescribeTransactionsResponse)
	resp.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(ids))
	for i, r := range groupResults[*event.DescribeTransactionReply](p, reply, len(ids)) {
		to := &resp.TransactionStates[i]
		to.TransactionalID, to.ErrorCode, to.State = ids[i], int16(r.Code), r.State
		to.TimeoutMillis, to.StartTimestamp = r.TimeoutMs, r.StartedAt
		to.ProducerID, to.ProducerEpoch = r.Producer.ID, r.Producer.Epoch
		for _, t := range r.Topics {
			to.Topics = append(to.Topics,
				kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: t.Name, Partitions: t.Partitions})
		}
	}
	return p.reply(resp, len(ids))
}
