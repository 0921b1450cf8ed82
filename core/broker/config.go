package broker

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/broker/metastore"
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/router"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Config configures a broker. Start from Production and set at least Node and Endpoints.
type Config struct {
	Node event.NodeID
	// Cluster is the cluster ID to use when bootstrapping. An existing data directory keeps its own.
	Cluster event.UUID
	// Incarnation is a random ID that must be new for each start.
	Incarnation event.UUID
	// Endpoints are the advertised client listeners. Clients are given the one that they connected to. A node
	// without any is a dedicated controller.
	Endpoints []event.Endpoint
	Rack      string
	// Quorum lists the configured metadata voters, without directory IDs. It need not include this broker. If it is
	// empty, the broker is standalone. Otherwise Address is its advertised inter-broker address.
	Quorum  []event.Voter
	Address string
	// Configs is the static broker configuration, with Kafka's key names.
	Configs []event.ConfigEntry
	// Server has the configs that the core only reports, and the defaults that depend on the machine or the cluster.
	Server metadata.ServerConfigs
	// FirstUser is described in controller.Config.
	FirstUser []metadata.Record
	// NodeCertificates is described in controller.Config.
	NodeCertificates bool
	// Replicas is the default replication factor; 0 means 1. A new cluster's min.insync.replicas defaults to a
	// majority of it.
	Replicas int
	// Rand is the random source for topic IDs and replica placement.
	Rand controller.Rand
	// Metadata and Shards configure the stores, one per shard. New sets their Machine fields.
	Metadata store.Config
	Shards   []store.Config
	// LogDirs places each shard in a data directory. If it is empty, all are in one.
	LogDirs []event.LogDir
	// RegistersLayout makes the broker register LogDirs. Without it, the broker cannot gain shards, move
	// replicas between them or cordon single directories.
	RegistersLayout bool
	// RebuildsShards makes a cluster member run without a shard that cannot be recovered, and stop once that shard can
	// be replaced; see Restart.DiscardShards.
	RebuildsShards bool
	// Reopens is Restart.Reopens of the previous broker of this process, or 0.
	Reopens Reopens
	// Replacement is that of the metastore.Placement for this start.
	Replacement metastore.Replacement
	// SavesUnknownLogs makes the broker stop before it deletes an UnknownLog; see Restart.SaveLogs. SavedLogs is that
	// list of the previous broker of this process.
	SavesUnknownLogs bool
	SavedLogs        []UnknownLog
	// MaxLevel, if not 0, makes the broker act as a release with that newest feature level. It is for tests.
	MaxLevel event.Level
	// RecoveryEpoch is described in metalog.Config.
	RecoveryEpoch int32
	// Lag is how long a follower may lag before it leaves the ISR.
	Lag event.Time
	// SessionTimeout is the time without a heartbeat after which this node, as the active controller, fences a broker.
	// 0 means DefaultSessionTimeout.
	SessionTimeout event.Time
	// HeartbeatInterval, if not 0, shortens the time between heartbeats. That is at most MaxHeartbeatInterval, and at
	// most a third of SessionTimeout.
	HeartbeatInterval event.Time
	// CatchUpBytes is the fetch size for replicas that lag far behind. CatchUpRate limits their total throughput over
	// all shards, in bytes per second; 0 means no limit.
	CatchUpBytes, CatchUpRate int64
	// FlowUnit scales the limits of package flow, in bytes. With 0, writes are not paced.
	FlowUnit int64
	// LazyWatermarks is passed to shard.Config.
	LazyWatermarks bool
	// StartWait, CreateWait, IDWait and MaxParked are described in router.Config.
	StartWait, CreateWait, IDWait event.Time
	MaxParked                     int
	// SnapshotBytes is the minimum size of the metadata log at which a snapshot is taken.
	SnapshotBytes int64
	// SnapshotPiece is the maximum payload of a FetchSnapshot response in bytes; 0 means 1 MiB.
	SnapshotPiece int32
	// ChangesPerStep limits the partitions that one step of the metadata manager visits, and that a shard is assigned.
	// A long step would delay heartbeats, and so cause more changes. Larger work becomes an event.Task, or takes a
	// shard several steps. 0 means 2,048.
	ChangesPerStep int
	// MaxResponseBytes limits the memory held by in-flight client responses over all shards; 0 means no limit.
	MaxResponseBytes int64
	// MaxCleanerBytes caps log.cleaner.dedupe.buffer.size, which can be raised at run time; 0 means no limit.
	MaxCleanerBytes int64
	// TierBytes limits the buffers and cache of tiered storage over all shards. The simulator also lowers
	// the other three. Zero keeps the defaults of tier.Config.
	TierBytes, TierBlockBytes, TierManifestBytes int64
	TierPageKeys                                 int
	// ShareBytes limits the state of share groups over all shards; see share.Config.Memory.
	ShareBytes int64
	// MirrorBytes limits the records that mirrors have fetched and not yet committed; see mirror.Config.Memory.
	MirrorBytes int64
	// GroupBytes and TransactionBytes limit the memory of each worker's coordinators; 0 means no limit.
	GroupBytes, TransactionBytes int64
	// ProducerBytes limits the memory of the producer IDs that each shard admits as a leader; 0 for no limit.
	ProducerBytes int64
	// Pools divides the memory of coordinators, the producer IDs and the sessions among principals.
	Pools fair.Policy
	// NewOffsetResolver, if not nil, is called once per shard; see shard.Config.ResolveOffset.
	NewOffsetResolver func() shard.OffsetResolver
	// MaxPartitions and MaxTopics limit the size of one CreateTopics request.
	MaxPartitions, MaxTopics int
	// SessionBytes limits the memory of the fetch sessions of each router.
	SessionBytes int64
	// SessionIdle is how long a fetch session must be idle before it can be evicted (KIP-227).
	SessionIdle event.Time
	// The simulator uses these to reach limits in a short run; zero keeps the defaults. See shard.ProducerConfig,
	// txn.Config and mirror.Config.
	AbortedIndex           int
	ProducerPageBytes      int64
	FirstProducerEpoch     int16
	MinTransactionalIDIdle event.Time
	MarkerWait             event.Time
	// OffsetsRetentionMs overrides offsets.retention.minutes, whose minimum no simulated run reaches. Zero does not.
	OffsetsRetentionMs int64
	// NewCodec returns a shard's codec for log compaction. If it is nil, logs with compressed batches are not
	// compacted.
	NewCodec func() compact.Codec
	// NewConverter returns a shard's converter for compression.type. If it is nil, batches keep their codec.
	NewConverter func() shard.Converter

	draining bool // the broker only runs to be stopped for resharding, without an object store or mirrors
}

