package clusterfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/config"
)

// Configs that bear on failures, besides those that package metadata names.
const (
	ReplicaLag          = "replica.lag.time.max.ms" // the one key of the server that a simulated broker has
	OffsetsReplicas     = "offsets.topic." + metadata.SuffixReplicationFactor
	TransactionReplicas = "transaction.state.log." + metadata.SuffixReplicationFactor
	TransactionMinISR   = "transaction.state.log." + metadata.SuffixMinISR
	FlushMessages       = "flush.messages" // of a topic
	BrokerFlushMessages = "log.flush.interval.messages"
)

// kafkaDefaults are the defaults of Apache Kafka 4.4 for the decisive keys whose defaults differ in Highwater.
var kafkaDefaults = map[string]string{
	metadata.DefaultReplicas: "1", metadata.MinInsyncReplicas: "1", ReplicaLag: "30000", OffsetsReplicas: "3",
	TransactionReplicas: "3", TransactionMinISR: "2",
}

var decisiveKeys = append(slices.Sorted(maps.Keys(kafkaDefaults)), metadata.UncleanElection, BrokerFlushMessages,
	"auto.leader.rebalance.enable", "offsets.commit.timeout.ms")

// IsDecisive reports whether a broker config bears on what a failure does. A seed applies no others.
func IsDecisive(key string) bool { return slices.Contains(decisiveKeys, key) }

// kafkaTimeouts are the configs that decide how long a failover of Apache Kafka takes, with their defaults (KIP-595,
// KIP-631). Highwater has shorter ones, and those of its quorum are fixed.
var kafkaTimeouts = map[string]time.Duration{
	config.SessionTimeout:                       9 * time.Second,
	"broker.heartbeat.interval.ms":              2 * time.Second,
	"controller.quorum.fetch.timeout.ms":        2 * time.Second,
	"controller.quorum.election.timeout.ms":     time.Second,
	"controller.quorum.election.backoff.max.ms": time.Second,
}

// IsKafkaTimeout reports whether a broker config bears on File.KafkaFailover.
func IsKafkaTimeout(key string) bool { return kafkaTimeouts[key] > 0 }

// Uses reports whether a broker config bears on the verdict for f.
func (f *File) Uses(key string) bool {
	return IsDecisive(key) || key == config.SessionTimeout || f.Origin == Kafka && IsKafkaTimeout(key)
}

// HasOtherDefault reports whether Kafka and Highwater have different defaults for a decisive broker config.
func HasOtherDefault(key string) bool { return kafkaDefaults[key] != "" }

// IsPortable reports whether a broker config is one that a simulated broker has. The others concern the host,
// listeners and authentication, or Highwater lacks them.
func IsPortable(key string) bool {
	return key == ReplicaLag ||
		slices.ContainsFunc(metadata.BrokerConfigs(), func(d metadata.ConfigDef) bool { return d.Name == key })
}

var defaultSettings = sync.OnceValue(func() *metadata.Settings {
	settings, _ := metadata.NewSettings(nil, broker.LargestBatch()) // The defaults are valid.
	return settings
})

// ParseTopicConfig returns the canonical value of a topic config, or else why Highwater would reject it.
func ParseTopicConfig(key, text string) (value, reason string) {
	value, _, reason = metadata.ParseTopicConfig(event.ConfigEntry{Key: key, Value: text}, defaultSettings())
	return value, reason
}

// ParseDynamicConfig is ParseTopicConfig for a broker config that the cluster stores.
func ParseDynamicConfig(key, text string) (value, reason string) {
	if key == ReplicaLag {
		return "", "a cluster does not store this config: move it to configs"
	}
	value, _, reason = metadata.ParseBrokerConfig(event.ConfigEntry{Key: key, Value: text}, defaultSettings())
	return value, reason
}

// parseStoredConfigs returns the canonical values of a topic's configs, or of dynamic broker configs.
func (p *parser) parseStoredConfigs(v value, parse func(key, text string) (value, reason string)) map[string]string {
	configs := map[string]string{}
	for _, e := range p.entries(v, "configs to their values") {
		canonical, reason := parse(e.name, p.text(e.value))
		if reason == "" && e.node.Tag == "!!null" { // An empty list can have a meaning, such as unlimited retention.
			reason = `the value is missing: write "" for an empty one`
		}
		if reason != "" {
			p.failf(e.value, "%s", reason)
			continue
		}
		configs[e.name] = canonical
	}
	return configs
}

// ownKeys maps the broker configs that describe the topology to the keys of the file that replace them.
var ownKeys = map[string]string{
	config.NodeID: "the id of a node", "broker.id": "the id of a node", config.Rack: "the rack of a node",
	config.LogDirs: "the disks of a node", "log.dir": "the disks of a node", config.Quorum: "voters",
	config.Roles: "brokers and controllers",
}

func (p *parser) parseBrokerConfigs(v value) (configs map[string]string, settings []config.Setting) {
	configs = map[string]string{}
	for _, e := range p.entries(v, "broker configs to their values") {
		if instead := ownKeys[e.name]; instead != "" {
			p.failf(e.value, "a cluster file does not take this config: set %s instead", instead)
			continue
		}
		configs[canonicalKey(e.name)] = p.text(e.value)
		settings = append(settings, config.Setting{Key: e.name, Value: p.text(e.value), Where: p.where(e.value)})
	}
	return configs, settings
}

// canonicalKey returns the key for which the name of an environment variable stands, and any other name as it is.
func canonicalKey(name string) string {
	k, _ := config.Find(name) // An unknown key has no other name.
	return cmp.Or(k.Name, name)
}

// maxMisspelling is the greatest edit distance at which a key counts as a misspelling of a decisive one. The keys of
// Kafka and of its distributions are further away.
const maxMisspelling = 4

