package fault

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
)

// Format is the version of the plan encoding. Read rejects all others.
const Format = 2

// A plan's label states the guarantee that checkers demand of the run.
const (
	LabelSurvive = "survive" // no acknowledged data may be lost
	LabelDetect  = "detect"  // unrepairable damage must be reported; wrong bytes must never be served
	// LabelUnavailable allows the broker to halt or refuse to start while the fault lasts. No data may be lost.
	LabelUnavailable = "unavailable-ok"
)

// Plan describes one simulated run. Verdict is nil unless a result has been recorded.
//
// Stable API: only Header, Ops, Faults, Verdict, AddFaults and Validate. The rest may change in any release.
type Plan struct {
	Header  Header
	Ops     []Op
	Faults  []Fault
	Verdict *Verdict
}

// Header is the configuration of a run.
//
// Stable API: only Seed, Label, Topics, Clients, Nodes, Controllers, Voters, Racks, Shards, WallMs, Skews, FaultsUntil,
// RetentionCheckMs, NodeCount and BrokerCount. The rest may change in any release.
type Header struct {
	Format       int      `json:"format"`
	Seed         uint64   `json:"seed"`
	Commit       string   `json:"commit,omitempty"` // revision that generated the plan; informational
	Profile      string   `json:"profile"`
	Label        string   `json:"label"`
	Topics       []Topic  `json:"topics"`
	Clients      []Client `json:"clients"`
	Disk         DiskTime `json:"disk"`
	Net          NetTime  `json:"net"`
	PeerNet      NetTime  `json:"peer_net,omitzero"` // the inter-broker network
	Store        Store    `json:"store"`
	Turn         int      `json:"turn"`                    // maximum events per event-loop iteration
	WallMs       int64    `json:"wall_ms"`                 // wall time at the start, in Unix milliseconds
	Skews        []int64  `json:"skews_ms,omitempty"`      // wall clock error by node, in milliseconds
	VoterChanges bool     `json:"voter_changes,omitempty"` // admins remove and add voters; disables disk wipes
	EarlyTicks   bool     `json:"early_ticks,omitempty"`   // some timers also fire just before their deadline
	// SnapshotPiece is the size in bytes of the pieces in which metadata snapshots are fetched; 0 for the default.
	SnapshotPiece int32 `json:"snapshot_piece,omitempty"`
	// ChangesPerStep is broker.Config.ChangesPerStep.
	ChangesPerStep int `json:"changes_per_step,omitempty"`
	// FaultsUntil is the simulated time until which faults continue even if the clients have finished.
	FaultsUntil event.Time `json:"faults_until_ns,omitempty"`
	// FaultEvents is the event number at which the faults end even if the clients have not finished; 0 for 60,000.
	FaultEvents uint64 `json:"fault_events,omitempty"`
	// DropsLateOps makes each client end after its next operation once the faults have ended.
	DropsLateOps bool `json:"drops_late_ops,omitempty"`
	// PowerCutsOneIn thins out the power cuts on copies of the stores to one in so many; 0 for all.
	PowerCutsOneIn uint8 `json:"power_cuts_one_in,omitempty"`
	// Witness is the probe that shows that a regression plan has reached its bug. It does not affect the run.
	Witness string `json:"witness,omitempty"`
	// SessionIdle is how long a fetch session must be idle before it can be evicted. Zero means the broker's default.
	SessionIdle event.Time `json:"session_idle_ns,omitempty"`
	// LazyWatermarks is passed to broker.Config.
	LazyWatermarks bool `json:"lazy_watermarks,omitempty"`
	// LogDirs puts each store on a disk of its own.
	LogDirs bool `json:"log_dirs,omitempty"`
	// ServerDefaults turns on what the server always does: the brokers probe their disks, register their directories,
	// report the space of each, and rebuild damaged shards.
	ServerDefaults bool `json:"server_defaults,omitempty"`
	// DiskChanges, with LogDirs, lets brokers gain disks, move replicas between them, cordon one and rebuild a shard.
	DiskChanges bool `json:"disk_changes,omitempty"`
	// Upgrade adds a later release, which supports event.TestLevel. Each restart may upgrade to it or roll back.
	Upgrade bool `json:"upgrade,omitempty"`
	// UpgradeBy, if not zero, is the simulated time at which an operator completes that upgrade and finalizes it.
	UpgradeBy event.Time `json:"upgrade_by_ns,omitempty"`
	// NoFinalRestart leaves out the clean stop and power cycle before the final reads.
	NoFinalRestart bool `json:"no_final_restart,omitempty"`
	// BadDisk, if not nil, is a node whose disk may suffer any damage. The cluster must still lose no data.
	BadDisk *int `json:"bad_disk,omitempty"`
	// ProducerExpiryMs is producer.id.expiration.ms. Zero keeps the default, which no run reaches.
	ProducerExpiryMs int64 `json:"producer_expiry_ms,omitempty"`
	// RetentionCheckMs is log.retention.check.interval.ms. Zero disables retention.
	RetentionCheckMs int64 `json:"retention_check_ms,omitempty"`
	// Groups is set if the run has consumer groups.
	Groups bool `json:"groups,omitempty"`
	// GroupSessionMs is the session and rebalance timeout of their members; 0 for the default. See GroupSession.
	GroupSessionMs int32 `json:"group_session_ms,omitempty"`
	// GroupExpiry is set if coordinators look for expired offsets and groups during the run.
	GroupExpiry bool `json:"group_expiry,omitempty"`
	// Tier is set if the run has an object store.
	Tier *TierLimits `json:"tier,omitempty"`
	// Mirror is set if a second cluster mirrors this one. MirrorTarget is set in the header of that cluster.
	Mirror       *MirrorSetup `json:"mirror,omitempty"`
	MirrorTarget bool         `json:"-"`
	// Share is set if the run has a share group.
	Share *ShareLimits `json:"share,omitempty"`
	// Streams is set if some of the erratic clients form a streams group.
	Streams *StreamsLimits `json:"streams,omitempty"`
	// Erratic is set if the run has erratic clients.
	Erratic *ErraticLimits `json:"erratic,omitempty"`
	// Trash is set if deleted topics are kept. Otherwise topic.trash.retention.ms is 0.
	Trash *TrashLimits `json:"trash,omitempty"`
	// Backup, if set, adds a client that makes backups.
	Backup *BackupSetup `json:"backup,omitempty"`
	// Operator is set if an operator runs commands.
	Operator *OperatorSetup `json:"operator,omitempty"`
	// Pools is set if principals have shares of the groups and transactional IDs, and hoarders try to exceed theirs.
	Pools bool `json:"pools,omitempty"`
	// GrowAt, if not zero, is the simulated time at which an operator raises the replication factor of the internal
	// topics from 1 to the default, with a rolling restart.
	GrowAt event.Time `json:"grow_at_ns,omitempty"`
	// ACLs makes the brokers enforce ACLs.
	ACLs bool `json:"acls,omitempty"`
	// Transactions is set if the run has transactional clients.
	Transactions *TxnLimits `json:"transactions,omitempty"`
	// LeaderRate and FollowerRate are the brokers' replication throttles in bytes per second; 0 for none.
	LeaderRate   int64 `json:"leader_rate,omitempty"`
	FollowerRate int64 `json:"follower_rate,omitempty"`
	// ValidationTimeouts is the percentage of batches whose schema validation times out, until the faults end.
	ValidationTimeouts int `json:"validation_timeouts,omitempty"`
	// Budgets is set if the brokers limit the memory and the rate of their clients.
	Budgets *Budgets `json:"budgets,omitempty"`
	// Capacity is set if links, disks and processors have finite rates.
	Capacity *Capacity `json:"capacity,omitempty"`
	// SmallDisk is set if the broker fills its disk.
	SmallDisk *SmallDisk `json:"small_disk,omitempty"`
	// Rest, if not zero, is the least time for which the cluster is left alone after the other scenarios. It must then
	// come to rest.
	Rest event.Time `json:"rest_ns,omitempty"`
	// Outage is set if the run has a liveness phase.
	Outage *Outage `json:"outage,omitempty"`
	// Healing is set if the controller heals the cluster.
	Healing *HealingSetup `json:"healing,omitempty"`
	// Large is set if the brokers have production limits, and the bounds for large clusters are checked.
	Large *LargeSetup `json:"large,omitempty"`
	// Aged is set if the run lasts for days.
	Aged *AgedSetup `json:"aged,omitempty"`
	// Cleaner configures log compaction. Nil means the defaults.
	Cleaner *Cleaner `json:"cleaner,omitempty"`

	// Controllers is how many of the nodes, counted from the last, are dedicated controllers. They are then the only
	// configured voters.
	Controllers int `json:"controllers,omitempty"`

	Nodes  int `json:"nodes,omitempty"`  // brokers and dedicated controllers; 0 means 1
	Voters int `json:"voters,omitempty"` // how many of them are configured as voters; 0 means all
	Racks  int `json:"racks,omitempty"`  // racks, assigned round-robin; 0 for none
	Shards int `json:"shards,omitempty"` // shards (and workers) per broker; 0 means 1
	// ShardCounts, if set, overrides Shards with a count for each incarnation, repeating cyclically. A broker whose
	// count changes reshards its data directory at boot.
	ShardCounts  []int      `json:"shard_counts,omitempty"`
	MessageDelay event.Time `json:"message_delay_ns,omitempty"` // maximum delay of a message between workers
}