func (c *Config) changesPerStep() int { return cmp.Or(c.ChangesPerStep, 2048) }

// productionSegment is the size of a segment in bytes: Kafka's default for log.segment.bytes.
const productionSegment = 1 << 30

// Production returns the default configuration: one shard with a 256 MiB journal, and a 32 MiB metadata journal. IDs
// and secrets come from rng; an existing data directory keeps its own.
func Production(rng controller.Rand) Config {
	shard := productionShard()
	meta := shard
	meta.ChunkSize, meta.MaxChunks, meta.Reserve, meta.TailBytes = 4<<20, 8, 2<<20, 4<<20
	meta.SegmentBytes = 64 << 20
	meta.Retain, meta.Reuse = store.RetainConfig{}, store.ReuseConfig{}
	meta.IndexBytes = 0 // snapshots keep this log short
	meta.DirectBytes, meta.DiskReserve = 0, metadataReserve(DiskReserve)
	c := Config{
		Rand: rng, Metadata: meta, Shards: []store.Config{shard},
		Lag: 2 * event.Second, StartWait: 10 * event.Second, CreateWait: event.Second, IDWait: 5 * event.Second,
		MaxParked: 4096, MaxPartitions: 10_000, MaxTopics: 1000, SessionBytes: 128 << 20,
		SessionIdle:      120 * event.Second,
		MaxResponseBytes: 512 << 20, SnapshotBytes: 8 << 20, CatchUpBytes: 1 << 20, RegistersLayout: true,
		LazyWatermarks: true, FlowUnit: flow.Unit,
	}
	c.generateIDs(rng)
	return c
}

