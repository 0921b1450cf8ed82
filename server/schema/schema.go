// Package schema compiles Avro, Protobuf and JSON schemas, compares them, and validates and decodes their payloads.
//
// Schemas and payloads are untrusted: their size, their nesting and the work spent on them are limited. The package
// opens no files or URLs. References resolve only through the caller's Resolver.
//
// Compile accepts whatever a registry can hold, so that every stored schema can be used. The stricter rules for adding
// a schema are separate: see Schema.CheckNew and Schema.CheckImport
// (docs/internals/design/interfaces.md#the-schema-registry). A registry stores Schema.Text, in which the forms that
// only lenient parsers accept are corrected (docs/internals/design/interfaces.md#the-schema-registry).
package schema

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// Schema types, as the REST API names them.
const (
	Avro     = "AVRO"
	Protobuf = "PROTOBUF"
	JSON     = "JSON"
)

// Limits.
const (
	MaxBytes      = 1 << 20 // of a schema together with everything that it references
	MaxDepth      = 100     // of brackets in a schema, and of values in a payload
	MaxReferences = 100     // direct and indirect

	maxName          = 1024    // bytes
	maxSteps         = 1 << 20 // of one comparison or JSON validation
	maxCompared      = 4000    // levels of one comparison, each of which takes up to 2 KiB of stack
	pairSteps        = 64      // for each pair of types in a comparison, which limits the memory for the pairs
	maxDecodedValues = 1 << 18 // in a payload that is decoded into memory
)

// ErrTooLarge reports a schema above MaxBytes.
var ErrTooLarge = fmt.Errorf("the schema and its references exceed %d bytes", MaxBytes)

var (
	errTooDeep    = fmt.Errorf("nesting exceeds %d levels", MaxDepth)
	errTooComplex = errors.New("the work limit is exceeded: simplify the schema or split the record")
)

// Reference gives the name under which a schema uses a version of another subject.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// Definition is a schema as the REST API carries it.
type Definition struct {
	Type       string      `json:"schemaType,omitempty"` // "" means Avro
	Text       string      `json:"schema"`               // for Protobuf, source or a FileDescriptorProto in base64
	References []Reference `json:"references,omitempty"`
	Contract
}

// HasContract reports whether d has the metadata and the rules of c.
func (d Definition) HasContract(c Contract) bool { return c.Equal(d.Contract) }

// Version is a version of a subject, as a registry lists it.
type Version struct {
	Subject string `json:"subject"`
	Number  int    `json:"version"`
	ID      int32  `json:"id"`
	GUID    GUID   `json:"guid,omitzero"`
	Deleted bool   `json:"deleted,omitempty"` // softly
	Definition
}

// Catalog is the contents of a registry.
type Catalog struct {
	Versions []Version
	Settings map[string]Settings // by subject or context; "" is the default context
}

// Resolver returns the target of a reference.
type Resolver func(Reference) (Definition, error)

// Schema is a compiled schema. It is safe for concurrent use.
type Schema struct {
	Type string
	// Text is the definition's text, corrected if strict parsers would refuse it for a fault that leaves its meaning
	// clear. CompileStored corrects nothing.
	Text string
	// GUID is that of Text. It is the same for definitions that differ only in layout, metadata and rules. Records
	// contain it only for schemas that were stored before Definition.DerivedGUID was used.
	GUID GUID
	// NormalGUID also ignores the order of imports, enum values, options and aliases, as Confluent's "normalize" does.
	// It is never stored.
	NormalGUID GUID
	// InlinedGUID is the GUID of an Avro schema in which definitions replace the references. It is zero if s has none.
	InlinedGUID GUID
	// Size estimates the memory used, in bytes.
	Size        int64
	writtenGUID GUID // before the text was corrected
	format      format
	verdicts    verdicts
}

// Matches reports whether a schema that was stored with the given GUID is s. A registry may hold s with its text
// uncorrected.
func (s *Schema) Matches(stored GUID) bool { return stored == s.GUID || stored == s.writtenGUID }