// NodeCount returns the number of brokers and dedicated controllers.
func (h *Header) NodeCount() int { return max(1, h.Nodes) }

// BrokerCount returns the number of nodes that host partitions and serve clients. They have the lowest IDs.
func (h *Header) BrokerCount() int { return h.NodeCount() - h.Controllers }

// HasLargeSkew reports whether wall clocks are wrong by more than a day in a way that brokers need not notice: either
// several are, or one that has no other to contradict it from the start.
func (h *Header) HasLargeSkew() bool {
	wrong := 0
	for _, ms := range h.Skews {
		if max(ms, -ms) > LongRetentionMs {
			wrong++
		}
	}
	return wrong > 1 || wrong == 1 && h.VoterCount() == 1
}

// VoterCount returns the number of configured voters.
func (h *Header) VoterCount() int {
	return min(cmp.Or(h.Controllers, h.Voters, h.NodeCount()), h.NodeCount())
}

// IsVoter reports whether node is a configured voter. Without dedicated controllers, those have the lowest IDs.
func (h *Header) IsVoter(node int) bool {
	if h.Controllers > 0 {
		return node >= h.BrokerCount()
	}
	return node < h.VoterCount()
}

// RackOf returns a broker's rack, or "" if there are no racks.
func (h *Header) RackOf(node int) string {
	if h.Racks == 0 {
		return ""
	}
	return "rack-" + strconv.Itoa(node%h.Racks)
}

