package standby

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/server/schema"
)

// passOwning returns a pass that follows one which has copied the entries.
func passOwning(k kind, entries ...entry) *pass {
	p := &pass{ownedBefore: ownership{}, owned: ownership{}, whyLocal: func(string) string { return "is local" }}
	for _, e := range entries {
		p.ownedBefore[k.id(e.name)] = hash(e.value, digestLength)
	}
	return p
}

func TestCompare(t *testing.T) {
	one, two := []entry{{name: "a", value: "1"}}, []entry{{name: "a", value: "2"}}
	local := []entry{{name: "root", principal: "User:root"}}
	for _, tt := range []struct {
		name                   string
		copied, source, target []entry
		claiming               bool
		put, remove, owned     []entry
		problems               int
	}{
		{name: "new", source: one, put: one, owned: one},
		{name: "found equal", source: one, target: one, owned: one},
		{name: "changed at the source", copied: one, source: two, target: one, put: two, owned: two},
		{name: "deleted at the source", copied: one, target: one, remove: one, owned: one},
		{name: "deleted in both", copied: one},
		{name: "deleted here", copied: one, source: one, put: one, owned: one},
		{name: "created here", target: one},
		{name: "changed here", copied: one, source: one, target: two, problems: 1},
		{name: "changed here and deleted at the source", copied: one, target: two},
		{name: "local principal at the source", source: local},
		{name: "local principal deleted at the source", copied: local, target: local},
		{name: "claimed for a change", claiming: true, source: two, target: one, owned: one},
		{name: "claimed for a deletion", claiming: true, target: one, owned: one},
	} {
		p := passOwning(users, tt.copied...)
		p.claiming = tt.claiming
		d := compare(p, users, tt.source, tt.target, func(e entry) entry { return e })
		if !slices.Equal(d.put, tt.put) || !slices.Equal(d.remove, tt.remove) {
			t.Errorf("%s: got %+v, want to put %v and remove %v", tt.name, d, tt.put, tt.remove)
		}
		if want := passOwning(users, tt.owned...).ownedBefore; p.owned.String() != want.String() {
			t.Errorf("%s: the mirror owns %q, want %q", tt.name, p.owned, want)
		}
		if len(p.result.Problems) != tt.problems {
			t.Errorf("%s: got the problems %q, want %d", tt.name, p.result.Problems, tt.problems)
		}
	}
}

func TestCheckLoss(t *testing.T) {
	all := []schema.Version{{Subject: "a", ID: 1}, {Subject: "b", ID: 2}, {Subject: "c", ID: 3}}
	soft := []schema.Version{{Subject: "a", ID: 1, Deleted: true}}
	for _, tt := range []struct {
		name           string
		source, copied []schema.Version
		held           bool
	}{
		{"first copy", all, nil, false},
		{"one deleted", all[1:], all, false},
		{"all deleted softly", soft, all[:1], false},
		{"all deleted permanently after that", nil, soft, false},
		{"empty", nil, all, true},
		{"one registered again", all[:1], all, true},
		{"registered with other IDs", []schema.Version{{Subject: "b", ID: 1}, {Subject: "a", ID: 2}}, all, true},
	} {
		var entries []entry
		for _, v := range tt.copied {
			entries = append(entries, describeVersion(v))
		}
		if err := passOwning(versions, entries...).checkLoss(tt.source, tt.copied); (err != nil) != tt.held {
			t.Errorf("%s: got %v, want an error: %t", tt.name, err, tt.held)
		}
	}
}
