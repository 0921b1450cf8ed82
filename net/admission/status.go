package admission

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// Status is a copy of a connection's state. The driver makes one only when memory is low.
type Status struct {
	Client   Client
	Broker   bool // the connection carries inter-broker requests
	Account  Account
	Requests []Request // those that are unanswered
	// Unsent is set if a response that holds shared memory waits for an earlier one.
	Unsent bool
	// WriteStart is when the current write began, and WriteProgress when the client last read ProgressBytes of it.
	// Both are 0 if there is none.
	WriteStart, WriteProgress event.Time
	// Minimal is set if a new connection would get no smaller response than the current write; see FetchLimit.
	Minimal bool
}

// Request is a request that the core is processing.
type Request struct {
	Key   kafka.Key
	Cost  int64      // see RequestCost
	Since event.Time // when it was admitted
}

// heldSince returns the request budget held by requests that arrived before the given time. It omits Produce, which
// waits only for the brokers and must slow its clients down.
func (s *Status) heldSince(before event.Time) int64 {
	bytes := int64(0)
	for _, r := range s.Requests {
		if r.Since < before && r.Key != kafka.KeyProduce {
			bytes += r.Cost
		}
	}
	return min(bytes-s.Account.Unreserved, s.Account.held)
}
