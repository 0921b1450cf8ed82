package clusterfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/highwater-log/highwater/server/config"
)

// maxProblems limits the length of an error.
const maxProblems = 20

// maxValues limits the values of a file once its aliases are expanded.
const maxValues = 5_000_000

// decoder reads the values of a YAML document, and collects their mistakes. After a mistake, a method returns a
// harmless value, so that the caller can continue.
type decoder struct {
	name     string
	problems config.Problems
	values   int
	merging  []*yaml.Node // the mappings whose merge keys are being expanded
}

// value is a part of the document, and the key under which errors name it. Its node is nil if it is absent.
type value struct {
	node *yaml.Node
	key  string
	line int
}

// entry is a key of a mapping, and its value.
type entry struct {
	name string
	value
}

func (v value) isSet() bool { return v.node != nil }

func (v value) isScalar() bool { return v.isSet() && v.node.Kind == yaml.ScalarNode }

func (d *decoder) where(v value) string { return fmt.Sprintf("%s:%d", d.name, v.line) }

func (d *decoder) failf(v value, format string, args ...any) {
	d.add(config.Problem{Where: d.where(v), Key: v.key, Message: fmt.Sprintf(format, args...)})
}

func (d *decoder) add(p config.Problem) {
	if len(d.problems) < maxProblems && !slices.Contains(d.problems, p) {
		d.problems = append(d.problems, p)
	}
}

// children returns the content of v if that has the given kind. An absent or empty value has none.
func (d *decoder) children(v value, kind yaml.Kind, expected string) []*yaml.Node {
	switch {
	case !v.isSet() || v.node.Tag == "!!null":
		return nil
	case v.node.Kind != kind:
		d.failf(v, "expected %s", expected)
		return nil
	case d.values > maxValues:
		return nil
	}
	d.values += len(v.node.Content)
	if d.values > maxValues {
		d.failf(v, "the file has more than %d values: remove some topics", maxValues)
	}
	return v.node.Content
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func (d *decoder) list(v value, of string) (items []value) {
	for _, n := range d.children(v, yaml.SequenceNode, "a list of "+of) {
		items = append(items, value{resolve(n), v.key, n.Line})
	}
	return items
}

// entries returns the entries of a mapping, with those of its merge key (<<) that it does not set itself.
func (d *decoder) entries(v value, of string) (entries []entry) {
	content, lines := d.children(v, yaml.MappingNode, "a mapping of "+of), map[string]int{}
	var merged []entry
	for i := 0; i+1 < len(content); i += 2 {
		name := resolve(content[i]).Value
		e := entry{name, value{resolve(content[i+1]), strings.TrimPrefix(v.key+"."+name, "."), content[i].Line}}
		if first, repeated := lines[name]; repeated {
			d.failf(e.value, "the key is already set in line %d: remove one of them", first)
			continue
		}
		lines[name] = e.line
		if content[i].Tag == "!!merge" {
			merged = d.merge(v, e.value, of)
			continue
		}
		entries = append(entries, e)
	}
	for _, e := range merged {
		if _, set := lines[e.name]; !set {
			lines[e.name] = e.line
			entries = append(entries, e)
		}
	}
	return entries
}

// merge returns the entries that a merge key gives to a mapping. from is a mapping, or a list of them.
func (d *decoder) merge(into, from value, of string) (entries []entry) {
	if slices.Contains(d.merging, into.node) {
		d.failf(from, "the mapping is merged into itself: remove the alias")
		return nil
	}
	d.merging = append(d.merging, into.node)
	from.key = into.key
	sources := []value{from}
	if from.node.Kind == yaml.SequenceNode {
		sources = d.list(from, "mappings")
	}
	for _, source := range sources {
		entries = append(entries, d.entries(source, of)...)
	}
	d.merging = d.merging[:len(d.merging)-1]
	return entries
}

// fields returns the values of a mapping that may have only the given keys.
func (d *decoder) fields(v value, valid ...string) map[string]value {
	fields, names := map[string]value{}, strings.Join(valid, ", ")
	for _, e := range d.entries(v, "the keys "+names) {
		if !slices.Contains(valid, e.name) {
			d.failf(e.value, "unknown key, expected one of %s%s", names, config.DidYouMean(e.name, valid))
		}
		fields[e.name] = e.value
	}
	return fields
}

func (d *decoder) text(v value) string {
	if !v.isSet() || v.node.Tag == "!!null" {
		return ""
	}
	if !v.isScalar() {
		d.failf(v, "expected a single value, not a list or a mapping")
	}
	return v.node.Value
}

// number returns an integer from lo to hi, or fallback if v is absent.
func (d *decoder) number(v value, lo, hi, fallback int) int {
	if !v.isSet() {
		return fallback
	}
	n, err := strconv.Atoi(d.text(v))
	if err != nil || n < lo || n > hi {
		d.failf(v, "%q is not an integer from %d to %d", d.text(v), lo, hi)
		return lo
	}
	return n
}

func oneOf[S ~string](d *decoder, v value, text string, valid ...S) S {
	var names []string
	for _, s := range valid {
		names = append(names, string(s))
	}
	if !slices.Contains(names, text) {
		d.failf(v, "%q is not one of %s%s", text, strings.Join(names, ", "), config.DidYouMean(text, names))
	}
	return S(text)
}