// WorkersOf returns the number of shards, and thus workers, in a broker's given incarnation (starting at 1).
func (h *Header) WorkersOf(incarnation int) int {
	if n := len(h.ShardCounts); n > 0 {
		return max(1, h.ShardCounts[(incarnation-1)%n])
	}
	return h.WorkerCount()
}

// WorkerCount returns the number of shards, and thus workers, per broker, ignoring ShardCounts.
func (h *Header) WorkerCount() int { return max(1, h.Shards) }

// Topic is one topic that the clients use.
//
// Stable API: only Name, Partitions, Replicas, MinInsync, Segment, SegmentMs, RetentionBytes, RetentionMs, Codec,
// Unclean, ToDelete and GrowsTo. The rest may change in any release.
type Topic struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	Segment    int    `json:"segment_bytes"`
	ToDelete   bool   `json:"to_delete,omitempty"` // an admin deletes it during the run
	GrowsTo    int32  `json:"grows_to,omitempty"`  // partition count after CreatePartitions
	// The topic configs retention.bytes, retention.ms and segment.ms. Zero means unset.
	RetentionBytes int64 `json:"retention_bytes,omitempty"`
	RetentionMs    int64 `json:"retention_ms,omitempty"`
	SegmentMs      int64 `json:"segment_ms,omitempty"`
	// DefaultRetention is set if the run outlasts the default of retention.ms.
	DefaultRetention bool `json:"default_retention,omitempty"`
	// The replication factor and min.insync.replicas. Zero means 1.
	Replicas  int16 `json:"replicas,omitempty"`
	MinInsync int32 `json:"min_insync,omitempty"`
	// Codec is compression.type, if set. Unclean is unclean.leader.election.enable. Throttled subjects all replicas to
	// the brokers' throttles.
	Codec     string `json:"codec,omitempty"`
	Unclean   bool   `json:"unclean,omitempty"`
	Throttled bool   `json:"throttled,omitempty"`
	// Tiered is nil unless the topic is tiered.
	Tiered *TieredTopic `json:"tiered,omitempty"`
	// Compacted is nil unless the topic is compacted.
	Compacted *CompactedTopic `json:"compacted,omitempty"`
}

