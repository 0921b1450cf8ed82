package schemas

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The tables in this file come from the source of Confluent's registry 8.5 and its Java client (commit 794611bd),
// confluent-kafka 2.16.2 for Python, @confluentinc/schemaregistry 1.10.1, and the development branches of
// confluent-kafka-go (commit b88333d3) and confluent-kafka-dotnet (commit f96837a9).

// The schemas of the tests. The subject a has the IDs 1 and 2 and a deleted version, and b and c have the ID 1.
const (
	plainInt       = `{"schema":"'int'"}`
	reorderedAlias = `{"schema":"{'type':'fixed','name':'F','size':1,'aliases':['H','G']}"}`
	population     = `
		POST /subjects/a/versions ` + plainInt + ` => 200 "id":1
		POST /subjects/a/versions {"schema":"'long'","metadata":{"properties":{"k":"v"}}} => 200 "id":2
		POST /subjects/a/versions {"schema":"'float'","metadata":{"properties":{"k":"gone"}}} => 200 "id":3
		DELETE /subjects/a/versions/3 => 200
		POST /subjects/b/versions ` + plainInt + ` => 200
		POST /subjects/c/versions ` + plainInt + ` => 200
		DELETE /subjects/c => 200
		POST /subjects/f/versions {"schema":"{'type':'fixed','name':'F','size':1,'aliases':['G','H']}"} => 200 "id":4
		POST /subjects/r/versions {"schema":"['F']","references":[{"name":"F","subject":"f","version":1}]} => 200 "id":5
		POST /subjects/s/versions {"schema":"['null','F']","references":[{"name":"F","subject":"f","version":1}],` +
		`"ruleSet":{"domainRules":[{"name":"n","type":"CEL"}]}} => 200 "id":6
		POST /subjects/:.x:y/versions {"schema":"'null'"} => 200 "id":1
		POST /subjects/:.x:z/versions {"schema":"{'type':'fixed','name':'Z','size':1}"} => 200 "id":2
		POST /subjects/:.x:w/versions {"schema":"['Z']","references":[{"name":"Z","subject":"z","version":1}]} => 200
		PUT /config/other {"alias":"b"} => 200`
)

