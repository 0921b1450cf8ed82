package waiver

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestSet_MatchesOnlyOverlappingScopes(t *testing.T) {
	a, b := event.TP{Topic: event.UUID{1}}, event.TP{Topic: event.UUID{1}, Partition: 1}
	var set Set
	set.Issue(Damaged, Of(Damage|Copy).On(1).In(a).Offsets(10, 20), 100).Close(200)
	for name, c := range map[string]struct {
		scopes []Scope
		want   bool
	}{
		"no scope":          {nil, false},
		"anywhere":          {[]Scope{Of(Copy)}, true},
		"second scope":      {[]Scope{Of(Clock), Of(Damage | Records).On(1).In(a)}, true},
		"another loss":      {[]Scope{Of(Records)}, false},
		"another node":      {[]Scope{Of(Copy).On(0)}, false},
		"another partition": {[]Scope{Of(Copy).In(b)}, false},
		"lower offsets":     {[]Scope{Of(Copy).Offsets(0, 10)}, false},
		"last offset":       {[]Scope{Of(Copy).Offsets(19, 20)}, true},
		"higher offsets":    {[]Scope{Of(Copy).Offsets(20, Unbounded)}, false},
		"before the fault":  {[]Scope{Of(Copy).During(0, 99)}, false},
		"first event":       {[]Scope{Of(Copy).During(100, 100)}, true},
		"last event":        {[]Scope{Of(Copy).During(200, 200)}, true},
		"after the close":   {[]Scope{Of(Copy).During(201, Unbounded)}, false},
	} {
		if kind, got := set.Find(c.scopes...); got != c.want || got && kind != Damaged {
			t.Errorf("%s: waived is %t with kind %q, want %t", name, got, kind, c.want)
		}
	}
}
