package schema

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// subschema is a part of a JSON schema. nil accepts every value.
type subschema = *jsonschema.Schema

var (
	anyValue  = &jsonschema.Schema{}
	noValue   = &jsonschema.Schema{Bool: new(false)}
	jsonTypes = []string{"null", "boolean", "number", "string", "array", "object"}
)

// reads tries to prove, keyword by keyword, that s accepts every value that the writer accepts. There are two
// exceptions: oneOf counts as anyOf, and a property with a default may become required.
func (s *jsonSchema) reads(writer format) error {
	c := jsonComparison{writer: writer.(*jsonSchema), reader: s, assumed: map[jsonGoal]bool{}, steps: maxSteps}
	return c.includes(c.writer.root, s.root, "#")
}

// jsonGoal states that r accepts all of w's values of one type.
type jsonGoal struct {
	w, r subschema
	kind string
}

type jsonComparison struct {
	writer, reader *jsonSchema
	assumed        map[jsonGoal]bool // proved or in progress, which ends the recursion of recursive schemas
	trail          []jsonGoal        // the keys of assumed, oldest first
	steps          steps
}

func (c *jsonComparison) includes(w, r subschema, path string) error {
	w = cmp.Or(w, anyValue)
	for _, kind := range jsonTypes {
		if err := c.prove(jsonGoal{w, r, kind}, path); err != nil {
			return err
		}
	}
	return nil
}

// reversed checks that the writer's w includes the reader's r.
func (c *jsonComparison) reversed(w, r subschema, path string) error {
	c.writer, c.reader = c.reader, c.writer
	defer func() { c.writer, c.reader = c.reader, c.writer }()
	return c.includes(r, w, path)
}

func hasType(s subschema, kind string) bool {
	return (s.Bool == nil || *s.Bool) && (s.Types == nil || slices.Contains(s.Types.ToStrings(), kind))
}

func allows(s subschema, kind string) bool {
	return hasType(s, kind) || kind == "number" && hasType(s, "integer")
}

func (c *jsonComparison) prove(g jsonGoal, path string) error {
	c.steps.spend(1 + len(path)/64)
	if g.r == nil || !allows(g.w, g.kind) || c.assumed[g] {
		return nil
	}
	mark := len(c.trail)
	c.assumed[g], c.trail = true, append(c.trail, g)
	err := c.byReader(g, path)
	for _, part := range conjuncts(g.w) {
		if err != nil {
			err = c.prove(jsonGoal{part, g.r, g.kind}, path)
		}
	}
	for _, branches := range [][]subschema{g.w.AnyOf, g.w.OneOf} {
		if err != nil && len(branches) > 0 {
			err = every(branches, func(w subschema) error { return c.prove(jsonGoal{w, g.r, g.kind}, path) })
		}
	}
	if err != nil { // later proofs may have relied on g
		for _, later := range c.trail[mark:] {
			delete(c.assumed, later)
		}
		c.trail = c.trail[:mark]
	}
	return err
}

func every[T any](items []T, check func(T) error) error {
	for _, item := range items {
		if err := check(item); err != nil {
			return err
		}
	}
	return nil
}

// conjuncts returns the subschemas that every value of s must also match.
func conjuncts(s subschema) []subschema {
	all := append([]subschema{s.Ref, s.RecursiveRef}, s.AllOf...)
	if s.DynamicRef != nil {
		all = append(all, s.DynamicRef.Ref)
	}
	return slices.DeleteFunc(all, func(s subschema) bool { return s == nil })
}

