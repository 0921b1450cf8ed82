package schemas

import (
	"strings"
	"testing"
)

// The expected responses in this file follow the source of Confluent's registry 8.5 (commit 794611bd).

// rule returns a domain rule in the form in which the registry serves it.
func rule(name, expr string) string {
	return `{"name":"` + name + `","kind":"CONDITION","mode":"WRITE","type":"CEL","expr":"` + expr +
		`","disabled":false}`
}

func rules(list ...string) string { return `{"domainRules":[` + strings.Join(list, ",") + `]}` }

func TestContracts_AreInherited(t *testing.T) {
	nine, short := rules(rule("nine", "size(message.ssn) == 9")), rules(rule("short", "true"))
	const owner = `"metadata":{"properties":{"owner":"a"}}`
	both := owner + `,"ruleSet":` + nine
	start(t).script(`
		POST /subjects/s/versions {"schema":"'int'",` + both + `} => 200 "version":1,"id":1
		POST /subjects/s/versions {"schema":"'int'"} => 200 "id":1,"schema":"\"int\"",` + both + `
		POST /subjects/s {"schema":"'int'"} => 200 "version":1
		POST /subjects/s {"schema":"'int'","ruleSet":{}} => 404 40403
		POST /subjects/s/versions {"schema":"'long'"} => 200 "id":2,"schema":"\"long\"",` + both + `
		POST /subjects/s/versions {"schema":"'int'"} => 200 "version":1
		POST /subjects/s/versions {"ruleSet":` + short + `} => 200 "id":3,"schema":"\"long\"",` + owner + `
		GET /subjects/s/versions/3 => 200 "ruleSet":` + short + `
		POST /subjects/s/versions {"schema":"'long'","ruleSet":{}} => 200 "id":4,"schema":"\"long\"",` + owner + `
		POST /subjects/s/versions {"schema":"'float'"} => 200 "ruleSet":{},"guid"
		GET /schemas?ruleType=CEL&offset=2 => 200 [{"subject":"s","version":3,
		GET /schemas?ruleType=CEL&offset=3 => 200 []
		GET /subjects/s/metadata?key=owner&value=a => 200 "version":5
		GET /subjects/s/metadata?key=other&value= => 404 40403
		GET /subjects/s/metadata?key=owner => 400 pairs
		POST /subjects/new/versions {"ruleSet":{}} => 422 42201
		POST /subjects/s/versions {"schemaType":"JSON"} => 422 Send the text
		POST /subjects/s/versions {"references":[{"name":"a","subject":"s","version":1}]} => 422 Send the text
		POST /subjects/plain/versions {"schema":"'int'"} => 200 "version":1,"id":6
		POST /subjects/plain/versions {"ruleSet":` + nine + `} => 200 "version":2,"id":7
		POST /subjects/plain/versions {"schema":"'int'"} => 200 "version":1,"id":6
		POST /subjects/plain/versions {} => 200 "version":2,"id":7`)
}

func TestContracts_IgnoreOrderAndEmptyParts(t *testing.T) {
	start(t).script(`
		POST /subjects/a/versions {"schema":"'int'","metadata":{"tags":{"f":["B","A"]},"properties":{"n":1}},` +
		`"ruleSet":{"domainRules":[{"name":"r","type":"CEL"}]}} => 200 "kind":"TRANSFORM","mode":"WRITEREAD"
		POST /subjects/b/versions {"schema":"'int'","metadata":{"tags":{"f":["A","B","A"]},"properties":{"n":"1"},` +
		`"sensitive":[]},"ruleSet":{"migrationRules":[],"domainRules":[{"name":"r","type":"CEL","kind":"TRANSFORM",` +
		`"tags":null,"params":{},"disabled":false}]}} => 200 "id":1`)
}

