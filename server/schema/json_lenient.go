package schema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// maxRepairs limits the compilations of one schema. Each finds the invalid keywords of one document.
const maxRepairs = 16

// jsonRepair compiles a schema that the library refuses, by removing the keywords that cannot be applied. Confluent's
// registry does not check a new schema against its metaschema, and only parses the JSON of an import.
//
// A new schema may have faults that leave its meaning clear, such as an unknown $schema or a name that is required
// twice. Removing a constraint sets notAsNew.
type jsonRepair struct {
	documents jsonDocuments
	notAsNew  error
	count     int // of subschemas, after the repairs
	corrected any // the root document, if the repairs have changed it without a loss

	resources  map[string]any // documents, subschemas with an ID, and anchors, by URL
	subschemas []jsonSubschema
	visited    map[uintptr]bool       // the keywords of subschemas
	ids        map[[2]string]bool     // the IDs and anchors in use, after the URL of their document
	repeated   map[string][]any       // the subschemas that lost an ID or anchor because it was in use, by its URL
	detached   map[uintptr]jsonTarget // the subschemas that only a $ref leads to, by their keywords
	patterns   jsonSchema             // pays for trying patterns
}

// jsonSubschema is a subschema that is an object, with the URL of its document and its base URL.
type jsonSubschema struct {
	keywords       map[string]any
	document, base string
}

// jsonTarget is the target of a $ref, with the URL of its document and the fragment of the reference.
type jsonTarget struct {
	keywords           map[string]any
	document, fragment string
	number             int // unique
}

// The keywords whose values are a subschema or an array of them, and those whose values are objects of subschemas.
var (
	subschemaKeywords = strings.Fields("additionalItems additionalProperties allOf anyOf contains contentSchema " +
		"else if items not oneOf prefixItems propertyNames then unevaluatedItems unevaluatedProperties")
	subschemaMapKeywords = strings.Fields("$defs definitions dependencies dependentSchemas patternProperties " +
		"properties")
	// idKeywords name a subschema, in the drafts after 4.
	idKeywords = strings.Fields("$id $anchor $dynamicAnchor")
	// annotationKeywords constrain no value.
	annotationKeywords = strings.Fields("$anchor $comment $id $schema contentEncoding contentMediaType default " +
		"deprecated description examples format id readOnly title writeOnly")
)

func (r *jsonRepair) compile() (s *jsonSchema, err error) {
	r.resources, r.patterns.steps = maps.Clone(r.documents), maxPatternSize
	r.visited, r.ids = map[uintptr]bool{}, map[[2]string]bool{}
	r.repeated, r.detached = map[string][]any{}, map[uintptr]jsonTarget{}
	before := printJSON(r.documents[rootURL])
	declared, _ := lookUpJSON(r.documents[rootURL], []string{"$schema"}).(string)
	for _, at := range slices.Sorted(maps.Keys(r.documents)) {
		r.subschema(r.documents[at], at, at)
	}
	r.notAsNew = cmp.Or(r.notAsNew, r.documents.inferDrafts()) // an unknown $schema is gone now
	for range maxRepairs {
		for i := 0; i < len(r.subschemas); i++ { // it finds more of them, and a repair may have removed a target
			r.checkRef(r.subschemas[i])
		}
		r.count, err = r.documents.count() // a repair can turn any value into a subschema
		if err != nil {
			return nil, err
		}
		s, err = compileDocuments(r.documents, r)
		if err == nil || !r.removeInvalid(r.documents, err) && !r.removeLinks(err) {
			break
		}
		r.repairDetached()
	}
	// Python's validator knows draft 3, and applies the keywords that the repairs remove.
	if r.notAsNew == nil && !strings.Contains(declared, "draft-03") && printJSON(r.documents[rootURL]) != before {
		r.corrected = r.documents[rootURL]
	}
	return s, err
}

// repairDetached checks the targets under keywords that are not JSON Schema's, such as OpenAPI's "components", against
// the metaschema all at once. A compilation reports only the first invalid one.
func (r *jsonRepair) repairDetached() {
	byDocument := map[string]map[string]any{}
	for _, t := range r.detached {
		if byDocument[t.document] == nil {
			byDocument[t.document] = map[string]any{}
		}
		byDocument[t.document][fmt.Sprintf("%.100s (%d)", t.fragment, t.number)] = t.keywords
	}
	clear(r.detached)
	for document, targets := range byDocument {
		holder := map[string]any{"definitions": targets}
		if draft := lookUpJSON(r.documents[document], []string{"$schema"}); draft != nil {
			holder["$schema"] = draft
		}
		documents, payer := jsonDocuments{document: holder}, &jsonSchema{steps: maxPatternSize}
		_, err := payer.newCompiler(documents).Compile(document)
		r.removeInvalid(documents, err)
	}
}