// IndexCacheBytes is the default size of a shard's cache of segment indexes.
const IndexCacheBytes = 64 << 20

// The server's defaults for SetRetainAge and SetScrub.
const (
	RetainAge   = 24 * 3600 * event.Second
	ScrubPeriod = 7 * 24 * 3600 * event.Second
	ScrubRate   = 32 << 20 // bytes per second
)

// DiskProbeInterval is the default of store.Config.ProbeAfter.
const DiskProbeInterval = 2 * event.Second

// DiskReserve is the default number of bytes that a shard sets aside for when the file system fills up. It covers the
// most that can be in flight to segments: 16 write-behind writes of 1 MiB, and as much again in direct writes.
const DiskReserve = 32 << 20

// metadataReserve returns the metadata store's reserve for a shard reserve of n bytes. Its writes are much smaller.
func metadataReserve(n int64) int64 { return n / 8 &^ (event.BlockSize - 1) }

func productionShard() store.Config {
	return store.Config{
		ChunkSize: 16 << 20, MaxChunks: 16, MaxFrame: 4 << 20, InFlight: 4, Writing: 1, Reserve: 8 << 20,
		DiskReserve: DiskReserve, SealAfter: event.Millisecond, DirectBytes: 64 << 10, DirectWrites: 16,
		LargestBatch: LargestBatch(), PackFrames: true, FillBytes: 512 << 10,
		Reuse:       store.ReuseConfig{SparePercent: 25, DirectPercent: 50},
		WriteBehind: 1 << 20, CheckpointAge: 10 * event.Second, CheckpointAt: 50,
		TailBytes: 64 << 20, SegmentBytes: productionSegment, IndexInterval: 4096, MaxReadBytes: 1 << 20,
		IndexBytes: IndexCacheBytes, MaxReads: 32, ImageStep: 128, ProbeAfter: DiskProbeInterval, Alloc: alloc,
		Retain: store.RetainConfig{
			MaxRanges: 1 << 16, MinBatch: 4 << 10, MinRange: 128 << 10, Percent: 80, Slack: 512 << 20, FanIn: 16,
			CopyRate: 32 << 20,
		},
		CacheReadAge: 600 * event.Second, EarlyRolls: 8, RereadWindow: 8 * event.Second, KeepUnread: true,
	}
}

// LargestBatch returns the size in bytes of the largest record batch that the Production configuration accepts.
func LargestBatch() int64 { return 64 << 20 }

// alloc is the default allocator, backed by the Go heap.
func alloc(size int) *event.Buffer { return event.NewBuffer(make([]byte, size), event.Machine{}) }

// generateIDs assigns random IDs to the broker and its stores, and random secrets to the stores.
func (c *Config) generateIDs(rng controller.Rand) {
	c.Cluster, c.Incarnation = uuid(rng), uuid(rng)
	c.Metadata.Directory, c.Metadata.Secret = uuid(rng), uuid(rng)
	for i := range c.Shards {
		c.Shards[i].Directory, c.Shards[i].Secret = uuid(rng), uuid(rng)
	}
}

// uuid returns a random version 4 UUID (RFC 9562).
func uuid(rng controller.Rand) (id event.UUID) {
	for half := range 2 {
		bits := rng.Uint64()
		for i := range 8 {
			id[half*8+i] = byte(bits >> (8 * i))
		}
	}
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return id
}

// SetRetainAge sets for how long removed data may wait to be erased. With 0, the shards retain no journal chunks, and
// the wait has a minimum, which bounds the cost of erasing.
func (c *Config) SetRetainAge(age event.Time) {
	for i := range c.Shards {
		c.Shards[i].Retain.MaxAge = age
		c.Shards[i].EraseAfter = max(age, 10*event.Second)
	}
	c.Metadata.EraseAfter = max(age/2, 30*event.Second) // It can take two snapshots to remove a segment.
}

// SetJournalBytes sets each shard's journal size to n bytes, rounded down to whole chunks.
func (c *Config) SetJournalBytes(n int64) {
	for i := range c.Shards {
		c.Shards[i].MaxChunks = int(n / c.Shards[i].ChunkSize)
	}
}