func TestContracts_MergeWithSettings(t *testing.T) {
	b := start(t)
	b.script(`
		POST /subjects/s/versions {"schema":"'int'"} => 200 "version":1
		PUT /config {"defaultMetadata":{"properties":{"a":"default","b":"default"},"sensitive":["b"]}} => 200
		PUT /config {"overrideMetadata":{"properties":{"c":"override"}}} => 200
		PUT /config {"defaultRuleSet":` + rules(rule("x", "default"), rule("y", "default")) + `} => 200
		PUT /config {"overrideRuleSet":` + rules(rule("z", "override")) + `} => 200`)
	b.Nodes[0].Kill(t)
	b.Nodes[0].Start(t)
	b.script(`
		POST /subjects/s {"schema":"'int'"} => 200 "version":1
		POST /subjects/s/versions {"schema":"'int'"} => 200 "version":2
		POST /subjects/s/versions {"schema":"'int'"} => 200 "version":2
		POST /subjects/t/versions {"schema":"'int'","metadata":{"properties":{"a":"own","c":"own"},` +
		`"sensitive":["a"]},"ruleSet":` + rules(rule("z", "own"), rule("x", "own")) + `} => 200 ` +
		`"metadata":{"properties":{"a":"own","b":"default","c":"override"},"sensitive":["a","b"]},"ruleSet":` +
		rules(rule("y", "default"), rule("x", "own"), rule("z", "override")) + `
		POST /subjects/t/versions {"schema":"'int'"} => 200 "version":1
		PUT /config/own {"compatibility":"FULL"} => 200
		POST /subjects/own/versions {"schema":"'int'"} => 200 "id":1,"schema":"\"int\"","guid"
		PUT /mode/imported {"mode":"IMPORT"} => 200
		POST /subjects/imported/versions {"schema":"'long'","id":9} => 200 "id":9,"schema":"\"long\"","guid"
		POST /subjects/imported/versions {"schema":"'float'"} => 422 send an id
		PUT /config {"defaultMetadata":{"properties":{"d":"new"}},"overrideMetadata":null} => 200
		GET /config => 200 "defaultMetadata":{"properties":{"d":"new"}},"defaultRuleSet"`)
}

func TestContracts_VersionProperty(t *testing.T) {
	start(t).script(`
		POST /subjects/s/versions {"schema":"'int'","version":2} => 422 42201
		POST /subjects/s/versions {"schema":"'int'","version":1,"ruleSet":{}} => 200 {"confluent:version":"1"}
		POST /subjects/s/versions {"schema":"'int'","version":1,"ruleSet":{}} => 200 "version":1,"id":1
		POST /subjects/s/versions {"schema":"'int'"} => 200 "version":1,"id":1
		POST /subjects/s/versions {"schema":"'long'"} => 200 {"confluent:version":"2"}
		POST /subjects/s {"schema":"'int'"} => 200 "version":1
		POST /subjects/s/versions {"schema":"'long'","version":-1} => 200 "version":2
		POST /subjects/s/versions {"schema":"'int'","version":-1} => 409
		POST /subjects/s/versions?force=true {"schema":"'int'","version":-1} => 200 "version":3,"id":3
		POST /subjects/s {"schema":"'int'","metadata":{"properties":{"confluent:version":"1"}}} => 200 "version":1
		POST /subjects/t/versions {"schema":"'int'"} => 200
		POST /subjects/t {"schema":"'int'","metadata":{"properties":{"confluent:version":"1"}}} => 200 "version":1
		POST /subjects/t {"schema":"'int'","metadata":{"properties":{"confluent:version":"2"}}} => 404`)
}

func TestContracts_InvalidRules(t *testing.T) {
	b := start(t)
	for _, set := range []string{
		rules(rule("a", "x"), rule("a", "y")), rules(rule("9", "x")), rules(`{"name":"a"}`), `{"enableAt":"NOON"}`,
		rules(`{"name":"a","type":"CEL","mode":"UPGRADE"}`), `{"migrationRules":[` + rule("a", "x") + `]}`,
		rules(`{"name":"a","type":"CEL","mode":"READ","onFailure":"NONE,ERROR"}`),
	} {
		b.script(`
			POST /subjects/s/versions {"schema":"'int'","ruleSet":` + set + `} => 422 42210
			PUT /config {"overrideRuleSet":` + set + `} => 422 42210`)
	}
}

