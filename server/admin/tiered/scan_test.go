package tiered

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/server/objectstore"
)

func newStore(t *testing.T) (store objectstore.Store, put func(key string, data []byte)) {
	store, err := objectstore.Open(objectstore.Config{URL: "file://" + t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	return store, func(key string, data []byte) {
		if err := store.Put(t.Context(), key, data, objectstore.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestScan_FallsBackOnlyWithoutLosingRecords(t *testing.T) {
	store, put := newStore(t)
	tp, m := event.TP{Topic: event.UUID{1}}, tier.Manifest{Topic: "orders", Partitions: 1}
	upload := func(objects bool) {
		n := int64(len(m.Segments))
		index := event.ObjectRef{ID: event.ObjectID{Sequence: 2 * n}, Size: 1}
		s := tier.Segment{Index: index, Base: n, End: n + 1, Parts: 1}
		m.Segments = append(m.Segments, s)
		put(tier.ManifestKey(tp, event.ObjectID{Sequence: 2*n + 1}), m.Encode())
		for _, key := range segmentKeys(tp, &s) {
			if objects {
				put(key, nil)
			}
		}
	}
	want := func(end int64, problems int) {
		t.Helper()
		p, err := scanPartition(t.Context(), store, tp)
		if err != nil || p.Manifest.End() != end || len(p.Problems) != problems {
			t.Fatalf("%+v, %v; expected the end %d and %d problems", p, err, end, problems)
		}
	}
	upload(true)
	upload(false) // as a deposed leader would leave it
	want(1, 0)
	upload(true)
	want(3, 2)
}

func TestScan_SelectsAnOlderTopicByID(t *testing.T) {
	store, put := newStore(t)
	older, newer := event.UUID{2}, event.UUID{1}
	for written, id := range []event.UUID{older, newer} {
		m := tier.Manifest{Topic: "orders", Partitions: 1, Written: int64(written)}
		put(tier.ManifestKey(event.TP{Topic: id}, event.ObjectID{Sequence: 1}), m.Encode())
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
