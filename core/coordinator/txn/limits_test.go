package txn

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/coordinatortest"
	"github.com/highwater-log/highwater/core/event"
)

func TestList_BoundsPatternWork(t *testing.T) {
	h := newHarness(t)
	h.c.cfg.maxIDs = 10
	for i := range 5 {
		h.do(&event.InitProducerID{TransactionalID: fmt.Sprintf("%02000d", i), TimeoutMs: 1})
	}
	list := func(pattern string) *coordinatortest.Result {
		return h.Call(&event.ListTransactions{Pattern: pattern, MinDurationMs: -1})
	}
	const slow = "x|y{500}"
	var paused *coordinatortest.Result
	for range maxPausedListings {
		paused = list(slow)
		h.is("response in the first step", paused.Reply, nil)
	}
	h.is("one listing too many", list(slow).Reply, "&{COORDINATOR_LOAD_IN_PROGRESS []}")
	h.is("without a pattern", len(list("").Reply.(*event.ListTransactionsReply).Transactions), 6)
	h.Advance(event.Second)
	h.is("result", paused.Reply, "&{NONE [{x Empty 100}]}")
	h.is("too costly for one ID", list("a{999}b{999}c{999}").Reply, "&{INVALID_REGULAR_EXPRESSION []}")
	h.is("too long to parse", list("["+strings.Repeat("x", 1<<15)+"]").Reply, "&{INVALID_REGULAR_EXPRESSION []}")
	paused = list(slow)
	h.Now += maxListingTime
	h.Advance(0)
	h.is("out of time", paused.Reply, "&{INVALID_REGULAR_EXPRESSION []}")
}

func TestVerify_DoesNotWaitForOverdueMarkers(t *testing.T) {
	h := newHarness(t)
	h.Advance(event.Second)
	h.do(h.write(0, true))
	h.Call(end(2, 0, true))
	h.is("first attempt", h.Call(h.write(1, true)).Reply, nil)
	h.Advance(maxWait)
	h.is("retry", h.Call(h.write(1, true)).Reply, "&{CONCURRENT_TRANSACTIONS 0}")
	h.settle()
	h.is("after the markers", h.do(h.write(1, true)), "&{NONE 0}")
}

func TestVerify_AddsManyPartitionsInOneRecord(t *testing.T) {
	const n = 500
	h := newHarness(t)
	h.topic = h.CreateTopic("wide", n+1)
	write := func(e int16, partition int32) *coordinatortest.Result {
		req := h.write(e, true)
		req.TP.Partition = partition
		return h.Call(req)
	}
	var results []*coordinatortest.Result
	for p := range int32(n) {
		results = append(results, write(0, p))
	}
	fenced := write(7, n)
	h.Advance(event.Millisecond)
	for _, r := range results {
		h.is("result", r.Reply, "&{NONE 0}")
	}
	h.is("wrong epoch", fenced.Reply, "&{PRODUCER_FENCED 0}")
	h.is("records", len(h.Records()), 1+manyPartitions+1)
	h.Reload()
	late := write(0, n)
	h.Call(end(1, 0, false))
	h.Advance(event.Millisecond)
	h.is("overtaken by the abort", late.Reply, nil)
	h.settle()
	h.is("markers", len(h.markers), n)
}
