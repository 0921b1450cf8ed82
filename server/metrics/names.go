package metrics

import "github.com/prometheus/client_golang/prometheus"

// descs lists all broker metrics. Keep the names stable: dashboards and alerts depend on them.
var descs []*prometheus.Desc

func metric(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc("highwater_"+name, help, labels, nil)
	descs = append(descs, d)
	return d
}

// Request metrics.
var (
	requestsTotal = metric("requests_total",
		"Completed client requests. Those that Kafka lacks count as HighwaterOperation.", "api")
	requestErrors = metric("request_errors_total",
		"Error codes in responses, counted once per affected partition, topic or resource.", "api", "error")
	requestSeconds = metric("request_duration_seconds",
		"Seconds from receiving a complete request to encoding its response. Includes the Fetch wait time.", "api")

	requestsInFlight  = metric("requests_in_flight", "Requests accepted and awaiting a response.")
	requestBytes      = metric("request_memory_bytes", "Bytes held by in-flight requests.")
	requestBytesLimit = metric("request_memory_limit_bytes",
		"Limit on highwater_request_memory_bytes, at which connections must wait.")
	connectionBytes = metric("connection_memory_bytes",
		"Bytes of requests, including partial ones, and responses buffered by connections.")

	receivedBytes = metric("received_bytes_total", "Bytes received from clients.")
	sentBytes     = metric("sent_bytes_total", "Bytes sent to clients.")
)

// Only the active controller has these.
var (
	healingMoves     = metric("healing_moves", "Reassignments in progress that the controller has started.")
	healingMoveBytes = metric("healing_move_bytes", "Size of the replicas that those reassignments add.")
	healingActions   = metric("healing_actions_total", "Self-healing actions since this controller was elected.")
	healingPaused    = metric("healing_paused", "1 while self-healing is paused. Absent otherwise.", "reason")
	healingWaiting   = metric("healing_waiting",
		"Partitions, or else brokers, that self-healing has not healed yet. Absent without any.", "reason")
	brokerDegraded = metric("broker_degraded",
		"1 for a broker that is far slower than its peers, keeps pausing, or makes no progress. Absent otherwise.",
		"broker", "reason")
)

// backupAge is the same on every broker.
var backupAge = metric("backup_age_seconds",
	"Age of the state that the last complete backup holds. Absent until the cluster has had one.")

// Mirror metrics. Each broker reports the partitions that it leads.
var (
	mirrorLagRecords = metric("mirror_lag_records",
		"Offsets that the source was last known to have beyond the copy, summed over partitions.", "mirror", "topic")
	mirrorLagSeconds = metric("mirror_lag_seconds",
		"Age of the oldest record that the copy may lack. It grows while the source is unreachable.", "mirror", "topic")
	mirrorFailing  = metric("mirror_failing_partitions", "Partitions with an error that is retried.", "mirror", "topic")
	mirrorStopped  = metric("mirror_stopped_partitions", "Partitions whose copy cannot continue.", "mirror", "topic")
	mirrorProblems = metric("mirror_problems", "Topics, groups and other things that cannot be mirrored.", "mirror")
	mirrorSkipped  = metric("mirror_skipped_records_total", "Offsets that the source deleted before they were copied.",
		"mirror")
	mirrorBytes = metric("mirror_copied_bytes_total", "Bytes of batches copied from the source.", "mirror")
)

// Consumer group metrics.
var (
	groupLagOffsets = metric("group_lag_offsets",
		"Offsets after the committed ones, summed over partitions.", "group", "topic")
	groupLagSeconds = metric("group_lag_seconds",
		"Age of the next record to consume, in the partition where it is oldest.", "group", "topic")
	groupLagIncomplete = metric("group_lag_incomplete_groups", "Groups whose lag is missing due to a limit or error.")
	groupLagFailed     = metric("group_lag_failed", "1 if the last lag measurement could not list the groups.")
)

// Connection metrics.
var (
	connections         = metric("connections", "Open client connections.")
	connectionsOpened   = metric("connections_opened_total", "Connections accepted.")
	connectionsRejected = metric("connections_rejected_total", "Connections rejected.", "reason")
	connectionsClosed   = metric("connections_closed_total", "Accepted connections that have been closed.", "reason")
)

// Inter-broker and controller metrics.
var (
	peerRequests    = metric("peer_requests_total", "Requests served for other brokers.")
	isController    = metric("controller", "1 if this broker is the active controller.")
	controllerKnown = metric("controller_known",
		"1 if this broker knows of an active controller. Metadata cannot change without one.")
	peerRequestsCompleted = metric("peer_requests_completed_total",
		"Completed requests to other brokers: ok, unsent (no connection), or lost (it may have been delivered).",
		"outcome")
)

