package files

import (
	"errors"
	"path"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
)

// FuzzName checks FS-3 for entry names in each of a store's directories.
func FuzzName(f *testing.F) {
	shard := event.Machine{Role: event.RoleShard, Index: 3}
	dirs := []event.File{
		{Kind: event.DirStore, Store: shard}, {Kind: event.DirJournal, Store: shard}, {
			Kind: event.DirTopics, Store: shard,
		},
		{Kind: event.DirPartition, Store: shard, Topic: event.UUID{1}, Partition: 7},
	}
	for i, d := range dirs {
		for kind := event.FileKind(0); kind < 32; kind++ {
			file := event.File{Kind: kind, Store: shard, Topic: event.UUID{1}, Partition: 7, Base: 5}
			if kind != event.FileNone && file.Dir() == d {
				f.Add(uint8(i), []byte(path.Base(file.Path())))
			}
		}
	}
	f.Add(uint8(0), []byte("../hard-state"))
	f.Fuzz(func(t *testing.T, dir uint8, name []byte) {
		names := fuzz.Decoder[event.File]{
			Decode: func(p []byte) (event.File, error) {
				file, ok := Parse(dirs[int(dir)%len(dirs)], string(p))
				if !ok {
					return file, errors.New("not a store file")
				}
				return file, nil
			},
			Encode: func(file event.File) []byte { return []byte(path.Base(file.Path())) },
			Same:   func(file, again event.File) bool { return file == again },
		}
		names.Check(t, name)
		if m, ok := ParseStore(string(name)); ok &&
			(event.File{Kind: event.DirStore, Store: m}).Path() != string(name) {
			t.Fatalf("ParseStore accepted non-canonical name %q as %v", name, m)
		}
	})
}
