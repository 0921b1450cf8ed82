package tiered

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/tier"
	"github.com/highwater-log/highwater/server/objectstore"
)

func TestScan_SelectsAnOlderTopicByID(t *testing.T) {
	store, err := objectstore.Open(objectstore.Config{URL: "file://" + t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	older, newer := event.UUID{2}, event.UUID{1}
	for written, id := range []event.UUID{older, newer} {
		m := tier.Manifest{Topic: "orders", Partitions: 1, Written: int64(written)}
		key := tier.ManifestKey(event.TP{Topic: id}, event.ObjectID{Sequence: 1})
		if err := store.Put(t.Context(), key, m.Encode(), false); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]event.UUID{"orders": newer, older.String(): older} {
		topics, err := Scan(t.Context(), store, []string{name})
		if err != nil || len(topics) != 1 || topics[0].ID != want {
			t.Fatalf("%s: %+v, %v; expected topic %s", name, topics, err, want)
		}
		notes := strings.Join(topics[0].Partitions[0].Notes, " ")
		if strings.Contains(notes, older.String()) != (want == newer) {
			t.Errorf("%s: notes %q", name, notes)
		}
	}
}