// SharedPrefix begins the names of the topics, outside the header, that admins keep creating and deleting.
const SharedPrefix = "shared-"

// MaxPartitions returns the highest partition count that the topic reaches.
func (t *Topic) MaxPartitions() int32 { return max(t.Partitions, t.GrowsTo) }

// RetainsAll reports whether the topic has no retention limits, so only DeleteRecords advances its log start offsets.
func (t *Topic) RetainsAll() bool {
	return t.RetentionBytes == 0 && t.RetentionMs == 0 && !t.DefaultRetention && (t.Tiered == nil || !t.Tiered.Toggled)
}

// Client configures one simulated client.
//
// Stable API: only Role, Idempotent, InFlight, Timeout, Backoff, MaxWait, Sessions, Rack, Bootstrap and Start. The rest
// may change in any release.
type Client struct {
	Group       string `json:"group,omitempty"`       // of a Member or Processor
	Static      bool   `json:"static,omitempty"`      // the member has an instance ID
	Cooperative bool   `json:"cooperative,omitempty"` // it keeps partitions in a rebalance; Erratic: uses KIP-848

	Role       string     `json:"role"` // producer, consumer or admin
	Idempotent bool       `json:"idempotent,omitempty"`
	Expires    bool       `json:"expires,omitempty"`   // brokers may forget the producer, so retries are unsafe
	InFlight   int        `json:"in_flight,omitempty"` // produce requests in flight, at most 5
	ByID       bool       `json:"by_id,omitempty"`     // use request versions with topic IDs
	Timeout    event.Time `json:"timeout_ns"`
	Backoff    event.Time `json:"retry_backoff_ns,omitempty"` // delay before a retry; at least 10 ms is used
	MaxWait    int32      `json:"max_wait_ms,omitempty"`      // fetch.max.wait.ms
	Sessions   bool       `json:"sessions,omitempty"`         // use fetch sessions (KIP-227)
	Rack       string     `json:"rack,omitempty"`             // client.rack, to fetch from followers (KIP-392)
	Bootstrap  []int      `json:"bootstrap,omitempty"`        // bootstrap brokers; empty means broker 0

	// Start is the simulated time before which the client opens no connection.
	Start event.Time `json:"start_ns,omitempty"`

	// TxnVersion is the protocol of a Transactor or Processor: 1 (KIP-98) or 2 (KIP-890). The Group of a Transactor is
	// also its transactional ID.
	TxnVersion int `json:"txn_version,omitempty"`

	AnyVersion    bool  `json:"any_version,omitempty"`    // vary the versions of requests
	FirstSequence int32 `json:"first_sequence,omitempty"` // first sequence number of a new producer ID
	EpochStep     int16 `json:"epoch_step,omitempty"`     // bump the producer epoch by this instead of getting a new ID
	// FirstCorrelation precedes the correlation ID of the first request.
	FirstCorrelation int32 `json:"first_correlation,omitempty"`
}

// DiskTime holds the minimum latencies of disk operations, in nanoseconds. TailRatio scales the extra latency of
// occasional slow operations, in percent.
type DiskTime struct {
	Read      event.Time `json:"read_ns"`
	Write     event.Time `json:"write_ns"`
	Flush     event.Time `json:"flush_ns"` // durable writes and syncs
	TailRatio int        `json:"tail_percent"`
	// HealedTail, unless 0, limits that extra latency once the faults have ended. The slowest disks stall for longer
	// than the sessions and write timeouts of a run, several times a second, and no bound on progress holds for those.
	HealedTail event.Time `json:"healed_tail_ns,omitempty"`
}

// NetTime configures the latency and buffering of a network; see netsim.Config.
type NetTime struct {
	Min    event.Time `json:"min_ns"`
	Tail   event.Time `json:"tail_ns"`
	Buffer int        `json:"buffer"`
	Split  int        `json:"split"`
}

