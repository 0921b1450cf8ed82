package backup

import (
	"encoding/hex"
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/coretest/golden"
)

func exampleManifest() *manifest {
	chunk := backup.Chunk{Location: backup.Location{Object: "data/run/0"}, Size: 70, Base: 3, Next: 5}
	return &manifest{
		Summary: Summary{ID: "20300131T090000Z"},
		Snapshot: backup.Snapshot{
			Topics:  []*backup.Topic{{Name: "orders", Logs: []*backup.Log{{Chunks: []backup.Chunk{chunk}}}}},
			Offsets: []backup.Offset{{Group: "billing", Topic: "orders", Metadata: []byte{0xff}}},
		},
	}
}

func TestManifest_DetectsEveryChangedByteAndTruncation(t *testing.T) {
	data, err := exampleManifest().encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decodeManifest("key", data); err != nil || !reflect.DeepEqual(got, exampleManifest()) {
		t.Fatalf("decoded %+v, %v", got, err)
	}
	for i := range data {
		changed := slices.Clone(data)
		changed[i] ^= 1
		if _, err := decodeManifest("key", changed); !isUnreadable(err) {
			t.Errorf("a change of byte %d returns %v", i, err)
		}
		if _, err := decodeManifest("key", data[:i]); !errors.Is(err, ErrDamaged) {
			t.Errorf("a truncation to %d bytes returns %v", i, err)
		}
	}
}

// The compressed bytes depend on the release of Go, so this decodes a manifest of the first release.
func TestManifest_IsFrozen(t *testing.T) {
	golden.Frozen(t, "testdata/frozen.txt", golden.Fields("json", Summary{}, manifest{}))
	text, err := os.ReadFile("testdata/manifest-0.1.0.hex")
	if err != nil {
		t.Fatal(err)
	}
	data, err := hex.DecodeString(strings.ReplaceAll(string(text), "\n", ""))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decodeManifest("key", data); err != nil || !reflect.DeepEqual(got, exampleManifest()) {
		t.Errorf("decoded %+v, %v", got, err)
	}
}

func TestManifest_RejectsImpossibleContent(t *testing.T) {
	for name, change := range map[string]func(*backup.Snapshot, *backup.Log){
		"object outside the location": func(_ *backup.Snapshot, l *backup.Log) { l.Chunks[0].Object = "data/../../x" },
		"huge chunk":                  func(_ *backup.Snapshot, l *backup.Log) { l.Chunks[0].Size = 1 << 40 },
		"overlapping chunks": func(_ *backup.Snapshot, l *backup.Log) {
			l.Chunks = slices.Repeat(l.Chunks, 2)
		},
		"huge start offset":          func(_ *backup.Snapshot, l *backup.Log) { l.Start = 1 << 62 },
		"missing log":                func(s *backup.Snapshot, _ *backup.Log) { s.Topics[0].Logs[0] = nil },
		"offset without a partition": func(s *backup.Snapshot, _ *backup.Log) { s.Offsets[0].Partition = 1 },
	} {
		m := exampleManifest()
		change(&m.Snapshot, m.Snapshot.Topics[0].Logs[0])
		data, err := m.encode()
		if err == nil {
			_, err = decodeManifest("key", data)
		}
		if !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
