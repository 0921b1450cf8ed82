// Package reference compares a simulated cluster with a small reference model (ADR 0032).
//
// The model holds every batch that a leader appended, every metadata image, and the successive states of every
// replica. Each state change is checked against the protocol's rules when it happens. Each response must then be the
// right one for some image and some replica state that existed between its request and itself.
//
// Invariants:
//
//	O60  A replica's log is a path through the batches that leaders appended. Its epoch cache, segments, index and
//	     producer state are what those batches imply, also after truncation and recovery. (log.go)
//	O61  A leader appends only what the topic's limits and the producer's sequence allow, and a Produce response
//	     describes what happened. No producer ID is issued twice. (produce.go)
//	O62  A Fetch response has the right error, offsets, batches and session state, and is neither early nor late.
//	     (fetch.go)
//	O63  ListOffsets, OffsetForLeaderEpoch and DeleteRecords return the right errors and offsets. (offsets.go)
//	O64  Records are deleted only as requested or as retention allows, and expired segments are deleted within a
//	     check interval. (retention.go)
//	O65  Responses that describe the cluster match the metadata, and admin responses match their effects.
//	     (describe.go, admin.go)
//	O66  Followers report only flushed offsets, the high watermark waits for the ISR, every ISR and ELR member has
//	     all committed records, and a restart keeps what was flushed. (replication.go)
//	O67  Metadata changes follow the leader, ISR and ELR rules, reach the shards unchanged, and are the same after
//	     a restart. (images.go)
//	O68  A voter votes once per epoch, durably, for an up-to-date log. Elections and commits need a majority. A
//	     restart keeps the epoch. (quorum.go)
//	O69  Control files are written in the stated order, and a saved hard state reads back equal. (writes.go)
//	O73  ISR shrink and fencing are neither early nor late, and an isolated quorum leader resigns. (timeouts.go)
//	O74  The voter set and the producers of deleted batches survive truncation, reset and restart. (inherited.go)
//	O90  An acknowledged credential change is committed, is described correctly, and survives failover, snapshots
//	     and restarts. (credentials.go)
//	O91  A request is allowed or denied as the committed ACLs say, and a revoked permission stays revoked. (acls.go)
//	O92  An acknowledged ACL or quota change is committed, and survives failover, snapshots and restarts. (acls.go)
//	O105  A feature level is used only once all brokers support it and the user has stored it. (levels.go)
//	O106  Replicas on a replaced disk are not electable, and directories are described correctly. (log_dirs.go)
//
// Logs of internal topics are not modelled. Nor are the contents of compacted batches, or a log after unrepairable
// damage or an unclean election; package check covers those.
package reference
