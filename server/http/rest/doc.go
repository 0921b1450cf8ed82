// Package rest is the HTTP API for records, offsets and transactions. openapi.json describes it.
//
// It keeps no state between requests: a reader sends its offset, and an idempotent or transactional producer sends a
// token with its ID and sequence numbers. Any request can therefore be repeated on another broker
// (docs/internals/design/interfaces.md#http).
package rest
