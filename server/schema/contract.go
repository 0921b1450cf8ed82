package schema

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Contract is the metadata and the rules of a schema, which only clients interpret. A nil part is absent, and a new
// version inherits it. An empty part is present. No method modifies the parts.
type Contract struct {
	Metadata *Metadata `json:"metadata,omitempty"`
	RuleSet  *RuleSet  `json:"ruleSet,omitempty"`
}

// Metadata describes a schema.
type Metadata struct {
	Tags       map[string]Set `json:"tags,omitempty"` // by the path of a field
	Properties Properties     `json:"properties,omitempty"`
	Sensitive  Set            `json:"sensitive,omitempty"` // keys of Properties
}

// RuleSet is what serializers execute.
type RuleSet struct {
	MigrationRules []Rule `json:"migrationRules,omitempty"`
	DomainRules    []Rule `json:"domainRules,omitempty"`
	EncodingRules  []Rule `json:"encodingRules,omitempty"`
	EnableAt       string `json:"enableAt,omitempty"`
}

// Rule is a condition or a transformation.
type Rule struct {
	Name      string     `json:"name"`
	Doc       string     `json:"doc,omitempty"`
	Kind      string     `json:"kind"`
	Mode      string     `json:"mode"`
	Type      string     `json:"type"`
	Tags      Set        `json:"tags,omitempty"`
	Params    Properties `json:"params,omitempty"`
	Expr      string     `json:"expr,omitempty"`
	OnSuccess string     `json:"onSuccess,omitempty"`
	OnFailure string     `json:"onFailure,omitempty"`
	Disabled  bool       `json:"disabled"`
}

// Set is a sorted list without repetitions.
type Set []string

func newSet(items ...[]string) Set {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(items...))))
}

// UnmarshalJSON accepts the items in any order.
func (s *Set) UnmarshalJSON(text []byte) error {
	var items []string
	err := json.Unmarshal(text, &items)
	*s = newSet(items)
	return err
}

// Properties maps names to text.
type Properties map[string]string

// UnmarshalJSON takes a value that is not a string, such as a number, as its JSON text.
func (p *Properties) UnmarshalJSON(text []byte) error {
	var values map[string]json.RawMessage
	err := json.Unmarshal(text, &values)
	*p = Properties{}
	for key, raw := range values {
		var value string
		if json.Unmarshal(raw, &value) != nil {
			value = string(raw)
		}
		(*p)[key] = value
	}
	return err
}

// UnmarshalJSON fills in the default kind and mode.
func (r *Rule) UnmarshalJSON(text []byte) error {
	type fields Rule
	err := json.Unmarshal(text, (*fields)(r))
	r.Kind, r.Mode = cmp.Or(r.Kind, "TRANSFORM"), cmp.Or(r.Mode, "WRITEREAD")
	return err
}

// Equal reports whether c and other have the same parts.
func (c Contract) Equal(other Contract) bool {
	a, _ := json.Marshal(c) // strings and lists always marshal
	b, _ := json.Marshal(other)
	return bytes.Equal(a, b)
}

// Property returns a property of the metadata.
func (c Contract) Property(key string) (value string, ok bool) {
	if c.Metadata != nil {
		value, ok = c.Metadata.Properties[key]
	}
	return value, ok
}

// WithProperty returns c with a property of the metadata set.
func (c Contract) WithProperty(key, value string) Contract {
	return c.Merge(Contract{Metadata: &Metadata{Properties: Properties{key: value}}})
}

// WithoutProperty returns c without a property. The result has metadata, even if c has none.
func (c Contract) WithoutProperty(key string) Contract {
	c = c.WithProperty(key, "") // makes a copy
	delete(c.Metadata.Properties, key)
	return c
}

// Merge returns c with the tags, properties and rules of over, which replace those with the same name. The rules of
// over come last.
func (c Contract) Merge(over Contract) Contract {
	merged := Contract{cmp.Or(over.Metadata, c.Metadata), cmp.Or(over.RuleSet, c.RuleSet)}
	if a, b := c.Metadata, over.Metadata; a != nil && b != nil {
		merged.Metadata = &Metadata{
			mergeMaps(a.Tags, b.Tags), mergeMaps(a.Properties, b.Properties), newSet(a.Sensitive, b.Sensitive),
		}
	}
	if a, b := c.RuleSet, over.RuleSet; a != nil && b != nil {
		merged.RuleSet = &RuleSet{
			mergeRules(a.MigrationRules, b.MigrationRules), mergeRules(a.DomainRules, b.DomainRules),
			mergeRules(a.EncodingRules, b.EncodingRules), cmp.Or(b.EnableAt, a.EnableAt),
		}
	}
	return merged
}

