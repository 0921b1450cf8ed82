// Package logs reads partitions over the Kafka protocol without a consumer's state, and finds hot partitions.
//
// As in package admin, operations take a client that the caller owns. Metadata comes from the client's first seed
// broker, and an unavailable leader leaves only its own partitions unknown.
package logs
