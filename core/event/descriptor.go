package event

import "slices"

// Request is a request that a router or the active controller serves. Requests and their responses are independent of
// API versions; server/api converts them to and from the wire format, and its documentation explains how to add one.
//
// Where a topic has both a name and an ID field, exactly one is set. Unless documented otherwise, item i of a response
// belongs to item i of the request.
type Request interface {
	Body
	Descriptor() Descriptor
}

// Response is the response to a client's Request.
type Response interface {
	Body
	// CountCodes passes every error code field of the response to c, including those that are CodeNone.
	CountCodes(c CodeCounter)
}

// CodeCounter receives the error codes of a Response. Unlike a closure, it can be passed without allocating.
type CodeCounter interface{ Count(code Code) }

// Descriptor declares how the broker handles a request.
type Descriptor struct {
	Route Route
	// Timeout is how long the client is willing to wait for the shards or the controller. It is unused for requests
	// that never wait.
	Timeout Time
	// NotReady is the retriable error to return if the broker is still starting. If it is zero, the connection is
	// closed instead, which makes the client back off and reconnect.
	NotReady Failure

	// The remaining fields apply to RouteController only.

	// TimeoutReason is the error message returned when Timeout expires.
	TimeoutReason string
	// ControllerTimeout, if set, replaces Timeout as the limit on waiting for the active controller.
	ControllerTimeout Time
	// NeedsSpace makes the controller reject the request while its file system is full (DISK7).
	NeedsSpace bool
}

// Route selects the component that serves a request.
type Route uint8

// Routes.
const (
	RouteLocal        Route = iota + 1 // the router, mostly from its metadata image
	RouteShards                        // the shards that host the request's partitions
	RouteController                    // the active controller, on this broker or another
	RouteGroups                        // the coordinators of the request's groups
	RouteTransactions                  // the coordinators of the request's transactional IDs
)

// Failure is an error code and a message for the client.
type Failure struct {
	Code   Code   `wire:"1"`
	Reason string `wire:"2"`
}

// Rejectable is a Request that can fail as a whole. A request must implement it if its Descriptor sets NotReady,
// TimeoutReason or NeedsSpace.
type Rejectable interface {
	Request
	// ErrorReply returns a response that reports f for every item of the request.
	ErrorReply(f Failure) Body
}

// ControllerReply is a response from the active controller.
type ControllerReply interface {
	Body
	// Fail replaces every result with an error. The broker calls it when it cannot confirm that a decision was
	// committed.
	Fail(f Failure)
}

// DefaultTimeout applies to controller requests without a timeout field. It matches the default request.timeout.ms of
// Kafka's clients.
const DefaultTimeout = 30 * Second

// Error messages shared by several descriptors.
const (
	reasonStarting       = "This broker is still starting."
	reasonOutcomeUnknown = "The request timed out but may still take effect."
)

// millis converts a request's timeout field. Negative values mean 0.
func millis(ms int32) Time { return Time(max(ms, 0)) * Millisecond }

// writeTimeout converts the timeout field of a request that writes to a log. Kafka completes the leader's own write
// even if the field is not positive, so such a request gets DefaultTimeout.
func writeTimeout(ms int32) Time {
	if ms <= 0 {
		return DefaultTimeout
	}
	return millis(ms)
}

// failed calls Fail on reply and returns it.
func failed(reply ControllerReply, f Failure) Body {
	reply.Fail(f)
	return reply
}

// repeat returns n copies of item.
func repeat[T any](item T, n int) []T { return slices.Repeat([]T{item}, n) }
