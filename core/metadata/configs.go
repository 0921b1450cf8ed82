package metadata

import (
	"fmt"
	"slices"
	"strings"
)

// ConfigDef defines one configuration: Kafka's name, type, default and rule.
type ConfigDef struct {
	Name    string
	Type    int8   // event.ConfigType...
	Default string // in Kafka's string form
	Doc     string
	// Broker is the broker config that provides this topic config's default, or "".
	Broker string
	// BrokerDoc continues Doc in the description of Broker.
	BrokerDoc string
	// UnitSynonyms are equivalents of Broker in larger units, finest first. If Broker is unset, the first one set
	// applies.
	UnitSynonyms []UnitSynonym
	// Rule constrains the value. It may be relaxed but never tightened, because existing metadata logs must still
	// apply (M-3).
	Rule Rule
	// Static marks a broker config that can only be set at startup.
	Static bool
	// NotInKafka marks a config that is specific to Highwater.
	NotInKafka bool
	// URL marks a config whose value is described as sensitive if it has the parts of a URL that can hold a secret.
	URL bool
	// File describes how a configuration file may give the broker config.
	File FileSyntax
}

// FileSyntax describes how a number in a configuration file, a variable or a flag differs from one in a request. The
// server converts it to the canonical form, which is the only one that the core sees.
type FileSyntax struct {
	Bytes         bool // the value may have a unit, as in 1MiB
	Float         bool // the value may be a floating-point number, which is rounded down; also in a request
	AnyNegative   bool // every negative value stands for -1
	ZeroIsDefault bool // 0 selects the default
	// Min, unless 0, replaces a lower Rule.Min that requests or the simulator need, but that is a mistake in a file.
	Min int64
}

// UnitSynonym is a broker config that expresses another in multiples of Unit, such as log.retention.hours.
type UnitSynonym struct {
	Name string
	Unit int64
}

// Rule restricts a config's values. The zero Rule allows every value of the type.
type Rule struct {
	Bounded  bool // Min and Max apply, inclusive
	Min, Max int64
	OrZero   bool // 0 is allowed although it is below Min
	OneOf    []string
	Replicas bool // a list of PARTITION:BROKER, or *
}

const (
	maxInt32 = 1<<31 - 1
	maxInt64 = 1<<63 - 1
)

// MaxValue returns the maximum length of a config's value, in bytes.
func MaxValue(key string) int {
	if key == LeaderThrottledReplicas || key == FollowerThrottledReplicas || key == ConnectionOverrides {
		return 1<<15 - 1 // as in Kafka
	}
	return 1024
}

// ignored starts the Doc of a config that is accepted for compatibility.
const ignored = "Ignored: "

// Ignored returns why the config has no effect, or "" if it has one.
func (d *ConfigDef) Ignored() string {
	_, reason, _ := strings.Cut(d.Doc, ignored)
	return strings.TrimSuffix(reason, ".")
}

// TopicConfigs returns all topic configs, sorted by name.
func TopicConfigs() []ConfigDef { return slices.Clone(topicConfigs) }

// BrokerConfigs returns the broker configs that the core defines, sorted by name. server/config defines the others.
func BrokerConfigs() []ConfigDef { return slices.Clone(brokerTable) }

// GroupConfigs returns all group configs, sorted by name.
func GroupConfigs() []ConfigDef { return groupConfigs() }

func atLeast(low int64) Rule { return Rule{Bounded: true, Min: low, Max: maxInt64} }

func between(low, high int64) Rule { return Rule{Bounded: true, Min: low, Max: high} }

// oneOf allows only the given values. For a list, it applies to each element.
func oneOf(values ...string) Rule { return Rule{OneOf: values} }

// findConfig returns the definition of name, or nil.
func findConfig(table []ConfigDef, name string) *ConfigDef {
	for i := range table {
		if table[i].Name == name {
			return &table[i]
		}
	}
	return nil
}

// unknownConfigMessage returns the error message for an unknown name, suggesting a similar one if possible.
func unknownConfigMessage(table []ConfigDef, kind, name string) string {
	best, distance := "", len(name)/3+2
	for i := range table {
		if len(name) > len(table[i].Name)+distance {
			continue // the name comes from a client, so its length must not drive the cost
		}
		if d := EditDistance(name, table[i].Name); d < distance {
			best, distance = table[i].Name, d
		}
	}
	if best == "" {
		return fmt.Sprintf("Unknown %s config name: %s", kind, name)
	}
	return fmt.Sprintf("Unknown %s config name: %s (did you mean %s?)", kind, name, best)
}
