package metadata

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// Names of configs that several packages use.
const (
	LeaderThrottledRate       = "leader.replication.throttled.rate"
	FollowerThrottledRate     = "follower.replication.throttled.rate"
	LeaderThrottledReplicas   = "leader.replication.throttled.replicas"
	FollowerThrottledReplicas = "follower.replication.throttled.replicas"
	UncleanElection           = "unclean.leader.election.enable"
	NetworkBandwidth          = "network.bandwidth.bytes.per.second"
	LoggingLevel              = "logging.level"
	// RootLogger is the only key of a BROKER_LOGGER resource. It stands for the broker's LoggingLevel.
	RootLogger = "root"
)

// dynamicBrokerConfigs returns the dynamic broker configs that are not topic defaults.
func dynamicBrokerConfigs() []ConfigDef {
	rate := func(name string, file FileSyntax, doc string) ConfigDef {
		return ConfigDef{Name: name, Type: event.ConfigTypeLong, Default: never, Rule: atLeast(0), File: file, Doc: doc}
	}
	threads := func(name, value string) ConfigDef {
		return ConfigDef{
			Name: name, Type: event.ConfigTypeInt, Default: value, Rule: atLeast(0),
			Doc: ignored + "each shard does this work on its own thread; see num.shards.",
		}
	}
	return []ConfigDef{
		{
			Name: CordonedDirs, Type: event.ConfigTypeList,
			Doc: "Directories of log.dirs that get no new replicas, or * for all. It can be set only per broker.",
		},
		{
			Name: "log.cleaner.io.buffer.load.factor", Type: event.ConfigTypeDouble, Default: "0.9",
			Doc: ignored + "the log cleaner's key map has a fixed size per key.",
		},
		{
			Name: "log.cleaner.io.buffer.size", Type: event.ConfigTypeInt, Default: "524288", Rule: atLeast(0),
			Doc: ignored + "the log cleaner reads in the store's blocks.",
		},
		{
			Name: "sasl.kerberos.min.time.before.relogin", Type: event.ConfigTypeLong, Default: "60000",
			Doc: ignored + "Kerberos is not implemented.",
		},
		rate(LeaderThrottledRate, FileSyntax{Bytes: true},
			"Bytes per second that the broker sends to out-of-sync followers of the replicas in "+
				LeaderThrottledReplicas+"."),
		rate(FollowerThrottledRate, FileSyntax{Bytes: true, Min: 64 << 10},
			"Bytes per second that the broker fetches for the out-of-sync replicas in "+FollowerThrottledReplicas+
				". The value in the file also limits all out-of-sync replicas with a large backlog, even while a "+
				"dynamic value is set. In-sync replicas are not throttled."),
		{
			Name: NetworkBandwidth, Type: event.ConfigTypeLong, Default: "0", NotInKafka: true,
			Rule: Rule{Bounded: true, Min: 125_000, Max: 1_000_000_000_000, OrZero: true},
			File: FileSyntax{Bytes: true},
			Doc: "Bytes per second that the broker's link carries in each direction: 1 Gbit/s is 125000000. " +
				"Consumers that are behind, copies, uploads and mirrors then get what the other traffic leaves. " +
				"With 0, they compete with replication, as in Kafka.",
		},
		rate("replica.alter.log.dirs.io.max.bytes.per.second", FileSyntax{},
			ignored+"a replica that moves between directories is fetched from its leader, under "+
				FollowerThrottledRate+"."),
		threads("background.threads", "10"), threads("log.cleaner.threads", "1"), threads("num.io.threads", "8"),
		threads("num.network.threads", "3"), threads("num.recovery.threads.per.data.dir", "2"),
		threads("num.replica.fetchers", "1"),
		{
			Name: LoggingLevel, Type: event.ConfigTypeString, Default: "info", NotInKafka: true,
			Rule: oneOf("debug", "info", "warn", "error"),
			Doc:  "Minimum severity of messages logged to standard error. debug logs every closed connection.",
		},
	}
}

func (s *Settings) topicText(name string, set []event.ConfigEntry) string {
	value, _ := s.topicValue(findConfig(topicConfigs, name), set)
	return value
}

func (s *Settings) topicNumber(name string, set []event.ConfigEntry) int64 {
	n, _ := strconv.ParseInt(s.topicText(name, set), 10, 64) // validated when it was set
	return n
}

