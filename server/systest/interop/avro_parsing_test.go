package interop

import (
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/server/schema"
)

var avroSeeds = flag.Int("avro-seeds", 3, "seeds of the Avro parsing scenario, each of which makes 2,000 schemas")

func init() { register(scenario{name: "schemas avro parsing", run: avroParsing}) }

// avroReference is a schema that some of the generated ones reference.
const avroReference = `{"type":"record","name":"ref.Money","fields":[{"name":"currency","default":"EUR","type":
	{"type":"enum","name":"Currency","symbols":["EUR","USD"]}}]}`

// avroDamage holds values that replace a part of a schema, or become the value of one of avroKeys.
var (
	avroDamage = strings.Fields(`null true 0 1 -1 -127 127 1.0 1e2 2147483647 2147483648 9223372036854775808
		"" "0" "1.5f" "NaN" "-Infinity" "false" "null" "int" "string" "bytes" "float" "double" "record" "error" "enum"
		"fixed" "array" "map" "union" "decimal" "uuid" "duration" "big-decimal" "date" "IGNORE" "descending"
		"A" "T" "a.T" "b.T" "Tf" "a.Tf" "b.Tg" ".T" "a." "." "a..b" "a-b" "db1.2024.orders" "1a" "é" "a\u0020b" "a.int"
		"ref.Money" "ref.Currency" "Money" [] ["A"] ["A","A"] [1] [null] [[]] ["a-b"] ["null","int"] ["int","null"]
		["null","a.T"] ["null","float"] [{}] {} {"f":1} {"currency":"USD"} {"type":"int"} {"type":"ref.Money"}
		{"type":"fixed","name":"a.T","size":1} {"type":"enum","name":"a.Tf","symbols":["A"]}
		{"type":"bytes","logicalType":"decimal","precision":64,"scale":127} {"type":"array","items":"a.T"}
		{"type":"bytes","logicalType":"decimal","precision":"5"} {"type":"record","name":"E","fields":[]}`)
	avroKeys = strings.Fields(`type name namespace doc aliases fields symbols items values size order logicalType
		precision scale connect.name default default default default`)
	avroTextDamage = []string{"/* c */", "// c\n", "/*", " ", "\n", ",", "}", "]", `"`, "'", "#", "\\", "0", "\ufeff"}
)

// slot is a place in a JSON tree.
type slot struct {
	value any
	set   func(any)
}

func slotsOf(v any, set func(any)) []slot {
	slots := []slot{{v, set}}
	switch v := v.(type) {
	case []any:
		for i := range v {
			slots = append(slots, slotsOf(v[i], func(x any) { v[i] = x })...)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			slots = append(slots, slotsOf(v[key], func(x any) { v[key] = x })...)
		}
	}
	return slots
}

func decodeJSON(text string) (v any) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		panic(err)
	}
	return v
}