// endpoints returns the listeners to register: those for clients, then the one for other brokers.
func (c *Config) endpoints() []event.Endpoint {
	if c.Address == "" {
		return c.Endpoints
	}
	host, port := event.HostPort(c.Address)
	return append(slices.Clone(c.Endpoints), event.Endpoint{Name: event.PeerListener, Host: host, Port: port})
}

// minISR returns the min.insync.replicas for a new cluster, or 0 if unspecified. After bootstrap the value comes from
// the metadata log, so that all brokers agree.
func (c *Config) minISR() int {
	for _, e := range c.Configs {
		if n, err := strconv.Atoi(e.Value); e.Key == metadata.MinInsyncReplicas && err == nil {
			return n
		}
	}
	if c.Replicas == 0 {
		return 0
	}
	return c.Replicas/2 + 1
}

// SetDiskReserve reserves n bytes per shard, and n/8 for the metadata store, for when the file system fills up. 0
// disables the reserve.
func (c *Config) SetDiskReserve(n int64) {
	n &^= event.BlockSize - 1
	for i := range c.Shards {
		c.Shards[i].DiskReserve = n
	}
	c.Metadata.DiskReserve = metadataReserve(n)
}

// SetScrub makes every store check its segments for corruption once per period, reading at most n bytes per second in
// total, of which the metadata store gets 1/32. A period of 0 disables scrubbing. Call it after SetShards.
func (c *Config) SetScrub(period event.Time, n int64) {
	meta := n / 32
	c.Metadata.ScrubPeriod, c.Metadata.ScrubRate = period, max(meta, 1)
	for i := range c.Shards {
		c.Shards[i].ScrubPeriod, c.Shards[i].ScrubRate = period, max((n-meta)/int64(len(c.Shards)), 1)
	}
}

// quorumTimes holds the timeouts of the metadata quorum. Replacing a silent leader takes about fetch + election/2,
// plus the time for a majority to persist their votes.
type quorumTimes struct {
	election, fetch, retry event.Time // see raft.Config
	heartbeat              event.Time // interval between broker heartbeats
	session                event.Time // time without a heartbeat after which a broker is fenced
	shutdown               event.Time // limit on controlled shutdown
	stall                  event.Time // time for which the metadata disk may block the active controller
}

const (
	// DefaultSessionTimeout is the default of Config.SessionTimeout.
	DefaultSessionTimeout = 1500 * event.Millisecond
	// MaxHeartbeatInterval lets each load report leave with a heartbeat before the next one is ready.
	MaxHeartbeatInterval = event.LoadInterval / 2
)

// intervalsIn returns the number of whole heartbeat intervals in d.
func (t *quorumTimes) intervalsIn(d event.Time) int { return int(d / t.heartbeat) }

func (c *Config) quorumTimes() quorumTimes {
	const ms = event.Millisecond
	session := cmp.Or(c.SessionTimeout, DefaultSessionTimeout)
	heartbeat := min(cmp.Or(c.HeartbeatInterval, MaxHeartbeatInterval), MaxHeartbeatInterval, session/3)
	return quorumTimes{
		election: 1000 * ms, fetch: 1000 * ms, retry: 400 * ms, heartbeat: heartbeat, session: session,
		shutdown: 3000 * ms, stall: 2000 * ms,
	}
}

// MaxShards is the maximum shard count. Shard indexes are one byte.
const MaxShards = 255

// SetShards sets the number of shards, and thus workers, to n. New shards copy the first one's settings, with IDs and
// secrets from rng.
func (c *Config) SetShards(n int, rng controller.Rand) {
	for len(c.Shards) < n {
		s := c.Shards[0]
		s.Directory, s.Secret = uuid(rng), uuid(rng)
		c.Shards = append(c.Shards, s)
	}
	c.Shards = c.Shards[:n]
}

func (c *Config) validate() error {
	if c.Node < 0 {
		return fmt.Errorf("node ID is %d, must be at least 0", c.Node)
	}
	if len(c.Shards) < 1 || len(c.Shards) > MaxShards {
		return fmt.Errorf("shard count is %d, must be between 1 and %d", len(c.Shards), MaxShards)
	}
	if len(c.endpoints()) == 0 {
		return fmt.Errorf("no client listener is configured")
	}
	if err := checkStore(&c.Metadata); err != nil {
		return fmt.Errorf("metadata store: %w", err)
	}
	for i := range c.Shards {
		if err := checkStore(&c.Shards[i]); err != nil {
			return fmt.Errorf("shard %d: %w", i, err)
		}
	}
	return nil
}

