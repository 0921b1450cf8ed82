// Package load has deterministic clients that keep up a rate whatever the responses, and measures what they get.
//
//	schedule --> producers: buffer, batches, retries --> brokers --> consumers
//	                 |                                     |            |
//	               Meter                           metadata image     Meter
//
// The clients speak the Kafka protocol, with the timeouts and back-offs of the Java client. They look up a leader in
// the newest metadata instead of asking for it, but only after an error or a timeout, as real clients do. A batch
// travels as one record of zeros. Package workload has the clients whose records are checked.
//
// Start reading at load.go.
package load
