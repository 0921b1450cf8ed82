package files

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

func open(t *testing.T) *Dir {
	t.Helper()
	d, err := Open(filepath.Join(t.TempDir(), "a", "data"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

func TestOpen_ReportsLockHolder(t *testing.T) {
	d := open(t)
	_, err := Open(d.Root())
	var held *InUse
	if !errors.As(err, &held) {
		t.Fatalf("second Open: %v, want InUse", err)
	}
	if held.PID != os.Getpid() {
		t.Errorf("holder is pid %d, want %d", held.PID, os.Getpid())
	}
	if !strings.Contains(err.Error(), "--data") {
		t.Errorf("error %q does not suggest --data", err)
	}
}

func TestOpen_LeavesNothingButTheLockAndTheProbe(t *testing.T) {
	d := open(t)
	entries, err := os.ReadDir(d.Root())
	if err != nil {
		t.Fatal(err)
	}
	if len(entries) != 2 || entries[0].Name() != "lock" || entries[1].Name() != "probe" {
		t.Errorf("entries %v, want lock and probe", entries)
	}
}

func TestOpen_AfterCloseTakesTheLockAgain(t *testing.T) {
	root := t.TempDir()
	for range 3 {
		d, err := Open(root)
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOpen_RejectsRegularFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	if err := os.WriteFile(path, nil, filePerm); err != nil {
		t.Fatal(err)
	}
	if d, err := Open(path); err == nil {
		t.Fatalf("opened %s", d.Root())
	}
}

func TestLock_ExcludesBrokers(t *testing.T) {
	root := t.TempDir()
	if _, err := Lock(root); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("unused directory: got %v, want ErrNotExist", err)
	}
	d, err := Open(root)
	if err != nil {
		t.Fatal(err)
	}
	var held *InUse
	if _, err := Lock(root); !errors.As(err, &held) {
		t.Errorf("locked directory: got %v, want InUse", err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	release, err := Lock(root)
	if err != nil {
		t.Fatal(err)
	}
	if d, err := Open(root); err == nil {
		t.Errorf("a broker opened %s while it was held", d.Root())
	}
	if err := release(); err != nil {
		t.Fatal(err)
	}
}

func TestParseStore(t *testing.T) {
	for name, want := range map[string]event.Machine{
		"home": event.MetadataManager, "shard-0": event.Shard0, "shard-255": {Role: event.RoleShard, Index: 255},
	} {
		if got, ok := ParseStore(name); !ok || got != want {
			t.Errorf("ParseStore(%q) = %s, %v", name, got, ok)
		}
	}
	for _, name := range []string{"", "lock", "shard-", "shard-256", "shard-00", "shard--1", "front-0", "Home"} {
		if got, ok := ParseStore(name); ok {
			t.Errorf("ParseStore(%q) = %s", name, got)
		}
	}
}

// anyFile draws a file or directory of any kind.
func anyFile(t *rapid.T) event.File {
	store := rapid.SampledFrom([]event.Machine{event.MetadataManager, event.Shard0,
		{Role: event.RoleShard, Index: 7}}).Draw(t, "store")
	kind := event.FileKind(rapid.IntRange(int(event.FileHardState), int(event.DirTopics)).Draw(t, "kind"))
	f := event.File{Kind: kind, Store: store}
	switch kind {
	case event.FileChunk:
		f.Base = rapid.Int64Range(0, 1e9).Draw(t, "base")
	case event.FileCheckpoint:
		f.Base = rapid.Int64Range(0, 1).Draw(t, "base")
	case event.FileSegment, event.FileIndex:
		f.Base = rapid.Int64Min(0).Draw(t, "base")
	}
	switch kind {
	case event.FileSegment, event.FileIndex, event.DirPartition, event.DirTombstone:
		copy(f.Topic[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "topic"))
		f.Partition = rapid.Int32Min(0).Draw(t, "partition")
	}
	return f
}

// FS-3: every path parses back to its file.
func TestParse_InvertsPath(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := anyFile(t)
		if f.Kind == event.DirStore {
			return // its parent, the data directory, is never listed
		}
		got, ok := Parse(f.Dir(), filepath.Base(f.Path()))
		if !ok || got != f {
			t.Fatalf("Parse(%s, %s) = %v %v", f.Dir(), filepath.Base(f.Path()), got, ok)
		}
	})
}

// FS-3: Parse rejects names that Path would not produce.
func TestParse_AcceptsOnlyCanonicalNames(t *testing.T) {
	const id = "00112233445566778899aabbccddeeff"
	dirs := []event.File{
		{Kind: event.DirStore}, {Kind: event.DirJournal}, {Kind: event.DirTopics},
		{Kind: event.DirPartition, Partition: 1}, {Kind: event.DirTombstone}, {},
	}
	names := []string{
		"", ".", "..", "hard-state ", "Hard-state", "checkpoint-", "checkpoint--1", "checkpoint-00", "checkpoint-x",
		"3", "00000003.tmp", "+0000003", "-0000003", "0000000003", "99999999999999999999", id, id + "-", id + "--1",
		id + "-01", strings.ToUpper(id) + "-1", id + "-1.deleted.deleted", id + "-4294967296",
		"00000000000000000001.log~",
		"1.log", "-0000000000000000001.log", "00000000000000000001.LOG", "99999999999999999999.index", "lost+found",
	}
	for _, dir := range dirs {
		for _, name := range names {
			if f, ok := Parse(dir, name); ok {
				t.Errorf("Parse(%s, %q) = %v", dir, name, f)
			}
		}
	}
}

func TestList_SortsEntriesAndCountsUnknownNames(t *testing.T) {
	d := open(t)
	journal := event.File{Kind: event.DirJournal, Store: event.Shard0}
	for _, base := range []int64{2, 0, 1} {
		f := event.File{Kind: event.FileChunk, Store: event.Shard0, Base: base}
		if err := d.MakeParents(f); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(d.Path(f), make([]byte, 100*base), filePerm); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"note.txt", "00000001.bak"} {
		if err := os.WriteFile(filepath.Join(d.Path(journal), name), nil, filePerm); err != nil {
			t.Fatal(err)
		}
	}
	// A directory with a file's name also counts as unknown.
	if err := os.Mkdir(filepath.Join(d.Path(journal), "00000009"), dirPerm); err != nil {
		t.Fatal(err)
	}
	infos, err := d.List(journal)
	if err != nil {
		t.Fatal(err)
	}
	if len(infos) != 4 {
		t.Fatalf("%d entries, want 3 and the count of unknown ones: %v", len(infos), infos)
	}
	for i, info := range infos[:3] {
		if info.File.Base != int64(i) || info.Size != int64(100*i) {
			t.Errorf("entry %d is %v", i, info)
		}
	}
	if last := infos[3]; last.File != (event.File{}) || last.Size != 3 {
		t.Errorf("unknown names: %v, want a count of 3", last)
	}
}

func TestAlloc_AlignsAndZeroes(t *testing.T) {
	for _, size := range []int{0, 1, 511, 4096, 4097, 12288, 1 << 20, 1<<20 + 1} {
		for range 20 {
			p := Alloc(size)
			if len(p) != size || cap(p) < size || !Aligned(p) {
				t.Fatalf("Alloc(%d): len %d, aligned %v", size, len(p), Aligned(p))
			}
			for i := range p {
				if p[i] != 0 {
					t.Fatalf("Alloc(%d): byte %d is not zero", size, i)
				}
				p[i] = 0xff
			}
		}
	}
}

func TestBlocks_RoundTripInEveryMode(t *testing.T) {
	for _, m := range []Mode{{Direct: true, DSync: true}, {Direct: true}, {DSync: true}, {}} {
		t.Run(m.String(), func(t *testing.T) {
			fd, err := OpenMode(filepath.Join(t.TempDir(), "f"), m)
			if errors.Is(err, unix.EINVAL) {
				t.Skipf("this file system does not support %s", m)
			}
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := unix.Close(fd); err != nil {
					t.Error(err)
				}
			}()
			want := Alloc(3 * event.BlockSize)
			for i := range want {
				want[i] = byte(i / 7)
			}
			if err := WriteBlocks(fd, want, event.BlockSize, true, m); err != nil {
				t.Fatal(err)
			}
			got := Alloc(8 * event.BlockSize)
			n, err := ReadBlocks(fd, got, event.BlockSize)
			if err != nil || n != len(want) || !bytes.Equal(got[:n], want) {
				t.Fatalf("read %d bytes (%v), want the %d written", n, err, len(want))
			}
			// A read stops at an unaligned end of file.
			if err := unix.Ftruncate(fd, event.BlockSize+5); err != nil {
				t.Fatal(err)
			}
			if n, err := ReadBlocks(fd, got, event.BlockSize); err != nil || n != 5 {
				t.Fatalf("read %d bytes (%v) after truncation, want 5", n, err)
			}
		})
	}
}

func TestCache_AcquiredHandleSurvivesInvalidate(t *testing.T) {
	d := open(t)
	f := event.File{Kind: event.FileSegment, Store: event.Shard0, Base: 1}
	if err := d.MakeParents(f); err != nil {
		t.Fatal(err)
	}
	h, err := d.Acquire(f, true)
	if err != nil {
		t.Fatal(err)
	}
	d.Invalidate(f)
	if err := unix.Fstat(h.FD, &unix.Stat_t{}); err != nil {
		t.Fatalf("descriptor closed while in use: %v", err)
	}
	again, err := d.Acquire(f, false)
	if err != nil {
		t.Fatal(err)
	}
	if again == h {
		t.Error("Acquire returned an invalidated handle")
	}
	d.Release(again)
	d.Release(h)
	if n := d.OpenFiles(); n != 1 {
		t.Errorf("%d files open, want 1", n)
	}
}

// Cached never opens a file, and ReleaseAsync closes it in the background.
func TestCache_NonBlockingAccess(t *testing.T) {
	d := open(t)
	f := event.File{Kind: event.FileSegment, Store: event.Shard0, Base: 1}
	if err := d.MakeParents(f); err != nil {
		t.Fatal(err)
	}
	if h := d.Cached(f); h != nil {
		t.Fatal("Cached returned a file that was never opened")
	}
	h, err := d.Acquire(f, true)
	if err != nil {
		t.Fatal(err)
	}
	same := d.Cached(f)
	if same != h || same.Descriptor() != h.FD {
		t.Fatalf("Cached = %v, want %v", same, h)
	}
	d.Release(h)
	d.Invalidate(event.File{})
	if h := d.Cached(f); h != nil {
		t.Error("Cached returned an invalidated handle")
	}
	if err := unix.Fstat(same.FD, &unix.Stat_t{}); err != nil {
		t.Fatalf("descriptor closed while in use: %v", err)
	}
	d.ReleaseAsync(same)
	d.closing.Wait()
	if err := unix.Fstat(same.FD, &unix.Stat_t{}); !errors.Is(err, unix.EBADF) {
		t.Errorf("fstat after the last release: got %v, want EBADF", err)
	}
}

func TestProbeWith_VerifiesData(t *testing.T) {
	d := open(t)
	write := func(fd int, p []byte) error { return WriteBlocks(fd, p, 0, true, d.Mode()) }
	read := func(fd int, p []byte) (int, error) { return ReadBlocks(fd, p, 0) }
	broken := errors.New("broken")
	for name, c := range map[string]struct {
		write func(int, []byte) error
		read  func(int, []byte) (int, error)
		want  string
	}{
		"success":     {write, read, ""},
		"write error": {func(int, []byte) error { return broken }, read, "broken"},
		"lost write":  {func(fd int, p []byte) error { return write(fd, Alloc(len(p))) }, read, "data differs"},
		"read error":  {write, func(int, []byte) (int, error) { return 0, broken }, "broken"},
		"short read": {write, func(fd int, p []byte) (int, error) {
			n, err := read(fd, p)
			return n / 2, err
		}, "unexpected EOF"},
		"nothing read": {write, func(_ int, p []byte) (int, error) { return len(p), nil }, "data differs"},
	} {
		switch err := d.ProbeWith(c.write, c.read); {
		case c.want == "" && err != nil:
			t.Errorf("%s: %v", name, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestCache_EvictsLeastRecentlyUsed(t *testing.T) {
	d := open(t)
	d.cache.init(3)
	file := func(base int64) event.File {
		return event.File{Kind: event.FileChunk, Store: event.MetadataManager, Base: base}
	}
	if err := d.MakeParents(file(0)); err != nil {
		t.Fatal(err)
	}
	held, err := d.Acquire(file(0), true)
	if err != nil {
		t.Fatal(err)
	}
	for base := int64(1); base <= 10; base++ {
		h, err := d.Acquire(file(base), true)
		if err != nil {
			t.Fatal(err)
		}
		d.Release(h)
	}
	if n := d.OpenFiles(); n != 3 {
		t.Errorf("%d files open, want 3", n)
	}
	same, err := d.Acquire(file(0), false)
	if err != nil {
		t.Fatal(err)
	}
	if same != held {
		t.Error("a handle in use was evicted")
	}
	d.Release(same)
	d.Release(held)
}

func TestOpen_RejectsForeignDirectory(t *testing.T) {
	for _, c := range []struct {
		name    string
		entries []string // a trailing / marks a directory
		foreign bool
	}{
		{"nothing", nil, false},
		{"a new file system", []string{"lost+found/"}, false},
		{"an interrupted first start", []string{"lock", "probe"}, false},
		{"a store and a note", []string{"home/", "note"}, false},
		{"a note", []string{"note"}, true},
		{"a directory", []string{"photos/"}, true},
		{"a file with a store's name", []string{"home"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := t.TempDir()
			for _, name := range c.entries {
				var err error
				if dir, ok := strings.CutSuffix(name, "/"); ok {
					err = os.Mkdir(filepath.Join(root, dir), dirPerm)
				} else {
					err = os.WriteFile(filepath.Join(root, name), nil, filePerm)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			d, err := Open(root)
			var foreign *Foreign
			if errors.As(err, &foreign) != c.foreign || err != nil && !c.foreign {
				t.Fatalf("Open: %v", err)
			}
			if !c.foreign {
				if err := d.Close(); err != nil {
					t.Error(err)
				}
				return
			}
			if entries, err := os.ReadDir(root); err != nil || len(entries) != len(c.entries) {
				t.Errorf("got entries %v, %v, want the directory unchanged", entries, err)
			}
		})
	}
}

// OpenFiles counts the files that the cache holds open.
func (d *Dir) OpenFiles() int {
	d.cache.mu.Lock()
	defer d.cache.mu.Unlock()
	return len(d.cache.open)
}

func TestCache_InvalidatesTheContentsOfADirectory(t *testing.T) {
	segment := event.File{Kind: event.FileSegment, Store: event.Shard0, Partition: 1}
	sibling, other, chunk := segment, segment, event.File{Kind: event.FileChunk, Store: event.Shard0}
	sibling.Base, other.Partition = 1, 2
	for f, want := range map[event.File]int{
		segment: 3, segment.Dir(): 2, segment.Dir().Dir(): 1, chunk.Dir(): 3, chunk.Dir().Dir(): 0,
		{Kind: event.DirStore, Store: event.MetadataManager}: 4,
	} {
		d := open(t)
		for _, cached := range []event.File{segment, sibling, other, chunk} {
			if err := d.MakeParents(cached); err != nil {
				t.Fatal(err)
			}
			h, err := d.Acquire(cached, true)
			if err != nil {
				t.Fatal(err)
			}
			d.Release(h)
		}
		d.Invalidate(f)
		if d.OpenFiles() != want || d.Cached(f) != nil {
			t.Errorf("%s: %d files stay open, want %d", f.Path(), d.OpenFiles(), want)
		}
	}
}

func TestCacheSize_LeavesRoomForConnections(t *testing.T) {
	for _, c := range []struct{ limit, connections, want int }{
		{1024, 10_000, 512}, {32_768, 10_000, 16_384}, {131_072, 10_000, 65_536}, {131_072, 120_000, 16_384},
		{1 << 20, 10_000, 524_288},
	} {
		if got := cacheSize(c.limit, c.connections); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// BenchmarkInvalidate caches and removes the file of one partition, beside those of other partitions.
func BenchmarkInvalidate(b *testing.B) {
	for _, cached := range []int{1 << 10, 1 << 19} {
		b.Run(fmt.Sprint("files=", cached), func(b *testing.B) {
			var c cache
			c.init(cached + 1)
			f := event.File{Kind: event.FileSegment}
			for f.Partition = range int32(cached) {
				c.add(&Handle{file: f}) // The reference that add returns keeps the descriptor from being closed.
			}
			f.Partition++
			for b.Loop() {
				c.add(&Handle{file: f})
				c.invalidate(f.Dir())
			}
		})
	}
}
