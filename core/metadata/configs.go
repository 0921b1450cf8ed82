package metadata

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// ConfigDef defines one configuration: Kafka's name, type, default and rule.
type ConfigDef struct {
	Name    string
	Type    int8   // event.ConfigType...
	Default string // in Kafka's string form
	Doc     string
	// Broker is the broker config that provides this topic config's default, or "".
	Broker string
	// UnitSynonyms are equivalents of Broker in larger units, finest first. If Broker is unset, the first one set
	// applies.
	UnitSynonyms []UnitSynonym
	// Rule constrains the value. It may be relaxed but never tightened, because existing metadata logs must still
	// apply (M-3).
	Rule Rule
	// Supported, if not nil, lists the valid values that this release implements. Reason explains the restriction.
	Supported []string
	Reason    string
	// Static marks a broker config that can only be set at startup.
	Static bool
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
	OneOf    []string
}

const (
	maxInt32 = 1<<31 - 1
	maxInt64 = 1<<63 - 1
)

// MaxValue is the maximum length of a config value, in bytes.
const MaxValue = 1024

func atLeast(low int64) Rule { return Rule{Bounded: true, Min: low, Max: maxInt64} }

func between(low, high int64) Rule { return Rule{Bounded: true, Min: low, Max: high} }

// oneOf allows only the given values. For a list, it applies to each element.
func oneOf(values ...string) Rule { return Rule{OneOf: values} }

// Check returns an error message if value is invalid or unsupported, and "" otherwise.
func (d *ConfigDef) Check(value string) string {
	if len(value) > MaxValue {
		return fmt.Sprintf("Invalid value for configuration %s: it is longer than %d bytes.", d.Name, MaxValue)
	}
	if reason := d.checkType(value); reason != "" {
		return fmt.Sprintf("Invalid value %q for configuration %s: %s.", value, d.Name, reason)
	}
	if d.Supported == nil {
		return ""
	}
	for _, ok := range d.Supported {
		if value == ok {
			return ""
		}
	}
	return fmt.Sprintf("%s=%s is not supported yet: %s.", d.Name, value, d.Reason)
}

func (d *ConfigDef) checkType(value string) string {
	switch d.Type {
	case event.ConfigTypeBoolean:
		if value != "true" && value != "false" {
			return "it must be true or false"
		}
	case event.ConfigTypeInt:
		return d.Rule.checkNumber(value, 32)
	case event.ConfigTypeLong:
		return d.Rule.checkNumber(value, 64)
	case event.ConfigTypeDouble:
		if !isRatio(value) {
			return "it must be a decimal number from 0 to 1"
		}
	case event.ConfigTypeList:
		if value == "" {
			return ""
		}
		for part := range strings.SplitSeq(value, ",") {
			if reason := d.Rule.checkChoice(strings.TrimSpace(part)); reason != "" {
				return reason
			}
		}
	default:
		return d.Rule.checkChoice(value)
	}
	return ""
}

func (r Rule) checkNumber(value string, bits int) string {
	n, err := strconv.ParseInt(value, 10, bits)
	switch {
	case err != nil:
		return fmt.Sprintf("it must be a whole number of %d bits", bits)
	case r.Bounded && n < r.Min:
		return fmt.Sprintf("it must be at least %d", r.Min)
	case r.Bounded && n > r.Max:
		return fmt.Sprintf("it must be at most %d", r.Max)
	}
	return ""
}

func (r Rule) checkChoice(value string) string {
	if r.OneOf == nil {
		return ""
	}
	for _, ok := range r.OneOf {
		if value == ok {
			return ""
		}
	}
	return "it must be one of " + strings.Join(r.OneOf, ", ")
}

// isRatio reports whether value is a plain decimal from 0 to 1. It checks the text because the core uses no floats.
func isRatio(value string) bool {
	whole, fraction, dotted := strings.Cut(value, ".")
	if whole != "0" && whole != "1" || dotted && fraction == "" {
		return false
	}
	for i := range len(fraction) {
		if fraction[i] < '0' || fraction[i] > '9' || whole == "1" && fraction[i] != '0' {
			return false
		}
	}
	return true
}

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
