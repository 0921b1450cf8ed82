package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Key describes a configuration key, as printed by `highwater config explain`.
type Key struct {
	Name    string `json:"name"`
	Type    string `json:"type"`
	Default string `json:"default"`
	Doc     string `json:"doc"`
	Kafka   string `json:"kafka"` // the equivalent Kafka key; empty if there is none
	Env     string `json:"env"`
	Restart bool   `json:"needs_restart"`

	// core is the definition of a key that the core reads. The other fields are for the keys of the server.
	core *metadata.ConfigDef
	set  func(c *Config, value string) error
	// reportAs is the type in DescribeConfigs, if it does not follow from Type. A value that can hold a secret must be
	// reported as event.ConfigTypePassword.
	reportAs int8
}

// Names of the keys that the server reads. Those of the core are in package metadata.
const (
	NodeID         = "node.id"
	LogDirs        = "log.dirs"
	Listeners      = "listeners"
	Advertised     = "advertised.listeners"
	Rack           = "broker.rack"
	Quorum         = "controller.quorum.voters"
	MaxRequest     = "socket.request.max.bytes"
	MaxConns       = metadata.MaxConnections
	MaxIdle        = "connections.max.idle.ms"
	JournalSize    = "journal.bytes"
	JournalAge     = "journal.retain.ms"
	JournalBacklog = "journal.retain.backlog.bytes"
	DiskReserve    = "log.reserve.bytes"
	IndexCache     = "log.index.cache.bytes"
	ScrubPeriod    = "log.scrub.period.ms"
	ScrubRate      = "log.scrub.max.bytes.per.second"

	FirstRequest = "connections.first.request.ms"

	QueuedBytes = "queued.max.request.bytes"
	// ResponseBytes has no Kafka equivalent.
	ResponseBytes = "queued.max.response.bytes"

	HTTPListener  = "http.listener"
	LoggingFormat = "logging.format"

	Shards   = "num.shards"
	DiskLoop = "disk.loop"
)

// Values of DiskLoop.
const (
	LoopAuto  = "auto"
	LoopUring = "io_uring"
	LoopPosix = "posix"
)

// Keys returns all configuration keys in documentation order.
func Keys() []Key { return slices.Clone(keyTable()) }

var keyTable = sync.OnceValue(buildKeys)

func buildKeys() []Key {
	keys := serverKeys()
	for i := range keys {
		keys[i].Restart = !metadata.IsTLSFileConfig(keys[i].Name)
	}
	keys = append(keys, coreKeys()...)
	for i := range keys {
		keys[i].Env = EnvName(keys[i].Name)
	}
	return keys
}

