package disk

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// oneChunk is the journal file that newLetterDisk fills with one letter per block.
var oneChunk = event.File{Kind: event.FileChunk, Store: event.MetadataManager}

func newLetterDisk(t *testing.T, letters string) *Disk {
	t.Helper()
	d := New()
	do := func(e event.Effect) {
		var ev event.Event
		e.IO = event.NewIOID(event.MetadataManager, d.seq+1)
		d.Submit(&e)
		d.Complete(e.IO, &ev)
		if ev.Status != event.StatusOK {
			t.Fatalf("%s: %s", &e, ev.Status)
		}
	}
	do(event.Effect{Op: event.OpCreateFile, File: oneChunk})
	do(event.Effect{Op: event.OpSyncFs})
	for i := range letters {
		p := bytes.Repeat([]byte{letters[i]}, event.BlockSize)
		do(event.Effect{
			Op: event.OpWriteFile, File: oneChunk, Offset: int64(i) * event.BlockSize, Length: event.BlockSize, Data: p,
			Durable: true,
		})
	}
	return d
}

// letters returns the first byte of each block of oneChunk.
func letters(d *Disk) (out string) {
	image, _ := d.Image(oneChunk)
	for at := 0; at < len(image); at += event.BlockSize {
		out += string(rune(image[at]))
	}
	return out
}

func put(d *Disk, block int64, letter byte, durable bool) {
	var ev event.Event
	e := event.Effect{
		Op: event.OpWriteFile, IO: event.NewIOID(event.MetadataManager, d.seq+1), File: oneChunk,
		Offset: block * event.BlockSize, Length: event.BlockSize,
		Data: bytes.Repeat([]byte{letter}, event.BlockSize), Durable: durable,
	}
	d.Submit(&e)
	d.Complete(e.IO, &ev)
}

func TestDamage_Blocks(t *testing.T) {
	d := newLetterDisk(t, "abc")
	put(d, 1, 'B', true)
	d.RevertBlock(oneChunk, event.BlockSize)
	if letters(d) != "abc" {
		t.Errorf("after a lost write: got %q, want abc", letters(d))
	}
	put(d, 1, 'B', true)
	d.Misdirect(oneChunk, event.BlockSize, oneChunk, 2*event.BlockSize)
	if letters(d) != "abB" {
		t.Errorf("after a misdirected write: got %q, want abB", letters(d))
	}
	d.Zero(oneChunk, 0)
	if letters(d) != "\x00bB" {
		t.Errorf("after zeroing block 0: got %q", letters(d))
	}
	before := letters(d)
	d.LosePower(Crash{})
	if letters(d) != before {
		t.Errorf("after power loss: got %q, want %q", letters(d), before)
	}
}

// A failed sync drops the writes it covered. The next sync succeeds, but does not make them durable.
func TestFailSync_DropsCoveredWrites(t *testing.T) {
	for keep, want := range map[Keep]string{KeepNone: "abC", KeepAll: "aBC"} {
		d := newLetterDisk(t, "abc")
		put(d, 1, 'B', false)
		var ev event.Event
		d.Submit(&event.Effect{Op: event.OpSyncFs, IO: event.NewIOID(event.MetadataManager, 900)})
		put(d, 2, 'C', false) // not covered
		if !d.FailSync(event.NewIOID(event.MetadataManager, 900), 7, keep, &ev) || ev.Status != event.StatusIOError {
			t.Fatal(ev)
		}
		if letters(d) != want {
			t.Errorf("keep %s: reads see %q, want %q", keep, letters(d), want)
		}
		for i, status := range []event.Status{event.StatusIOError, event.StatusOK} { // SyncFile reports the error once
			io := event.NewIOID(event.MetadataManager, 910+uint64(i))
			d.Submit(&event.Effect{Op: event.OpSyncFile, File: oneChunk, IO: io})
			d.Complete(io, &ev)
			if ev.Status != status {
				t.Errorf("sync %d of the file: %s, want %s", i, ev.Status, status)
			}
		}
		d.Submit(&event.Effect{Op: event.OpSyncFs, IO: event.NewIOID(event.MetadataManager, 901)})
		d.Complete(event.NewIOID(event.MetadataManager, 901), &ev)
		d.LosePower(Crash{})
		if ev.Status != event.StatusOK || letters(d) != want {
			t.Errorf("keep %s: the next sync is %s and leaves %q, want %q", keep, ev.Status, letters(d), want)
		}
	}
}

// Restore durably replaces a directory with a snapshot, and returns a snapshot that undoes this.
func TestSnapshot_Restore(t *testing.T) {
	d := newLetterDisk(t, "abc")
	dir := oneChunk.Dir()
	old := d.Copy(dir)
	put(d, 1, 'B', true)
	digest := d.DigestOf(dir)
	right := d.Restore(dir, old)
	d.LosePower(Crash{})
	if letters(d) != "abc" || d.DigestOf(dir) == digest {
		t.Errorf("after restoring the old snapshot: got %q, want abc", letters(d))
	}
	put(d, 0, 'A', true)
	if got := old.File(dir, oneChunk); got[0] != 'a' {
		t.Errorf("a write to the restored file changed the snapshot: got %q", got[0])
	}
	d.Restore(dir, right)
	d.LosePower(Crash{})
	if letters(d) != "aBc" || d.DigestOf(dir) != digest {
		t.Errorf("after undoing the restore: got %q, want aBc", letters(d))
	}
}

// A shortened file stays short after a power loss, and reads as zeros where it grows again.
func TestDamage_Files(t *testing.T) {
	d := newLetterDisk(t, "abcd")
	put(d, 2, 'C', false)
	if !d.Shorten(oneChunk, 2*event.BlockSize+1) || letters(d) != "abC" {
		t.Errorf("after Shorten: got %q, want abC", letters(d))
	}
	put(d, 3, 'd', false)
	if image, _ := d.Image(oneChunk); len(image) != 4*event.BlockSize || image[2*event.BlockSize] != 'C' ||
		image[2*event.BlockSize+1] != 0 {
		t.Errorf("after extending again: got %q, %d bytes", letters(d), len(image))
	}
	d.LosePower(Crash{})
	if letters(d) != "abc" {
		t.Errorf("after power loss: got %q, want abc", letters(d))
	}
	if d.Shorten(oneChunk, event.BlockSize*4) {
		t.Error("Shorten past the end of the file returned true")
	}
	if !d.LoseFile(oneChunk) || d.LoseFile(oneChunk) {
		t.Error("LoseFile: want true, then false")
	}
	d.LosePower(Crash{Data: KeepAll, Meta: KeepAll})
	if letters(d) != "" || d.Used() != 0 {
		t.Errorf("lost file reappeared with %q", letters(d))
	}
}
