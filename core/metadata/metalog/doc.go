// Package metalog maintains one node's copy of the metadata log by applying the outputs of core/metadata/raft to a
// core/store.
//
//	other nodes                                this broker's active controller
//	  |  ^                                        | Append          ^ Read: committed batches
//	  v  |                                        v                 |
//	+------------------------------- Log --------------------------------------+
//	|  requests, responses --> core/metadata/raft --> outputs: persist, append, send,   |
//	|                            ^                    truncate, high watermark |
//	|                            |                       |                     |
//	|               completed writes <---- core/store <--+                     |
//	+--------------------------------------------------------------------------+
//
// The leader appends a record, and the store flushes it with the next journal frame. Followers long-poll, so they
// receive it as soon as it is appended. They append it, flush it, and acknowledge it with their next fetch. Once the
// high watermark passes the record, Read returns it on leader and followers alike.
//
// The epoch and vote are kept in the store's hard state (WAL7). The log is an ordinary partition.
//
// Invariants:
//
//	ML-1  Raft outputs are applied in order, before Raft receives any other input. (by construction)
//	ML-2  A fetch gets one response, and not before there is something new or its wait time has expired.
//	ML-3  Fetched batches are appended only if they are complete, verified, continue the local log, and are not
//	      newer than the current epoch.
//	ML-4  Only the leader appends new records.
//	ML-5  Raft appends a batch only once its epoch is durable in the hard state. Recovery would otherwise refuse
//	      the hard state as an older copy.
//	ML-6  A truncation removes no committed record.
//	ML-7  The log is trimmed to a snapshot, or replaced by one, only if that is in the store and durable.
//	ML-8  The snapshot that replaces the log is the one that Raft names, downloaded to its last piece.
//	ML-9  A snapshot is begun only when no other is in progress and the log starts at the latest one. A local
//	      snapshot gets no batch after its footer, and a download gets no local batch.
//
// The package interprets only control records (control_state.go). The owner of the metadata image supplies snapshot
// contents; this package stores and serves the snapshots, and trims the log to them (snapshot.go).
//
// Start with metalog.go and raft_outputs.go. fetch.go serves follower fetches and local reads.
package metalog
