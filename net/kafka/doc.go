// Package kafka implements the wire level of the Kafka protocol: headers, API versions, bounds checks and record
// batch validation. It relies on kmsg for most messages, and handles Produce and Fetch directly where an intermediate
// struct would cost too much.
//
//	frame --ReadHeader--> Header + body --+--Check--> kmsg ReadFrom --> request, for server/api
//	           |                          |  (counts, lengths, tags and memory, before any allocation)
//	     version table                    +--ProduceRequest.Decode--> event.Produce, in one pass
//	                                      +--FetchRequest.Decode--> event.Fetch, in memory that is used again
//
//	responses:     Encode (any kmsg response), FetchEncoder (no copy of batches), AppendProduceResponse
//	inter-broker:  EncodeRequest, ReadResponse, CheckResponse
//	replication:   EncodeReplicaFetch, DecodeReplicaFetchResponse, and their counterparts on the leader
//
//	batch --Codec.Validate--> header, checksum, then every record, decompressed through a fixed window
//
// Invariants:
//
//	X-1  Input is untrusted: every count, length and size is checked against the available bytes before
//	     allocating. Decoding a request uses at most CostPerByte bytes of memory per input byte, plus
//	     CostFloor. (by construction)
//	X-2  Decoding depends only on the input, never on what a reused decoder saw before.
//	X-3  The hand-written Fetch and Produce encoders produce exactly the same bytes as kmsg.
//	X-4  Validating a compressed batch decompresses at most Limits.Inflated bytes and buffers one window or
//	     block. Only unframed snappy buffers the whole batch, at most 22 times its compressed size.
//	     (by construction)
//
// The package has no mutable global state and no knowledge of cluster metadata. A Codec must be used by one goroutine
// at a time.
//
// Start reading at versions.go, header.go and check.go; then batch.go and records.go; and finally produce_request.go,
// produce_response.go, fetch.go and fetch_replica.go.
package kafka