func encodeJSON(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

func choose[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// damageTree replaces, adds, removes or copies one value.
func damageTree(r *rand.Rand, tree any) any {
	slots := slotsOf(tree, func(x any) { tree = x })
	target, value := choose(r, slots), decodeJSON(choose(r, avroDamage))
	if r.IntN(5) == 0 {
		value = decodeJSON(encodeJSON(choose(r, slots).value))
	}
	objects := slices.DeleteFunc(slices.Clone(slots), func(s slot) bool {
		o, _ := s.value.(map[string]any)
		return len(o) == 0
	})
	list, isList := target.value.([]any)
	switch action := r.IntN(10); {
	case action < 6 && len(objects) > 0:
		o := choose(r, objects).value.(map[string]any)
		if action == 0 {
			delete(o, choose(r, slices.Sorted(maps.Keys(o))))
		} else {
			o[choose(r, avroKeys)] = value
		}
	case isList:
		target.set(append(list, value))
	default:
		target.set(value)
	}
	return tree
}

// addField adds a field whose type is one of the schema's named types, by name or as a second definition. This makes
// recursive types, forward references, and defaults for both.
func addField(r *rand.Rand, tree any) {
	var named, records []map[string]any
	for _, s := range slotsOf(tree, nil) {
		if o, _ := s.value.(map[string]any); o["fields"] != nil {
			named, records = append(named, o), append(records, o)
		} else if o["symbols"] != nil || o["size"] != nil {
			named = append(named, o)
		}
	}
	if len(records) == 0 {
		return
	}
	t := choose(r, named)
	use := choose(r, []string{encodeJSON(t["name"]), encodeJSON(t["name"]), encodeJSON(t)})
	form := choose(r, []string{`%s`, `["null",%s]`, `[%s,"string"]`, `{"type":"array","items":%s}`})
	value := choose(r, []string{"", `,"default":null`, `,"default":"A"`, `,"default":{}`, `,"default":[{}]`})
	record := choose(r, records)
	fields := record["fields"].([]any)
	record["fields"] = slices.Insert(fields, r.IntN(len(fields)+1),
		decodeJSON(`{"name":"added","type":`+fmt.Sprintf(form, use)+value+`}`))
}

// damagedAvro returns a generated schema with up to four changes to its structure, and sometimes one to its text.
func damagedAvro(r *rand.Rand) string {
	tree := decodeJSON(avroGenerator{r}.schema(r.Uint64(), "T"))
	if r.IntN(2) == 0 {
		addField(r, tree)
	}
	for range r.IntN(4) {
		tree = damageTree(r, tree)
	}
	text := []rune(encodeJSON(tree))
	if r.IntN(8) == 0 {
		at := r.IntN(len(text) + 1)
		text = slices.Replace(text, at, min(at+r.IntN(2), len(text)), []rune(choose(r, avroTextDamage))...)
	}
	return string(text)
}

// judgeAvro returns the reasons to refuse a schema as a new one and as an import.
func judgeAvro(text string, references bool) (asNew, asImport error) {
	d := schema.Definition{Text: text}
	if references {
		d.References = []schema.Reference{{Name: "ref.Money"}}
	}
	s, err := schema.Compile(d, func(schema.Reference) (schema.Definition, error) {
		return schema.Definition{Text: avroReference}, nil
	})
	if err != nil {
		return err, err
	}
	if err := s.Reads(s); err != nil {
		panic(fmt.Sprintf("%s cannot read itself: %v", text, err))
	}
	return s.CheckNew(), s.CheckImport()
}

// javaDropsProperty matches the errors for a custom property with a large integer, which the specification allows.
var javaDropsProperty = regexp.MustCompile(`Can't set a property to null|"datum" is null`)

// avroParsing requires the verdicts of Apache Avro 1.12.2 for Java, with its validation on for registration and off
// for import. docs/using/schemas.md lists the exceptions.
func avroParsing(e *env) {
	const perSeed = 2000
	var texts, lines []string
	for seed := range uint64(*avroSeeds) {
		r := rand.New(rand.NewPCG(seed, 2))
		for i := range perSeed {
			text := damagedAvro(r)
			line := base64.StdEncoding.EncodeToString([]byte(text))
			if i%2 == 0 {
				line = base64.StdEncoding.EncodeToString([]byte(avroReference)) + " " + line
			}
			texts, lines = append(texts, text), append(lines, line)
		}
	}
	verdicts := strings.Split(e.run(exec.Command("java", "-cp", avroClassPath(e), "Parses"), lines...), "\n")
	counts := map[string]int{}
	for i, text := range texts {
		javaNew, javaImport, _ := strings.Cut(verdicts[i], "\t")
		asNew, asImport := judgeAvro(text, i%2 == 0)
		switch {
		case asImport == nil && asNew != nil && strings.Contains(javaImport, `A schema "type" MUST be a primitive`):
			counts[`exception: imports {"type":NAME}`]++
		case asImport == nil && javaDropsProperty.MatchString(javaImport) &&
			strings.Contains(text, "9223372036854775808"):
			counts["exception: accepts a property above 64 bits"]++
		case (asNew == nil) != (javaNew == "ok"), (asImport == nil) != (javaImport == "ok"):
			e.Errorf("seed %d: %s\nJava:      %.200s; %.200s\nHighwater: %v; %v", i/perSeed, text, javaNew, javaImport,
				asNew, asImport)
		case asNew == nil:
			counts["valid"]++
		case asImport == nil:
			counts["only imported"]++
		default:
			counts["refused"]++
		}
	}
	e.Logf("%d schemas: %v", len(texts), counts)
	if min(counts["valid"], counts["only imported"], counts["refused"]) < len(texts)/20 {
		e.Error("the generated schemas are too one-sided")
	}
}
