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
func TestOperations_NeedEveryPermission(t *testing.T) {
	remove, create := allowOnTopic(event.ACLDelete, "a"), allowOnTopic(event.ACLCreate, "a")
	onCluster := func(op event.ACLOperation) event.ACL {
		a := allowOnTopic(op, event.ACLClusterName)
		a.Resource = event.ACLCluster
		return a
	}
	configure, alter := onCluster(event.ACLAlterConfigs), onCluster(event.ACLAlter)
	copies := []event.ConfigEntry{{Key: metadata.MirrorCopy, Value: metadata.CopyACLs}}
	for req, needed := range map[event.Operation][]event.ACL{
		&event.PurgeTopic{Name: "a"}:                  {remove},
		&event.UndeleteTopic{Name: "a", NewName: "a"}: {remove, create},
		&event.UndeleteTopic{Name: "a", NewName: "a", Configs: []event.ConfigEntry{{Key: "retention.ms"}}}: {
			remove, create, allowOnTopic(event.ACLAlterConfigs, "a"),
		},
		&event.UndeleteTopic{Name: "a", NewName: "b"}: {
			remove, allowOnTopic(event.ACLCreate, "b"), allowOnTopic(event.ACLRead, "a"),
		},
		&event.CreateMirror{}:                 {configure},
		&event.CreateMirror{Configs: copies}:  {configure, alter},
		&event.CreateMirror{Owned: []byte{1}}: {configure, alter},
		&event.AlterMirror{}:                  {configure},
		&event.AlterMirror{Configs: copies}:   {configure, alter},
		&event.PromoteMirror{}:                {configure},
		&event.PromoteTopic{}:                 {configure},
		&event.DeleteMirror{}:                 {configure},
		&event.FailBack{ValidateOnly: true}:   {configure, alter},
		&event.FenceTopic{}:                   {configure, alter},
		&event.RemoveFences{}:                 {configure, alter},
		&event.EnforceFences{}:                {configure, alter},
		&event.ListFences{}:                   {onCluster(event.ACLDescribeConfigs)},
		&event.CreateMirrorTopic{Name: "a"}:   {configure, create},
		&event.DescribeMirrors{}:              {onCluster(event.ACLDescribeConfigs)},
	} {
		allowed := func(acls []event.ACL) bool {
			g := &Guard{policy: &Policy{}, cache: map[cacheKey]event.ACLOperations{}}
			return g.Screen(imageOf(t, acls...), &event.Identity{Principal: "User:u"}, req, &event.Buf{}).Request != nil
		}
		if !allowed(needed) {
			t.Errorf("%#v is refused", req)
		}
		for i, missing := range needed {
			if allowed(slices.Delete(slices.Clone(needed), i, i+1)) {
				t.Errorf("%#v is allowed without %+v", req, missing)
			}
		}
	}
}

func TestTrash_ListsOnlyVisibleTopics(t *testing.T) {
	g := &Guard{policy: &Policy{}, cache: map[cacheKey]event.ACLOperations{}}
	req := &event.ListDeletedTopics{}
	im := imageOf(t, allowOnTopic(event.ACLDescribe, "a"))
	d := g.Screen(im, &event.Identity{Principal: "User:u"}, req, &event.Buf{})
	reply := &event.ListDeletedTopicsReply{Topics: []event.DeletedTopic{{Name: "b"}, {Name: "a"}}}
	d.Finish(reply)
	if got := reply.Topics; len(got) != 1 || got[0].Name != "a" {
		t.Errorf("got %+v, want only the topic a", got)
	}
}