func mergeMaps[V any](base, over map[string]V) map[string]V {
	merged := map[string]V{}
	maps.Copy(merged, base)
	maps.Copy(merged, over)
	return merged
}

func mergeRules(base, over []Rule) []Rule {
	return append(slices.DeleteFunc(slices.Clone(base), func(old Rule) bool {
		return slices.ContainsFunc(over, func(r Rule) bool { return r.Name == old.Name })
	}), over...)
}

// Rules returns the migration, domain and encoding rules, in that order. s may be nil.
func (s *RuleSet) Rules() []Rule {
	if s == nil {
		return nil
	}
	return slices.Concat(s.MigrationRules, s.DomainRules, s.EncodingRules)
}

// ruleName does not limit the length, because a counted repetition of this class compiles to several megabytes.
var ruleName = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_-]*$`)

// Check returns the first reason for which Confluent's registry refuses s, which may be nil. It parses no expressions.
func (s *RuleSet) Check() error {
	if s == nil {
		return nil
	}
	if !slices.Contains([]string{"", "ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"}, s.EnableAt) {
		return fmt.Errorf("enableAt is %.40q: use ALL, CLIENT, GATEWAY, SERVER or NONE", s.EnableAt)
	}
	taken := map[string]bool{}
	for i, r := range s.Rules() {
		modes := []string{"WRITE", "READ", "WRITEREAD"}
		if i < len(s.MigrationRules) {
			modes = []string{"UPGRADE", "DOWNGRADE", "UPDOWN"}
		}
		var fault string
		switch {
		case !ruleName.MatchString(r.Name) || utf8.RuneCountInString(r.Name) > 256:
			fault = "has an invalid name: use up to 256 letters, digits, _ and -, with a letter or _ first"
		case taken[r.Name]:
			fault = "has the name of another: rename one"
		case r.Type == "":
			fault = "has no type: name its executor, such as CEL"
		case r.Kind != "TRANSFORM" && r.Kind != "CONDITION":
			fault = "has an unknown kind: use TRANSFORM or CONDITION"
		case !slices.Contains(modes, r.Mode):
			fault = "has a mode that its list does not allow: use one of " + strings.Join(modes, ", ")
		case r.Mode != modes[2] && strings.Contains(r.OnSuccess+r.OnFailure, ","):
			fault = "has two actions for one direction: remove one, or use the mode " + modes[2]
		default:
			taken[r.Name] = true
			continue
		}
		return fmt.Errorf("rule %.100q %s", r.Name, fault)
	}
	return nil
}

// DerivedGUID returns the GUID that Confluent's registry 8 gives to a schema that it stores as d. The digest has no
// separators and omits the type and the context, so different schemas can have the same one.
func (d Definition) DerivedGUID() GUID {
	b := []byte(d.Text)
	add := func(texts ...string) { b = append(b, strings.Join(texts, "")...) }
	addProperties := func(p Properties) {
		for _, key := range slices.Sorted(maps.Keys(p)) {
			add(key, p[key])
		}
	}
	for _, r := range d.References {
		add(r.Name, r.Subject)
		b = binary.BigEndian.AppendUint32(b, uint32(r.Version))
	}
	if m := d.Metadata; m != nil {
		add("\x01")
		for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
			add(path)
			add(m.Tags[path]...)
		}
		addProperties(m.Properties)
		add(m.Sensitive...)
	}
	if d.RuleSet != nil {
		add("\x01")
		for _, r := range d.RuleSet.Rules() {
			add(r.Name, r.Doc, r.Kind, r.Mode, r.Type)
			add(r.Tags...)
			addProperties(r.Params)
			add(r.Expr, r.OnSuccess, r.OnFailure)
			if r.Disabled {
				add("\x01")
			}
		}
		add(d.RuleSet.EnableAt)
	}
	return md5.Sum(b)
}