// Store holds the settings of a broker's stores. See store.Config for their meanings and units.
type Store struct {
	InFlight      int        `json:"in_flight"`
	ChunkSize     int64      `json:"chunk_size"`
	MaxChunks     int        `json:"max_chunks"`
	MaxFrame      int        `json:"max_frame"`
	Reserve       int64      `json:"reserve"`
	SealAfter     event.Time `json:"seal_after_ns"`
	DirectBytes   int        `json:"direct_bytes,omitempty"`
	LargestBatch  int64      `json:"largest_batch,omitempty"`
	DirectWrites  int        `json:"direct_writes,omitempty"`
	Writing       int        `json:"writing,omitempty"` // 0 means InFlight
	WriteBehind   int        `json:"write_behind"`
	CheckpointAge event.Time `json:"checkpoint_age_ns"`
	CheckpointAt  int        `json:"checkpoint_percent"`
	TailBytes     int64      `json:"tail_bytes"`
	CacheBytes    int64      `json:"read_cache,omitempty"`
	CacheReadAge  event.Time `json:"read_cache_age_ns,omitempty"`
	IndexBytes    int64      `json:"index_cache,omitempty"`
	MaxReads      int        `json:"max_reads,omitempty"`
	SegmentBytes  int64      `json:"segment_bytes"`
	IndexInterval int64      `json:"index_interval"`
	MaxReadBytes  int64      `json:"max_read_bytes"`
	ScrubPeriod   event.Time `json:"scrub_period_ns,omitempty"`

	Retain     *RetainLimits `json:"retain,omitempty"`         // nil if no journal chunks are retained
	EraseAfter event.Time    `json:"erase_after_ns,omitempty"` // 0 if removed records are not erased

	PackFrames   bool `json:"pack_frames,omitempty"`
	FillBytes    int  `json:"fill_bytes,omitempty"`
	SparePercent int  `json:"spare_percent,omitempty"`
}

// Op is one client operation. It starts once the client is free and Pause has elapsed since its previous one.
//
// Stable API: only Acks, Bytes, Client, Do, Extra, GoString, Key, MaxBytes, NotBefore, Partition, Pause, Percent,
// Records, Replicas, Timestamp, Topic and Value. The rest may change in any release.
type Op struct {
	Client int  `json:"client"`
	Target bool `json:"target,omitempty"` // the mirror's operator runs it, instead of Client; see MirrorSetup
	// Operator makes the operator run it, instead of Client, and Mishap is what then goes wrong. See OperatorSetup.
	Operator bool   `json:"operator,omitempty"`
	Mishap   string `json:"mishap,omitempty"`
	// Do is produce, fetch, list-offsets, create-topic, delete-topic, delete-records, create-partitions,
	// alter-config, describe-config, change-voters, imply-topic or reassign.
	Do string `json:"do"`
	// Topic is an index into Header.Topics. For config operations, -1 means the cluster-wide broker default.
	Topic     int        `json:"topic"`
	Partition int32      `json:"partition,omitempty"` // create-topic, create-partitions: the partition count
	Replicas  int16      `json:"replicas,omitempty"`  // create-topic: replication factor; 0 means 1
	Pause     event.Time `json:"pause_ns,omitempty"`
	NotBefore event.Time `json:"not_before_ns,omitempty"` // earliest start, in simulated time
	Acks      int16      `json:"acks,omitempty"`
	Records   int        `json:"records,omitempty"`
	Bytes     int        `json:"bytes,omitempty"`     // size of each record's value
	Timestamp int64      `json:"timestamp,omitempty"` // list-offsets: the timestamp to look up
	Offset    int64      `json:"offset,omitempty"`    // restore-topic: the end of the restored log
	Key       string     `json:"key,omitempty"`       // config key, or the name of a topic not in the header
	Value     string     `json:"value,omitempty"`     // alter-config: the new value; empty deletes it
	Percent   int        `json:"percent,omitempty"`   // delete-records: target, in percent of the high watermark
	Extra     int        `json:"extra,omitempty"`     // produce, fetch: how many following partitions to include
	MaxBytes  int32      `json:"max_bytes,omitempty"` // fetch: response size limit; 0 means 1 MiB
	// Variant seeds the remaining details of a produce, fetch or explore operation. Zero gives a plain request.
	Variant uint32 `json:"variant,omitempty"`
}

