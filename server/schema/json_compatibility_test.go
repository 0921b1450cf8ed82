package schema

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
)

// In these keywords, S stands for a subschema and N for a number.
var jsonKeywords = strings.Fields(`"type":"integer" "type":["number","null"] "type":"object" "type":"array"
	"type":"string" "enum":[N,"a"] "const":N "minimum":N "maximum":N "exclusiveMinimum":N "exclusiveMaximum":N
	"multipleOf":2 "minLength":N "maxLength":N "pattern":"^a" "items":S "items":{"$ref":"#"} "prefixItems":[S]
	"minItems":N "maxItems":N "uniqueItems":true "contains":S "contains":S,"maxContains":N "unevaluatedItems":S
	"properties":{"a":S} "properties":{"a":S,"b":S} "additionalProperties":S "patternProperties":{"^a":S}
	"patternProperties":{"b":S} "required":["a"] "maxProperties":N "propertyNames":S "unevaluatedProperties":S
	"dependentRequired":{"a":["b"]} "dependentSchemas":{"a":S} "anyOf":[S,S] "allOf":[S,S] "not":S
	"if":S,"then":S,"else":S`)

var jsonPlaceholder = regexp.MustCompile(`\b[SN]\b`)

// randomJSON returns the schema for a seed, in which mutate replaces some parts.
func randomJSON(seed uint64, mutate *rand.Rand, depth int) string {
	if depth > 0 && mutate.IntN(6) == 0 {
		seed = mutate.Uint64()
	}
	r := rand.New(rand.NewPCG(seed, 0))
	if r.IntN(3) < depth {
		return []string{"true", "false", `{"type":"integer"}`, `{"type":"string"}`}[r.IntN(4)]
	}
	var parts []string
	if depth == 0 {
		parts = []string{`"$schema":"https://json-schema.org/draft/2020-12/schema"`}
	}
	for range 1 + r.IntN(4) {
		part := jsonPlaceholder.ReplaceAllStringFunc(jsonKeywords[r.IntN(len(jsonKeywords))], func(p string) string {
			if p == "N" {
				return string(rune('0' + r.IntN(2) + mutate.IntN(2)))
			}
			return randomJSON(r.Uint64(), mutate, depth+1)
		})
		if mutate.IntN(6) > 0 {
			parts = append(parts, part)
		}
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// If a reader is compatible, it accepts every value that the writer accepts. Every schema is compatible with itself.
func checkJSONComparison(t *testing.T, pairs int) {
	values := strings.Fields(`null true 0 1 2 3 0.5 "" "a" "bb" [] {} [1] {"a":1}`)
	for _, v := range values {
		values = append(values, strings.Fields(strings.ReplaceAll(
			`[V] [1,V] [V,V,"a"] {"a":V} {"b":V} {"ab":V} {"c":V} {"a":1,"b":V}`, "V", v))...)
	}
	compatible := 0
	for seed := range uint64(pairs) {
		mutate := rand.New(rand.NewPCG(seed, 1))
		w, r := randomJSON(seed, mutate, 0), randomJSON(seed, mutate, 0)
		writer, reader := mustCompile(t, JSON, w), mustCompile(t, JSON, r)
		expect(t, w, mustCompile(t, JSON, w).Reads(writer), "")
		if w == r || reader.Reads(writer) != nil {
			continue
		}
		compatible++
		for _, v := range values {
			if p := (Payload{Data: []byte(v)}); validate(reader, p) != nil && validate(writer, p) == nil {
				t.Errorf("a compatible reader rejects %s\nwriter %s\nreader %s", v, w, r)
				break
			}
		}
	}
	if compatible < pairs/8 {
		t.Errorf("only %d of %d pairs are compatible", compatible, pairs)
	}
}

func TestJSONComparison(t *testing.T) { checkJSONComparison(t, 400) }

func TestNightly_JSONComparison(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "compares 10,000 schemas")
	checkJSONComparison(t, 10_000)
}
