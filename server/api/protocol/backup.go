package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// EncodeBackup is Encode for the Request of a backup.Call.
func EncodeBackup(body event.Body) kmsg.Request {
	switch b := body.(type) {
	case *event.ListTransactions:
		req := kmsg.NewPtrListTransactionsRequest()
		req.StateFilters = b.States
		return req
	case *event.AlterConfigs: // one value of one resource
		r, req := b.Resources[0], kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceType(r.Type), ResourceName: r.Name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: r.Ops[0].Key, Value: &r.Ops[0].Value}},
		}}
		return req
	}
	return Encode(body)
}

// DecodeBackup is Decode for the response to EncodeBackup(sent).
func DecodeBackup(sent event.Body, resp kmsg.Response) event.MirrorResult {
	switch r := resp.(type) {
	case *kmsg.ListTransactionsResponse:
		reply := &event.ListTransactionsReply{Code: event.Code(r.ErrorCode)}
		for _, t := range r.TransactionStates {
			reply.Transactions = append(reply.Transactions, event.ListedTransaction{ID: t.TransactionalID})
		}
		return event.MirrorResult{Reply: reply}
	case *kmsg.IncrementalAlterConfigsResponse:
		result := event.ConfigAlterationReply{Code: missing}
		for _, from := range r.Resources {
			result = event.ConfigAlterationReply{Code: event.Code(from.ErrorCode), Reason: text(from.ErrorMessage)}
		}
		return event.MirrorResult{Reply: &event.AlterConfigsReply{Resources: []event.ConfigAlterationReply{result}}}
	}
	return *Decode(sent, resp)
}