// Fault is a fault that is injected at most once.
//
// Stable API: only All, BytesLeft, Client, Data, Do, Factor, For, GoString, ID, InFlight, Isolate, KeepController,
// Meta, Metadata, On, OneWay, Other, PPM, Rack, Refuse, Relative, Seed, Shorn, Side, StepMs, Times, Where and Worker.
// The rest may change in any release.
type Fault struct {
	ID     int     `json:"id"`
	Family Family  `json:"family,omitempty"`
	On     Trigger `json:"on"`
	// Target makes it a fault of the mirror's target, which fires on On.Node once On.NotBefore, On.After and
	// On.AfterAcks allow. With On.Txn, it also waits a few seconds for a copy to end within a transaction.
	Target bool `json:"target,omitempty"`
	// Do is the action. The comment on each field below lists the actions that use it.
	Do string `json:"do"`

	Seed      uint64     `json:"seed,omitempty"`       // crashes and disk faults: seeds their random choices
	InFlight  disk.Keep  `json:"in_flight,omitempty"`  // kill, power-loss: see disk.Crash
	Data      disk.Keep  `json:"data,omitempty"`       // power-loss, sync-error: surviving unflushed data
	Meta      disk.Keep  `json:"meta,omitempty"`       // power-loss: surviving file system metadata
	Shorn     bool       `json:"shorn,omitempty"`      // power-loss: see disk.Crash
	For       event.Time `json:"for_ns,omitempty"`     // crashes, stop: downtime; other actions: duration
	Client    int        `json:"client,omitempty"`     // reset, silence, clog: the affected client
	Worker    int        `json:"worker,omitempty"`     // pause: the worker, starting at 1; 0 for the whole process
	Factor    int        `json:"factor,omitempty"`     // slow: latency multiplier
	Where     string     `json:"where,omitempty"`      // actions on files: an In constant
	Metadata  bool       `json:"metadata,omitempty"`   // same actions: target the metadata store, not a shard
	Copies    int        `json:"copies,omitempty"`     // damage: 2 for both slots or halves, 4 for both checkpoints
	Frames    int        `json:"frames,omitempty"`     // journal damage: destroy the headers of so many adjacent frames
	BytesLeft int64      `json:"bytes_left,omitempty"` // full: free space; truncate: remaining length
	Times     int        `json:"times,omitempty"`      // read-error: failure count; negative means until overwritten
	StepMs    int64      `json:"step_ms,omitempty"`    // clock-jump: how far the wall clock jumps
	PPM       int64      `json:"ppm,omitempty"`        // drift: change in parts per million; -1000000 stops time
	Side      []int      `json:"side,omitempty"`       // network faults: nodes on one side; overrides Client
	Other     []int      `json:"other,omitempty"`      // same actions: nodes on the other side
	OneWay    bool       `json:"one_way,omitempty"`    // partition, block: Other still reaches Side
	Isolate   bool       `json:"isolate,omitempty"`    // partition: separate the triggering node from the rest
	// KeepController keeps the active controller out of Isolate, so that the node is not fenced.
	KeepController bool `json:"keep_controller,omitempty"`
	All            bool `json:"all,omitempty"`    // crashes: crash all running nodes at once
	Refuse         bool `json:"refuse,omitempty"` // block: connections are reset and refused instead of timing out
	// Rack limits All to the rack of the triggering node, and extends Isolate to that rack.
	Rack bool `json:"rack,omitempty"`
	// Relative makes block count Side and Other from the node on which it fires, which is 0.
	Relative bool `json:"relative,omitempty"`

	Place Place `json:"-"` // flip-record, remove-disk: what the fault acts on
}

// Between reports whether from is in f.Side and to is in f.Other.
func (f *Fault) Between(from, to int) bool {
	return slices.Contains(f.Side, from) && slices.Contains(f.Other, to)
}