// byReader proves each keyword of the reader.
func (c *jsonComparison) byReader(g jsonGoal, path string) (err error) {
	w, r := g.w, g.r
	switch {
	case w.Const != nil:
		return c.values(g, []any{*w.Const}, path)
	case w.Enum != nil:
		return c.values(g, w.Enum.Values, path)
	case !allows(r, g.kind), hasType(w, g.kind) && !hasType(r, g.kind):
		return incompatible(path, "TYPE_NARROWED", "the writer allows type %s, and the reader does not", g.kind)
	case r.Const != nil, r.Enum != nil:
		return narrowed(path, "enum")
	case g.kind == "number":
		err = compareNumbers(w, r, path)
	case g.kind == "string" && r.Pattern != nil && (w.Pattern == nil || w.Pattern.String() != r.Pattern.String()):
		return narrowed(path, "pattern")
	case g.kind == "string":
		err = compareCounts(w.MinLength, w.MaxLength, r.MinLength, r.MaxLength, path, "Length")
	case g.kind == "array":
		err = c.arrays(w, r, path)
	case g.kind == "object":
		err = c.objects(w, r, path)
	}
	if err != nil {
		return err
	}
	return cmp.Or(
		every(conjuncts(r), func(r subschema) error { return c.prove(jsonGoal{w, r, g.kind}, path) }),
		c.branches(g, r.AnyOf, path), c.branches(g, r.OneOf, path), c.conditions(w, r, path))
}

func narrowed(path, keyword string) error {
	return incompatible(path, "CONSTRAINT_NARROWED", "the reader's %q may reject values that the writer allows",
		keyword)
}

func (c *jsonComparison) values(g jsonGoal, values []any, path string) error {
	return every(values, func(v any) error {
		c.steps.spend(1 + len(values)/256)
		if jsonTypeOf(v) == g.kind && c.reader.validateValue(g.r, v, &c.steps) != nil &&
			c.writer.validateValue(g.w, v, &c.steps) == nil {
			return incompatible(path, "ENUM_ARRAY_NARROWED", "the reader rejects the writer's value %.100s",
				fmt.Sprint(v))
		}
		return nil
	})
}

func jsonTypeOf(v any) string {
	switch v.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case string:
		return "string"
	case []any:
		return "array"
	case map[string]any:
		return "object"
	}
	return "number"
}

// branches proves that the writer, or each of its own branches, fits one of the reader's.
func (c *jsonComparison) branches(g jsonGoal, branches []subschema, path string) error {
	fits := func(w subschema) (err error) {
		for _, r := range branches {
			if failure := c.prove(jsonGoal{w, r, g.kind}, path); failure == nil {
				return nil
			} else if err == nil || allows(r, g.kind) {
				err = failure
			}
		}
		return err
	}
	for _, own := range [][]subschema{g.w.AnyOf, g.w.OneOf} {
		if len(own) > 0 && every(own, fits) == nil {
			return nil
		}
	}
	return fits(g.w)
}

func (c *jsonComparison) conditions(w, r subschema, path string) error {
	if r.Not != nil && (w.Not == nil || c.reversed(w.Not, r.Not, path) != nil) {
		return narrowed(path, "not")
	}
	if r.If == nil {
		return nil
	}
	if w.If == nil || c.includes(w.If, r.If, path) != nil || c.reversed(w.If, r.If, path) != nil {
		return narrowed(path, "if")
	}
	return cmp.Or(c.includes(w.Then, r.Then, path+"/then"), c.includes(w.Else, r.Else, path+"/else"))
}

func compareCounts(wMin, wMax, rMin, rMax *int, path, suffix string) error {
	switch {
	case rMin != nil && *rMin > *cmp.Or(wMin, new(0)):
		return narrowed(path, "min"+suffix)
	case rMax != nil && (wMax == nil || *wMax > *rMax):
		return narrowed(path, "max"+suffix)
	}
	return nil
}

func compareNumbers(w, r subschema, path string) error {
	// ordered reports whether a < b, or a <= b if slack is 1.
	ordered := func(a, b *big.Rat, slack int) bool { return a != nil && b != nil && a.Cmp(b) < slack }
	switch {
	case r.Maximum != nil && !ordered(w.Maximum, r.Maximum, 1) && !ordered(w.ExclusiveMaximum, r.Maximum, 1):
		return narrowed(path, "maximum")
	case r.Minimum != nil && !ordered(r.Minimum, w.Minimum, 1) && !ordered(r.Minimum, w.ExclusiveMinimum, 1):
		return narrowed(path, "minimum")
	case r.ExclusiveMaximum != nil && !ordered(w.Maximum, r.ExclusiveMaximum, 0) &&
		!ordered(w.ExclusiveMaximum, r.ExclusiveMaximum, 1):
		return narrowed(path, "exclusiveMaximum")
	case r.ExclusiveMinimum != nil && !ordered(r.ExclusiveMinimum, w.Minimum, 0) &&
		!ordered(r.ExclusiveMinimum, w.ExclusiveMinimum, 1):
		return narrowed(path, "exclusiveMinimum")
	case r.MultipleOf != nil && (w.MultipleOf == nil || !new(big.Rat).Quo(w.MultipleOf, r.MultipleOf).IsInt()):
		return narrowed(path, "multipleOf")
	}
	return nil
}

