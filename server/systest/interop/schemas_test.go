package interop

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"

	"github.com/highwater-log/highwater/server/schema"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func init() {
	register(scenario{name: "schemas confluent-kafka", run: serializers},
		scenario{name: "schemas refused record in Python", run: refusedRecord},
		scenario{name: "schemas avro verdicts", run: avroVerdicts})
}

func serializers(shared *env) {
	address := process.FreeAddress(shared)
	e := newEnv(shared.T, target.Highwater(shared, highwater, 1, "http.listener="+address), "")
	topics := []string{"avro", "json", "protobuf"}
	_, err := e.admin.CreateTopics(e.Context(), 1, 1, map[string]*string{
		"confluent.value.schema.validation": new("true"), "schema.validation.mode": new("payload"),
	}, topics...)
	target.Must(e, err)
	e.run(python(e, "testdata/python/serializers.py", e.cluster.Bootstrap(), "http://"+address))
	for _, topic := range topics {
		e.match(e.run(exec.Command(highwater, "consume", topic, "-b", e.cluster.Bootstrap(), "--registry", address)),
			4, `^\{"item":\{"sku":"article-1"\}\}$`)
	}
}

// refusedRecord pins the warning in docs/findings/README.md: the idempotent producers of kafka-python 3.0.13 and
// aiokafka 0.15.0 do not recover from a refused record.
func refusedRecord(e *env) {
	e.createTopic("confluent.value.schema.validation=true")
	out := e.run(python(e, "testdata/python/refused.py", e.cluster.Bootstrap(), e.topic))
	e.match(out, 2, `idempotent=True: ok failed failed$`)
	e.match(out, 2, `idempotent=False: ok failed ok$`)
}

// avroDifferences are the pairs on which the verdicts differ, as listed in docs/using/schemas.md.
var avroDifferences = []string{
	`{"type":"bytes","logicalType":"decimal","precision":5,"scale":2} ` +
		`{"type":"bytes","logicalType":"decimal","precision":5,"scale":3}`,
	`{"type":"bytes","logicalType":"decimal","precision":5} {"type":"bytes","logicalType":"decimal","precision":4}`,
	`{"type":"fixed","name":"a.Old","size":1} {"type":"fixed","name":"b.New","aliases":["Old"],"size":1}`,
	`{"type":"enum","name":"a.E","symbols":["X"]} ` +
		`[{"type":"enum","name":"a.E","symbols":["Y"]},{"type":"enum","name":"b.E","symbols":["X"]}]`,
}

// avroGenerator derives a schema from a seed, and changes a few of its choices at random.
type avroGenerator struct{ mutate *rand.Rand }

func (g avroGenerator) pick(r *rand.Rand, choices ...string) string {
	if i := r.IntN(len(choices)); g.mutate.IntN(14) > 0 {
		return choices[i]
	}
	return choices[g.mutate.IntN(len(choices))]
}

// schema returns a type other than a union. name is unique to its position.
func (g avroGenerator) schema(seed uint64, name string) string {
	r := rand.New(rand.NewPCG(seed, 0))
	full := g.pick(r, "a.", "b.") + name + g.pick(r, "", "", "x")
	named := fmt.Sprintf(`"name":%q,"aliases":[%s]`, full, g.pick(r, "", `"a.`+name+`"`))
	child := func(suffix string) string {
		form := g.pick(r, "%s", "%s", "[%s]", `["null",%s]`, `[%s,"boolean","null"]`)
		return fmt.Sprintf(form, g.schema(r.Uint64(), name+suffix))
	}
	switch kind := g.pick(r, "record", "record", "record", "array", "map", "enum", "fixed", "", ""); {
	case kind == "enum":
		return `{"type":"enum",` + named + `,"symbols":` + g.pick(r, `["A"]`, `["B","A"]`, `["A","B","C"]`) +
			g.pick(r, "", `,"default":"A"`) + "}"
	case kind == "fixed":
		return `{"type":"fixed",` + named + `,"size":` + g.pick(r, "1", "2") + "}"
	case kind == "" || len(name) > 3:
		return g.pick(r, `"int"`, `"long"`, `"float"`, `"double"`, `"string"`, `"bytes"`,
			`{"type":"int","logicalType":"date"}`, `{"type":"long","logicalType":"timestamp-micros"}`)
	case kind == "array":
		return `{"type":"array","items":` + child("i") + "}"
	case kind == "map":
		return `{"type":"map","values":` + child("v") + "}"
	}
	var fields []string
	for _, f := range []string{"f", "g", "h"} {
		label, nested := g.pick(r, `"`+f+`"`, `"`+f+`2"`, `"`+f+`2","aliases":["`+f+`"]`), child(f)
		if t := g.pick(r, "", nested, nested, `"int","default":1`, `["null","`+full+`"],"default":null`); t != "" {
			fields = append(fields, `{"name":`+label+`,"type":`+t+"}")
		}
	}
	return `{"type":"record",` + named + `,"fields":[` + strings.Join(fields, ",") + "]}"
}

// avroClassPath builds the programs in testdata/avro.
func avroClassPath(e *env) string {
	dir := cache.Dir(e, "avro", contents(e, "testdata/avro/*"), func(dir string) {
		target.Must(e, os.CopyFS(dir, os.DirFS("testdata/avro")))
		cache.Run(e, dir, "mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory="+dir)
		cache.Run(e, dir, "javac", "-cp", dir+"/*", "Verdicts.java", "Parses.java")
	})
	return dir + ":" + dir + "/*"
}

// avroVerdicts compares compatibility verdicts with Apache Avro's SchemaCompatibility.
func avroVerdicts(e *env) {
	const generated = 5000
	var pairs []string
	g := avroGenerator{rand.New(rand.NewPCG(0, 1))}
	for seed := uint64(0); len(pairs) < generated; seed++ {
		if writer, reader := g.schema(seed, "T"), g.schema(seed, "T"); writer != reader {
			pairs = append(pairs, writer+" "+reader)
		}
	}
	pairs = append(pairs, avroDifferences...)
	verdicts := strings.Split(e.run(exec.Command("java", "-cp", avroClassPath(e), "Verdicts"), pairs...), "\n")
	compatible := 0
	for i, pair := range pairs {
		var sides []*schema.Schema
		for text := range strings.FieldsSeq(pair) {
			s, err := schema.Compile(schema.Definition{Text: text}, nil)
			target.Must(e, err)
			sides = append(sides, s)
		}
		err := sides[1].Reads(sides[0])
		if agree := (err == nil) == (verdicts[i] == "[]"); agree != (i < generated) {
			e.Errorf("%s\nJava: %s\nHighwater: %v", pair, verdicts[i], err)
		}
		if err == nil {
			compatible++
		}
	}
	e.Logf("%d of %d pairs are compatible", compatible, len(pairs))
	if compatible < generated/5 ||
		compatible > generated*4/5 {
		e.Error("the generated pairs are too one-sided")
	}
}
