package tier

import (
	"encoding/hex"
	"reflect"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
)

func example() (*Manifest, []Block) {
	blocks := []Block{
		{End: 20, MaxTimestamp: 7, Size: 100, Aborted: 1, Checksum: 1},
		{End: 25, MaxTimestamp: 9, Pos: 124, Size: 61, Checksum: 2},
		{End: 30, MaxTimestamp: -1, Part: 1, Size: 70, Checksum: 3},
	}
	return &Manifest{
		Topic: "orders", Partitions: 3, Configs: []event.ConfigEntry{{Key: "retention.ms", Value: "-1"}}, Written: 99,
		Start: 12, Epochs: []log.EpochEntry{{Epoch: 1, Start: 12}, {Epoch: 4, Start: 25}},
		Segments: []Segment{{
			Index: RefTo(event.ObjectID{Epoch: 4, Sequence: 1}, encodeIndex(blocks)), Base: 10, End: 30, Size: 231,
			MaxTimestamp: 9, Uploaded: 98, Parts: 2,
		}},
	}, blocks
}

func TestFormat_IsStable(t *testing.T) {
	m, blocks := example()
	tp, id := event.TP{Topic: event.UUID{1}, Partition: 2}, m.Segments[0].Index.ID
	golden.Frozen(t, "testdata/objects.txt", ManifestKey(tp, id)+"\n"+hex.Dump(m.Encode())+IndexKey(tp, id)+"\n"+
		hex.Dump(encodeIndex(blocks))+DataKey(tp, id, 1)+"\n"+hex.Dump(encodeProducers("cluster", []byte("state"))))
	if got, err := DecodeManifest(m.Encode()); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("manifest: %+v, %v", got, err)
	}
	if got, err := m.Segments[0].DecodeIndex(encodeIndex(blocks)); err != nil || !slices.Equal(got, blocks) {
		t.Errorf("index: %+v, %v", got, err)
	}
}

func TestFormat_DetectsEveryChangedOrMissingByte(t *testing.T) {
	m, blocks := example()
	for _, object := range [][]byte{m.Encode(), encodeIndex(blocks)} {
		for i := range object {
			changed := slices.Clone(object)
			changed[i] ^= 1
			for _, p := range [][]byte{changed, object[:i]} {
				_, asManifest := DecodeManifest(p)
				if _, asIndex := m.Segments[0].DecodeIndex(p); asManifest == nil || asIndex == nil {
					t.Fatalf("%x is accepted", p)
				}
			}
		}
	}
	blocks[0].Checksum++
	if _, err := m.Segments[0].DecodeIndex(encodeIndex(blocks)); err == nil {
		t.Error("the valid index of another segment is accepted")
	}
}

func TestParseKey(t *testing.T) {
	tp, id := event.TP{Topic: event.UUID{1}, Partition: 1}, event.ObjectID{Epoch: 3, Sequence: 44}
	for key, want := range map[string]bool{
		ManifestKey(tp, id): true, DataKey(tp, id, 7): true, IndexKey(tp, id) + ".123.tmp": true,
		OwnerKey: false, PartitionPrefix(tp) + "3-44.index": false, PartitionPrefix(tp) + "notes.txt": false,
		IndexKey(event.TP{Topic: tp.Topic, Partition: 10}, id): false,
	} {
		if got, ok := ParseKey(tp, key); ok != want || ok && got != id {
			t.Errorf("%s: %v, %t", key, got, ok)
		}
	}
}

// FuzzObjects seals arbitrary content, so that it reaches the decoders.
func FuzzObjects(f *testing.F) {
	m, blocks := example()
	for _, object := range [][]byte{m.Encode(), encodeIndex(blocks)} {
		f.Add(object[headerSize : len(object)-checksumSize])
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		object := seal(manifestMagic, append(make([]byte, headerSize), content...))
		if m, err := DecodeManifest(object); err == nil && !slices.Equal(m.Encode(), object) {
			t.Fatalf("%x decodes to %+v, which encodes differently", object, m)
		}
		s := m.Segments[0]
		object = seal(indexMagic, append(make([]byte, headerSize), content...))
		s.Index = RefTo(s.Index.ID, object)
		if blocks, err := s.DecodeIndex(object); err == nil && !slices.Equal(encodeIndex(blocks), object) {
			t.Fatalf("%x decodes to %+v, which encodes differently", object, blocks)
		}
	})
}