// Compression returns the effective compression of a topic with the overrides in set.
func (s *Settings) Compression(set []event.ConfigEntry) event.Compression {
	name := s.topicText("compression.type", set)
	codec := slices.Index([]string{"uncompressed", "gzip", "snappy", "lz4", "zstd"}, name)
	if codec < 0 {
		return event.Compression{}
	}
	c := event.Compression{Forced: true, Codec: int8(codec)}
	if name != "uncompressed" && name != "snappy" {
		c.Level = int32(s.topicNumber("compression."+name+".level", set))
	}
	return c
}

// segmentJitter returns by how many milliseconds tp rolls before segmentMs. All replicas get the same result.
func segmentJitter(tp event.TP, jitterMs, segmentMs int64) int64 {
	limit := max(1, min(jitterMs, segmentMs))
	return int64(rand.Mix2(binary.LittleEndian.Uint64(tp.Topic[:]), uint64(tp.Partition)) % uint64(limit))
}

// AllowsUncleanElection reports whether t prefers availability to its acknowledged records. An internal topic does not
// inherit that choice, because its loss would affect the clients of all other topics.
func (s *Settings) AllowsUncleanElection(im *Image, t *Topic) bool {
	if value, set := valueOf(im.Configs(event.ResourceTopic, t.Name), UncleanElection); set {
		return value == "true"
	}
	return !InternalTopic(t.Name) && s.Bool(UncleanElection)
}

// parseReplica returns the canonical form of PARTITION:BROKER, or "" if text is invalid.
func parseReplica(text string) string {
	left, right, _ := strings.Cut(text, ":")
	partition, errLeft := strconv.ParseUint(left, 10, 31)
	node, errRight := strconv.ParseUint(right, 10, 31)
	if errLeft != nil || errRight != nil {
		return ""
	}
	return formatReplica(int32(partition), event.NodeID(node))
}

func formatReplica(partition int32, node event.NodeID) string {
	return strconv.Itoa(int(partition)) + ":" + strconv.Itoa(int(node))
}

// Throttled reports whether t lists node's replica of p for the throttle of its current role (KIP-73). The
// controller's own moves are throttled without such a list, so nothing is left to remove when they end.
func (im *Image) Throttled(t *Topic, p *Partition, node event.NodeID) bool {
	if p.IsHealing() && (p.Leader == node || slices.Contains(p.Adding, node)) {
		return true
	}
	key := FollowerThrottledReplicas
	if p.Leader == node {
		key = LeaderThrottledReplicas
	}
	list, _ := valueOf(im.Configs(event.ResourceTopic, t.Name), key)
	if list == "" || list == "*" {
		return list == "*"
	}
	replica := formatReplica(p.Number, node)
	for element := range strings.SplitSeq(list, ",") {
		if element == replica {
			return true
		}
	}
	return false
}

// ThrottleRates divides node's throttles among those of its shards that have throttled traffic, so that a single moving
// partition gets the whole rate.
func (im *Image) ThrottleRates(s *Settings, node event.NodeID, shards int) event.ThrottleRates {
	leader, follower := s.Int64(LeaderThrottledRate), s.Int64(FollowerThrottledRate)
	if leader == maxInt64 && follower == maxInt64 && im.healingMoves == 0 {
		return event.ThrottleRates{}
	}
	healing := s.Int64(HealingRate)
	sending, fetching := map[uint8]bool{}, map[uint8]bool{}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			busy := sending
			switch {
			case len(p.ISR) == len(p.Replicas):
				continue
			case p.Leader == node:
			case slices.Contains(p.Replicas, node) && !slices.Contains(p.ISR, node):
				busy = fetching
			default:
				continue
			}
			switch {
			case !p.IsHealing():
			case p.Leader == node:
				leader = min(leader, healing)
			case slices.Contains(p.Adding, node):
				follower = min(follower, healing)
			}
			shard := im.ShardOf(node, shards, t.ID, p)
			if !busy[shard] && im.Throttled(t, p, node) {
				busy[shard] = true
			}
		}
	}
	share := func(rate int64, shards int) int64 {
		if rate == maxInt64 {
			return 0
		}
		return max(1, rate/int64(max(1, shards)))
	}
	return event.ThrottleRates{Leader: share(leader, len(sending)), Follower: share(follower, len(fetching))}
}

// Configured returns the names of the resources of one kind that have overrides, in order.
func (im *Image) Configured(kind int8) (names []string) {
	for at := im.configs.seek(resource{kind: kind}); ; {
		of, _, next, ok := im.configs.entry(at)
		if !ok || of.kind != kind {
			return names
		}
		names, at = append(names, of.name), next
	}
}