// Each parameter of each request in Confluent's registry changes the response as it does there, or is refused.
func TestParameters_OfConfluentsRegistry(t *testing.T) {
	b := start(t)
	b.script(population)
	b.script(`
		GET /contexts?offset=1 => 200 [".x"]
		GET /contexts?limit=1 => 200 ["."]
		GET /contexts?contextPrefix=.x => 200 [".x"]
		GET /schemas?subjectPrefix=b => 200 [{"subject":"b"
		GET /schemas?subjectPrefix=other&aliases=true => 200 "aliases":["other"]
		GET /schemas?subjectPrefix=c&deleted=true => 200 [{"subject":"c"
		GET /schemas?latestOnly=true => 200 [{"subject":"a","version":2
		GET /schemas?ruleType=CEL => 200 [{"subject":"s"
		GET /schemas?resourceType=topic => 200 []
		GET /schemas?associationType=key&associationType=value => 200 []
		GET /schemas?lifecycle=STRONG => 200 []
		GET /schemas?offset=2&limit=1 => 200 [{"subject":"b","version":1,"id":1,"schema":"\"int\"","guid":"` +
		`ef524ea1-b91e-7317-3d93-8ade36c1db32"}]
		GET /schemas/ids/1?subject=y => 200 null
		GET /schemas/ids/5?format=resolved => 200 \"size\":1
		GET /contexts/.x/schemas/ids/3?referenceFormat=qualified => 200 "subject":":.x:z"
		GET /schemas/ids/1?findTags=PII => 422 read the tags
		GET /schemas/ids/1?fetchMaxId=true => 200 "maxId":6
		GET /schemas/ids/1/subjects?subject=y => 200 [":.x:y"]
		GET /schemas/ids/1/subjects?deleted=true&offset=1 => 200 ["b","c"]
		GET /schemas/ids/1/subjects?limit=1 => 200 ["a"]
		GET /schemas/ids/1/versions?subject=y => 200 [{"subject":":.x:y","version":1}]
		GET /schemas/ids/1/versions?deleted=true&offset=2 => 200 [{"subject":"c","version":1}]
		GET /schemas/ids/1/versions?limit=1 => 200 [{"subject":"a","version":1}]
		GET /schemas/ids/1/schema?subject=y => 200 null
		GET /schemas/ids/5/schema?format=resolved => 200 "size":1
		GET /schemas/guids/` + b.guidText("r") + `?format=resolved => 200 \"size\":1
		GET /subjects?subjectPrefix=b => 200 ["b"]
		GET /subjects?subjectPrefix=&offset=1&limit=2&deleted=true => 200 ["b","c"]
		GET /subjects?deletedOnly=true => 200 ["c"]
		POST /subjects/f ` + reorderedAlias + ` => 404 40403
		POST /subjects/f?normalize=true ` + reorderedAlias + ` => 200 "id":4
		POST /subjects/f/versions?normalize=true ` + reorderedAlias + ` => 200 "id":4
		POST /subjects/c?deleted=true ` + plainInt + ` => 200 "subject":"c"
		POST /subjects/r?format=resolved ` + referenceToF + ` => 200 \"size\":1
		POST /subjects/r/versions?format=resolved ` + referenceToF + ` => 200 \"size\":1
		GET /subjects/a/metadata?key=k&value=v => 200 "version":2
		GET /subjects/a/metadata?key=k&value=gone&deleted=true => 200 "version":3
		GET /subjects/a/metadata?key=k&value=v&format=logical => 422 use serialized or resolved
		GET /subjects/a/versions?deleted=true&offset=1 => 200 [2,3]
		GET /subjects/a/versions?deletedOnly=true => 200 [3]
		GET /subjects/a/versions?deletedAsNegative=true => 200 [1,2,-3]
		GET /subjects/a/versions?limit=1 => 200 [1]
		GET /subjects/a/versions/3?deleted=true => 200 float
		GET /subjects/r/versions/1?format=resolved => 200 \"size\":1
		GET /subjects/:.x:w/versions/1?referenceFormat=qualified => 200 "subject":":.x:z"
		GET /subjects/a/versions/1?findTags=&findTags=PII => 422 read the tags
		GET /subjects/a/versions/3/schema?deleted=true => 200 float
		GET /subjects/r/versions/1/schema?format=resolved => 200 "size":1
		GET /subjects/f/versions/1/referencedby?offset=1 => 200 [6]
		GET /subjects/f/versions/1/referencedby?limit=1 => 200 [5]
		DELETE /subjects/s => 200
		GET /subjects/f/versions/1/referencedby?deleted=true => 200 [5,6]
		POST /compatibility/subjects/a/versions?verbose=true&normalize=true {"schema":"{"} => 200 Invalid schema
		POST /compatibility/subjects/a/versions/1?verbose=true&normalize=true {"schema":"{"} => 200 Invalid schema
		POST /subjects/b/versions?force=true {"schema":"'string'"} => 200 "version":2
		DELETE /subjects/a/versions/3?permanent=true => 200 3
		DELETE /subjects/c?permanent=true => 200 [1]
		PUT /config/:.__GLOBAL: {"normalize":false} => 200
		GET /config?defaultToGlobal=true => 200 "normalize":false
		GET /config/a?defaultToGlobal=true => 200 "normalize":false
		PUT /mode/a?force=true {"mode":"IMPORT"} => 200
		PUT /mode?force=true {"mode":"IMPORT"} => 200
		GET /mode?defaultToGlobal=true => 200 IMPORT
		GET /mode/b?defaultToGlobal=true => 200 IMPORT
		DELETE /mode?recursive=true => 200
		GET /mode/a => 404 40409
		DELETE /mode/:.x:?recursive=true => 200
		POST /associations?context=.x&dryRun=true {} => 422 strategy
		PUT /associations/resources/id?dryRun=true {} => 422 strategy
		POST /associations:batchMutate {} => 422 strategy
		GET /associations/resources/-/t?resourceType=topic&associationType=value&offset=0 => 404`)
}

