package metadata

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// applyAndReload applies each record, and after each rebuilds the image from its encoded snapshot.
func applyAndReload(t *testing.T, im *Image, records ...Record) *Image {
	t.Helper()
	for _, r := range records {
		edit := im.Edit()
		if err := edit.ApplySnapshotRecord(r); err != nil {
			t.Fatal(err)
		}
		snapshot, _ := edit.Image().Records(SnapshotCursor{}, 1000)
		edit = New(event.UUID{1}).Edit()
		for _, saved := range snapshot {
			decoded, err := Decode(Append(nil, saved))
			if _, isConfig := decoded.(*ConfigRecord); err != nil || isConfig {
				t.Fatalf("the snapshot has %+v: %v", saved, err)
			}
			if err := edit.ApplySnapshotRecord(decoded); err != nil {
				t.Fatal(err)
			}
		}
		im = edit.Image()
	}
	return im
}

func TestConvert(t *testing.T) {
	full := strings.Repeat("a", 32767)
	configs := func(null bool, pairs ...string) (records []Record) {
		for p := range slices.Chunk(pairs, 2) {
			records = append(records, &ConfigRecord{Type: 96, Name: "m", Key: p[0], Value: p[1], Null: null})
		}
		return records
	}
	im := applyAndReload(t, New(event.UUID{1}), append(
		configs(false, "state", "paused", "topics", ".*", "revision", "9", "id", "7", "status.revision", "8",
			"status.problems", "one\ntwo", "status.owned.0", full, "status.owned.1", "b", "status.owned.2", ""),
		&TopicRecord{Name: "t", ID: event.UUID{2}},
		&ConfigRecord{Type: 2, Name: "t", Key: "mirror.origin", Value: "m 7 03000000000000000000000000000000 5 a,b"},
		&ConfigRecord{Type: 97, Name: "cluster", Key: "backup.completed.ms", Value: "11"},
		&ConfigRecord{Type: 97, Name: "cluster", Key: "backup.attempt.ms", Value: "12"})...)

	want := NewMirror("m", event.MirrorDefinition{
		ID: 7, Revision: 9, State: MirrorPaused, Configs: []event.ConfigEntry{{Key: "topics", Value: ".*"}},
	})
	want.Status, want.Owned = event.MirrorStatus{Revision: 8, Problems: []string{"one", "two"}}, full+"b"
	if got, _ := im.Mirror("m"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %+v and %d owned bytes", got.MirrorDefinition, got.Status, len(got.Owned))
	}
	origin := event.Origin{Mirror: "m", MirrorID: 7, Topic: event.UUID{3}, CreatedMs: 5, Clusters: []string{"a", "b"}}
	if got, role := im.Origin("t"); !reflect.DeepEqual(got, origin) || role != event.Mirrored {
		t.Errorf("got the origin %+v and the role %d", got, role)
	}
	if got := im.Backups(); got.CompletedMs != 11 || got.AttemptedMs != 12 {
		t.Errorf("got the backups %+v", got)
	}

	im = applyAndReload(t, im, configs(false, "status.owned.0", "c", "status.owned.1", "")...)
	if got, _ := im.Mirror("m"); got.Owned != "c" {
		t.Errorf("a shorter list of owned entries is %.20q", got.Owned)
	}
	im = applyAndReload(t, im, configs(true, "id", "", "revision", "", "state", "", "topics", "")...)
	if _, role := im.Origin("t"); im.MirrorCount() != 0 || role != event.Promoted {
		t.Errorf("a deletion leaves %d mirrors and the role %d", im.MirrorCount(), role)
	}
}
