package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Settings is an immutable view of a broker's static configs and, if returned by At, its dynamic configs.
type Settings struct {
	table         []ConfigDef             // brokerTable, or a copy with other defaults
	server        []event.Config          // the others; see ServerConfigs
	unimplemented func(key string) string // see ServerConfigs; may be nil
	set           []event.ConfigEntry
	maxBatch      int64 // bytes; 0 for no limit
	// broker and cluster are the dynamic per-broker and cluster-wide configs, sorted by key.
	broker, cluster []event.ConfigEntry
}

// At returns s combined with the dynamic configs that im holds for node.
func (s *Settings) At(im *Image, node event.NodeID) *Settings {
	broker := im.Configs(event.ResourceBroker, strconv.FormatInt(int64(node), 10))
	cluster := im.Configs(event.ResourceBroker, "")
	if len(broker)+len(cluster) == 0 {
		return s
	}
	at := *s
	at.broker, at.cluster = broker, cluster
	return &at
}

// NewSettings validates static broker configs, given by their Kafka names in any order. maxBatch is the largest
// record batch that the store can write, in bytes, and bounds max.message.bytes.
func NewSettings(set []event.ConfigEntry, maxBatch int64) (*Settings, error) {
	s := &Settings{table: brokerTable, maxBatch: maxBatch}
	s.set = slices.SortedFunc(slices.Values(set), func(a, b event.ConfigEntry) int {
		return strings.Compare(a.Key,
			b.Key)
	})
	for i, c := range s.set {
		d := findConfig(s.table, c.Key)
		if d == nil {
			return nil, fmt.Errorf("%s", unknownConfigMessage(s.table, "broker", c.Key))
		}
		if i > 0 && s.set[i-1].Key == c.Key {
			return nil, fmt.Errorf("configuration %s is given twice", c.Key)
		}
		value, reason := s.parse(d, c.Value)
		if reason != "" {
			return nil, fmt.Errorf("%s", reason)
		}
		s.set[i].Value = value
	}
	if reason := s.checkConnectionLimits(); reason != "" {
		return nil, fmt.Errorf("%s", reason)
	}
	return s, nil
}

// ServerConfigs is what the program that runs the core adds to the broker configs.
type ServerConfigs struct {
	// Described lists the configs that only the server reads. The core reports them, and lets only a listener's TLS
	// files change. One of type event.ConfigTypePassword must have no value, so that no secret enters the core or its
	// traces.
	Described []event.Config
	// Defaults replace the defaults of the core's configs, for example to fit a memory budget.
	Defaults []event.ConfigEntry
	// Unimplemented, if not nil, returns why Highwater lacks a broker config that Kafka has, or "" for any other key.
	Unimplemented func(key string) string
}

// WithServer returns s combined with the server's configs. It fails if both define the same config.
func (s *Settings) WithServer(server ServerConfigs) (*Settings, error) {
	with := *s
	with.server, with.unimplemented = server.Described, server.Unimplemented
	if len(server.Defaults) > 0 {
		with.table = slices.Clone(s.table)
	}
	for _, c := range server.Described {
		if findConfig(s.table, c.Key) != nil {
			return nil, fmt.Errorf("configuration %s is defined by both the server and the core", c.Key)
		}
	}
	for _, c := range server.Defaults {
		d := findConfig(with.table, c.Key)
		if d == nil {
			return nil, fmt.Errorf("the default of %s cannot be replaced: it is not a config of the core", c.Key)
		}
		value, reason := s.parse(d, c.Value)
		if reason != "" {
			return nil, fmt.Errorf("%s", reason)
		}
		d.Default = value
	}
	return &with, nil
}

// parse is d.Parse, but also rejects a batch size above the store's limit. Only the default is silently capped.
func (s *Settings) parse(d *ConfigDef, text string) (value, reason string) {
	value, reason = d.Parse(text)
	if reason != "" || s.maxBatch == 0 || d.Name != "max.message.bytes" && d.Name != MessageMaxBytes {
		return value, reason
	}
	if n, _ := strconv.ParseInt(value, 10, 64); n > s.maxBatch {
		return "", fmt.Sprintf("%s=%d is more than this broker can write at once, %d bytes.", d.Name, n, s.maxBatch)
	}
	return value, ""
}

