package config

import (
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// Config is a broker's static configuration. Keys documents the key for each field. The keys that the
// core reads have no fields; see Value and Effective.
type Config struct {
	MetadataDir string // metadata.log.dir
	// ClusterIDDir is cluster.id.dir: a path, "off", or "" for the default.
	ClusterIDDir string

	NodeID     int32
	DataDir    string // log.dirs as given; see DataDirs
	Listen     []Listener
	Advertised []Listener // see AdvertisedFor
	Rack       string
	Quorum     []event.Voter // sorted by ID; empty for a standalone broker
	// PeerListen and PeerAdvertised are the CONTROLLER:// entries of listeners and advertised.listeners, or nil.
	PeerListen, PeerAdvertised *Address
	// Roles is process.roles, if set. Listen is empty on a node without the broker role.
	Roles            []string
	ReplicaLag       time.Duration
	SessionTimeout   time.Duration
	Heartbeat        time.Duration
	bootstrapServers []Address

	Shards          int   // 0 keeps the data directory's shard count
	JournalRetainMs int64 // how long full journal chunks may be retained
	JournalBacklog  int64 // see store.RetainConfig.Backlog
	JournalBytes    int64 // journal size per shard
	ReserveBytes    int64 // disk space reserved per shard for when the file system is full
	IndexCacheBytes int64 // memory for segment indexes per shard
	DiskLoop        string

	Memory         MemoryBudget
	principalShare int // see PoolPolicy

	ScrubPeriod time.Duration // time between full scrubs; 0 disables scrubbing
	ScrubRate   int64         // maximum scrub bytes per second, per broker

	MaxRequestBytes int32
	MaxIdle         time.Duration // idle time after which a connection is closed

	FirstRequest  time.Duration // timeout for a connection's first request
	QueuedBytes   int64         // memory limit for large requests being received
	ResponseBytes int64         // memory limit for records being sent

	HTTP          *Address // metrics and health listener; nil if disabled
	LoggingFormat string

	BootstrapUser, BootstrapPasswordFile string
	// MetricsPasswordFile has the password of MetricsUser, or is "".
	MetricsPasswordFile string

	QuotaWindows, QuotaWindowSeconds int

	https      bool
	httpAPI    string
	httpHosts  []string
	protocols  map[string]Protocol // listener.security.protocol.map
	security   Security            // from the keys without a listener prefix
	byListener map[string]*Security

	HealthInterval   time.Duration // pause between the active controller's health checks; 0 disables them
	GroupLagInterval time.Duration // pause between measurements of consumer group lag
	GroupLagSeries   int           // limit on pairs of group and topic in the lag metrics; 0 disables them
	MetricsTopics    int           // limit on the topics with their own series; 0 disables topic metrics

	// values holds the keys that are set, in canonical form. adjusted holds the values in effect that differ from
	// those or from the defaults. Copies of a Config share both maps, so they are not modified after Load.
	values, adjusted map[string]string

	// Set lists the explicitly configured keys, in the order of Keys.
	Set []string
	// Warnings lists the settings that have no effect or are risky.
	Warnings []Problem
	// TopologyValid means that the listeners, their security and the quorum can be used even if Load failed.
	TopologyValid bool
	// IgnoredEnv lists the HIGHWATER_ environment variables that resemble no key.
	IgnoredEnv []string

	// CheckpointAge has no key. If it is not zero, it replaces the longest time that a shard's journal entry waits for
	// a checkpoint. A shard retains journal chunks only if half of its journal fills within that time.
	CheckpointAge time.Duration
}

// IsSet reports whether key was configured explicitly.
func (c *Config) IsSet(key string) bool { return slices.Contains(c.Set, key) }