func checkStore(s *store.Config) error {
	j := journalConfig(s)
	return j.Check()
}

func journalConfig(s *store.Config) journal.Config {
	return journal.Config{
		ChunkSize: s.ChunkSize, MaxChunks: s.MaxChunks, MaxFrame: s.MaxFrame, InFlight: s.InFlight, Writing: s.Writing,
		Reserve:   s.Reserve,
		SealAfter: s.SealAfter, FillBytes: s.FillBytes,
	}
}

// maxBatch returns the size in bytes of the largest batch that a store accepts: the maximum journal frame payload,
// less space for the data that may accompany the batch.
func maxBatch(s *store.Config) int64 {
	j := journalConfig(s)
	return int64(j.MaxPayload()) - 2*event.BlockSize
}

// largestBatch is maxBatch for producers, whose batches can bypass the journal.
func largestBatch(s *store.Config) int64 { return max(maxBatch(s), s.LargestBatch) }

// settings returns Configs with defaults applied. log.segment.bytes defaults to the store's segment size.
func (c *Config) settings() (*metadata.Settings, error) {
	limit, set := largestBatch(&c.Shards[0]), slices.Clone(c.Configs)
	for i := range c.Shards {
		limit = min(limit, largestBatch(&c.Shards[i]))
	}
	setDefault := func(key string, value int64) {
		named := func(e event.ConfigEntry) bool { return e.Key == key }
		if !slices.ContainsFunc(set, named) && !slices.ContainsFunc(c.Server.Defaults, named) {
			set = append(set, event.ConfigEntry{Key: key, Value: strconv.FormatInt(value, 10)})
		}
	}
	if size := c.Shards[0].SegmentBytes; size != productionSegment {
		setDefault(metadata.LogSegmentBytes, size)
	}
	if c.Replicas > 0 {
		setDefault(metadata.DefaultReplicas, int64(c.Replicas))
	}
	s, err := metadata.NewSettings(set, limit)
	if err != nil {
		return nil, err
	}
	return s.WithServer(c.Server)
}

// retentionCheck returns the interval between retention checks. Intervals long enough to risk overflow (over a
// century) yield 0, which disables the checks.
func retentionCheck(s *metadata.Settings) event.Time {
	const longest = int64(event.Never / event.Millisecond / 2)
	ms := s.Int64(metadata.RetentionCheckInterval)
	if ms > longest {
		return 0
	}
	return event.Time(ms) * event.Millisecond
}

// cleanerConfig returns one shard's share of the log cleaner's limits.
func (c *Config) cleanerConfig(s *metadata.Settings) shard.CleanerConfig {
	limits := c.initialLimits(s)
	cleaner := shard.CleanerConfig{
		Backoff: limits.CleanerBackoff, Rate: limits.CleanerRate, MapBytes: limits.CleanerMapBytes,
		HasDeletions: func(topic string) bool {
			return topic == metadata.OffsetsTopic || topic == metadata.SchemasTopic
		},
	}
	if c.NewCodec != nil {
		cleaner.Codec = c.NewCodec()
	}
	return cleaner
}

func (c *Config) routerConfig(i int, s *metadata.Settings) router.Config {
	return router.Config{
		Machine: event.Machine{Role: event.RoleRouter, Index: uint8(i)}, Node: c.Node, Shards: len(c.Shards),
		Settings: s, LogDirs: c.logDirs(),
		StartWait: c.StartWait, MaxParked: c.MaxParked, CreateWait: c.CreateWait, IDWait: c.IDWait,
		MaxSessionEntries: int(c.SessionBytes / router.SessionEntryBytes),
		SessionIdle:       c.SessionIdle, Pools: c.Pools,
		Rand: rand.New(rand.Mix3(binary.LittleEndian.Uint64(c.Incarnation[:8]),
			binary.LittleEndian.Uint64(c.Incarnation[8:]), uint64(i))),
	}
}
