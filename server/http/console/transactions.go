package console

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/highwater-log/highwater/server/admin/transactions"
	"github.com/highwater-log/highwater/server/http/gateway"
)

const (
	listedTransactions = 200
	listedTxnTopics    = 5
	maxTxnFilter       = 200 // bytes
)

// listTransactions lists the transactions in progress or, with the query show=all, every transactional ID.
func listTransactions(r *gateway.Request) (any, error) {
	type row struct {
		transactions.Transaction
		Partitions  int      `json:"partitions"` // replaces the list, which can be long
		Topics      []string `json:"topics"`     // the first few
		OpenSeconds *float64 `json:"open_seconds"`
	}
	var f transactions.Filter
	if text := r.URL.Query().Get("filter"); len(text) > maxTxnFilter {
		return nil, gateway.Invalidf("the filter must have at most %d bytes", maxTxnFilter)
	} else if text != "" {
		f.Pattern = "(?is).*" + regexp.QuoteMeta(text) + ".*"
	}
	if r.URL.Query().Get("show") != "all" {
		f.States = []string{"Ongoing", "PrepareCommit", "PrepareAbort"}
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	list, total, err := transactions.ListFirst(ctx, r.Kafka(), f, listedTransactions)
	rows := make([]row, len(list))
	for i, t := range list {
		topics := slices.Sorted(maps.Keys(t.Partitions))
		rows[i] = row{Transaction: t, Topics: append([]string{}, topics[:min(len(topics), listedTxnTopics)]...)}
		for _, partitions := range t.Partitions {
			rows[i].Partitions += len(partitions)
		}
		if len(topics) > 0 {
			rows[i].OpenSeconds = new(max(0, time.Since(t.Started).Seconds()))
		}
	}
	return listing[row]{rows, total}, err
}

func abortTransaction(r *gateway.Request) (any, error) {
	var body struct {
		ID string `json:"transactional_id"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	if err := gateway.CheckID("transactional_id", body.ID); err != nil {
		return nil, err
	}
	_, err := transactions.Abort(r.Context(), r.Kafka(), body.ID, false)
	return struct{}{}, asRefusal(err)
}

// listOpenTransactions lists the transactions that hold back the consumers of a topic, those without an ID first.
func listOpenTransactions(r *gateway.Request) (any, error) {
	t, err := r.Topic()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	open, err := transactions.OpenIn(ctx, r.Kafka(), t.Name)
	slices.SortStableFunc(open, func(a, b transactions.Open) int { return min(len(a.ID), 1) - min(len(b.ID), 1) })
	return filterRows(r, open, maxRows, func(o transactions.Open) string { return o.ID }), err
}

func abortHangingTransaction(r *gateway.Request) (any, error) {
	var body struct {
		Partition   int32 `json:"partition"`
		StartOffset int64 `json:"start_offset"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	t, err := r.Topic()
	if err != nil {
		return nil, err
	}
	open, err := transactions.AbortHanging(r.Context(), r.Kafka(), t.Name, body.Partition, body.StartOffset, false)
	return open, asRefusal(err)
}
