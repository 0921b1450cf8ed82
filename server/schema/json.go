package schema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	rootURL     = "registry://schema/"
	negationURL = "registry://negation/"

	maxSubschemas = 5000 // compilation takes quadratic time
)

type jsonSchema struct {
	identity json.RawMessage
	root     *jsonschema.Schema
	// corrected is the schema's own document after its repair, or nil unless it had faults and all were harmless.
	corrected any
	// negation accepts what root rejects. Under "not", the library makes small errors, and stops early in an object.
	negation *jsonschema.Schema
	// checksNames is set if a subschema has propertyNames, for which the library always makes detailed errors.
	checksNames bool

	mu     sync.Mutex // held during validation, because the library passes no context to the hooks that count steps
	steps  steps
	errors errorAllowance
}

// jsonDocuments holds referenced documents by URL. It replaces the library's loader, which opens files.
type jsonDocuments map[string]any

func (d jsonDocuments) Load(url string) (any, error) {
	if document, ok := d[url]; ok {
		return document, nil
	}
	return nil, errors.New("it is not among the schema's references")
}

// count returns an upper bound on the subschemas, or an error if it exceeds maxSubschemas.
func (d jsonDocuments) count() (n int, _ error) {
	for _, document := range d {
		n += countSubschemas(document)
	}
	if n > maxSubschemas {
		return 0, fmt.Errorf("more than %d objects and booleans", maxSubschemas)
	}
	return n, nil
}

// loadJSON gives each source the URLs that its name has relative to the sources that reference it.
func loadJSON(sources []source) (jsonDocuments, error) {
	documents, locations := jsonDocuments{}, map[string][]string{"": {rootURL}}
	for _, src := range slices.Backward(sources) {
		document, err := parseSchemaJSON(src.text)
		if err != nil {
			return nil, err
		}
		object, _ := document.(map[string]any)
		id, _ := object["$id"].(string)
		draft4ID, _ := object["id"].(string)
		for _, at := range locations[src.name] {
			if documents[at] != nil {
				continue
			}
			documents[at] = document
			if len(documents) > 2*MaxReferences {
				return nil, errTooComplex
			}
			for _, r := range src.references {
				locations[r.Name] = append(locations[r.Name], joinURL(joinURL(at, cmp.Or(id, draft4ID)), r.Name))
			}
		}
	}
	return documents, nil
}

// joinURL returns "" for an invalid URL, which the compiler reports if the schema uses it.
func joinURL(base, reference string) string {
	u, err := url.Parse(base)
	if err == nil {
		u, err = u.Parse(reference)
	}
	if err != nil {
		return ""
	}
	u.Fragment = ""
	return u.String()
}

// compileJSON adds to size the memory that is not proportional to the text.
func compileJSON(sources []source, size *int64, v *verdicts) (format, error) {
	documents, err := loadJSON(sources)
	if err != nil {
		return nil, err
	}
	count, err := documents.count()
	if err != nil {
		return nil, err
	}
	identity, err := json.Marshal(documents[rootURL])
	if err != nil {
		return nil, err
	}
	var corrected any
	v.notAsNew = documents.inferDrafts()
	s, err := compileDocuments(documents, nil)
	if err != nil {
		r := &jsonRepair{documents: documents}
		s, err = r.compile()
		v.notAsNew = r.notAsNew
		count = max(count, r.count)
		corrected = r.corrected
	}
	if err != nil {
		return nil, fmt.Errorf("%.2000s", err.Error()) // it lists every violation of the metaschema
	}
	s.identity, s.corrected = identity, corrected
	*size += int64(count)<<10 + 32*int64(maxPatternSize-s.steps)
	return s, nil
}

// newCompiler returns a compiler whose patterns are charged to s.
func (s *jsonSchema) newCompiler(documents jsonDocuments) *jsonschema.Compiler {
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.UseLoader(documents)
	c.UseRegexpEngine(s.compilePattern)
	c.AssertVocabs()
	return c
}

