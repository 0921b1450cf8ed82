package acl

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestMayCopy(t *testing.T) {
	with := func(a event.ACL, change func(*event.ACL)) event.ACL { change(&a); return a }
	configure := with(allowOnTopic(event.ACLAlterConfigs, "g"), func(a *event.ACL) { a.Resource = event.ACLGroup })
	letters, source := readPrefix("dlq.", "*"), allowOnTopic(event.ACLRead, "t")
	everyone := func(a *event.ACL) { a.Principal = event.ACLEveryone }
	other := func(a *event.ACL) { a.Principal = "User:other" }
	nearby := func(a *event.ACL) { a.Host = "10.8.0.0/16" }
	deny := func(a *event.ACL) { a.Permission = event.ACLDeny }
	for name, c := range map[string]struct {
		acls       []event.ACL
		open, want bool
	}{
		"no ACLs":                      {want: true},
		"no ACLs, open":                {open: true, want: true},
		"configures and reads letters": {acls: []event.ACL{configure, letters}},
		"also reads the source":        {acls: []event.ACL{configure, letters, source}, want: true},
		"reads it from some hosts":     {acls: []event.ACL{configure, letters, with(source, nearby)}, want: true},
		"configures from some hosts":   {acls: []event.ACL{with(configure, nearby), letters}},
		"another reads the letters":    {acls: []event.ACL{configure, with(letters, other)}, want: true},
		"everyone configures":          {acls: []event.ACL{with(configure, everyone), letters}},
		"denied the source": {
			acls: []event.ACL{configure, letters, with(source, everyone), with(source, deny)},
		},
		"only the source has an ACL": {acls: []event.ACL{source}, open: true},
	} {
		g := &Guard{policy: &Policy{openDefault: c.open}}
		if got := g.MayCopy(imageOf(t, c.acls...), "g", "t", "dlq.t"); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestSchemaContext_NeedsAccessToItsSubjects(t *testing.T) {
	const key = metadata.SchemaContextConfig
	owner := []event.ACL{allowOnTopic(event.ACLAll, "a"), allowOnTopic(event.ACLAll, "b")}
	allowed := func(req event.Request, more ...event.ACL) bool {
		g := &Guard{policy: &Policy{}, cache: map[cacheKey]event.ACLOperations{}}
		im := imageOf(t, append(more, owner...)...)
		return g.Screen(im, &event.Identity{Principal: "User:u"}, req, &event.Buf{}).Request != nil
	}
	values := map[string]bool{".prod": true, "prod": true, " :.prod: ": true, "default": false, ".": false}
	for value, named := range values {
		configs := []event.ConfigEntry{{Key: key, Value: value}}
		ops := []event.ConfigOp{{Op: event.ConfigSet, Key: key, Value: value}}
		for _, req := range []event.Request{
			&event.CreateTopics{Topics: []event.CreateTopic{{Name: "a", Configs: configs}}},
			&event.UndeleteTopic{Name: "b", NewName: "a", Configs: configs},
			&event.AlterConfigs{Resources: []event.ConfigAlteration{
				{Type: event.ResourceTopic, Name: "a", Ops: ops},
			}},
		} {
			if allowed(req) == named || !allowed(req, allowOnTopic(event.ACLAlterConfigs, ":.prod:a")) {
				t.Errorf("%T with %q: want it to need access to the context: %t", req, value, named)
			}
		}
	}
}
