package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ListTransactions (key 66), versions 0 to 2, all flexible (KIP-664).
//
//	v1   filter by duration (KIP-994)
//	v2   filter by a pattern of the transactional id (KIP-1152)
var listTransactions = handler{
	key:    kafka.KeyListTransactions,
	decode: decodeListTransactions,
	encode: encodeListTransactions,
}

func decodeListTransactions(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ListTransactionsRequest)
	slices.Sort(req.StateFilters)
	slices.Sort(req.ProducerIDFilters)
	req.StateFilters = slices.Compact(req.StateFilters)
	return &event.ListTransactions{
		States: req.StateFilters, ProducerIDs: req.ProducerIDFilters, MinDurationMs: req.DurationFilterMillis,
		Pattern: value(req.TransactionalIDPattern),
	}, nil
}

func encodeListTransactions(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.ListTransactionsReply](p, reply), response(p, kmsg.NewPtrListTransactionsResponse)
	resp.ErrorCode = int16(r.Code)
	for _, name := range p.request.(*kmsg.ListTransactionsRequest).StateFilters {
		if _, known := event.ParseTxnState(name); !known {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	for _, t := range r.Transactions {
		resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
			TransactionalID: t.ID, ProducerID: t.ProducerID, TransactionState: t.State,
		})
	}
	return p.reply(resp, len(r.Transactions))
}