const referenceToF = `{"schema":"['F']","references":[{"name":"F","subject":"f","version":1}]}`

// guidText returns the GUID of a subject's first version.
func (b *broker) guidText(subject string) string {
	return target.Value(b.registry.SchemaByVersion(b.Context(), subject, 1)).GUID
}

func TestRequests_OfConfluentsClients(t *testing.T) {
	const contract = `"metadata":{"tags":{"f":["T"]},"properties":{"k":"v"},"sensitive":["k"]},"ruleSet":{` +
		`"migrationRules":[{"name":"m","kind":"TRANSFORM","mode":"UPGRADE","type":"JSONATA","disabled":false}],` +
		`"domainRules":[{"name":"d","doc":"text","kind":"CONDITION","mode":"WRITE","type":"CEL","tags":["T"],` +
		`"params":{"p":"q"},"expr":"true","onSuccess":"NONE","onFailure":"ERROR","disabled":true}],` +
		`"encodingRules":[{"name":"e","kind":"TRANSFORM","mode":"READ","type":"X","disabled":false}],"enableAt":"ALL"}`
	metadata, set, _ := strings.Cut(strings.TrimPrefix(contract, `"metadata":`), `,"ruleSet":`)
	contracts := `"defaultMetadata":` + metadata + `,"overrideMetadata":` + metadata + `,"defaultRuleSet":` + set +
		`,"overrideRuleSet":` + set
	b := start(t)
	b.script(population)
	for client, requests := range map[string]string{
		"all": `
			POST /subjects/all/versions {"schemaType":"AVRO","schema":"'int'",` + contract + `} => 200 ` + contract + `
			PUT /config/all2 {"compatibility":"FULL","compatibilityGroup":"k","compatibilityPolicy":"STRICT",` +
			`"alias":"b","normalize":true,"validateNewSchemas":false,"validateFields":false,"validateRules":false,` +
			contracts + `} => 200
			GET /config/all2 => 200 {"compatibilityLevel":"FULL","compatibilityGroup":"k","compatibilityPolicy":` +
			`"STRICT","alias":"b","normalize":true,"validateNewSchemas":false,"validateFields":false,` +
			`"validateRules":false,` + contracts + `}`,
		"Java": `
			POST /subjects/b/versions?normalize=false {"schema":"'int'","version":1,"id":1} => 200 "id":1
			POST /subjects/b/versions {"schema":"'int'","propagateSchemaTags":false,"schemaTagsToAdd":[]} => 200
			POST /subjects/b/versions {"schema":"'int'","schemaTagsToRemove":[{"tags":["T"]}]} => 422 metadata.tags
			PUT /config/j {"aliasForDeks":"b"} => 422 stores no encryption keys
			PUT /config/j {"validateFields":true} => 422 set it to false
			GET /schemas/ids/1?fetchMaxId=false&subject=b => 200 int
			GET /schemas?subjectPrefix=b&aliases=false&deleted=false&latestOnly=false&offset=0&limit=-1 => 200 int
			POST /compatibility/subjects/b/versions/?normalize=false&verbose=false ` + plainInt + ` => 200 true`,
		"Python": `
			POST /subjects/b?normalize=False&deleted=None {"schema":"'int'","schemaType":"AVRO","references":[]} => 200
			GET /subjects?deleted=false&deleted_only=true&offset=0&limit=-1 => 200 ["c"]
			GET /contexts/.x/schemas/ids/3?reference_format=qualified => 200 "subject":":.x:z"
			PUT /mode/p?force=False {"mode":"READWRITE"} => 200
			PUT /config/p {"compatibility":null,"compatibilityLevel":"FULL"} => 200`,
		"JavaScript, which sends back what it has fetched": `
			POST /subjects/b?normalize=false {"subject":"b","version":1,"id":1,"schema":"'int'","ts":1,` +
			`"deleted":false,"maxId":6,"aliases":["other"],"associations":[],"schemaTags":[],` +
			`"guid":"` + b.guidText("b") + `"} => 200
			GET /subjects/a/metadata?deleted=false&&key=k&value=v => 200 "version":2
			GET /schemas/ids/1?subject= => 200 int`,
		"Go": `
			POST /subjects/b?normalize=false&deleted=false {"schema":"'int'","subject":"b"} => 200 "version":1
			DELETE /subjects/missing?permanent=false => 404 40401
			PUT /config/g {"compatibility":"FULL","compatibilityLevel":"FULL"} => 200`,
		".NET": `
			POST /subjects/b/versions?normalize=False {"schema":"'int'","references":[],"schemaType":"AVRO",` +
			`"metadata":null,"ruleSet":null,"subject":"b","version":1,"id":1,"guid":null} => 200 "id":1
			GET /subjects/b/versions/1?deleted=False => 200 int`,
	} {
		t.Run(client, func(t *testing.T) { (&broker{T: t, url: b.url}).script(requests) })
	}

	// franz-go's sr 1.9.0 repeats the parameters of a call in each of its requests.
	ctx := sr.WithParams(t.Context(), sr.Normalize, sr.ShowDeleted)
	target.Value(b.registry.CreateSchema(ctx, "franz", sr.Schema{Schema: `"int"`}))
	target.Value(b.registry.SchemaUsagesByID(sr.WithParams(ctx, sr.Subject("franz")), 1))
}

