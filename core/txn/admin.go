package txn

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
)

func (c *Coordinator) describe(req *event.DescribeTransaction) *event.DescribeTransactionReply {
	t := c.txns[req.TransactionalID]
	switch {
	case req.TransactionalID == "":
		return &event.DescribeTransactionReply{Code: event.CodeInvalidRequest}
	case t == nil:
		return &event.DescribeTransactionReply{Code: event.CodeTransactionalIDNotFound}
	}
	return &event.DescribeTransactionReply{
		State: t.state.String(), Producer: t.producer, TimeoutMs: t.timeoutMs, StartedAt: t.startedAt,
		Topics: t.partitions.byTopic(),
	}
}

func (c *Coordinator) list(req *event.ListTransactions) *event.ListTransactionsReply {
	matches, _, err := coordinator.CompileRegex(req.Pattern)
	if err != nil {
		return &event.ListTransactionsReply{Code: event.CodeInvalidRegularExpression}
	}
	reply := &event.ListTransactionsReply{}
	for _, id := range slices.Sorted(maps.Keys(c.txns)) {
		t := c.txns[id]
		if passes(req.States, t.state.String()) && passes(req.ProducerIDs, t.producer.ID) &&
			(req.MinDurationMs < 0 || c.rt.Wall()-t.startedAt > req.MinDurationMs) &&
			(req.Pattern == "" || matches(string(id))) {
			reply.Transactions = append(reply.Transactions,
				event.ListedTransaction{ID: string(id), State: t.state.String(), ProducerID: t.producer.ID})
		}
	}
	return reply
}

// passes reports whether the sorted filter is empty or contains v.
func passes[T cmp.Ordered](filter []T, v T) bool {
	_, found := slices.BinarySearch(filter, v)
	return found || len(filter) == 0
}
