package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// EncodeBackup is Encode for the Request of a backup.Call.
func EncodeBackup(body event.Body) kmsg.Request {
	if b, ok := body.(*event.ListTransactions); ok {
		req := kmsg.NewPtrListTransactionsRequest()
		req.StateFilters = b.States
		return req
	}
	return Encode(body)
}

// DecodeBackup is Decode for the response to EncodeBackup(sent).
func DecodeBackup(sent event.Body, resp kmsg.Response) event.MirrorResult {
	if r, ok := resp.(*kmsg.ListTransactionsResponse); ok {
		reply := &event.ListTransactionsReply{Code: event.Code(r.ErrorCode)}
		for _, t := range r.TransactionStates {
			reply.Transactions = append(reply.Transactions, event.ListedTransaction{ID: t.TransactionalID})
		}
		return event.MirrorResult{Reply: reply}
	}
	return *Decode(sent, resp)
}