// LargestBatch returns the limit on max.message.bytes, which is the size of the largest batch that a log can hold.
func (s *Settings) LargestBatch() int64 { return cmp.Or(s.maxBatch, maxInt32) }

// brokerTable holds all broker configs, sorted by name: the static ones and the dynamic topic defaults.
var brokerTable = buildBrokerTable() //pure:ok a constant table; Go has no constant structs

// brokerIndex maps the name of each broker config to its position in brokerTable.
var brokerIndex = indexByName(brokerTable) //pure:ok a constant table that is never iterated

func indexByName(table []ConfigDef) map[string]int {
	index := make(map[string]int, len(table))
	for i := range table {
		index[table[i].Name] = i
	}
	return index
}

func buildBrokerTable() []ConfigDef {
	table := slices.Concat(brokerConfigs, tierConfigs(), CoordinatorConfigs())
	dynamic := []string{
		DeadLetterAutoCreate, DeadLetterPrefix, CleanerBackoff, CleanerBuffer, CleanerRate, ProducerExpiration,
		RemoteCopyRate, TrashMaxPartitions, TrashRetention,
		"group." + GroupAssignmentInterval, "group." + shareAssignmentInterval, "group." + StreamsAssignmentInterval,
	}
	for i := range table {
		table[i].Static = !slices.Contains(dynamic, table[i].Name)
	}
	table = slices.Concat(table, dynamicBrokerConfigs(), connectionConfigs(), healingConfigs())
	for _, d := range topicConfigs {
		if d.Broker == "" {
			continue
		}
		d.Doc = strings.TrimSpace("Default for the topic config " + d.Name + ". " + d.Doc + " " + d.BrokerDoc)
		d.Name, d.Broker = d.Broker, ""
		table = append(table, d)
		for _, c := range d.UnitSynonyms {
			table = append(table, c.def(&d))
		}
	}
	slices.SortFunc(table, func(a, b ConfigDef) int { return strings.Compare(a.Name, b.Name) })
	return table
}

// def derives c's definition from that of its millisecond equivalent, fine.
func (c *UnitSynonym) def(fine *ConfigDef) ConfigDef {
	n, _ := strconv.ParseInt(fine.Default, 10, 64)
	return ConfigDef{
		Name: c.Name, Type: event.ConfigTypeInt, Default: strconv.FormatInt(n/c.Unit, 10),
		Rule: between(fine.Rule.Min, maxInt32), File: fine.File,
		Doc: fmt.Sprintf("%s in %s. It is used if no config with a finer unit is set.",
			fine.Name, c.Name[strings.LastIndex(c.Name, ".")+1:]),
	}
}

// value returns a broker config's effective value and source, converting from a unit synonym if necessary.
func (s *Settings) value(name string) (value string, source int8) {
	d := s.def(name)
	value, source = s.override(name, d.UnitSynonyms)
	if source == event.SourceDefault {
		return d.Default, source
	}
	return value, source
}

// override returns the value and source of a broker config if it or one of its unit synonyms is set. Otherwise the
// source is event.SourceDefault.
func (s *Settings) override(name string, synonyms []UnitSynonym) (value string, source int8) {
	value, source = s.setValue(name)
	if source != event.SourceDefault {
		return value, source
	}
	for i := range synonyms {
		if v, source := s.setValue(synonyms[i].Name); source != event.SourceDefault {
			n, _ := strconv.ParseInt(v, 10, 64) // already validated as 32 bits
			return strconv.FormatInt(max(n*synonyms[i].Unit, -1), 10), source
		}
	}
	return "", event.SourceDefault
}

// layer is one source of broker configs.
type layer struct {
	source int8
	set    []event.ConfigEntry
}

// layers returns the sources, highest precedence first.
func (s *Settings) layers() [3]layer {
	return [3]layer{
		{event.SourceBroker, s.broker}, {event.SourceAllBrokers, s.cluster}, {event.SourceStaticBroker, s.set},
	}
}

// lookup returns a broker config's value and source, which is event.SourceDefault if it is not set.
func (s *Settings) lookup(name string) (value string, source int8) {
	value, source = s.setValue(name)
	if source == event.SourceDefault {
		return s.def(name).Default, source
	}
	return value, source
}