// additional converts the value of additionalItems or additionalProperties. It returns nil if that is absent.
func additional(v any) subschema {
	switch v {
	case true:
		return anyValue
	case false:
		return noValue
	}
	s, _ := v.(subschema)
	return s
}

// composed reports whether other subschemas can evaluate the items or properties of a value of s.
func composed(s subschema) bool {
	return len(conjuncts(s))+len(s.AnyOf)+len(s.OneOf)+len(dependencies(s)) > 0 || s.If != nil || s.Contains != nil
}

// unevaluated handles unevaluatedItems or unevaluatedProperties, whose values are wu and ru. It returns the subschemas
// that act like the corresponding "additional" keyword. If both sides are composed, they must be equivalent.
func (c *jsonComparison) unevaluated(w, r, wu, ru subschema, path string) (written, read subschema, err error) {
	switch {
	case !composed(w):
		return wu, ru, nil
	case wu == nil || ru == nil:
		return nil, ru, nil
	case c.reversed(w, r, path) != nil:
		return nil, nil, narrowed(path, "unevaluatedProperties or unevaluatedItems")
	}
	return wu, ru, nil
}

func items(s, unevaluated subschema) (tuple []subschema, rest subschema) {
	if tuple, ok := s.Items.([]subschema); ok {
		return tuple, cmp.Or(additional(s.AdditionalItems), unevaluated)
	}
	return s.PrefixItems, cmp.Or(additional(s.Items), s.Items2020, unevaluated)
}

func (c *jsonComparison) arrays(w, r subschema, path string) error {
	wu, ru, err := c.unevaluated(w, r, w.UnevaluatedItems, r.UnevaluatedItems, path)
	wTuple, wRest := items(w, wu)
	rTuple, rRest := items(r, ru)
	for i := 0; i < max(len(wTuple), len(rTuple)) && err == nil; i++ {
		wItem, rItem := wRest, rRest
		if i < len(wTuple) {
			wItem = wTuple[i]
		}
		if i < len(rTuple) {
			rItem = rTuple[i]
		}
		err = c.includes(wItem, rItem, fmt.Sprintf("%s/items/%d", path, i))
	}
	switch {
	case err != nil:
		return err
	case r.UniqueItems && !w.UniqueItems:
		return narrowed(path, "uniqueItems")
	case r.Contains == nil:
	case w.Contains == nil, c.includes(w.Contains, r.Contains, path+"/contains") != nil,
		r.MaxContains != nil && c.reversed(w.Contains, r.Contains, path+"/contains") != nil:
		return narrowed(path, "contains")
	default:
		err = compareCounts(cmp.Or(w.MinContains, new(1)), w.MaxContains, cmp.Or(r.MinContains, new(1)), r.MaxContains,
			path, "Contains")
	}
	return cmp.Or(err, compareCounts(w.MinItems, w.MaxItems, r.MinItems, r.MaxItems, path, "Items"),
		c.includes(wRest, rRest, path+"/items"))
}

