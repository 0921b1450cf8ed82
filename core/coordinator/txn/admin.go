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
		Topics: c.presentNames(t.partitions).byTopic(),
	}
}

// Limits of the listings that have a pattern.
const (
	maxPausedListings = 4
	maxListingTime    = 30 * event.Second
	maxMatchCost      = 8 * coordinator.RegexStep // of one ID, because a match cannot pause
)

// listing is a ListTransactions request that matches its pattern in steps of bounded work.
type listing struct {
	call      *coordinator.Call
	matches   func(id string) bool
	size      int                       // of the compiled pattern
	remaining []event.ListedTransaction // not matched against the pattern yet
	matched   []event.ListedTransaction
	deadline  event.Time
	timer     coordinator.Timer // runs the next step
}

// list serves ListTransactions.
func (c *Coordinator) list(call *coordinator.Call, req *event.ListTransactions) {
	if req.Pattern == "" {
		c.runtime.Reply(call, &event.ListTransactionsReply{Transactions: c.filter(req)})
		return
	}
	if c.pausedListings >= maxPausedListings {
		c.fail(call, event.CodeCoordinatorLoadInProgress) // clients retry
		return
	}

	matches, size, err := coordinator.CompileRegex(req.Pattern)
	if err != nil {
		c.fail(call, event.CodeInvalidRegularExpression)
		return
	}

	c.continueListing(&listing{
		call: call, matches: matches, size: size, remaining: c.filter(req), deadline: c.runtime.Now() + maxListingTime,
	})
}

// continueListing does one step of work, and then responds or schedules the next.
func (c *Coordinator) continueListing(l *listing) {
	work := 0
	for len(l.remaining) > 0 {
		next := l.remaining[0]
		cost := l.size * len(next.ID)
		if cost > maxMatchCost || c.runtime.Now() >= l.deadline {
			c.fail(l.call, event.CodeInvalidRegularExpression)
			return
		}
		if work >= coordinator.RegexStep {
			c.pausedListings++
			c.runtime.Schedule(&l.timer, coordinator.RegexPause, func() {
				c.pausedListings--
				c.continueListing(l)
			})
			return
		}

		if l.matches(next.ID) {
			l.matched = append(l.matched, next)
		}
		l.remaining = l.remaining[1:]
		work += cost
	}
	c.runtime.Reply(l.call, &event.ListTransactionsReply{Transactions: l.matched})
}

// filter returns the IDs that pass the filters of req other than its pattern.
func (c *Coordinator) filter(req *event.ListTransactions) (listed []event.ListedTransaction) {
	for _, id := range slices.Sorted(maps.Keys(c.txns)) {
		t := c.txns[id]
		state := t.state.String()
		oldEnough := req.MinDurationMs < 0 || c.runtime.Date()-t.startedAt > req.MinDurationMs
		if oldEnough && passes(req.States, state) && passes(req.ProducerIDs, t.producer.ID) {
			listed = append(listed, event.ListedTransaction{ID: string(id), State: state, ProducerID: t.producer.ID})
		}
	}
	return listed
}

// passes reports whether the sorted filter is empty or contains v.
func passes[T cmp.Ordered](filter []T, v T) bool {
	_, found := slices.BinarySearch(filter, v)
	return found || len(filter) == 0
}