// Log metrics.
var (
	appendedBatches = metric("appended_batches_total", "Record batches appended.", "shard")
	appendedRecords = metric("appended_records_total", "Records appended.", "shard")
	appendedBytes   = metric("appended_bytes_total",
		"Bytes of record batches appended, after client compression.", "shard")
	fetchedBytes = metric("fetched_bytes_total", "Bytes of record batches in Fetch responses.")

	replicatedBytes = metric("replicated_bytes_total",
		"Bytes of record batches replicated from partition leaders.", "shard")
	bulkBytes = metric("bulk_bytes_total",
		"Bytes of history, copies, uploads and mirrors, which yield to other traffic.", "shard", "direction")
	bulkWaiting = metric("bulk_waiting",
		"Transfers that currently wait for bandwidth. The first shard reports them all.", "shard", "direction")

	produceWaiting = metric("produce_waiting",
		"Produce requests currently waiting for followers or journal space.", "shard")
	producersLargest = metric("partition_producers_max",
		"Producer IDs in the fullest partition, at the last expiry check.", "shard")
	producersExpired = metric("producers_expired_total",
		"Producer IDs forgotten after producer.id.expiration.ms.", "shard")
	producersEvicted = metric("producers_evicted_total",
		"Producer IDs evicted by a replica that held twice max.producer.ids.per.partition.", "shard")
	producersRejected = metric("producer_limit_rejections_total",
		"Batches of new producers rejected by max.producer.ids.per.partition or by memory.", "shard")
	producersIncomplete = metric("producer_state_incomplete_total",
		"Elections of a replica that was still inheriting the producers of deleted batches.", "shard")
	txnOpen = metric("partition_open_transactions",
		"Open transactions, summed over led partitions.", "shard")
	txnOldest = metric("partition_oldest_transaction_seconds",
		"Time for which this broker has seen the oldest open transaction of a led partition.", "shard")
	txnStableLag = metric("last_stable_offset_lag_max",
		"Largest distance from the last stable offset to the high watermark of a led partition.", "shard")
	produceThrottled = metric("produce_throttled_total",
		"Produce requests that had to wait for followers or journal space.", "shard")

	partitions        = metric("partitions", "Partition replicas hosted by this broker.", "shard")
	partitionsOffline = metric("partitions_offline",
		"Partitions that reject appends because of lost or corrupt data, found by recovery or by a read.", "found")
	partitionsRepaired = metric("partitions_repaired_total",
		"Repairs of lost or corrupt partition data from other replicas.", "shard")
	memoryBudget   = metric("memory_budget_bytes", "The value of memory.max.bytes.")
	memoryExceeded = metric("memory_budget_exceeded", "1 while clients are slowed for lack of memory, otherwise 0.")
	cacheBytes     = metric("read_cache_bytes", "Bytes of memory in the read cache.", "shard")
	cacheServed    = metric("read_cache_served_bytes_total", "Bytes of batches served from the read cache.", "shard")
	cacheLoaded    = metric("read_cache_loaded_bytes_total", "Bytes read from disk into the read cache.", "shard")
	retainedBytes  = metric("retained_bytes",
		"Bytes of retained journal chunks: live records, unused space beside them, and free chunks.", "shard", "state")
	retainedMoved = metric("retained_moved_bytes_total",
		"Bytes copied from retained journal chunks to segments.", "shard")
	tailBytes = metric("tail_bytes",
		"Bytes of record batches in memory, either not yet written to segments or cached for reads.", "shard", "state")
)

// Replication metrics.
var (
	partitionsLed      = metric("partitions_led", "Partitions for which this broker is the leader.", "shard")
	partitionsFollowed = metric("partitions_followed", "Partitions for which this broker is a follower.", "shard")
	underReplicated    = metric("partitions_under_replicated",
		"Partitions led by this broker that have an out-of-sync replica.", "shard")
	underMinISR = metric("partitions_under_min_isr",
		"Partitions led by this broker that are below min.insync.replicas and cannot commit records.", "shard")
	partitionsLeaderless = metric("partitions_without_leader",
		"Partitions in the cluster without a leader. Reported by the active controller; 0 on other brokers.")
	trashTopics = metric("trash_topics",
		"Deleted topics that can be undeleted. Reported by the active controller; 0 on other brokers.")
	trashPartitions = metric("trash_partitions",
		"Partitions of those topics. Reported by the active controller; 0 on other brokers.")
	trashBytes  = metric("trash_bytes", "Bytes of this broker's replicas of deleted topics.", "shard")
	followerLag = metric("follower_lag_records",
		"Records not yet flushed by the slowest follower of any partition led by this broker.", "shard")
	isrChanges = metric("isr_changes_total",
		"ISR shrinks and expansions of partitions led by this broker.", "shard", "change")
	uncleanTruncations = metric("replica_unclean_truncations_total",
		"Times that a replica discarded committed records after an unclean leader election.", "shard")
	replicasStopped = metric("replicas_stopped_total",
		"Replicas that stopped fetching because their leader lacks committed records.", "shard")
	replicaMismatches = metric("replica_mismatches_total",
		"Offset ranges in which a follower's records differed from this leader's.", "shard")
)

