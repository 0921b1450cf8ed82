// Package quota enforces the client quotas of a metadata image on one broker (KIP-13, KIP-124, KIP-599, KIP-612).
//
// Each quota in use has a token bucket that all workers share. A request is charged in full, which may leave the bucket
// in debt. The time to repay the debt is the response's throttle time, and the connection is not read until it has
// passed (KIP-219).
//
// Fetched records are charged when they are sent, because a fetch can wait long after it has arrived
// (docs/internals/design/interfaces.md#quotas). A response that the bucket cannot pay for loses its records, and its
// connection joins the bucket's queue.
//
// The package reads no clock and does no I/O.
package quota
