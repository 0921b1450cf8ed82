package metrics

import "sync/atomic"

// RejectReason is the reason why a new connection was rejected.
type RejectReason uint8

// Reasons for rejecting a connection.
const (
	TooMany          RejectReason = iota // max.connections
	TooManyPerIP                         // max.connections.per.ip
	RateLimited                          // max.connection.rate.per.ip
	Stopping                             // the broker is shutting down
	UnidentifiedPeer                     // a handshake on the inter-broker listener failed
	numRejectReasons
)

// String returns the label value.
func (r RejectReason) String() string {
	return [...]string{"max_connections", "max_connections_per_ip", "rate_per_ip", "stopping", "unidentified_peer"}[r]
}

// CloseReason is the reason why an accepted connection was closed.
type CloseReason uint8

// Reasons for closing a connection.
const (
	ByClient             CloseReason = iota // the client closed it
	Idle                                    // connections.max.idle.ms
	NoRequest                               // connections.first.request.ms
	BadFrame                                // invalid request length
	BadRequest                              // malformed request
	SlowReader                              // the client did not read its responses in time
	NoResponse                              // an acks=0 request failed; closing is the only way to notify the client
	NetworkError                            // a socket operation failed
	ByBroker                                // requested by the core
	BrokerStopped                           // the broker stopped
	RequestMemoryFull                       // no memory for requests being received or processed
	SlowSender                              // a large request was not completed in time
	AuthenticationFailed                    // TLS or SASL failed or timed out, or the session expired
	ConnectionQuota                         // connection_creation_rate
	numCloseReasons
)

// String returns the label value.
func (e CloseReason) String() string {
	return [...]string{"client", "idle", "no_first_request", "bad_frame", "bad_request", "slow_reader",
		"failed_without_response",
		"network_error", "broker", "stopped", "request_memory_full", "slow_sender", "authentication_failed",
		"connection_quota"}[e]
}

// Connections counts opened, rejected and closed connections. It is safe for concurrent use.
type Connections struct {
	opened   atomic.Uint64
	rejected [numRejectReasons]atomic.Uint64
	closed   [numCloseReasons]atomic.Uint64
}

// Opened counts an accepted connection.
func (c *Connections) Opened() { c.opened.Add(1) }

// Rejected counts a rejected connection.
func (c *Connections) Rejected(reason RejectReason) { c.rejected[reason].Add(1) }

// Closed counts the close of an accepted connection.
func (c *Connections) Closed(reason CloseReason) { c.closed[reason].Add(1) }