// compileDocuments refuses references that form a cycle, unless repair is set.
func compileDocuments(documents jsonDocuments, repair *jsonRepair) (_ *jsonSchema, err error) {
	s := &jsonSchema{steps: maxPatternSize}
	var all []*jsonschema.Schema
	costs := map[*jsonschema.Schema]subschemaCost{}
	var weakened []*jsonschema.Schema
	c := s.newCompiler(documents)
	c.RegisterVocabulary(&jsonschema.Vocabulary{
		URL: rootURL + "limits",
		Compile: func(ctx *jsonschema.CompilerContext, keywords map[string]any) (jsonschema.SchemaExt, error) {
			sub := ctx.Enqueue(nil)
			all = append(all, sub)
			costs[sub] = measureSubschema(keywords)
			if keywords[weakenedKeyword] != nil {
				weakened = append(weakened, sub)
			}
			return nil, nil
		},
	})
	s.root, err = c.Compile(rootURL)
	if err != nil {
		return nil, err
	}
	if repair != nil {
		containWeakening(all, append(weakened, repair.cutCycles(all)...))
	}
	// Validation can take exponential time. The format check runs on entry to each subschema, so it counts the steps.
	heights := map[*jsonschema.Schema]int{}
	for _, sub := range all {
		cost := costs[sub]
		s.checksNames = s.checksNames || sub.PropertyNames != nil
		sub.Format = &jsonschema.Format{Validate: func(v any) error {
			s.steps.spend(visitSteps(v))
			s.errors.chargeVisit(sub, cost, v)
			return nil
		}}
		if height(sub, heights) > MaxDepth {
			return nil, fmt.Errorf("%s: references form a cycle, or %w", sub.Location, errTooDeep)
		}
	}
	documents[negationURL] = map[string]any{"not": map[string]any{"$ref": rootURL}}
	s.negation, err = c.Compile(negationURL)
	return s, err
}

// visitSteps returns the cost of applying one subschema to v. Keywords such as minLength read all of v.
func visitSteps(v any) int {
	if s, ok := v.(string); ok {
		return 1 + len(s)/1024
	}
	return 1 + int(countItems(v))/32
}

// countSubschemas returns an upper bound.
func countSubschemas(v any) (n int) {
	switch v := v.(type) {
	case bool:
		return 1
	case map[string]any:
		return 1 + countSubschemas(slices.Collect(maps.Values(v)))
	case []any:
		for _, item := range v {
			n += countSubschemas(item)
		}
	}
	return n
}

// height returns the longest chain of subschemas that apply to the same value as s. For a cycle it exceeds MaxDepth.
func height(s *jsonschema.Schema, known map[*jsonschema.Schema]int) int {
	h, ok := known[s]
	if ok || s == nil {
		return h
	}
	known[s] = MaxDepth
	for _, sub := range appliedInPlace(s) {
		h = max(h, height(sub, known))
	}
	known[s] = h + 1
	return h + 1
}

// appliedInPlace returns the subschemas that apply to the same value as s. Some may be nil.
func appliedInPlace(s *jsonschema.Schema) []*jsonschema.Schema {
	return slices.Concat(conjuncts(s), s.AnyOf, s.OneOf, []*jsonschema.Schema{s.Not, s.If, s.Then, s.Else},
		slices.Concat(slices.Collect(maps.Values(dependencies(s)))...))
}

func (s *jsonSchema) canonical() any               { return s.identity }
func (s *jsonSchema) recordNames(Payload) []string { return []string{s.root.Title} }

func (s *jsonSchema) portable(text string) string {
	if s.corrected == nil {
		return text
	}
	return printLike(text, s.corrected)
}

func (s *jsonSchema) decode(p Payload, memory *allowance) ([]byte, error) {
	memory.charge(int64(len(p.Data)))
	return p.Data, nil
}
