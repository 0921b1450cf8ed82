// Package admission decides when a client's request may use memory, and which connections to close when others need
// theirs (docs/internals/design/coordinators.md#shared-pools). It does no I/O, reads no clock and starts no goroutines,
// so the server and the simulator run the same code. No type is safe for concurrent use.
//
//	socket --> partial request --> complete request --> core --> response --> socket
//	           ReceiveBudget       RequestBudget, Account        ResponseMemory
//	           closes slow         closes long waiters           closes slow readers
//	           uploads
//
// Before each read, the driver calls ReceiveBudget.Resize. Once a request is complete, it reserves the Account's
// shortfall in the RequestBudget, and only then releases the upload. If a budget has no room, the driver stops reading
// until the budget calls Client.Wake. After a response it releases the Account's surplus. Every SweepInterval and
// ReaderInterval it asks which connections to close.
//
// FetchLimit makes the responses smaller after a slow reader has been closed, so that its next attempt succeeds.
// Retries keeps an idempotent producer's batches in order when the validation of one times out.
//
// Invariants:
//
//	AD-1  Uploads hold at most ReceiveBudget.Pool.Limit, apart from one oversized upload. (by construction)
//	AD-2  Requests hold at most nine eighths of RequestBudget.Pool.Limit, and one more request. (by construction)
//	AD-3  A connection is closed only while memory is low, and a waiter only if its own principal has a backlog.
//	      (by construction)
//
// The package does not limit connections or apply quotas, and the shards count the records of responses.
//
// Start reading at receive_budget.go.
package admission
