package metastore

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

func copyOf(id, cluster byte, incarnations ...uint64) *store.Examination {
	return &store.Examination{Hard: store.HardState{
		Directory: event.UUID{id}, Cluster: event.UUID{cluster}, ShardIncarnations: incarnations,
	}}
}

func TestPlace(t *testing.T) {
	// The disk with the first copy and shard 0 was missing while the second was fetched.
	first, fetched := copyOf(1, 1, 5, 5), copyOf(2, 1, 0, 6)
	refused := &store.Examination{Refusal: &store.Refusal{}}
	for _, c := range []struct {
		name  string
		dirs  []Dir
		retry bool
		want  string
	}{
		{"first start", []Dir{{}}, false, "use 0"},
		{"damaged", []Dir{{Current: refused}}, false, "aside 0, mark 0, use 0 unconfirmed"},
		{"damaged before it had a cluster", []Dir{{SetAside: copyOf(1, 0, 5)}}, false, "use 0"},
		{"damaged after it had a cluster", []Dir{{SetAside: first}}, false, "mark 0, use 0 unconfirmed"},
		{"a replacement without a cluster", []Dir{{SetAside: copyOf(2, 0), Marked: true}}, false, "use 0 unconfirmed"},
		{"waiting", []Dir{{Current: fetched, SetAside: first, Marked: true}}, false, "use 0 unconfirmed"},
		{"no quorum", []Dir{{Current: fetched, SetAside: first, Marked: true}}, true, "delete 0, restore 0, use 0"},
		{"still damaged", []Dir{{Current: fetched, SetAside: refused, Marked: true}}, true, "use 0 unconfirmed"},
		{"confirmed", []Dir{{Current: fetched, SetAside: first}}, true, "use 0"},
		{"damaged too", []Dir{{Current: refused, SetAside: first, Marked: true}}, false, "delete 0, use 0 unconfirmed"},
		{"moved back by hand", []Dir{{Current: refused, Marked: true}}, false, "aside 0, use 0 unconfirmed"},
		{"another cluster", []Dir{{Current: copyOf(2, 2), SetAside: first}}, false, "delete 0, restore 0, use 0"},
		{"disk returns early", []Dir{{Current: first}, {Current: fetched, Marked: true}}, false, "delete 1, use 0"},
		{"disk returns late", []Dir{{Current: first}, {Current: fetched}}, false, "aside 0, use 1"},
		{"manual copy", []Dir{{Current: first}, {Current: first}}, false, "error"},
	} {
		p, err := Place(c.dirs, Options{HasShards: true, Retry: c.retry})
		got, names := "", map[Action]string{SetAside: "aside", Delete: "delete", Restore: "restore", Mark: "mark"}
		for _, step := range p.Steps {
			got += fmt.Sprintf("%s %d, ", names[step.Action], step.Dir)
		}
		got += fmt.Sprint("use ", p.Dir)
		if p.Replacement.Unconfirmed {
			got += " unconfirmed"
		}
		if err != nil {
			got = "error"
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
