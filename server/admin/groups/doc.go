// Package groups administers consumer groups over the Kafka protocol: it lists, describes and deletes them, resets
// their offsets, and measures their lag.
//
// As in package admin, operations take a client that the caller owns, print nothing, and return values ready to encode
// as JSON. An operation on many groups reports a failure in the result of the group or partition that it concerns.
//
// Monitor measures lag repeatedly and within limits, for a broker's metrics.
package groups
