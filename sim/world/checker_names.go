package world

// Checker describes one of the checks that can fail a run.
type Checker struct {
	ID       string `json:"id"` // as in Result.Checker and docs/internals/invariants.md
	Name     string `json:"name"`
	Property string `json:"property"` // what a correct run satisfies
}

// DescribeChecker returns the checker with the given ID. An ID that is not listed is that of an assertion in the core.
func DescribeChecker(id string) Checker {
	for _, c := range checkers {
		if c.ID == id {
			return c
		}
	}
	return Checker{id, "assertion-" + id, "invariant " + id + " of docs/internals/invariants.md holds"}
}

var checkers = []Checker{
	{"O1", "lost-record", "every acknowledged record is in the final log, at its offset"},
	{"O2", "append-order", "offsets follow the real-time order of acknowledgements"},
	{"O2-search", "linearizability", "some sequential order of the operations explains all responses"},
	{"O3", "high-watermark-order", "a replica's high watermark never decreases"},
	{"O4", "replica-agreement", "replicas have identical batches at committed offsets"},
	{"O5", "stable-offsets", "the record at an offset never changes"},
	{"O7", "single-leader", "a partition has at most one leader per epoch"},
	{"O9", "durable-before-ack", "a batch is on enough disks before it is acknowledged"},
	{"O10", "no-resurrection", "a batch that a recovery discarded never reappears"},
	{"O11", "idempotence", "an idempotent producer's records are stored once and in order"},
	{"O14", "committed-reads", "a fetch returns contiguous records below the high watermark"},
	{"O15", "log-start", "the log start offset advances only on request and never decreases"},
	{"O17", "final-replica-agreement", "in-sync replicas have identical logs after the final shutdown"},
	{"O18", "replica-convergence", "after faults end, every partition gets a leader and a full ISR"},
	{"O21", "buffer-leak", "a broker releases all buffers before it exits"},
	{"O22", "repeatable-recovery", "repeating or interrupting a recovery gives the same logs"},
	{"O24", "no-gaps", "a log has no gap below its high watermark"},
	{"O25", "fetch-size", "a fetch response respects its byte limit"},
	{"O26", "topic-visibility", "a created topic is visible to later requests"},
	{"O27", "refusal-changes-nothing", "a broker that refuses stale files does not modify them"},
	{"O28", "stale-files-refused", "a broker refuses restored files that lack acknowledged data"},
	{"O30", "partition-count", "a topic's partition count follows the acknowledged changes"},
	{"O31", "config-value", "a config has the value of the latest acknowledged change"},
	{"O32", "message-size", "batches are accepted according to the current max.message.bytes"},
	{"O33", "no-false-staleness", "a crash never makes a shard look like a stale copy"},
	{"O34", "request-timeout", "a request waits for as long as it asked"},
	{"O35", "single-controller", "the metadata quorum has at most one leader per epoch"},
	{"O36", "metadata-agreement", "brokers apply the same metadata records"},
	{"O37", "final-metadata-agreement", "metadata logs are identical after the final shutdown"},
	{"O38", "topic-linearizability", "topic creations and deletions are linearizable"},
	{"O39", "foreign-disk", "a broker never serves from another broker's disk"},
	{"O40", "quorum-election", "connected voters elect a leader"},
	{"O41", "cache-memory", "caches stay within their limits"},
	{"O42", "bytes-read", "a fetch reads little more than it returns"},
	{"O43", "producer-state", "a replica's producer state equals a replay of its log"},
	{"O50", "single-owner", "a partition has one owner per group generation"},
	{"O51", "commit-fencing", "a former owner's offset commit is rejected"},
	{"O52", "committed-offsets", "a committed offset is a linearizable register"},
	{"O55", "compaction-subsequence", "a compacted log holds only what its leaders appended"},
	{"O56", "latest-value", "compaction keeps the latest value of each key"},
	{"O57", "compacted-reads", "a fetch skips only superseded records and tombstones"},
	{"O60", "log-structure", "a replica's log and derived state follow from what leaders appended"},
	{"O61", "produce-response", "a Produce response describes what the leader did"},
	{"O62", "fetch-response", "a Fetch response matches a state that the replica had"},
	{"O63", "offset-response", "offset lookups and DeleteRecords return the right offsets"},
	{"O64", "retention", "records are deleted as retention or DeleteRecords requires, and not otherwise"},
	{"O65", "admin-response", "admin responses match the metadata"},
	{"O66", "replication-rules", "records commit only when flushed on the whole ISR, and electable replicas keep them"},
	{"O67", "election-rules", "metadata changes follow the rules for leaders, ISR and ELR"},
	{"O68", "quorum-rules", "votes and acknowledgements are durable, and decisions need a majority"},
	{"O69", "write-order", "control files are written in order and read back unchanged"},
	{"O70", "store-recovery", "a copy of a store recovers its logs, and reports only what a bad block held"},
	{"O71", "journal-reuse", "a journal chunk is overwritten only after a checkpoint covers it"},
	{"O72", "complete-deadline", "a tick before a worker's deadline has no effect"},
	{"O73", "failure-detection", "ISR shrink, fencing and resignation follow their timeouts"},
	{"O74", "inherited-state", "voters and the producers of deleted batches survive truncation and reset"},
	{"O100", "topic-codec", "a leader stores batches with the topic's compression.type"},
	{"O101", "replication-throttle", "throttled replicas outside the ISR are copied no faster than the rate"},
	{"O90", "credentials", "acknowledged credential changes take effect and survive restarts"},
	{"O91", "authorization", "requests are allowed as the ACLs say, and a revoked permission stays revoked"},
	{"O92", "acl-changes", "acknowledged ACL and quota changes take effect and survive restarts"},
	{"O105", "feature-level", "nothing of a feature level is used before all brokers support and have stored it"},
	{"O106", "disk-isolation", "a lost disk takes its own replicas out of service, and no others"},
	{"O75", "partition-handover", "a commit is rejected once its partition has moved to another member"},
	{"O76", "static-fencing", "a static member is fenced only by a later process"},
	{"O77", "group-convergence", "a group's members divide all partitions among themselves once faults end"},
	{"O120", "share-redelivery", "a record is not delivered after its acceptance or rejection was confirmed"},
	{"O121", "share-lock", "a leader does not deliver a record that is locked"},
	{"O122", "share-response", "acquired records are in the response, committed, and within the limits"},
	{"O123", "share-outcome", "every record ends accepted or dead-lettered"},
	{"O124", "dead-letter", "a dead letter has a cause, and the content of its record"},
	{"O80", "aborted-read", "read_committed returns no record of an aborted or open transaction"},
	{"O81", "partial-transaction", "if one effect of a transaction is visible, all are"},
	{"O82", "lost-transaction", "read_committed returns every record of a committed transaction"},
	{"O83", "transaction-duplicate", "a transaction's record is stored once"},
	{"O84", "exactly-once", "committed transactions consume each input offset once"},
	{"O85", "hanging-transaction", "every transaction ends once faults end and its timeout passes"},
	{"O86", "stable-offset-response", "a read_committed response ends at the first undecided transaction"},
	{"O87", "stable-offset-state", "a replica's last stable offset follows from the committed log"},
	{"liveness", "liveness", "clients and shutdowns finish once faults end"},
	{"halt", "unexpected-halt", "a broker exits only on request or for a reason that a fault explains"},
	{"protocol", "protocol", "responses are valid Kafka responses"},
	{"panic", "panic", "the broker and the simulator do not panic"},
	{"invalid-plan", "invalid-plan", "a plan uses only known names and values in range"},
}