// dependencies returns, by property, the subschemas that apply to an object that has it.
func dependencies(s subschema) map[string][]subschema {
	all := map[string][]subschema{}
	for name, d := range s.Dependencies {
		required, _ := d.([]string)
		all[name] = append(all[name], cmp.Or(additional(d), &jsonschema.Schema{Required: required}))
	}
	for name, required := range s.DependentRequired {
		all[name] = append(all[name], &jsonschema.Schema{Required: required})
	}
	for name, d := range s.DependentSchemas {
		all[name] = append(all[name], d)
	}
	return all
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// includesAll proves that each of read includes one of written. An empty list accepts every value.
func (c *jsonComparison) includesAll(written, read []subschema, path string) error {
	if len(written) == 0 {
		written = []subschema{nil}
	}
	return every(read, func(r subschema) (err error) {
		for _, w := range written {
			if err = c.includes(w, r, path); err == nil {
				break
			}
		}
		return err
	})
}

func (c *jsonComparison) objects(w, r subschema, path string) error {
	c.steps.spend(len(r.Required) * len(w.Required) / 256)
	for _, name := range r.Required {
		if p := r.Properties[name]; !slices.Contains(w.Required, name) && (p == nil || p.Default == nil) {
			return incompatible(path+"/properties/"+name, "REQUIRED_ATTRIBUTE_ADDED",
				"the reader requires a property that the writer may omit, and has no default")
		}
	}
	wu, ru, err := c.unevaluated(w, r, w.UnevaluatedProperties, r.UnevaluatedProperties, path)
	if err != nil {
		return err
	}
	wRest, rRest := cmp.Or(additional(w.AdditionalProperties), wu), cmp.Or(additional(r.AdditionalProperties), ru)
	for _, name := range append(sortedKeys(r.Properties), sortedKeys(w.Properties)...) {
		at := path + "/properties/" + name
		written, read := c.writer.property(w, name, wRest, &c.steps), c.reader.property(r, name, rRest, &c.steps)
		switch err := c.includesAll(written, read, at); {
		case err == nil:
		case w.Properties[name] == nil:
			return incompatible(at, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "the writer allows other values for this "+
				"undeclared property; a schema with additionalProperties false can gain properties")
		case r.Properties[name] == nil:
			return incompatible(at, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", "the reader rejects this property")
		default:
			return err
		}
	}
	written, read := dependencies(w), dependencies(r)
	return cmp.Or(
		c.undeclaredProperties(w, r, wRest, rRest, path),
		compareCounts(w.MinProperties, w.MaxProperties, r.MinProperties, r.MaxProperties, path, "Properties"),
		c.prove(jsonGoal{cmp.Or(w.PropertyNames, anyValue), r.PropertyNames, "string"}, path+"/propertyNames"),
		every(sortedKeys(read), func(name string) error {
			return c.includesAll(written[name], read[name], path+"/dependencies/"+name)
		}))
}

// property returns the subschemas that apply to a property of object, a subschema of s.
func (s *jsonSchema) property(object subschema, name string, rest subschema, work *steps) (all []subschema) {
	work.spend(len(object.PatternProperties))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steps = *work
	for pattern, p := range object.PatternProperties {
		if pattern.MatchString(name) {
			all = append(all, p)
		}
	}
	*work = s.steps
	if p := object.Properties[name]; p != nil || all == nil {
		all = append(all, cmp.Or(p, rest))
	}
	return all
}

// undeclaredProperties assumes that different patterns can match the same name.
func (c *jsonComparison) undeclaredProperties(w, r, wRest, rRest subschema, path string) error {
	if c.includes(wRest, rRest, path+"/additionalProperties") != nil {
		return narrowed(path, "additionalProperties")
	}
	written, read := map[string]subschema{}, map[string]bool{}
	for pattern, p := range w.PatternProperties {
		written[pattern.String()] = p
	}
	at := path + "/patternProperties"
	for pattern, p := range r.PatternProperties {
		read[pattern.String()] = true
		candidates := []subschema{written[pattern.String()]}
		if candidates[0] == nil {
			candidates = append(slices.Collect(maps.Values(written)), wRest)
		}
		if every(candidates, func(w subschema) error { return c.includes(w, p, at) }) != nil {
			return narrowed(path, "patternProperties")
		}
	}
	for pattern, p := range written {
		if !read[pattern] && c.includes(p, rRest, at) != nil {
			return narrowed(path, "patternProperties")
		}
	}
	return nil
}
