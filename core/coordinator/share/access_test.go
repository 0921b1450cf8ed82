package share_test

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestDeadLetters_AreNoWayToReadATopic(t *testing.T) {
	f := newFixture(t, toDLQ, "errors.deadletterqueue.copy.record.enable=true")
	f.configure(event.ResourceBroker, "", "errors.deadletterqueue.auto.create.topics.enable=true")
	f.static = []event.ConfigEntry{{Key: metadata.Authorizer, Value: acl.StandardAuthorizer}}
	f.restart()
	allow := func(op event.ACLOperation, kind event.ACLResource, name string) {
		f.call(0, &event.CreateACLs{ACLs: []event.ACL{{
			Resource: kind, Pattern: event.ACLLiteral, Name: name, Principal: "User:u", Host: "*", Operation: op,
			Permission: event.ACLAllow,
		}}})
	}
	allow(event.ACLAlterConfigs, event.ACLGroup, "g")
	allow(event.ACLRead, event.ACLTopic, "dlq.t")
	f.produce(2, "secret")
	a := f.join()
	a.fetch(9)
	a.ack(0, 0, event.AckReject)
	got := f.letters()
	if len(got) != 1 || strings.Contains(got[0], "secret") || !strings.Contains(got[0], "lacks READ") {
		t.Errorf("got %q, want one dead letter that says why it has no copy", got)
	}
	allow(event.ACLRead, event.ACLTopic, "t")
	a.ack(1, 1, event.AckReject)
	if got := f.letters(); len(got) != 2 || !strings.Contains(got[1], "secret") {
		t.Errorf("got %q, want a second dead letter with a copy", got)
	}
}