// applyProperties replaces static configs of the file with the decisive settings of a properties file, and returns
// those. It does not validate the others, because Highwater may reject what Kafka accepts, such as a JKS key store.
func (p *parser) applyProperties(settings []config.Setting) (applied []config.Setting) {
	f := &p.file
	for _, s := range settings {
		s.Key = canonicalKey(s.Key)
		f.Properties = append(f.Properties, s.Key)
		if !f.Uses(s.Key) {
			p.checkSpelling(s)
			continue
		}
		applied = slices.DeleteFunc(applied, func(earlier config.Setting) bool { return earlier.Key == s.Key })
		applied = append(applied, s)
	}
	for _, s := range applied {
		value := strings.TrimSpace(s.Value)
		differs := func(n Node) bool { return cmp.Or(n.Configs[s.Key], f.Configs[s.Key], value) != value }
		if slices.ContainsFunc(f.Nodes, differs) {
			f.Replaced = append(f.Replaced, s.Key)
		}
		f.Configs[s.Key] = value
		for _, n := range f.Nodes {
			delete(n.Configs, s.Key)
		}
	}
	return applied
}

func (p *parser) checkSpelling(s config.Setting) {
	for _, key := range slices.Concat(decisiveKeys, slices.Sorted(maps.Keys(kafkaTimeouts))) {
		if p.file.Uses(key) && metadata.EditDistance(s.Key, key) <= maxMisspelling {
			p.add(config.Problem{Where: s.Where, Message: fmt.Sprintf("unknown key %q: did you mean %q?", s.Key, key)})
		}
	}
}

// resolveConfigs derives the static values of n. Later settings take precedence.
func (p *parser) resolveConfigs(n *Node, settings []config.Setting) {
	var defaults []config.Setting
	if p.file.Origin == Kafka {
		p.file.KafkaFailover = max(p.file.KafkaFailover, p.estimateKafkaFailover(settings))
		for key, value := range kafkaDefaults {
			defaults = append(defaults, config.Setting{Key: key, Value: value})
		}
	}
	c, err := config.Load("", nil, append(defaults, settings...))
	if problems, invalid := errors.AsType[config.Problems](err); invalid {
		for _, problem := range problems {
			p.add(problem)
		}
		return
	}
	n.Core, _ = c.Effective()
	n.ReplicaLag = c.ReplicaLag
	if excess := c.SessionTimeout - time.Duration(broker.DefaultSessionTimeout); excess > 0 && p.file.Origin != Kafka {
		p.file.SlowFailover = max(p.file.SlowFailover, DefaultStall+2*excess)
	}
}

// estimateKafkaFailover returns File.KafkaFailover for the settings of one node. What a timeout exceeds its default by
// counts twice, because a new controller or another election starts it again.
func (p *parser) estimateKafkaFailover(settings []config.Setting) time.Duration {
	excess := map[string]time.Duration{}
	for _, s := range settings {
		if !IsKafkaTimeout(s.Key) {
			continue
		}
		millis, err := strconv.ParseUint(strings.TrimSpace(s.Value), 10, 31)
		if err != nil {
			message := fmt.Sprintf("%q is not a number of milliseconds, such as 9000", s.Value)
			p.add(config.Problem{Where: s.Where, Key: s.Key, Message: message})
		}
		excess[s.Key] = max(0, time.Duration(millis)*time.Millisecond-kafkaTimeouts[s.Key])
	}
	failover := KafkaStall
	for _, longer := range excess {
		failover += 2 * longer
	}
	return failover
}

// DefaultReplicas returns the replication factor that follows from the numbers of voters and brokers, as a value of
// broker.Config.Replicas.
func (f *File) DefaultReplicas() int {
	byQuorum := (&config.Config{Quorum: make([]event.Voter, len(f.Voters()))}).DefaultReplicas()
	return min(byQuorum, len(f.Brokers()))
}

// Settings returns the decisive configs in effect on each node, with the precedence that a broker gives to their
// sources. f must be a result of Load.
func (f *File) Settings() (settings []*metadata.Settings) {
	edit, offset := metadata.New(event.UUID{}).Edit(), int64(0)
	store := func(name string, configs map[string]string) {
		for _, key := range decisiveKeys {
			if value, set := configs[key]; set {
				mustBeValid(edit.Apply(offset, 0,
					&metadata.ConfigRecord{Type: event.ResourceBroker, Name: name, Key: key, Value: value}))
				offset++
			}
		}
	}
	store("", f.Dynamic)
	for _, n := range f.Nodes {
		store(strconv.Itoa(int(n.ID)), n.Dynamic)
	}
	image, replicas := edit.Image(), max(1, f.DefaultReplicas())
	server := metadata.ServerConfigs{Defaults: []event.ConfigEntry{
		{Key: metadata.DefaultReplicas, Value: strconv.Itoa(replicas)},
		{Key: metadata.MinInsyncReplicas, Value: strconv.Itoa(replicas/2 + 1)}, // A new cluster stores a majority.
	}}
	for _, n := range f.Nodes {
		static, err := metadata.NewSettings(n.DecisiveCore(), broker.LargestBatch())
		mustBeValid(err)
		static, err = static.WithServer(server)
		mustBeValid(err)
		settings = append(settings, static.At(image, event.NodeID(n.ID)))
	}
	return settings
}

// DecisiveCore returns the decisive entries of n.Core.
func (n *Node) DecisiveCore() []event.ConfigEntry {
	return slices.DeleteFunc(slices.Clone(n.Core), func(e event.ConfigEntry) bool { return !IsDecisive(e.Key) })
}

func mustBeValid(err error) {
	if err != nil {
		panic(fmt.Sprintf("the brokers reject a config of a cluster file that Load has accepted: %v", err))
	}
}