// IsSet reports whether a broker config has a static or dynamic value, as opposed to a default.
func (s *Settings) IsSet(name string) bool {
	_, source := s.setValue(name)
	return source != event.SourceDefault
}

// setValue is lookup without the default value.
func (s *Settings) setValue(name string) (value string, source int8) {
	for _, l := range s.layers() {
		if value, found := valueOf(l.set, name); found {
			return value, l.source
		}
	}
	return "", event.SourceDefault
}

// def returns the definition of a broker config. The name must come from the code, not from a client.
func (s *Settings) def(name string) *ConfigDef {
	i, defined := brokerIndex[name]
	if !defined {
		invariant.Violated("M-6: broker config %q is read, but the core does not define it", name)
	}
	return &s.table[i]
}

// valueOf looks up name in the configs of one resource. They are few, and most keys differ in length, so a linear
// search is the fastest.
func valueOf(set []event.ConfigEntry, name string) (value string, found bool) {
	for i := range set {
		if set[i].Key == name {
			return set[i].Value, true
		}
	}
	return "", false
}

// String returns the effective value of a broker config. For String, Int64, Int32 and Bool, a name that is not in
// BrokerConfigs is an invariant violation.
func (s *Settings) String(name string) string {
	v, _ := s.value(name)
	return v
}

// Int64 returns the value of a numeric broker config.
func (s *Settings) Int64(name string) int64 {
	n, _ := strconv.ParseInt(s.String(name), 10, 64)
	return n
}

// Int32 returns the value of a 32-bit numeric broker config.
func (s *Settings) Int32(name string) int32 { return int32(s.Int64(name)) }

// Bool returns the value of a boolean broker config.
func (s *Settings) Bool(name string) bool { return s.String(name) == "true" }

// topicValue returns the effective value and source of topic config d.
func (s *Settings) topicValue(d *ConfigDef, set []event.ConfigEntry) (value string, source int8) {
	if v, found := valueOf(set, d.Name); found {
		return v, event.SourceTopic
	}
	if d.Broker != "" {
		return s.value(d.Broker)
	}
	return d.Default, event.SourceDefault
}

// Limits returns the effective configs that a shard enforces for a topic with the overrides in set.
func (s *Settings) Limits(set []event.ConfigEntry) event.TopicLimits {
	number := func(name string) int64 { return s.topicNumber(name, set) }
	text := func(name string) string { return s.topicText(name, set) }
	limit, policy := number("max.message.bytes"), text("cleanup.policy")
	if s.maxBatch > 0 {
		limit = min(limit, s.maxBatch)
	}
	limits := event.TopicLimits{
		MaxMessageBytes:   int32(min(limit, maxInt32)),
		MaxRecordBytes:    int32(number("max.decompressed.message.bytes")),
		Compression:       s.Compression(set),
		SegmentBytes:      number("segment.bytes"),
		MinInsyncReplicas: int32(number(MinInsyncReplicas)),
		LogAppendTime:     text("message.timestamp.type") == "LogAppendTime",
		TimestampBefore:   number("message.timestamp.before.max.ms"),
		TimestampAfter:    number("message.timestamp.after.max.ms"),
		Compacted:         strings.Contains(policy, "compact"),
		Deleted:           strings.Contains(policy, "delete"),
		SegmentMs:         number("segment.ms"),
		RetentionBytes:    number("retention.bytes"),
		RetentionMs:       number("retention.ms"),
		Compaction: event.CompactionPolicy{
			MinLagMs: number("min.compaction.lag.ms"), MaxLagMs: number("max.compaction.lag.ms"),
			DeleteRetentionMs: number("delete.retention.ms"),
			MinDirtyPermille:  permille(text("min.cleanable.dirty.ratio")),
		},
	}
	limits.Tier = s.tierLimits(set, &limits)
	return limits
}

// permille converts a valid ratio to thousandths, rounding down.
func permille(ratio string) int64 {
	ratio, _ = parseRatio(ratio)
	whole, fraction, _ := strings.Cut(ratio, ".")
	n, _ := strconv.ParseInt(whole+(fraction + "000")[:3], 10, 64)
	return n
}