func TestGUIDs_SurviveAnImport(t *testing.T) {
	const (
		derived = "ef524ea1-b91e-7317-3d93-8ade36c1db32" // printf '"int"' | md5sum
		written = "fc043b42-1865-4515-98da-f4610500f2ef" // printf '/* c */"float"' | md5sum
		given   = "11111111-2222-3333-4444-555555555555"
		later   = "66666666-2222-3333-4444-555555555555"
		both    = `"schema":"{'type':'string'}"` // valid in two formats, so both have one derived GUID
	)
	b := start(t)
	b.script(`
		POST /subjects/a/versions {"schema":"'int'","guid":"` + given + `"} => 422 IMPORT
		POST /subjects/avro/versions {` + both + `} => 200 "guid":"2809284b-6e54-d0d3-4017-715ffe5636bd"
		POST /subjects/json/versions {"schemaType":"JSON",` + both + `} => 200 "id":2
		GET /schemas/guids/2809284b-6e54-d0d3-4017-715ffe5636bd/ids => 200 [{"context":".","id":1}]
		PUT /mode?force=true {"mode":"IMPORT"} => 200
		POST /subjects/a/versions {"schema":"'int'","id":7} => 200 "guid":"` + derived + `"
		POST /subjects/b/versions {"schema":"'long'","id":8,"guid":"` + given + `"} => 200 "guid":"` + given + `"
		POST /subjects/c/versions {"schema":"'null'","id":9,"guid":"` + given + `"} => 422 another schema
		POST /subjects/c/versions {"schema":"'null'","id":9,"guid":"x"} => 400 not a GUID
		POST /subjects/b/versions {"schema":"'long'","id":8,"guid":"` + later + `"} => 200 "version":1,"id":8`)
	b.Nodes[0].Kill(t)
	b.Nodes[0].Start(t)
	b.script(`
		GET /schemas/guids/` + derived + ` => 200 "id":7
		GET /schemas/guids/` + given + ` => 200 "id":8
		GET /schemas/guids/` + later + ` => 200 "id":8
		POST /subjects/corrected/versions {"schema":"/* c */'float'","id":10} => 200 "guid":"` + written + `"
		DELETE /mode => 200 IMPORT
		POST /subjects/d/versions {"schema":"{'type':'long'}"} => 200 "guid":"` + later + `"`)
}

func TestParameters_HaveTheirMeaningOrAreRefused(t *testing.T) {
	const (
		item  = `{'type':'fixed','name':'F','size':1}`
		order = `{"schema":"{'type':'array','items':'F'}","references":[{"name":"F","subject":"item","version":1}]}`
	)
	start(t).script(`
		POST /subjects/item/versions {"schema":"` + item + `"} => 200
		POST /subjects/order/versions ` + order + ` => 200 "id":2
		GET /schemas/ids/2?format=resolved => 200 \"size\":1
		GET /schemas/ids/2?subject=order => 200 {"subject":"order","version":1,"id":2
		POST /subjects/order {"schema":"{'type':'array','items':` + item + `}"} => 200 "id":2
		GET /schemas/ids/2?format=ignore_extensions => 422 42205
		GET /schemas/ids/2?findTags=PII => 422 42205
		GET /schemas?limit=many => 400 whole number
		GET /schemas?resourceType=topic => 200 []
		GET /schemas?lifecycle=NONE => 200 "subject":"item"
		POST /subjects/item/versions {"schemaTagsToAdd":[{"tags":["PII"]}]} => 422 metadata.tags
		POST /subjects/item/versions {"propagateSchemaTags":true} => 422 metadata.tags
		POST /subjects/item/versions/1/tags {} => 422 metadata.tags
		POST /associations {} => 422 strategy
		PUT /config {"compatibilityPolicy":"LENIENT"} => 422 42205
		PUT /config {"validateRules":true} => 422 42205
		PUT /config {"compatibility":""} => 422 42203
		PUT /config/other {"alias":"order"} => 200
		GET /subjects/other/versions/latest => 200 "subject":"order"
		POST /subjects/other/versions ` + order + ` => 200 "subject":"order","version":1
		GET /schemas?subjectPrefix=other&aliases=true => 200 "aliases":["other"]
		GET /subjects => 200 ["item","order"]
		POST /subjects/order/versions?force=true {"schema":"'int'"} => 200 "version":2
		DELETE /subjects/order/versions/1 => 200
		GET /subjects/order/versions?deletedAsNegative=true => 200 [-1,2]
		GET /subjects/order/versions?deleted_only=True => 200 [1]
		GET /subjects/item/versions/1/referencedby => 200 []
		GET /subjects/item/versions/1/referencedby?deleted=true => 200 [2]
		PUT /mode/item {"mode":"READWRITE"} => 200
		PUT /mode {"mode":"READONLY_OVERRIDE"} => 200
		POST /subjects/item/versions {"schema":"'int'"} => 422 READONLY_OVERRIDE
		PUT /mode {"mode":"FORWARD"} => 422 42204
		DELETE /mode?recursive=true => 200 READONLY_OVERRIDE
		GET /mode/item => 404 40409`)
}

// confluent-kafka 2.16.2 for Python gives the response of a registration to the deserializers that share its client.
func TestRegister_ReturnsADescriptorForOne(t *testing.T) {
	const descriptor = `{"schemaType":"PROTOBUF","schema":"IgMKAU0="}` // message M {}
	start(t).script(`
		POST /subjects/p/versions ` + descriptor + ` => 200 "schema":"IgMKAU0="
		POST /subjects/p/versions ` + descriptor + ` => 200 "schema":"IgMKAU0="
		GET /subjects/p/versions/1 => 200 message M`)
}