// serverKeys returns the keys that only the server reads.
func serverKeys() []Key {
	keys := []Key{
		{Name: NodeID, Type: "int", Default: "1", Kafka: NodeID,
			Doc: "The broker's unique ID in the cluster. A data directory is permanently bound to one ID.",
			set: func(c *Config, v string) error { return parseInt(&c.NodeID, v, 0, math.MaxInt32) }},
		{Name: LogDirs, Type: "list of paths", Default: "./highwater-data", Kafka: LogDirs,
			reportAs: event.ConfigTypeString,
			Doc: "The data directories, one per disk. Shards are divided evenly among them at the first start. " +
				"If one fails, only its replicas go offline.",
			set: setDataDirs},
		metadataDirKey(), clusterIDDirKey(),
		{Name: Listeners, Type: "list of [NAME://]HOST:PORT", Default: "127.0.0.1:9092", Kafka: Listeners,
			reportAs: event.ConfigTypeString,
			Doc: "Addresses to listen on for clients. An empty host or 0.0.0.0 binds all interfaces; port 0 picks a " +
				"free port. An entry CONTROLLER://HOST:PORT sets the inter-broker listener. That defaults to this " +
				"broker's entry in controller.quorum.voters, or else to the first listener's host and the first " +
				"voter's port.",
			set: func(c *Config, v string) error { return parseListeners(&c.Listen, &c.PeerListen, v) }},
		{Name: Advertised, Type: "list of [NAME://]HOST:PORT", Default: "", Kafka: Advertised,
			reportAs: event.ConfigTypeString,
			Doc: "Address that each listener advertises to its clients, by name. Defaults to the bound address. " +
				"An entry CONTROLLER://HOST:PORT sets the address advertised to other brokers.",
			set: func(c *Config, v string) error { return parseListeners(&c.Advertised, &c.PeerAdvertised, v) }},
		{Name: Rack, Type: "string", Default: "", Kafka: Rack,
			Doc: "The broker's rack or availability zone, if any. Replicas of new partitions are spread across " +
				"racks. " + metadata.ReplicaSelector + " lets consumers fetch from the replica in their rack.",
			set: func(c *Config, v string) error { c.Rack = v; return nil }},
		{Name: Quorum, Type: "list of ID@HOST:PORT", Default: "", Kafka: Quorum,
			Doc: "Voters of the metadata quorum and their inter-broker addresses. Use the same list on every " +
				"broker. A broker that is not listed joins without a vote. If empty, the broker runs standalone, " +
				"without an inter-broker listener.",
			set: func(c *Config, v string) (err error) { c.Quorum, err = ParseQuorum(v); return err }},
		{Name: Shards, Type: "int", Default: "0",
			Doc: "Number of shards. Each has its own thread and journal and owns a subset of the partitions. 0 " +
				"keeps the data directory's count or, for a new directory, uses three for every four CPUs, up to " +
				"16. Each directory gets at least one. A standalone broker with one directory is resharded after a " +
				"change. Any other broker can only gain shards, which start empty.",
			set: func(c *Config, v string) error { return parseInt(&c.Shards, v, 0, broker.MaxShards) }},
		{Name: JournalSize, Type: "bytes", Default: "268435456",
			Doc: "Size of each shard's journal (write-ahead log), in bytes. Limits both the data replayed at " +
				"startup and the memory for records not yet written to segments.",
			set: func(c *Config, v string) error { return parseBytes(&c.JournalBytes, v, 64<<20, 64<<30) }},
		{Name: JournalAge, Type: "milliseconds", Default: formatMillis(broker.RetainAge),
			Doc: "How long removed records may stay on disk, in milliseconds of running time. Small batches that " +
				"arrive while the disk is busy stay in journal chunks, and are copied to their segments only to meet " +
				"this deadline or to free space. 0 copies every batch, including those that are in chunks now.",
			set: func(c *Config, v string) error { return parseInt(&c.JournalRetainMs, v, 0, 365*86_400_000) }},
		{Name: JournalBacklog, Type: "bytes", Default: "262144",
			Doc: "Average bytes that wait for a flush in a shard whose disk counts as busy. From half as many, a " +
				"growing share of the small batches stays in journal chunks, where they are written once and are " +
				"slower to read. 0 keeps them there under any load of 13 MB/s, which halves the wear of the disk.",
			set: func(c *Config, v string) error { return parseBytes(&c.JournalBacklog, v, 0, 1<<30) }},
		{Name: DiskReserve, Type: "bytes", Default: strconv.Itoa(broker.DiskReserve),
			Doc: "Disk space that each shard reserves in a file, in bytes; the metadata store reserves an eighth as " +
				"much. When the disk fills up, the reserve is released so that in-flight writes and deletions can " +
				"complete. Produce requests are rejected until it is restored. 0 disables the reserve.",
			set: func(c *Config, v string) error { return parseBytes(&c.ReserveBytes, v, 0, 64<<30) }},
		{Name: IndexCache, Type: "bytes", Default: strconv.Itoa(broker.IndexCacheBytes),
			Doc: "Memory that each shard uses to cache segment indexes, in bytes. The index of a 1 GiB segment " +
				"takes up to 8 MiB. An evicted index is read from its file again when needed.",
			set: func(c *Config, v string) error { return parseBytes(&c.IndexCacheBytes, v, 1<<20, 64<<30) }},
		{Name: ScrubPeriod, Type: "milliseconds", Default: formatMillis(broker.ScrubPeriod),
			Doc: "Period in which all segments are read once to detect corruption, in milliseconds. 0 disables " +
				"scrubbing.",
			set: func(c *Config, v string) error {
				return parseMillisIn(&c.ScrubPeriod, v, 0, math.MaxInt64/int64(time.Millisecond)/2)
			}},
		{Name: ScrubRate, Type: "bytes", Default: strconv.Itoa(broker.ScrubRate),
			Doc: "Maximum scrub read rate per broker, in bytes per second.",
			set: func(c *Config, v string) error { return parseBytes(&c.ScrubRate, v, 64<<10, 1<<40) }},
		{Name: DiskLoop, Type: "auto, io_uring or posix", Default: LoopAuto,
			Doc: "Disk I/O backend: io_uring, or blocking system calls on threads (posix). auto uses io_uring if it " +
				"works in the data directory, and otherwise logs the reason and uses posix.",
			set: func(c *Config, v string) error { return parseEnum(&c.DiskLoop, v, LoopAuto, LoopUring, LoopPosix) }},
		{Name: MaxRequest, Type: "bytes", Default: "104857600", Kafka: MaxRequest, reportAs: event.ConfigTypeInt,
			Doc: "Maximum request size, in bytes. A connection that sends a larger request is closed.",
			set: func(c *Config, v string) error { return parseBytes(&c.MaxRequestBytes, v, 4096, math.MaxInt32) }},
		{Name: MaxIdle, Type: "milliseconds", Default: "600000", Kafka: MaxIdle,
			Doc: "Milliseconds of inactivity after which a connection is closed.",
			set: func(c *Config, v string) error {
				if v == "-1" { // no limit in Kafka
					return parseUnits(&c.MaxIdle, "100", 365*24*time.Hour)
				}
				return parseMillis(&c.MaxIdle, v)
			}},
		{Name: FirstRequest, Type: "milliseconds", Default: "30000",
			Doc: "Milliseconds from a client's first byte until it has authenticated or completed its first " +
				"request. Before and after that, connections.max.idle.ms applies.",
			set: func(c *Config, v string) error { return parseMillis(&c.FirstRequest, v) }},
		{Name: QueuedBytes, Type: "bytes", Default: "1073741824", Kafka: QueuedBytes,
			Doc: "Total memory for requests being received, in bytes. At the limit, the broker pauses connections " +
				"with a partial request, and closes those that send slowly. Requests below 64 KiB are exempt.",
			set: func(c *Config, v string) error { return parseBytes(&c.QueuedBytes, v, 1<<20, math.MaxInt64) }},
		{Name: ResponseBytes, Type: "bytes", Default: "536870912",
			Doc: "Total memory for records being sent to clients, in bytes. At the limit, a fetch waits up to " +
				"a second and then returns no records, and connections that have stopped reading for a second are " +
				"closed, as are those that need over ten seconds for a response that could be smaller. Above half " +
				"the limit, so are those that have stopped for ten seconds. For five minutes after such a close, new " +
				"connections start with responses of 256 KiB, which grow to what each reads in a second.",
			set: func(c *Config, v string) error { return parseBytes(&c.ResponseBytes, v, 1<<20, math.MaxInt64) }},
		{Name: HTTPListener, Type: "[https://]HOST:PORT or off", Default: "127.0.0.1:9644",
			Doc: "Address for /metrics, /livez and /readyz. If clients authenticate, they name topics, groups and " +
				"users only to a caller with credentials: see " + MetricsPassword + ". " +
				"If the key is unset and the default port is in use, the broker logs a warning and runs " +
				"without them.",
			set: func(c *Config, v string) error {
				v, c.https = strings.CutPrefix(v, "https://")
				v = strings.TrimPrefix(v, "http://")
				c.HTTP = nil
				if v == "off" {
					return nil
				}
				a, err := ParseAddress(v)
				if err == nil {
					c.HTTP = &a
				}
				return err
			}},
		{Name: "group.lag.interval.ms", Type: "milliseconds", Default: "30000",
			Doc: "Milliseconds between measurements of consumer group lag for /metrics.",
			set: func(c *Config, v string) error { return parseMillis(&c.GroupLagInterval, v) }},
		{Name: "group.lag.max.series", Type: "int", Default: "1000",
			Doc: "Maximum number of pairs of group and topic in this broker's lag metrics. 0 disables them.",
			set: func(c *Config, v string) error { return parseInt(&c.GroupLagSeries, v, 0, 100_000) }},
		{Name: "health.check.interval.ms", Type: "milliseconds", Default: "30000",
			Doc: "Milliseconds between the active controller's runs of the checks of 'highwater cluster status' for " +
				"/metrics. 0 disables them, and with them the alerts for findings about the whole cluster.",
			set: func(c *Config, v string) error {
				if v == "0" {
					c.HealthInterval = 0
					return nil
				}
				return parseMillis(&c.HealthInterval, v)
			}},
		{Name: "topic.metrics.max.topics", Type: "int", Default: "1000",
			Doc: "Maximum number of topics with their own series in this broker's metrics. 0 disables topic metrics.",
			set: func(c *Config, v string) error { return parseInt(&c.MetricsTopics, v, 0, 100_000) }},
		{Name: LoggingFormat, Type: "text or json", Default: "text",
			Doc: "Log line format: key=value pairs (text) or one JSON object (json).",
			set: func(c *Config, v string) error { return parseEnum(&c.LoggingFormat, v, "text", "json") }},
	}
	return slices.Concat(keys, []Key{memoryKey(), poolKey()}, securityKeys(), quotaKeys(), httpKeys(),
		topologyKeyTable())
}

