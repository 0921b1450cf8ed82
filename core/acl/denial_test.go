package acl

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestDenial_String(t *testing.T) {
	for d, want := range map[Denial]string{
		{"User:u", event.ACLRead, event.ACLTopic, "t"}: "User:u lacks READ on topic t. " + GrantPrefix +
			"highwater acl add --user u --operation read --topic t`",
		{"G:r", event.ACLAlterConfigs, event.ACLCluster, ""}:    "--principal G:r --operation alter-configs --cluster`",
		{"User:CN=a b", event.ACLRead, event.ACLGroup, "x';$y"}: `'CN=a b' --operation read --group 'x'\'';$y'`,
		{"", event.ACLWrite, event.ACLTransactionalID, "*"}:     "--user NAME --operation write --transactional-id '*'",
		{"User:u", event.ACLRead, event.ACLGroup, "a\x1b[2J"}:   "READ on a group. ",
		{"User:u", event.ACLRead, event.ACLGroup, "a`b"}:        "--group NAME`",
	} {
		if got := d.String(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}

func TestReason_NamesOnlyWhatTheClientMayKnow(t *testing.T) {
	settings, err := metadata.NewSettings([]event.ConfigEntry{{Key: metadata.Authorizer, Value: StandardAuthorizer}}, 0)
	if err != nil {
		t.Fatal(err)
	}
	alter, others := readPrefix(event.ACLClusterName, "*"), readPrefix("hidden", "*")
	alter.Resource, alter.Pattern, alter.Operation = event.ACLCluster, event.ACLLiteral, event.ACLAlter
	others.Principal = "User:other"
	e := imageOf(t, readPrefix("visible", "*"), alter, others).Edit()
	for i, name := range []string{"visible", "hidden"} {
		if err := e.ApplySnapshotRecord(&metadata.TopicRecord{Name: name, ID: event.UUID{byte(i + 1)}}); err != nil {
			t.Fatal(err)
		}
	}
	a := access{NewGuard(settings), e.Image(), &event.Identity{Principal: "User:u", Host: "10.0.0.1"}}
	for want, f := range map[string]event.Failure{
		"WRITE on topic visible.": a.topicOrID(event.ACLWrite, "", event.UUID{1}),
		"WRITE on a topic.":       a.topicOrID(event.ACLWrite, "", event.UUID{2}),
		"DESCRIBE on topic '*'.":  a.describesAll(event.ACLTopic),
	} {
		if !strings.Contains(f.Reason, want) || strings.Contains(f.Reason, "hidden") {
			t.Errorf("got %q, want %q in it", f.Reason, want)
		}
	}

	many := &event.FindCoordinator{Keys: make([]string, 1000)}
	d := a.guard.Screen(a.image, a.client, many, new(event.Buf))
	reply, _ := d.Reply.(*event.FindCoordinatorReply)
	if reply == nil {
		reply = &event.FindCoordinatorReply{}
		d.Finish(reply)
	}
	first, last := reply.Coordinators[0].Reason, reply.Coordinators[len(many.Keys)-1].Reason
	if !strings.Contains(first, GrantPrefix) || strings.Contains(last, GrantPrefix) {
		t.Errorf("only the first denials of a request must be explained: %q, %q", first, last)
	}
}
