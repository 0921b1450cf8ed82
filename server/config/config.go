package config

import (
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// Config is what a broker is told. Every field has a key in keys.go.
type Config struct {
	NodeID     int32
	DataDir    string
	Listen     []Address
	Advertised []Address // empty: the address that is listened on
	Rack       string
	Quorum     []event.Voter // by id, this broker included; empty: it is alone

	Partitions      int32 // of a topic whose creation names no number
	Replication     int32 // of a topic whose creation names no number; 0: by the number of brokers
	MinISR          int32 // of a cluster that is founded now; 0: likewise
	AutoCreate      bool
	Rebalance       bool
	MaxMessageBytes int32 // of one record batch
	SegmentBytes    int64
	Shards          int   // 0: as many as the directory has
	JournalBytes    int64 // of one shard's journal ring
	ReserveBytes    int64 // that a shard keeps for a full file system
	DiskLoop        string

	ScrubPeriod time.Duration // in which everything is read once, to find rot; 0 for never
	ScrubRate   int64         // bytes of that per second, over all shards
	CopyRate    int64         // bytes per second that replicas with much to copy copy at most, over all shards

	// How long topics keep records, unless they say otherwise; -1 for ever. The finest unit that is set counts.
	RetentionMs, RetentionMinutes, RetentionHours int64
	RetentionBytes                                int64 // of a partition
	RollMs, RollHours                             int64 // the age at which a segment is closed, likewise
	RetentionCheckMs                              int64

	MaxRequestBytes int32
	MaxConnections  int
	MaxIdle         time.Duration // a connection that sends nothing for so long is closed

	MaxConnectionsPerIP int
	MaxConnectionRate   int           // new connections per second from one address; 0 for no limit
	FirstRequest        time.Duration // a connection whose first request is not there after so long is closed
	QueuedBytes         int64         // of large requests on their way in
	ResponseBytes       int64         // of records on their way out

	HTTP          *Address // of metrics and probes; nil for none
	LoggingLevel  string
	LoggingFormat string

	// Set are the keys that some place gave a value, in the order of Keys: what is not in it stands at its default.
	Set []string
}

// IsSet reports whether some place gave key a value.
func (c *Config) IsSet(key string) bool { return slices.Contains(c.Set, key) }
