package clusterfile

import (
	"reflect"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestParseResources_NamesMistakes(t *testing.T) {
	const acl = "acls:\n- {user: a, operations: read, "
	for text, want := range map[string]string{
		"":                                 "c.yaml:1: the file has none of the sections",
		"topics:\n\tt: {}":                 "Line 2 is indented with a tab",
		"```yaml\ntopics: {}":              "Line 1 is a Markdown fence",
		"acls:\u00a0[]\ntopics: {}":        "Line 1 has a no-break space",
		"topic: {}":                        `did you mean "topics"`,
		"acls: []\ntopics:":                "c.yaml:2: topics: the section is empty",
		"topics: {}\nconfigs: {a: b}":      "put broker configs in dynamic_configs",
		"topics: {__consumer_offsets: {}}": "the brokers manage this topic",
		"topics: {t: {partitions: 0}}":     "is not an integer from 1",
		"topics: {t: {configs: {cleanup.policy: }}}":        "the value is missing",
		"topics: {t: {configs: {retention.ms: 7d}}}":        "must be a whole number",
		acl + "topic: t, host: }":                           "c.yaml:2: acls.host: the value is missing",
		acl + "topic: t, deny: }":                           "is not one of true, false",
		acl + "topic: t, host: 10.0.0.0/33}":                "not a CIDR range",
		acl + "topic: t, principal: User:b}":                "either a user or a principal",
		acl + "cluster: false}":                             "an ACL needs operations, and a topic",
		"acls: [{user: a, operations: raed, topic: t}]":     `did you mean "read"`,
		"quotas: [{user: , producer_byte_rate: 1}]":         "the value is missing",
		"quotas: [{producer_byte_rate: 1}]":                 "An entity must be",
		"quotas: [{user: a}]":                               "the entry has no quota",
		"quotas: [{user: a, producer_byte_rate: '1,5MB'}]":  "is not a number",
		"quotas: [{ip: '::1', producer_byte_rate: 1}]":      "is not valid for this entity",
		"quotas: [&q {user: a, producer_byte_rate: 1}, *q]": "the same entity",
	} {
		if _, err := ParseResources("c.yaml", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestResources_ReadBackAsFormatted(t *testing.T) {
	for _, name := range []string{"a", "*", "null", "~", "-", "1e3", "User:x", "a: b, #c", "é\n\"\u2028", "<<", " x "} {
		for resource := event.ACLTopic; resource <= event.ACLUser; resource++ {
			a := event.ACL{
				Resource: resource, Pattern: event.ACLPrefixed, Operation: event.ACLTwoPhaseCommit, Name: name,
				Permission: event.ACLDeny, Principal: event.UserPrefix + name, Host: name,
			}
			if resource == event.ACLCluster {
				a.Name = event.ACLClusterName
			}
			want := &Resources{
				Topics: []Topic{{Name: "null", Partitions: 2, Configs: map[string]string{"cleanup.policy": ""}}},
				ACLs:   []event.ACL{a}, Dynamic: map[string]string{},
				Quotas: map[metadata.QuotaEntity]map[string]float64{
					{User: name, ClientID: metadata.QuotaDefault}: {event.QuotaRequests: 0.1},
				},
			}
			got, err := ParseResources("c.yaml", []byte(want.Format()))
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s\ngot %+v and %v, want %+v", want.Format(), got, err, want)
			}
		}
	}
}