// Disk metrics.
var (
	flushSeconds = metric("flush_duration_seconds",
		"Seconds from submitting a durable write until the event loop saw it complete. Large batches go to a segment.",
		"target")
	journalOccupied = metric("journal_occupied_bytes",
		"Bytes of the journal, and of segment writes it references, retained until a checkpoint.", "store")
	journalCapacity = metric("journal_capacity_bytes", "Total size of the journal in bytes.", "store")
	journalInFlight = metric("journal_frames_in_flight", "Journal frames being written to disk.", "store")
	readFailures    = metric("read_verification_failures_total",
		"Segment reads that failed or returned corrupt data, including retries.", "store")
	scrubbedBytes = metric("scrubbed_bytes_total",
		"Segment bytes read by the scrubber to detect corruption.", "shard")
	scrubbed   = metric("scrubbed_segments_total", "Segments scrubbed and found intact.", "shard")
	scrubFound = metric("scrub_damage_found_total", "Segments scrubbed and found corrupt.", "shard")
	scrubAge   = metric("scrub_age_seconds",
		"Seconds since the last full scrub, or since startup. 0 if scrubbing is disabled.", "shard")
	compactionPasses = metric("compaction_passes_total",
		"Completed log compaction passes.", "shard")
	compactionBytesRead = metric("compaction_read_bytes_total",
		"Bytes read by log compaction.", "shard")
	compactionBytesWritten = metric("compaction_written_bytes_total",
		"Bytes written by log compaction.", "shard")
	compactionRecordsRemoved = metric("compaction_removed_records_total",
		"Records removed by completed compaction passes.", "shard")
	compactionFailures = metric("compaction_failures_total",
		"Compaction passes ended by a full disk or an unusable batch.", "shard")
	compactionResets = metric("compaction_replica_resets_total",
		"Follower logs copied again because they had missed expired tombstones.", "shard")
	diskFailed = metric("disk_failed",
		"1 if a write or flush failed. The store is read-only until the broker reopens it.", "store")
	diskFull = metric("disk_full",
		"1 if the store is waiting for free disk space and rejecting produce requests.", "store")
	diskFree = metric("disk_free_bytes", "Bytes available to the broker on the data directory's file system.")
	diskSize = metric("disk_size_bytes", "Size of the data directory's file system in bytes.")
)

// Process metrics.
var (
	readyNow    = metric("ready", "1 if the broker is serving requests and its disk accepts writes, as in /readyz.")
	loopTurns   = metric("loop_turns_total", "Event-loop iterations.", "shard")
	loopEvents  = metric("loop_events_total", "Events processed by the event loop.", "shard")
	bufferBytes = metric("buffer_bytes",
		"Bytes of off-heap buffers for journal frames and reads, in use or pooled.", "state")
)

// Usage by topic.
var (
	topicProducedBytes = metric("topic_produced_bytes_total",
		"Size of the batches that clients have produced successfully.", "topic")
	topicProducedRecords = metric("topic_produced_records_total", "Records in those batches.", "topic")
	topicFetched         = metric("topic_fetched_bytes_total",
		"Size of the records in Fetch and ShareFetch responses to clients.", "topic")
	topicErrors = metric("topic_errors_total",
		"Partitions with an error in responses to clients. Fetch includes ShareFetch.", "topic", "api")
	topicSize = metric("topic_size_bytes", "Size of the segments of this broker's replicas.", "topic")
)

// Usage by principal.
var (
	userRequests  = metric("user_requests_total", "Requests received.", "principal")
	userProduced  = metric("user_produced_bytes_total", "Size of Produce requests.", "principal")
	userFetched   = metric("user_fetched_bytes_total", "Size of the records in Fetch responses.", "principal")
	userDenials   = metric("user_denied_requests_total", "Requests that ACLs denied in whole or in part.", "principal")
	userThrottled = metric("user_throttled_seconds_total", "Time that connections waited for a quota.", "principal")
)
