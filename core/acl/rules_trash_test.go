package acl

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func allowOnTopic(op event.ACLOperation, name string) event.ACL {
	a := readPrefix(name, event.ACLWildcard)
	a.Pattern, a.Operation = event.ACLLiteral, op
	return a
}

// Each operation succeeds with its permissions, and fails without any one of them.
func TestTrash_NeedsEveryPermission(t *testing.T) {
	remove, create := allowOnTopic(event.ACLDelete, "a"), allowOnTopic(event.ACLCreate, "a")
	undelete := event.ConfigOp{Key: metadata.UndeleteKey, Value: "a"}
	for name, c := range map[string]struct {
		ops  []event.ConfigOp
		acls []event.ACL
	}{
		"purge":    {[]event.ConfigOp{{Key: metadata.PurgeKey, Value: metadata.PurgeDeleted}}, []event.ACL{remove}},
		"undelete": {[]event.ConfigOp{undelete}, []event.ACL{remove, create}},
		"with a config": {
			[]event.ConfigOp{undelete, {Key: "retention.ms"}},
			[]event.ACL{remove, create, allowOnTopic(event.ACLAlterConfigs, "a")},
		},
		"as another topic": {
			[]event.ConfigOp{{Key: metadata.UndeleteKey, Value: "b"}},
			[]event.ACL{remove, allowOnTopic(event.ACLCreate, "b"), allowOnTopic(event.ACLRead, "a")},
		},
	} {
		req := &event.AlterConfigs{Resources: []event.ConfigAlteration{
			{Type: event.ResourceDeletedTopic, Name: metadata.TrashName("a", event.UUID{1}), Ops: c.ops},
		}}
		allowed := func(acls []event.ACL) bool {
			g := &Guard{policy: &Policy{}, cache: map[cacheKey]event.ACLOperations{}}
			return g.Screen(imageOf(t, acls...), &event.Identity{Principal: "User:u"}, req, &event.Buf{}).Request != nil
		}
		if !allowed(c.acls) {
			t.Errorf("%s is refused", name)
		}
		for i, missing := range c.acls {
			if allowed(slices.Delete(slices.Clone(c.acls), i, i+1)) {
				t.Errorf("%s is allowed without %+v", name, missing)
			}
		}
	}
}

func TestTrash_ListsOnlyVisibleTopics(t *testing.T) {
	g := &Guard{policy: &Policy{}, cache: map[cacheKey]event.ACLOperations{}}
	req := &event.DescribeConfigs{Resources: []event.ConfigResource{{Type: event.ResourceDeletedTopic}}}
	im := imageOf(t, allowOnTopic(event.ACLDescribe, "a"))
	d := g.Screen(im, &event.Identity{Principal: "User:u"}, req, &event.Buf{})
	reply := &event.DescribeConfigsReply{Resources: []event.ConfigResourceReply{
		{Type: event.ResourceDeletedTopic, Configs: []event.Config{{Key: "b@1"}, {Key: "a@2"}}},
	}}
	d.Finish(reply)
	if got := reply.Resources[0].Configs; len(got) != 1 || got[0].Key != "a@2" {
		t.Errorf("got %+v, want only the topic a", got)
	}
}
