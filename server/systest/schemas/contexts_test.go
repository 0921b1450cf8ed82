package schemas

import (
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	contextConfig = "confluent.schema.validation.context.name"
	// withReference is a schema whose meaning depends on its context.
	withReference = `{"schema":"'E'","references":[{"name":"E","subject":"e","version":1}]}`
)

func enum(symbol string) string {
	return `{"schema":"{'type':'enum','name':'E','symbols':['` + symbol + `']}"}`
}

// The responses follow the source of Confluent's registry 8.5 (commit 794611bd).
func TestContexts_REST(t *testing.T) {
	b := start(t)
	b.script(`
		GET /contexts => 200 ["."]
		PUT /mode/:*: {"mode":"READONLY"} => 422 :.__GLOBAL:
		PUT /config/:*:a {"compatibility":"FULL"} => 422 42208
		PUT /config/:.prod: {"alias":"a"} => 422 42205
		PUT /config {"alias":"a"} => 422 42205
		POST /subjects/a/versions {"schema":"'int'"} => 200 "id":1
		GET /schemas/ids/1?subject=:.prod:orders-value => 404 40403
		GET /subjects/:.:a/versions => 200 [1]
		POST /subjects/:.prod:b/versions {"schema":"'long'"} => 200 "subject":":.prod:b","version":1,"id":1
		POST /contexts/prod/subjects/a/versions {"schema":"'int'"} => 200 "subject":":.prod:a","version":1,"id":2
		POST /subjects/:.prod:/versions {"schema":"'int'"} => 422 42208
		POST /subjects/:.__GLOBAL:a/versions {"schema":"'int'"} => 422 42208
		POST /subjects/:*:a/versions {"schema":"'int'"} => 422 42208
		GET /contexts/a:b/subjects => 400 colon`)
	b.Nodes[0].Kill(t)
	b.Nodes[0].Start(t)
	b.script(`
		GET /contexts => 200 [".",".prod"]
		GET /contexts?contextPrefix=.p => 200 [".prod"]
		GET /schemas/ids/1 => 200 int
		GET /schemas/ids/2 => 404 40403
		GET /schemas/ids/1?subject=b => 200 long
		GET /schemas/ids/1?subject=other => 200 int
		GET /contexts/.prod/schemas/ids/1?fetchMaxId=true => 200 "maxId":2,"schema":"\"long\""
		GET /schemas/ids/1/subjects?subject=:.prod: => 200 [":.prod:b"]
		GET /subjects => 200 [":.prod:a",":.prod:b","a"]
		GET /subjects?subjectPrefix=:.: => 200 ["a"]
		GET /subjects?subjectPrefix=:*:a => 200 [":.prod:a","a"]
		GET /contexts/.prod/subjects => 200 [":.prod:a",":.prod:b"]
		GET /schemas?offset=1 => 200 []
		GET /subjects/b/versions/latest => 200 "subject":":.prod:b"
		POST /subjects/b {"schema":"'long'"} => 200 "subject":":.prod:b"
		GET /subjects/:.dev:b/versions/latest => 404 40401
		DELETE /subjects/b => 404 40401
		PUT /config {"compatibility":"NONE"} => 200
		GET /config/:.prod:a?defaultToGlobal=true => 200 BACKWARD
		PUT /config/:.__GLOBAL: {"compatibility":"FORWARD"} => 200
		GET /config/:.prod:a?defaultToGlobal=true => 200 FORWARD
		GET /contexts/.prod/config => 404 40408
		PUT /contexts/.prod/config {"compatibility":"FULL"} => 200
		POST /subjects/:.prod:a/versions {"schema":"'long'"} => 409 FULL
		PUT /mode/:.prod: {"mode":"IMPORT"} => 422 force
		PUT /mode/:.new: {"mode":"IMPORT"} => 200
		POST /subjects/:.new:a/versions {"schema":"'null'","id":1} => 200
		DELETE /contexts/.new => 422 42211
		DELETE /subjects/:.new:a => 200
		DELETE /subjects/:.new:a?permanent=true => 200
		DELETE /contexts/.new => 204
		GET /contexts => 200 [".",".prod"]
		POST /subjects/e/versions ` + enum("DEFAULT") + ` => 200 "id":2
		POST /subjects/:.prod:r/versions ` + withReference + ` => 422 42201
		POST /subjects/:.prod:e/versions ` + enum("PROD") + ` => 200 "id":3
		POST /subjects/:.prod:r/versions ` + withReference + ` => 200 "id":4
		GET /subjects/:.prod:r/versions/1?format=resolved => 200 PROD
		GET /subjects/:.prod:r/versions/1 => 200 "subject":"e"
		GET /subjects/:.prod:r/versions/1?referenceFormat=qualified => 200 "subject":":.prod:e"
		DELETE /subjects/:.prod:e => 422 4 of context .prod
		DELETE /subjects/e => 200`)
}