// removeLinks is the last resort, for references and IDs that the library resolves in another way than checkRef. It
// removes the rare kinds first, and reports whether it found any.
func (r *jsonRepair) removeLinks(reason error) (removed bool) {
	r.refuseAsNew(rootURL, "%.2000v", reason)
	kinds := [][]string{{"$dynamicRef", "$recursiveRef", "$vocabulary"}, {"$id", "id"}, {"$ref"}}
	if errors.Is(reason, errTooDeep) { // cutCycles has dealt with $ref, and a limit is no reason to ignore it
		kinds = kinds[:1]
	}
	for _, keys := range kinds {
		for _, sub := range r.subschemas {
			for _, key := range keys {
				removed = removed || sub.keywords[key] != nil
				r.drop(sub.keywords, key)
			}
		}
		if removed {
			break
		}
	}
	return removed
}

// weakenedKeyword marks a subschema that has lost a constraint.
const weakenedKeyword = rootURL + "weakened"

// drop removes a keyword from o, and marks o if it is a subschema that may now accept more.
func (r *jsonRepair) drop(o map[string]any, key string) {
	_, present := o[key]
	delete(o, key)
	if present && r.visited[reflect.ValueOf(o).Pointer()] && !slices.Contains(annotationKeywords, key) {
		o[weakenedKeyword] = key
	}
}

// refuseAsNew ignores the faults of referenced documents, which the registry already holds.
func (r *jsonRepair) refuseAsNew(document, format string, args ...any) {
	if document == rootURL && r.notAsNew == nil {
		r.notAsNew = fmt.Errorf(format, args...)
	}
}

// subschema repairs v and the subschemas in it.
func (r *jsonRepair) subschema(v any, document, base string) {
	if list, ok := v.([]any); ok {
		for _, item := range list {
			r.subschema(item, document, base)
		}
	}
	o, ok := v.(map[string]any)
	if !ok {
		return
	}
	if r.visited[reflect.ValueOf(o).Pointer()] {
		delete(r.detached, reflect.ValueOf(o).Pointer()) // it is checked as a part of its parent
		return
	}
	r.visited[reflect.ValueOf(o).Pointer()] = true
	base = r.identify(o, document, base)
	r.normalizeKeywords(o)
	r.checkPatterns(o, document)
	r.subschemas = append(r.subschemas, jsonSubschema{o, document, base})
	for _, key := range subschemaKeywords {
		r.subschema(o[key], document, base)
	}
	for _, key := range subschemaMapKeywords {
		members, _ := o[key].(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(members)) {
			r.subschema(members[name], document, base)
		}
	}
}

// identify removes an ID that is malformed or repeated, and returns the base URL inside o.
func (r *jsonRepair) identify(o map[string]any, document, base string) string {
	keys := idKeywords
	draft, _ := lookUpJSON(r.documents[document], []string{"$schema"}).(string)
	if strings.Contains(draft, "draft-04") {
		keys = []string{"id"}
	}
	for _, key := range keys {
		id, ok := o[key].(string)
		if !ok {
			continue
		}
		if strings.HasSuffix(key, "nchor") {
			id = "#" + id
		}
		at := joinURL(base, id)
		if len(at) > 2*maxName {
			panic(errTooComplex)
		}
		full := strings.TrimSuffix(at+"#"+fragmentOf(id), "#")
		if at == "" || r.ids[[2]string{document, full}] {
			delete(o, key)
			r.repeated[full] = append(r.repeated[full], o)
			continue
		}
		r.ids[[2]string{document, full}] = true
		r.resources[full] = o
		base = at
	}
	return base
}

func fragmentOf(reference string) string {
	_, fragment, _ := strings.Cut(reference, "#")
	if decoded, err := url.PathUnescape(fragment); err == nil {
		return decoded
	}
	return fragment
}

// knownDrafts holds the values of $schema that the library knows, without their scheme and their empty fragment.
var knownDrafts = strings.Fields("json-schema.org/schema json-schema.org/draft-04/schema " +
	"json-schema.org/draft-06/schema json-schema.org/draft-07/schema json-schema.org/draft/2019-09/schema " +
	"json-schema.org/draft/2020-12/schema")

func isKnownDraft(url string) bool {
	scheme, rest, _ := strings.Cut(url, "://")
	return (scheme == "http" || scheme == "https") && slices.Contains(knownDrafts, rest)
}