// Digests returns the GUIDs that s matches.
func (s *Schema) Digests() []GUID { return slices.Compact([]GUID{s.GUID, s.writtenGUID}) }

// verdicts is what compilation found out about a schema that it accepted. The errors concern the schema's own text, and
// not that of its references.
type verdicts struct {
	notAsNew    error
	notAsImport error
}

// CheckNew returns the first reason to refuse s as a new schema, or nil.
func (s *Schema) CheckNew() error { return cmp.Or(s.verdicts.notAsImport, s.verdicts.notAsNew) }

// CheckImport returns the first reason to refuse s even with validation off, or nil.
func (s *Schema) CheckImport() error { return s.verdicts.notAsImport }

// format is the part of a Schema that depends on its type.
type format interface {
	canonical() any
	normalize(canonical any) any
	reads(writer format) error
	portable(text string) string // corrects the text from which the format was compiled
	recordNames(Payload) []string
	validate(context.Context, *Workspace, Payload) error
	decode(Payload, *allowance) ([]byte, error)
}

// source is a schema's text and the name under which it is referenced.
type source struct {
	name, text string
	references []Reference
}

// Compile compiles d and the schemas that it references, with no limit on memory.
func Compile(d Definition, resolve Resolver) (*Schema, error) {
	return compileReserving(d, resolve, compilePortable, func(_ int64, work func() error) error { return work() })
}

