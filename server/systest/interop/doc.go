// Package interop runs Kafka clients and tools, at pinned versions, against one and three brokers. Run it with
// make system SUITE=interop; docs/testing/system-tests.md describes the options.
//
// To add a row to the table, call register from an init function.
//
// # Drivers
//
// Each client has a small program in testdata that keeps the client's defaults, except that a new group starts at the
// earliest offset. Its arguments are ACTION BOOTSTRAP TOPIC [key=value ...], where the pairs are client properties.
//
//   - produce sends each "KEY VALUE" line of stdin.
//   - consume joins the group named TOPIC and prints "KEY VALUE" lines, with the value null for a tombstone. On SIGTERM
//     it closes the consumer.
//   - follow is like consume, but logs the errors that the client returns and goes on.
//   - count sends the values 0, 1, ... with acks=all, each 100 ms after the result of the previous one, and prints
//     those that were acknowledged. It logs a failure, and goes on with the next value until it is killed.
//   - share is like consume, in a share group. Only confluent-kafka has it.
//   - transact runs a transaction for each "OUTCOME KEY..." line of stdin. OUTCOME is commit or abort, and is also the
//     value of the records. Transaction n includes offset n of partition 0 for the group TOPIC-input.
package interop