// normalizeKeywords corrects what generators write although a metaschema forbids it.
func (r *jsonRepair) normalizeKeywords(o map[string]any) {
	if draft, _ := o["$schema"].(string); !isKnownDraft(strings.TrimSuffix(draft, "#")) {
		delete(o, "$schema")
	}
	for _, key := range []string{"enum", "required", "type"} {
		if list, ok := o[key].([]any); ok {
			seen := map[string]bool{}
			o[key] = slices.DeleteFunc(list, func(item any) bool {
				text, _ := json.Marshal(item) // it came from JSON
				repeated := seen[string(text)]
				seen[string(text)] = true
				return repeated
			})
		}
	}
	_, draft3 := o["required"].(bool)
	if names, ok := o["required"].([]any); draft3 || ok && len(names) == 0 {
		delete(o, "required")
	}
	isEmpty := func(key string) bool {
		list, ok := o[key].([]any)
		return ok && len(list) == 0
	}
	for _, key := range []string{"allOf", "prefixItems"} {
		if isEmpty(key) {
			delete(o, key)
		}
	}
	if isEmpty("items") { // In an empty tuple, every item is an additional one.
		o["items"] = map[string]any{}
		if rest, ok := o["additionalItems"]; ok {
			o["items"] = rest
		}
		delete(o, "additionalItems")
	}
}

// checkPatterns removes the patterns that cannot be compiled, such as those with syntax that only Java has.
func (r *jsonRepair) checkPatterns(o map[string]any, document string) {
	usable := func(pattern string) bool {
		_, err := r.patterns.compilePattern(pattern)
		if err != nil {
			r.refuseAsNew(document, "pattern %.100q is not valid (%.200v): use the syntax of ECMAScript", pattern, err)
		}
		return err == nil
	}
	if pattern, ok := o["pattern"].(string); ok && !usable(pattern) {
		r.drop(o, "pattern")
	}
	byPattern, _ := o["patternProperties"].(map[string]any)
	for _, pattern := range slices.Sorted(maps.Keys(byPattern)) {
		if !usable(pattern) {
			delete(byPattern, pattern)
			o[weakenedKeyword] = "patternProperties"
			delete(o, "additionalProperties") // it would now apply to the properties that the pattern matches
		}
	}
}

// checkRef removes a $ref without a target. Confluent's registry also finds "definitions" under the name "$defs".
func (r *jsonRepair) checkRef(ref jsonSubschema) {
	text, ok := ref.keywords["$ref"].(string)
	if !ok {
		return
	}
	for _, candidate := range []string{text, strings.Replace(text, "#/$defs/", "#/definitions/", 1)} {
		at, fragment := joinURL(ref.base, candidate), fragmentOf(candidate)
		target := r.resources[at+"#"+fragment]
		if fragment == "" || fragment[0] == '/' {
			target = lookUpJSON(r.resources[at], splitPointer(fragment))
		}
		keywords, isObject := target.(map[string]any)
		if _, isBoolean := target.(bool); isObject || isBoolean || isKnownDraft(at) {
			ref.keywords["$ref"] = candidate
			r.checkUnambiguous(ref.document, candidate, strings.TrimSuffix(at+"#"+fragment, "#"))
			document := ref.document
			if r.documents[at] != nil {
				document = at
			}
			if isObject && !r.visited[reflect.ValueOf(keywords).Pointer()] { // its keyword is not JSON Schema's
				r.subschema(keywords, document, at)
				found := jsonTarget{keywords, document, fragment, len(r.subschemas)}
				r.detached[reflect.ValueOf(keywords).Pointer()] = found
			}
			return
		}
	}
	r.drop(ref.keywords, "$ref")
	r.refuseAsNew(ref.document, "the target of $ref %.200q is not in the schema, and not among the schema's "+
		"references: correct it, or add a reference with that name", text)
}

// checkUnambiguous refuses a reference to an ID or anchor that different subschemas have. TypeBox repeats the
// definitions of a recursive type wherever it is used, and two such types may use the same name.
func (r *jsonRepair) checkUnambiguous(document, reference, target string) {
	if reference == "#" {
		return
	}
	for _, other := range r.repeated[target] {
		if !equalExceptIDs(r.resources[target], other) {
			r.refuseAsNew(document, "$ref %.200q is ambiguous, because different subschemas have that ID: rename one",
				reference)
		}
	}
	delete(r.repeated, target)
}

