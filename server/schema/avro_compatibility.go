package schema

import (
	"fmt"
	"slices"
	"strings"
)

// reads applies the specification's rules for schema resolution. The rules have the names that Apache Avro's
// SchemaIncompatibilityType gives them.
func (s *avroSchema) reads(writer format) error {
	c := avroComparison{seen: map[[2]*avroType]bool{}, steps: 4 * maxSteps}
	if e := c.reads(s.root, writer.(*avroSchema).root); e != nil {
		e.Field = strings.TrimPrefix(e.Field, ".")
		return e
	}
	return nil
}

type avroComparison struct {
	seen  map[[2]*avroType]bool // pairs of named types
	steps steps
	depth descent
}

// avroPromotions lists the other kinds that can read each kind.
var avroPromotions = map[string][]string{
	"int": {"long", "float", "double"}, "long": {"float", "double"}, "float": {"double"},
	"string": {"bytes"}, "bytes": {"string"},
}

func avroMismatch(rule, detail string, reader, writer any) *Incompatibility {
	return &Incompatibility{Rule: rule, Detail: fmt.Sprintf("%s (reader: %v, writer: %v)", detail, reader, writer)}
}

// within adds an element to the start of e's path, unless that is already long.
func within(element string, e *Incompatibility) *Incompatibility {
	if e != nil && len(e.Field) < maxName {
		e.Field = "." + element + e.Field
	}
	return e
}

func (c *avroComparison) reads(r, w *avroType) *Incompatibility {
	c.steps.spend(1)
	c.depth.enter()
	defer c.depth.leave()
	switch {
	case w.kind == "union":
		for _, branch := range w.children {
			if e := c.reads(r, branch); e != nil {
				return e
			}
		}
		return nil
	case r.kind == "union":
		if branch := c.branch(r, w); branch != nil {
			return c.reads(branch, w)
		}
		return avroMismatch("MISSING_UNION_BRANCH", "no branch matches", "union", w.name)
	case slices.Contains(avroPromotions[w.kind], r.kind):
		return nil
	case r.kind != w.kind:
		return avroMismatch("TYPE_MISMATCH", "incompatible types", r.kind, w.kind)
	case r.kind == "array":
		return within("items", c.reads(r.children[0], w.children[0]))
	case r.kind == "map":
		return within("values", c.reads(r.children[0], w.children[0]))
	case r.precision > 0 && w.precision > 0 && (r.scale != w.scale || r.precision < w.precision):
		return avroMismatch("DECIMAL_MISMATCH", "a decimal must keep its scale, and at least its precision",
			fmt.Sprintf("decimal(%d,%d)", r.precision, r.scale), fmt.Sprintf("decimal(%d,%d)", w.precision, w.scale))
	case isAvroNamed(r.kind):
		return c.named(r, w)
	}
	return nil
}

// Degrees to which a reader's type matches a writer's, from worst to best.
const (
	noMatch = iota
	byPromotion
	byShortName
	byFullName
)

// matchNames compares two types of the same kind. An alias without a namespace matches in any namespace.
func (c *avroComparison) matchNames(r, w *avroType) (match int) {
	c.steps.spend(len(r.aliases))
	if r.name == w.name {
		return byFullName
	}
	short := unqualified(w.name)
	if unqualified(r.name) == short {
		match = byShortName
	}
	namespace := strings.TrimSuffix(r.name, unqualified(r.name))
	for _, alias := range r.aliases {
		switch {
		case alias == short && w.name == namespace+short, alias != short && strings.TrimPrefix(alias, ".") == w.name:
			return byFullName
		case alias == short:
			match = byShortName
		}
	}
	return match
}

// branch returns the first of the branches that match w best, or nil.
func (c *avroComparison) branch(union, w *avroType) (found *avroType) {
	best := noMatch
	for _, b := range union.children {
		c.steps.spend(1)
		match := noMatch
		if b.kind == w.kind && b.size == w.size {
			match = c.matchNames(b, w)
		} else if slices.Contains(avroPromotions[w.kind], b.kind) {
			match = byPromotion
		}
		if match == byFullName {
			return b
		}
		if match > best {
			found, best = b, match
		}
	}
	return found
}

func (c *avroComparison) named(r, w *avroType) *Incompatibility {
	if c.seen[[2]*avroType{r, w}] {
		return nil
	}
	c.seen[[2]*avroType{r, w}] = true
	c.steps.spend(pairSteps + len(r.symbols) + len(w.symbols) + len(r.fields) + len(w.fields))
	switch {
	case c.matchNames(r, w) == noMatch:
		return avroMismatch("NAME_MISMATCH", "the names do not match", r.name, w.name)
	case r.size != w.size:
		return avroMismatch("FIXED_SIZE_MISMATCH", "the sizes differ", r.size, w.size)
	case r.kind == "record":
		return c.fields(r, w)
	}
	known := map[string]bool{}
	for _, symbol := range r.symbols {
		known[symbol] = true
	}
	for _, symbol := range w.symbols {
		if !known[symbol] && !r.hasDefault {
			return avroMismatch("MISSING_ENUM_SYMBOLS",
				fmt.Sprintf("the reader has neither the symbol %.100q nor a default", symbol), r.name, w.name)
		}
	}
	return nil
}

func (c *avroComparison) fields(r, w *avroType) *Incompatibility {
	written, read := map[string]*avroType{}, map[string]bool{}
	for _, f := range w.fields {
		written[f.name] = f.schema
	}
	for _, f := range r.fields {
		read[f.name] = true
	}
	for _, f := range r.fields {
		c.steps.spend(len(f.aliases))
		from := f.name
		for _, alias := range f.aliases {
			switch {
			case written[alias] == nil || alias == from:
			case written[from] == nil:
				from = alias
			case !read[alias]:
				return within(f.name, avroMismatch("AMBIGUOUS_ALIAS",
					"two fields of the writer match: remove the alias", f.name, from+" and "+alias))
			}
		}
		if written[from] != nil {
			if e := c.reads(f.schema, written[from]); e != nil {
				return within(f.name, e)
			}
		} else if !f.hasDefault {
			return within(f.name, avroMismatch("READER_FIELD_MISSING_DEFAULT_VALUE",
				"the reader's field has no default, and the writer lacks it", f.schema.name, "absent"))
		}
	}
	return nil
}