// Fault actions, the values of Fault.Do. Unlike the other Do constants, these are stable API.
const (
	DoKill        = "kill"         // the process dies; the page cache survives
	DoPowerLoss   = "power-loss"   // the host loses power; unflushed data is lost, kept or torn
	DoReset       = "reset"        // the client's connections are reset
	DoSilence     = "silence"      // traffic to the client is silently dropped
	DoClog        = "clog"         // traffic from the client is delayed
	DoSlow        = "slow"         // the disk is slower for a while
	DoBitFlip     = "bit-flip"     // a bit of a file flips
	DoReadError   = "read-error"   // a block of a file cannot be read
	DoWriteError  = "write-error"  // the triggering write or sync fails
	DoSyncError   = "sync-error"   // the triggering sync fails and drops dirty data; the next one succeeds
	DoDeadDisk    = "dead-disk"    // all modifying disk operations fail for a while
	DoZero        = "zero"         // a block is zeroed
	DoStale       = "stale"        // a block reverts to its previous content (a lost write)
	DoMisdirect   = "misdirect"    // a block's last write lands on another block instead
	DoFull        = "full"         // the file system is full for a while
	DoStop        = "stop"         // the broker shuts down cleanly and restarts
	DoBackup      = "backup"       // part of the data directory is backed up
	DoTruncate    = "truncate"     // a file is truncated before a boot
	DoDeleteFile  = "delete-file"  // a file is deleted before a boot
	DoRestore     = "restore"      // the backup taken by fault On.After is restored before a boot
	DoClockJump   = "clock-jump"   // the wall clock jumps
	DoClockFreeze = "clock-freeze" // the wall clock stops for a while, then resumes from that reading
	DoDrift       = "drift"        // the monotonic clock runs slow or fast for a while
	DoPartition   = "partition"    // the network is partitioned for a while
	DoBlock       = "block"        // a firewall drops the connections that some nodes open to others
	DoWipe        = "wipe"         // a node boots with an empty disk; limited to a minority
	DoSwap        = "swap"         // two nodes exchange disks
	DoPause       = "pause"        // the process or a worker is suspended; disk, clock and network continue
	// DoStall delays the triggering disk operation until Fault.For has passed. Unless it is a write, so are half of the
	// later ones of its kind.
	DoStall = "stall"
	// DoExchangeAddresses restarts two nodes, each at the other's address. Their names lead to the old addresses until
	// Fault.For has passed.
	DoExchangeAddresses = "exchange-addresses"
	// DoStartCopy starts a second process on a copy of a running node's disk. It lasts until it is refused, for at most
	// Fault.For, and until the next fault.
	DoStartCopy = "start-copy"
	// DoSnapshot copies the disk of a running node, and DoRollBack lets the node boot from the latest such copy. That
	// needs the other nodes to be free of faults, and no other fault fires until the node has recovered.
	DoSnapshot = "snapshot"
	DoRollBack = "roll-back"
)

// Fault targets, the values of Fault.Where.
const (
	InJournal    = "journal"
	InPayload    = "payload" // records in a journal frame
	InSegment    = "segment"
	InHardState  = "hard-state"
	InSidecar    = "sidecar"
	InCheckpoint = "checkpoint"
	InIndex      = "index"
	InDirect     = "direct" // directly written segment blocks that the journal refers to
	InRecord     = "record" // a batch that is intact on another replica
	InTopics     = "topics" // backups only: all segments and the identity file
)

// Verdict is the recorded result of a run.
type Verdict struct {
	Verdict string        `json:"verdict"` // ok or FAIL
	Checker property.Name `json:"checker,omitempty"`
	Text    string        `json:"text,omitempty"`
	Event   uint64        `json:"event,omitempty"`
	Digest  string        `json:"digest,omitempty"`
	Stale   []int         `json:"stale,omitempty"` // faults that never fired
}

// DeletesData reports whether the plan can delete records, through retention, DeleteRecords or DeleteTopics.
func (p *Plan) DeletesData() bool {
	for i := range p.Header.Topics {
		if t := &p.Header.Topics[i]; !t.RetainsAll() || t.Tiered != nil {
			return true
		}
	}
	deletes := func(op Op) bool { return op.Do == "delete-records" || op.Do == "delete-topic" || op.Operator }
	return slices.ContainsFunc(p.Ops, deletes)
}

// UpTo returns the numbers from 0 to n-1, such as those of all nodes or partitions.
func UpTo[T int | int32](n T) (list []T) {
	for i := T(0); i < n; i++ {
		list = append(list, i)
	}
	return list
}
