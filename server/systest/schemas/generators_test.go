package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const valuesPerGenerator = 250

// exceptions gives the reason for each value on which the broker differs from the validator of the generator's
// language, by the name of the schema and the value. docs/using/schemas.md lists them.
var exceptions = map[string]string{
	`pydantic word "café"`:        `\w includes all letters in Python, and only those of ASCII in ECMAScript`,
	"pydantic space \"a\u0085b\"": `\s includes U+0085 in Python, but not in ECMAScript`,
	`pydantic line "id-1\n"`:      "$ also matches before a final line feed in Python, but not in ECMAScript",
	"pydantic step 4.35":          "jsonschema divides by 0.01 in binary floating point, and the broker exactly",
	"zod step 4.35":               "Ajv divides by 0.01 in binary floating point, and the broker exactly",
}

// generated is a schema as a generator wrote it.
type generated struct {
	Name   string // starts with the generator's
	Schema json.RawMessage
	Values []json.RawMessage
}

var replacements = strings.Fields(`null true false 0 1 -1 2 1.0 1.5 10 1e3 4294967296 "" "a" "b" "ab" "abcd" ` +
	`"red" "1" "\u00e9" "a\u0020b" [] [1] ["a"] [[]] [1,"a"] [1,1] {} {"a":1} {"kind":"cat"}`)

// mutate changes one part of v at random.
func mutate(r *rand.Rand, v any) any {
	replacement := json.RawMessage(replacements[r.IntN(len(replacements))])
	list, isList := v.([]any)
	object, isObject := v.(map[string]any)
	text, isText := v.(string)
	keys := slices.Sorted(maps.Keys(object))
	switch choice := r.IntN(8); {
	case choice == 0:
	case len(list) > 0 && choice == 1:
		return list[:len(list)-1]
	case len(list) > 0 && choice > 3:
		i := r.IntN(len(list))
		list[i] = mutate(r, list[i])
		return list
	case isList:
		return append(list, replacement)
	case len(keys) > 0 && choice == 1:
		delete(object, keys[r.IntN(len(keys))])
		return object
	case len(keys) > 0 && choice > 3:
		key := keys[r.IntN(len(keys))]
		object[key] = mutate(r, object[key])
		return object
	case isObject:
		object[[]string{"a", "b", "7", "Z"}[r.IntN(4)]] = replacement
		return object
	case isText && text != "" && choice > 2:
		runes := []rune(text)
		runes[r.IntN(len(runes))] = []rune("aZ19 -.")[r.IntN(7)]
		return string(runes)
	}
	return replacement
}

// withMutations returns a request for each schema of one generator, with valuesPerGenerator different values in all.
func withMutations(t *testing.T, schemas []generated) []readRequest {
	requests, count, r := make([]readRequest, len(schemas)), 0, rand.New(rand.NewPCG(1, 2))
	add := func(i int, value []byte, mutations int) {
		var v any
		decoder := json.NewDecoder(bytes.NewReader(value))
		decoder.UseNumber()
		target.Must(t, decoder.Decode(&v))
		for range mutations {
			v = mutate(r, v)
		}
		if text := string(target.Value(json.Marshal(v))); !slices.Contains(requests[i].Values, text) {
			requests[i].Values = append(requests[i].Values, text)
			count++
		}
	}
	for i, s := range schemas {
		requests[i] = readRequest{Type: "JSON", Text: string(s.Schema)}
		for _, value := range s.Values {
			add(i, value, 0)
		}
	}
	for count < valuesPerGenerator {
		i := r.IntN(len(schemas))
		add(i, schemas[i].Values[r.IntN(len(schemas[i].Values))], 1)
	}
	return requests
}

// Validation at publish agrees with Python's jsonschema on the schemas of pydantic and msgspec, and with Ajv on those
// of TypeBox and zod.
func TestGenerators(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "installs schema generators and validators")
	b := start(t)
	b.CreateTopic(t, "t", 1, "confluent.value.schema.validation=true", "schema.validation.mode=payload")
	b.script(`PUT /config {"compatibility":"NONE"} => 200`)
	producer := b.Client(t, kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	all := slices.Concat(runScript[generated](t, generators, "generate.py", nil),
		runScript[generated](t, generators, "generate.cjs", nil))
	var differences, published []string
	for _, g := range []struct{ name, validator, otherValidator string }{
		{"pydantic", "read.py", "read.cjs"}, {"msgspec", "read.py", "read.cjs"},
		{"TypeBox", "read.cjs", "read.py"}, {"zod", "read.cjs", "read.py"},
	} {
		schemas := slices.DeleteFunc(slices.Clone(all), func(s generated) bool {
			return !strings.HasPrefix(s.Name, g.name)
		})
		requests, before := withMutations(t, schemas), len(published)
		for i, want := range answerEach[readResult](t, generators, g.validator, requests) {
			if want.Error != "" {
				t.Logf("%s is judged by %s, because of %s", schemas[i].Name, g.otherValidator, want.Error)
				want = answerEach[readResult](t, generators, g.otherValidator, requests[i:i+1])[0]
			}
			if want.Error != "" {
				t.Fatalf("%s: %s", schemas[i].Name, want.Error)
			}
			for j, accepted := range b.publish(producer, requests[i]) {
				if accepted != want.Valid[j] {
					differences = append(differences, schemas[i].Name+" "+requests[i].Values[j])
				}
				if accepted {
					published = append(published, requests[i].Values[j])
				}
			}
		}
		accepted := len(published) - before
		t.Logf("%s: %d schemas, %d values, %d accepted", g.name, len(schemas), valuesPerGenerator, accepted)
		if accepted < valuesPerGenerator/10 || accepted > valuesPerGenerator*9/10 {
			t.Errorf("%s: almost all values have the same verdict", g.name)
		}
	}
	slices.Sort(differences)
	if want := slices.Sorted(maps.Keys(exceptions)); !slices.Equal(differences, want) {
		t.Errorf("the verdicts differ for\n%q, but the exceptions are\n%q", differences, want)
	}
	b.run("consume t --decode -b "+b.Bootstrap(), "", 0, strings.Join(published, "\n"))
}

// publish registers a JSON schema for the topic t, and reports for each of its values whether the broker accepts it.
func (b *broker) publish(producer *kgo.Client, r readRequest) (accepted []bool) {
	id := b.register("t-value", sr.TypeJSON, r.Text)
	for _, value := range r.Values {
		err := producer.ProduceSync(b.Context(), &kgo.Record{Topic: "t", Value: framed(id, value)}).FirstErr()
		if err != nil && !errors.Is(err, kerr.InvalidRecord) {
			b.Fatalf("%s: %v", value, err)
		}
		accepted = append(accepted, err == nil)
	}
	return accepted
}
