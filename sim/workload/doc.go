// Package workload implements the clients of a simulated run. They speak the Kafka wire protocol and record every
// operation and its outcome.
//
//	plan's ops --> producer | consumer | admin --requests--> Client --bytes--> sim/netsim --> node
//	                        |                                  ^
//	                        v                                  |  bytes, disconnects, time
//	                   history.Op                            sim/scenario
//
// A Client does no I/O. The simulator feeds it bytes, disconnects and ticks, and collects the bytes to send. A client
// keeps one connection per broker and finds partition leaders with Metadata. A request that times out or loses its
// connection has an unknown outcome.
//
// The roles are:
//
//	producer   Keeps up to five requests in flight. After an ambiguous failure, an idempotent producer retries
//	           with the same sequence number; others record an unknown outcome. After a sequence error, the
//	           producer gets a new producer ID.
//	consumer   Finds its position with ListOffsets, then long-polls.
//	admin      Creates and deletes topics, and runs the other admin operations.
//	explorer   Sends every API in every version, with boundary and invalid values.
//	erratic    Takes part in groups, transactions and share groups, often with one outdated field (erratic.go).
//	transactor Consumes, transforms and produces in transactions, and reads with read_committed (txn_client.go).
//	hoarder    Creates groups or transactional IDs until its share is full.
//	backup     Runs core/backup again and again, with delayed requests and interruptions (backup.go).
//	reader     At the end of the run, reads every partition up to its high watermark and lists its end offset.
//
// The producer, the consumer and the abuser are state machines. Every other role is a script: sequential code on a
// coroutine (script.go), which routes and retries its requests with a policy of its own (request.go). Write new roles
// as scripts.
//
// A record's value repeats its producer and serial number to fill its length, so any wrong byte is detected.
//
// Outcomes are conservative: OK requires a successful response, and Fail requires a response that guarantees the
// batch will never appear.
//
// Start with client.go, then script.go and producer.go.
package workload