// compileReserving passes the compilation to reserve, with an estimate of the memory that it needs.
func compileReserving(
	d Definition, resolve Resolver, compile func(Definition, *collector) (*Schema, error),
	reserve func(bytes int64, work func() error) error,
) (s *Schema, err error) {
	defer recoverError(&err)
	d.Type = cmp.Or(d.Type, Avro)
	c := collector{kind: d.Type, resolve: resolve, seen: map[string]Reference{}}
	if err := c.add("", d); err != nil {
		return nil, err
	}
	cost := compileCost(d.Type, c.sources)
	err = reserve(cost, func() (err error) {
		s, err = compile(d, &c)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.Size = max(s.Size, cost/8) // long paths and names stay in memory
	return s, nil
}

func compileSources(d Definition, c *collector) (_ *Schema, err error) {
	s := &Schema{Type: d.Type, Text: d.Text, Size: 4096 + 20*int64(c.bytes)}
	switch d.Type {
	case Avro:
		s.format, err = compileAvro(c.sources, &s.verdicts)
	case Protobuf:
		s.format, err = compileProtobuf(c.sources, &s.verdicts)
	case JSON:
		s.format, err = compileJSON(c.sources, &s.Size, &s.verdicts)
	default:
		err = fmt.Errorf("unknown schema type %.40q: use AVRO, PROTOBUF or JSON", d.Type)
	}
	if err != nil {
		return nil, err
	}
	if c.repeatsName {
		s.verdicts.notAsNew = errors.New("two references have the same name: remove one")
	}
	d.Text, d.Contract = "", Contract{}
	d.References = slices.SortedStableFunc(slices.Values(d.References), func(a, b Reference) int {
		return cmp.Compare(a.Name, b.Name)
	})
	canonical := s.format.canonical()
	s.GUID, err = digest(d, canonical)
	if err != nil {
		return nil, err
	}
	s.writtenGUID = s.GUID
	if d.Type == Avro && len(d.References) > 0 {
		s.InlinedGUID, _ = digest(Definition{Type: Avro}, canonical) // it has just been marshaled
	}
	s.NormalGUID, err = digest(d, s.format.normalize(canonical))
	return s, err
}

func digest(d Definition, form any) (GUID, error) {
	identity, err := json.Marshal([]any{d, form})
	sum := sha256.Sum256(identity)
	return GUID(sum[:]), err
}

// collector lists a schema's sources, each after those that it references.
type collector struct {
	kind    string
	resolve Resolver
	seen    map[string]Reference
	sources []source
	bytes   int

	repeatsName bool // among the direct references, of which the first counts
}

func (c *collector) add(name string, d Definition) error {
	c.bytes += len(d.Text)
	if c.bytes > MaxBytes {
		return ErrTooLarge
	}
	if kind := cmp.Or(d.Type, Avro); kind != c.kind {
		return fmt.Errorf("reference %q has type %s, not %s", name, kind, c.kind)
	}
	// A name has one meaning. Claiming names before descending lets direct references override indirect ones.
	var claimed []Reference
	for _, r := range d.References {
		if _, ok := c.seen[r.Name]; !ok {
			c.seen[r.Name], claimed = r, append(claimed, r)
		}
	}
	if max(len(c.seen), len(d.References)) > MaxReferences {
		return fmt.Errorf("more than %d direct and indirect references", MaxReferences)
	}
	if name == "" && len(claimed) < len(d.References) {
		c.repeatsName = true
	}
	for _, r := range d.References {
		if r.Name == "" {
			return fmt.Errorf("the reference to subject %q has no name", r.Subject)
		}
		r = c.seen[r.Name]
		if r.Name == "" {
			continue
		}
		c.seen[r.Name] = Reference{} // added
		target, err := c.resolve(r)
		if err != nil {
			return fmt.Errorf("reference %q: %w", r.Name, err)
		}
		if err := c.add(r.Name, target); err != nil {
			return err
		}
	}
	c.sources = append(c.sources, source{name, d.Text, d.References})
	return nil
}

// Incompatibility explains why a reader cannot read a writer's data.
type Incompatibility struct {
	Field  string // path from the root
	Rule   string
	Detail string
}

func (e *Incompatibility) Error() string {
	return fmt.Sprintf("%s at %s: %s", e.Rule, cmp.Or(e.Field, "(root)"), e.Detail)
}

func incompatible(field, rule, format string, args ...any) error {
	return &Incompatibility{field, rule, fmt.Sprintf(format, args...)}
}

// Reads returns nil if s can read all data written with writer. The error is an *Incompatibility, unless the
// comparison exceeded a limit.
func (s *Schema) Reads(writer *Schema) (err error) {
	defer recoverError(&err)
	if s.Type != writer.Type {
		return incompatible("", "SCHEMA_TYPE_CHANGED", "the reader is %s and the writer is %s", s.Type, writer.Type)
	}
	return s.format.reads(writer.format)
}

// RecordNames returns the full name of p's record or message type, or the title of a JSON schema. It returns two names
// if Protobuf's message indexes are ambiguous and the data fits both types, and none if they select no type.
func (s *Schema) RecordNames(p Payload) []string { return s.format.recordNames(p) }

// Decode returns p as one line of JSON. It fails, before it allocates them, if the values and their JSON would take
// more than about limit bytes of memory.
func (s *Schema) Decode(p Payload, limit int64) (_ []byte, err error) {
	defer recoverError(&err)
	text, err := s.format.decode(p, &allowance{limit})
	if err != nil {
		return nil, err
	}
	var line bytes.Buffer
	err = json.Compact(&line, text)
	return line.Bytes(), err
}

// recoverError keeps a library's panic on untrusted input from stopping the broker. It also ends work that has
// exceeded its limit.
func recoverError(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%v", p)
		if cause, ok := p.(error); ok {
			*err = cause
		}
	}
}

// steps is a work limit.
type steps int

// spend panics when the limit is exceeded, because a library's recursion cannot be stopped otherwise.
func (s *steps) spend(n int) {
	*s -= steps(n)
	if *s < 0 {
		panic(errTooComplex)
	}
}

// descent limits the depth of a comparison. Two recursive types can be as deep together as the product of their sizes.
type descent int

// enter panics when the limit is exceeded, like steps.spend. The caller must call leave afterwards.
func (d *descent) enter() {
	*d++
	if *d > maxCompared {
		panic(errTooComplex)
	}
}

func (d *descent) leave() { *d-- }