// Both contexts have the same subjects, IDs and referencing text, and only the topic's config tells them apart.
func TestContexts_ValidationAndDecoding(t *testing.T) {
	b := start(t)
	for _, topic := range []string{"plain", "prod"} {
		b.script(`
			POST /subjects/e/versions ` + enum("DEFAULT") + ` => 200 "id":1
			POST /subjects/:.prod:e/versions ` + enum("FIRST','PROD") + ` => 200 "id":1
			POST /subjects/` + topic + `-value/versions ` + withReference + ` => 200 "id":2
			POST /subjects/:.prod:` + topic + `-value/versions ` + withReference + ` => 200 "id":2`)
	}
	b.script(`
		POST /subjects/:.dev:plain-value/versions {"schema":"'int'"} => 200 "id":1
		PUT /config/:.prod:renamed-value {"alias":"prod-value"} => 200`)
	for topic, context := range map[string]string{"plain": "default", "prod": ".prod", "renamed": ".prod"} {
		target.Value(kadm.NewClient(b.kafka).CreateTopic(t.Context(), 1, 1, map[string]*string{
			"confluent.value.schema.validation": new("true"), "schema.validation.mode": new("payload"),
			contextConfig: &context,
		}, topic))
	}
	byGUID := func(subject, payload string) []byte {
		return append(append([]byte{1}, b.guid(subject)...), payload...)
	}
	for _, c := range []struct {
		topic string
		value []byte
		want  error
	}{
		{"plain", framed(2, "\x00"), nil},
		{"plain", framed(2, "\x02"), kerr.InvalidRecord},
		{"plain", framed(1, "\x00"), kerr.InvalidRecord},
		{"plain", byGUID(":.prod:plain-value", "\x00"), kerr.InvalidRecord},
		{"prod", framed(2, "\x02"), nil},
		{"prod", byGUID(":.prod:prod-value", "\x02"), nil},
		{"renamed", framed(2, "\x02"), nil},
	} {
		r := &kgo.Record{Topic: c.topic, Value: c.value}
		if err := b.Client(t).ProduceSync(t.Context(), r).FirstErr(); !errors.Is(err, c.want) {
			t.Errorf("%s: %q: got %v, want %v", c.topic, c.value, err, c.want)
		}
	}
	b.run("consume plain --decode -f %v; -b "+b.Bootstrap(), "", 0, `"DEFAULT";`)
	b.run("consume prod --decode -f %v; -b "+b.Bootstrap(), "", 0, `"PROD";"PROD";`)
	b.run("consume plain -f %v; --registry "+b.url+"/contexts/.prod -b "+b.Bootstrap(), "", 0, `"FIRST";`)
	b.run("schema list", "", 0, ":.dev:plain-value")
	b.script(`POST /console/api/topics/renamed/browse {"from":"beginning"} => 200 PROD`)
}

// The principal that creates a topic chooses its context.
func TestContexts_KeepTheirACLsWhenATopicNamesThem(t *testing.T) {
	b := start(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true")
	admin := kadm.NewClient(b.kafka)
	for topic, context := range map[string]string{"mine": ".secret", "theirs": ".team", "barred": ".team", "x": ".x"} {
		target.Value(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{contextConfig: &context}, topic))
	}
	for _, acl := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics("mine", ":.team:").Allow("User:ANONYMOUS"),
		kadm.NewACLs().Topics(":.secret:", "barred").Deny("User:ANONYMOUS"),
		kadm.NewACLs().Topics("theirs", "x").Allow("User:other"),
	} {
		target.Value(admin.CreateACLs(t.Context(), acl.Operations(kadm.OpAll).
			ResourcePatternType(kadm.ACLPatternPrefixed)))
	}
	b.script(`
		POST /subjects/:.secret:mine-value/versions {"schema":"'int'"} => 403 :.secret:mine
		POST /subjects/:.team:theirs-value/versions {"schema":"'int'"} => 200
		POST /subjects/:.team:barred-value/versions {"schema":"'int'"} => 403 topic barred
		POST /subjects/:.x:x-value/versions {"schema":"'int'"} => 403 topic x`)
}

func TestContexts_ACLs(t *testing.T) {
	b := start(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true")
	admin := kadm.NewClient(b.kafka)
	target.Value(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{contextConfig: new(".prod")}, "orders"))
	b.script(`
		POST /subjects/open/versions {"schema":"'int'"} => 200 "id":1
		POST /subjects/:.secret:hidden-value/versions {"schema":"'long'"} => 200 "id":1
		PUT /config/door {"alias":":.secret:hidden-value"} => 200`)
	for _, acl := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics("orders", ":.team:").Allow("User:ANONYMOUS").Operations(kadm.OpWrite).
			ResourcePatternType(kadm.ACLPatternPrefixed),
		kadm.NewACLs().Topics(":.").Allow("User:other").Operations(kadm.OpAll).
			ResourcePatternType(kadm.ACLPatternPrefixed),
		kadm.NewACLs().Clusters().Allow("User:other").Operations(kadm.OpAll).
			ResourcePatternType(kadm.ACLPatternLiteral),
	} {
		target.Value(admin.CreateACLs(t.Context(), acl))
	}
	b.script(`
		POST /subjects/:.prod:orders-value/versions {"schema":"'int'"} => 200
		POST /subjects/:.prod:orders-value/versions?force=true {"schema":"'null'"} => 403
		POST /subjects/:.dev:orders-value/versions {"schema":"'int'"} => 403 :.dev:orders
		POST /contexts/.team/subjects/any/versions {"schema":"'int'"} => 200
		GET /contexts => 200 [".",".prod",".team"]
		GET /subjects => 200 [":.prod:orders-value",":.team:any","open"]
		GET /contexts/.secret/schemas/ids/1 => 404 40403
		GET /schemas/ids/1?subject=hidden-value => 404 40403
		GET /subjects/hidden-value/versions/1 => 404 40401
		GET /subjects/door/versions/1 => 403
		GET /schemas?aliases=true&subjectPrefix=door => 200 []
		PUT /config/open {"alias":":.secret:hidden-value"} => 403
		PUT /config/:.team: {"compatibility":"NONE"} => 403
		DELETE /contexts/.empty => 403`)
	_, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{contextConfig: new(".secret")}, "hidden")
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("creating a topic to reach its subjects in another context: got %v, want a denial", err)
	}
	b.script(`GET /subjects/:.secret:hidden-value/versions/1 => 403`)
}

// guid returns the GUID of a subject's first version.
func (b *broker) guid(subject string) []byte {
	return target.Value(hex.DecodeString(strings.ReplaceAll(b.guidText(subject), "-", "")))
}
