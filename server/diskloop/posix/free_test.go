package posix

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"golang.org/x/sys/unix"
)

// createLargeFile creates a segment large enough to be freed in steps, and opens it for reading.
func (r *fixture) createLargeFile() (f event.File, reader *os.File) {
	r.t.Helper()
	f = event.File{Kind: event.FileSegment, Store: event.Shard0, Topic: event.UUID{1}}
	r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) })
	if err := os.Truncate(r.dir.Path(f), largeFileSize+4*freeStep); err != nil {
		r.t.Fatal(err)
	}
	reader, err := os.Open(r.dir.Path(f))
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = reader.Close() })
	return f, reader
}

func TestRemove_KeepsOpenFileReadable(t *testing.T) {
	r := newFixture(t)
	f, reader := r.createLargeFile()
	r.ok(func(b *event.Buf, io event.IOID) { b.RemoveFile(io, f.Dir()) })
	if _, err := os.Stat(r.dir.Path(f)); !os.IsNotExist(err) {
		t.Errorf("stat after removal: got %v, want ErrNotExist", err)
	}
	for range 50 { // long enough for a truncation to happen
		if n, err := reader.ReadAt(make([]byte, block), largeFileSize+4*freeStep-block); n != block {
			t.Fatalf("read of the removed file: got %d bytes, %v, want a full block", n, err)
		}
		time.Sleep(time.Millisecond)
	}
}

func TestShrink_TruncatesUnusedFile(t *testing.T) {
	r := newFixture(t)
	f, reader := r.createLargeFile()
	file, err := os.OpenFile(r.dir.Path(f), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	if err := os.Remove(file.Name()); err != nil {
		t.Fatal(err)
	}
	if isLastDescriptor(file) {
		t.Fatal("isLastDescriptor = true while a reader has the file open")
	}
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	r.dir.Invalidate(event.File{})
	if !isLastDescriptor(file) {
		var fs unix.Statfs_t
		_ = unix.Fstatfs(int(file.Fd()), &fs)
		t.Skipf("file system %#x does not support leases, so large files are freed at once", fs.Type)
	}
	r.loop.shrink(file)
	if info, err := file.Stat(); err != nil || info.Size() > freeStep {
		t.Errorf("got %d bytes, %v, want at most freeStep", info.Size(), err)
	}
}

func TestShrink_KeepsHardLinkedFile(t *testing.T) {
	r := newFixture(t)
	f, _ := r.createLargeFile()
	file, err := os.OpenFile(r.dir.Path(f), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	backup := file.Name() + ".backup"
	if err := errors.Join(os.Link(file.Name(), backup), os.Remove(file.Name())); err != nil {
		t.Fatal(err)
	}
	r.loop.shrink(file)
	if info, err := os.Stat(backup); err != nil || info.Size() != largeFileSize+4*freeStep {
		t.Errorf("the backup was truncated: %+v, %v", info, err)
	}
}