// EnvName is the environment variable that sets key: node.id is HIGHWATER_NODE_ID.
func EnvName(key string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

func parseInt[T ~int | ~int32 | ~int64](to *T, value string, lo, hi int64) error {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return fmt.Errorf("%q is not an integer", value)
	}
	if n < lo || n > hi {
		return fmt.Errorf("%d is out of range: %d to %d", n, lo, hi)
	}
	*to = T(n)
	return nil
}

func parseBytes[T ~int32 | ~int64](to *T, value string, lo, hi uint64) error {
	n, err := humanize.ParseBytes(strings.TrimPrefix(value, "+"))
	if err != nil {
		return fmt.Errorf("%q is not a number of bytes, such as 1048576 or 1MiB", value)
	}
	if n < lo || n > hi {
		return fmt.Errorf("%d bytes is out of range: %d to %d", n, lo, hi)
	}
	*to = T(n)
	return nil
}

func parseEnum(to *string, value string, allowed ...string) error {
	if !slices.Contains(allowed, value) {
		return fmt.Errorf("%q is not one of %s%s", value, strings.Join(allowed, ", "), DidYouMean(value, allowed))
	}
	*to = value
	return nil
}

func parseMillis(to *time.Duration, value string) error {
	return parseMillisIn(to, value, 1, math.MaxInt64/int64(time.Millisecond))
}

// parseMillisIn parses a number of milliseconds from lo to hi.
func parseMillisIn(to *time.Duration, value string, lo, hi int64) error {
	var n int64
	if err := parseInt(&n, value, lo, hi); err != nil {
		return err
	}
	*to = time.Duration(n) * time.Millisecond
	return nil
}

func formatMillis(d event.Time) string { return strconv.FormatInt(int64(d/event.Millisecond), 10) }