func TestRequests_WithUnknownPartsAreRefused(t *testing.T) {
	b := start(t)
	b.script(population)
	b.script(`
		DELETE /subjects/b?dryRun=true => 400 no parameter \"dryRun\": correct it, or omit it. It has permanent.
		DELETE /subjects/b?force=true => 400 no parameter
		DELETE /subjects/b?permanent=yes => 400 use true or false
		DELETE /subjects/b?permanent=false&permanent=true => 400 send one
		DELETE /subjects/b?permanent=true;a => 400 malformed
		DELETE /subjects/b {"permanent":true} => 400 in the query
		GET /subjects?subject=a => 400 subjectPrefix
		GET /subjects?subjectprefix=a => 400 subjectPrefix
		GET /subjects/a/versions?latestOnly=true => 400 no parameter
		PUT /config/b?compatibility=NONE {} => 400 It has none
		POST /subjects/b/versions {"schema":"'long'","rules":{}} => 422 42201,"message":"The field \"rules\"
		POST /subjects/b {"schema":"'int'","type":"JSON"} => 422 \"type\"
		POST /compatibility/subjects/b/versions {"schema":"'int'","compatibility":"NONE"} => 422 \"compatibility\"
		POST /subjects/b/versions {"metadata":{"property":{}}} => 422 metadata.property
		POST /subjects/b/versions {"ruleset":{"rules":[]}} => 422 ruleset.rules
		POST /subjects/b/versions {"ruleSet":{"domainRules":[{"name":"n","type":"T","exp":""}]}} => 422 domainRules.exp
		POST /subjects/b/versions {"schema":"'F'","references":[{"name":"F","subject":"f","id":4}]} => 422 references.id
		PUT /config/b {"defaultRuleSet":{"domainRules":[{"name":"n","type":"CEL","tag":"T"}]}} => 422 domainRules.tag
		PUT /config/b {"Compatibility":"NONE"} => 422 42205
		PUT /mode/b {"mode":"READONLY","force":true} => 422 \"force\"
		GET /subjects/b/versions?deletedAsNegative=true => 200 [1]
		GET /config/b => 404 40408
		GET /mode/b => 404 40409`)
}
