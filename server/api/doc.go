// Package api is the protocol layer: it converts Kafka requests to the core's version-independent bodies, and the
// core's responses to wire bytes. Each API has one file, named after its key.
//
//	frame --Decode--> Outcome --+-- Body: a request for the core, with the Pending that Encode needs
//	                            +-- Response: handled here (ApiVersions, invalid or empty requests)
//	                            +-- Close: no response is possible
//
//	response body + Pending --Encode--> buffers to send, nothing, or a request to close the connection
//
// For a Produce request, Decode checks the bounds, validates every record and returns an event.Produce whose batches
// point into the frame. The frame can be reused after Encode.
//
// Brokers use a separate listener with its own set of APIs; see NewForBrokers and docs/internals/protocol/brokers.md.
// The sending side is also here, and does no I/O either:
//
//	request body --NewPeerRequest--> PeerRequest --Frame--> bytes ... response frame --Response--> response body
//
// The same frame always yields the same Outcome. An API value belongs to one goroutine, whose connections should
// share it because a zstd decoder may retain 8 MiB. Topic existence, leadership and timeouts are left to the core.
//
// Invariants:
//
//	A-1  Every frame yields exactly one of Body, Response and Close. No client input can violate an invariant.
//	A-2  Item i of a response belongs to item i of its request. A response of the wrong type or length from the core
//	     is a violation.
//	A-3  Every version of every API in the version table can be decoded, and kmsg decodes its response without loss.
//	A-4  Responses never advertise a feature, session, leader or authorization that does not exist.
//	     (by construction)
//	A-5  This package rejects only batches that are invalid under every topic configuration. Checks that depend on
//	     the configuration run at append time. (by construction)
//	A-6  Inter-broker requests and responses survive encoding and decoding unchanged. Brokers send only requests
//	     that a handler declares.
//	A-7  The memory of a request is released for another at most once, and only after its response is encoded.
//
// # Adding an API
//
//  1. net/kafka: add the key, its version row and its request schema.
//  2. core/event/api_*.go: define the request and its response. The request's Descriptor method declares its route
//     and timeout, and ErrorReply its error response. The response implements CountCodes for the error metrics,
//     and Fail if it comes from the controller. To be forwarded, both need the directive wire:message and numbered
//     fields: then run `go generate ./core/event`.
//  3. This package: write the handler in NN_name.go and list it in clientHandlers. If the controller relies on a
//     check of the decoder, repeat it in validForward.
//  4. Implement the request and add one case to its route's dispatcher: Router.serveLocal, Router.serveFromShards,
//     Coordinator.Handle or Controller.Decide. The last two need no code in core/router or core/broker.
//  5. core/acl/rules.go: add its authorization rule, and a case in server/api/authztest.
//  6. Add a sample request to exampleOf. The tests in descriptor_test.go then fail until steps 1 to 4 are complete.
//
// # Adding an operation
//
// An operation is a request that Kafka's protocol lacks. It travels in DescribeCluster, and needs no code here.
//
//  1. core/event: define the request with the directive wire:operation, numbered fields, Descriptor and ErrorReply.
//     Its response is AdminReply, or a wire:message that embeds one. Run `go generate ./core/event`, and
//     `go test ./core/event -update` to pin the encoding.
//  2. Add a case to Router.serveLocal or Controller.Decide. It must check every field, because no decoder does.
//  3. core/acl/rules.go: add its rule, and a row in docs/operating/authorization.md. The audit log uses its type name.
//  4. Send it with admin.Call.
//
// # Adding a message between brokers
//
// Define the request and its response as wire:message. Add the request to event.SenderOf and peer.LaneOf, and to
// isPeerMessage, validMessage and answers. Older brokers close the connection, so send it only from a feature level.
//
// Start reading at api.go, 18_api_versions.go and 00_produce.go; for inter-broker APIs, at peer_request.go,
// 20100_message.go and 52_vote.go.
package api
