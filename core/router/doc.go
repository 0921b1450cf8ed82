// Package router handles the client requests of one worker's connections, from arrival to response. Each request's
// event.Descriptor selects its route:
//
//	RouteLocal       served by the router, mostly from the metadata image: Metadata, DescribeConfigs, ...
//	RouteShards      split by partition, sent to the shards and reassembled: Produce, Fetch, ListOffsets, ...
//	RouteController  passed to the metadata manager for the active controller: CreateTopics, AlterConfigs, ...
//	RouteGroups      split by group and sent to the group coordinators: JoinGroup, OffsetCommit, ...
//	RouteTransactions  the same for the transaction coordinators: EndTxn, AddPartitionsToTxn, ...
//
// Before that, authorize.go removes the parts of a request that the ACLs deny, and reserved.go those that would change
// an internal or mirrored topic.
//
// A fetch has two phases. First the router watches the partitions, and their shards report the readable bytes. When
// min_bytes is reached, a partition fails or max_wait expires, the router divides the byte budget in request order,
// the shards read, and the router assembles the response. If the reads return nothing because remote storage is slow,
// the router watches again until max_wait expires. Messages about requests that were cancelled or have timed out are
// dropped.
//
// Invariants:
//
//	F-0  A router receives only the events, requests and messages that it handles.
//	F-1  Each request gets exactly one response, or its connection is closed.
//	F-2  A fetch response does not exceed the requested size, except that its first batch is always whole (KIP-74).
//	F-3  A response has one result per request item, in request order. An incremental fetch response names the
//	     partition of each result instead.
//	F-4  No request is served from an image before the broker is ready. Earlier requests wait in a queue that is
//	     bounded in length and time.
//	F-5  A fetch session reports each partition in full once, and then only when it has records, a new high watermark
//	     or log start offset, an error, or the end of an error. The client sends only changes (KIP-227).
//	F-6  Memory that fetches use again has one owner at a time: a message to a shard returns to the router only with
//	     its response, and the items of a session are lent to one fetch.
//	F-7  A client learns where a replicated log ends, that its position is beyond that end, or its group's offsets,
//	     only from a broker that has confirmed its leadership after the request arrived. (by construction)
//
// The router holds no partition state, does not order responses within a connection (net/conn does), and knows no
// wire format.
//
// Start reading at router.go, then gather.go, fetch.go, fetch_budget.go, fetch_session.go, fetch_idle.go and
// fetch_messages.go.
package router
