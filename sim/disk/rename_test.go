package disk

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// After a power loss, a partition directory that was moved to another store is in exactly one of the two stores, with
// its segments, regardless of which parent was synced.
func TestRename_AcrossStoresIsAtomic(t *testing.T) {
	file := func(kind event.FileKind, shard uint8, partition int32) event.File {
		return event.File{
			Kind: kind, Store: event.Machine{Role: event.RoleShard, Index: shard}, Topic: event.UUID{1},
			Partition: partition,
		}
	}
	const dirs = 4
	moved, stayed := 0, 0
	for seed := range uint64(300) {
		d := New()
		io := uint64(0)
		do := func(order func(b *event.Buf, id event.IOID)) event.Status {
			var b event.Buf
			var ev event.Event
			io++
			order(&b, event.NewIOID(event.MetadataManager, io))
			d.Submit(&b.Effects()[0])
			d.Complete(event.NewIOID(event.MetadataManager, io), &ev)
			return ev.Status
		}
		for p := range int32(dirs) {
			do(func(b *event.Buf, id event.IOID) { b.CreateFile(id, file(event.FileSegment, 0, p)) })
		}
		if seed%3 > 0 {
			do(func(b *event.Buf, id event.IOID) { b.SyncFs(id) })
		}
		do(func(b *event.Buf, id event.IOID) {
			shard := event.Machine{Role: event.RoleShard, Index: 1}
			b.CreateFile(id, event.File{Kind: event.FileIdentity, Store: shard})
		})
		for p := range int32(dirs) {
			s := do(func(b *event.Buf, id event.IOID) {
				b.RenameFile(id, file(event.DirPartition, 0, p), file(event.DirPartition, 1, p))
			})
			if s != event.StatusOK {
				t.Fatalf("rename: %v", s)
			}
			if _, there := d.Size(file(event.FileSegment, 1, p)); !there {
				t.Fatal("segment did not move with its directory")
			}
			if p == 1 && seed%2 == 0 {
				from := event.File{
					Kind: event.DirTopics, Store: event.Machine{Role: event.RoleShard, Index: uint8(seed / 2 % 2)},
				}
				do(func(b *event.Buf, id event.IOID) { b.SyncDir(id, from) })
			}
		}
		if seed%5 == 0 {
			d = d.Clone()
		}
		d.LosePower(Crash{Seed: seed, InFlight: KeepSome, Data: KeepSome, Meta: Keep(seed % 3)})
		for p := range int32(dirs) {
			_, before := d.Size(file(event.FileSegment, 0, p))
			_, after := d.Size(file(event.FileSegment, 1, p))
			if before && after || seed%3 > 0 && !before && !after {
				t.Fatalf("seed %d: directory %d: in old store = %v, in new store = %v; want exactly one",
					seed, p, before, after)
			}
			if seed%2 == 0 && p <= 1 && !after {
				t.Fatalf("seed %d: rename of directory %d was undone although a parent was synced", seed, p)
			}
			if after {
				moved++
			} else if before {
				stayed++
			}
		}
	}
	if moved == 0 || stayed == 0 {
		t.Fatalf("%d directories moved and %d stayed, want both outcomes", moved, stayed)
	}
}