// equalExceptIDs ignores the keywords that identify removes.
func equalExceptIDs(a, b any) bool {
	withoutIDs := func(o map[string]any) map[string]any {
		o = maps.Clone(o)
		maps.DeleteFunc(o, func(key string, v any) bool {
			_, isText := v.(string)
			return isText && (key == "id" || slices.Contains(idKeywords, key))
		})
		return o
	}
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && len(a) <= len(b)+len(idKeywords) && maps.EqualFunc(withoutIDs(a), withoutIDs(b), equalExceptIDs)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equalExceptIDs)
	}
	return a == b
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// splitPointer returns the path in a JSON pointer (RFC 6901).
func splitPointer(pointer string) []string {
	path := strings.Split(pointer, "/")[1:]
	for i := range path {
		path[i] = pointerEscapes.Replace(path[i])
	}
	return path
}

// lookUpJSON returns the value at a path, or nil.
func lookUpJSON(v any, path []string) any {
	for _, key := range path {
		object, _ := v.(map[string]any)
		list, _ := v.([]any)
		v = object[key]
		if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(list) {
			v = list[i]
		}
	}
	return v
}

// removeInvalid removes the keywords that violate the metaschema according to err, the result of compiling documents.
// It reports whether it found any.
func (r *jsonRepair) removeInvalid(documents jsonDocuments, err error) (removed bool) {
	invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err)
	if !ok {
		return false
	}
	document, _, _ := strings.Cut(invalid.URL, "#")
	root := lookUpJSON(documents[document], splitPointer(fragmentOf(invalid.URL)))
	violations, ok := errors.AsType[*jsonschema.ValidationError](invalid.Err)
	if !ok {
		return false
	}
	for _, path := range invalidPaths(violations) {
		for ; len(path) > 0; path = path[:len(path)-1] { // an invalid item removes its whole array
			if parent, ok := lookUpJSON(root, path[:len(path)-1]).(map[string]any); ok {
				removed = r.remove(parent, path, document, invalid) || removed
				break
			}
		}
	}
	return removed
}

func (r *jsonRepair) remove(parent map[string]any, path []string, document string, reason error) bool {
	key := path[len(path)-1]
	_, present := parent[key]
	r.drop(parent, key)
	isMember := len(path) > 1 && slices.Contains(subschemaMapKeywords, path[len(path)-2])
	if isMember {
		// The property stays allowed, and a $ref keeps its target.
		parent[key] = map[string]any{weakenedKeyword: ""}
	}
	if isMember || !slices.Contains(annotationKeywords, key) {
		r.refuseAsNew(document, "%.2000v", reason)
	}
	return present
}

// invalidPaths returns the innermost locations of e. Where the metaschema has alternatives, an outer location is only
// that of an alternative that does not apply.
func invalidPaths(e *jsonschema.ValidationError) (paths [][]string) {
	for _, cause := range e.Causes {
		paths = append(paths, invalidPaths(cause)...)
	}
	deeper := func(path []string) bool { return len(path) > len(e.InstanceLocation) }
	if !slices.ContainsFunc(paths, deeper) {
		return [][]string{e.InstanceLocation}
	}
	return slices.DeleteFunc(paths, func(path []string) bool { return !deeper(path) })
}

// cutCycles removes each $ref that leads back to itself for the same value. It starts with those in allOf, by which a
// subtype refers to a base type that lists its subtypes in oneOf. It returns the subschemas that it changed.
func (r *jsonRepair) cutCycles(all []*jsonschema.Schema) (cut []*jsonschema.Schema) {
	heights, work := map[*jsonschema.Schema]int{}, steps(maxSteps)
	suspects := slices.DeleteFunc(slices.Clone(all), func(s *jsonschema.Schema) bool {
		return s.Ref == nil || height(s, heights) <= MaxDepth
	})
	inAllOf := func(s *jsonschema.Schema) int { return strings.Count(s.Location, "/allOf/") }
	slices.SortFunc(suspects, func(a, b *jsonschema.Schema) int {
		return cmp.Or(inAllOf(b)-inAllOf(a), cmp.Compare(a.Location, b.Location))
	})
	for _, s := range suspects {
		if reaches(s.Ref, s, map[*jsonschema.Schema]bool{}, &work) {
			s.Ref = nil
			cut = append(cut, s)
			document, _, _ := strings.Cut(s.Location, "#")
			r.refuseAsNew(document, "%.200s: references form a cycle: remove one of them", s.Location)
		}
	}
	return cut
}

func reaches(from, to *jsonschema.Schema, seen map[*jsonschema.Schema]bool, work *steps) bool {
	work.spend(1)
	if from == nil || from == to || seen[from] {
		return from == to
	}
	seen[from] = true
	return slices.ContainsFunc(appliedInPlace(from), func(next *jsonschema.Schema) bool {
		return reaches(next, to, seen, work)
	})
}
