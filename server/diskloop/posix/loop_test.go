package posix

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/server/files"
)

const block = event.BlockSize

// fixture runs a loop on a real directory. Its do method submits one effect and waits for the completion.
type fixture struct {
	t    *testing.T
	dir  *files.Dir
	loop *Loop
	buf  event.Buf
	next uint64

	mu   sync.Mutex
	wait map[event.IOID]chan event.Event
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	dir, err := files.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	r := &fixture{t: t, dir: dir, wait: make(map[event.IOID]chan event.Event)}
	r.loop = New(dir, slog.New(slog.DiscardHandler), r.done)
	t.Cleanup(func() {
		r.loop.Close()
		if err := dir.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

func (r *fixture) done(ev event.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.wait[ev.IO]
	if c == nil {
		r.t.Errorf("IO-1: completion of %s, which is not in flight", ev.IO)
		return
	}
	delete(r.wait, ev.IO)
	c <- ev
}

func (r *fixture) submit(emit func(b *event.Buf, io event.IOID)) chan event.Event {
	r.next++
	io := event.NewIOID(event.Shard0, r.next)
	c := make(chan event.Event, 1)
	r.mu.Lock()
	r.wait[io] = c
	r.mu.Unlock()
	r.buf.Reset()
	emit(&r.buf, io)
	r.loop.Submit(&r.buf.Effects()[0])
	return c
}

func (r *fixture) do(emit func(b *event.Buf, io event.IOID)) event.Event { return <-r.submit(emit) }

func (r *fixture) ok(emit func(b *event.Buf, io event.IOID)) event.Event {
	r.t.Helper()
	ev := r.do(emit)
	if ev.Status != event.StatusOK {
		r.t.Fatalf("%s: %s", r.buf.Effects()[0].String(), ev.Status)
	}
	if ev.Kind != event.KindIODone || ev.To != event.Shard0 {
		r.t.Fatalf("got %v, want IODone for shard 0", &ev)
	}
	return ev
}

func chunk(n int64) event.File {
	return event.File{Kind: event.FileChunk, Store: event.Shard0, Base: n}
}

func pattern(seed byte, blocks int) []byte {
	p := files.Alloc(blocks * block)
	for i := range p {
		p[i] = seed + byte(i/512)
	}
	return p
}

func TestLoop_WritesAndReadsBack(t *testing.T) {
	r := newFixture(t)
	f := chunk(3)
	r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) })
	r.ok(func(b *event.Buf, io event.IOID) { b.AllocateFile(io, f, 8*block) })
	for i, durable := range []bool{true, false} {
		want := pattern(byte(1+i), 2)
		ev := r.ok(func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, int64(i)*3*block, want, durable) })
		if ev.N != int64(len(want)) {
			t.Errorf("wrote %d bytes, want %d", ev.N, len(want))
		}
		got := r.ok(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, int64(i)*3*block, 2*block) })
		if got.N != 2*block || !bytes.Equal(got.Data, want) {
			t.Errorf("durable=%v: read data differs from written data", durable)
		}
	}
	if ev := r.ok(func(b *event.Buf, io event.IOID) { b.StatFile(io, f) }); ev.N != 8*block {
		t.Errorf("size %d, want %d", ev.N, 8*block)
	}
}

func TestLoop_WritesMemoryThatIsNotAligned(t *testing.T) {
	r := newFixture(t)
	f := chunk(0)
	r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) })
	want := pattern(9, 2)[100 : 100+block]
	r.ok(func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, 0, want, true) })
	got := r.ok(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, 0, block) })
	if !bytes.Equal(got.Data, want) {
		t.Error("read data differs from written data")
	}
}

func TestLoop_CreateKeepsExistingFile(t *testing.T) {
	r := newFixture(t)
	f := chunk(0)
	for range 2 {
		r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) })
		r.ok(func(b *event.Buf, io event.IOID) { b.AllocateFile(io, f, 2*block) })
	}
	if ev := r.ok(func(b *event.Buf, io event.IOID) { b.StatFile(io, f) }); ev.N != 2*block {
		t.Errorf("size %d, want %d", ev.N, 2*block)
	}
}

// A full-length file is fully written, so later writes never hit an unwritten extent.
func TestLoop_AllocateWritesZerosFromTheEnd(t *testing.T) {
	r := newFixture(t)
	f := chunk(0)
	r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) })
	r.ok(func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, 0, pattern(1, 2), false) })
	r.ok(func(b *event.Buf, io event.IOID) { b.TruncateFile(io, f, block+100) })
	const size = 3<<20 + 5*block
	r.ok(func(b *event.Buf, io event.IOID) { b.AllocateFile(io, f, size) })
	got := r.ok(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, 0, size) })
	want := make([]byte, size)
	copy(want, pattern(1, 2)[:block+100])
	if !bytes.Equal(got.Data, want) {
		t.Error("allocation changed existing data or did not zero-fill")
	}
	var stat syscall.Stat_t
	if err := syscall.Stat(r.dir.Path(f), &stat); err != nil {
		t.Fatal(err)
	}
	if stat.Blocks*512 < size {
		t.Errorf("%d of %d bytes are on disk: holes remain", stat.Blocks*512, size)
	}
	r.ok(func(b *event.Buf, io event.IOID) { b.AllocateFile(io, f, block) }) // shorter: nothing to do
	if ev := r.ok(func(b *event.Buf, io event.IOID) { b.StatFile(io, f) }); ev.N != size {
		t.Errorf("size %d after a shorter allocation, want %d", ev.N, size)
	}
}

func TestLoop_ReadsUpToTheEnd(t *testing.T) {
	r := newFixture(t)
	f := event.File{Kind: event.FileSegment, Store: event.Shard0, Base: 7}
	r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) })
	r.ok(func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, 0, pattern(5, 2), false) })
	r.ok(func(b *event.Buf, io event.IOID) { b.TruncateFile(io, f, block+1234) })
	r.ok(func(b *event.Buf, io event.IOID) { b.SyncFile(io, f) })
	for _, c := range []struct {
		offset, length, want int64
		status               event.Status
	}{
		{0, block, block, event.StatusOK},
		{0, 4 * block, block + 1234, event.StatusShort},
		{block, block, 1234, event.StatusShort},
		{2 * block, block, 0, event.StatusShort},
		{9 * block, block, 0, event.StatusShort},
	} {
		ev := r.do(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, c.offset, c.length) })
		if ev.Status != c.status || ev.N != c.want || int64(len(ev.Data)) != c.want {
			t.Errorf("read %d at %d: %s, %d bytes; want %s, %d", c.length, c.offset, ev.Status, ev.N, c.status, c.want)
			continue
		}
		if !bytes.Equal(ev.Data, pattern(5, 2)[min(c.offset, 2*block):][:c.want]) {
			t.Errorf("read %d at %d: wrong data", c.length, c.offset)
		}
	}
}

func TestLoop_MissingFilesAreNotFound(t *testing.T) {
	r := newFixture(t)
	f, dir := chunk(1), event.File{Kind: event.DirJournal, Store: event.Shard0}
	effects := map[string]func(b *event.Buf, io event.IOID){
		"write":    func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, 0, pattern(0, 1), true) },
		"read":     func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, 0, block) },
		"allocate": func(b *event.Buf, io event.IOID) { b.AllocateFile(io, f, block) },
		"truncate": func(b *event.Buf, io event.IOID) { b.TruncateFile(io, f, 1) },
		"stat":     func(b *event.Buf, io event.IOID) { b.StatFile(io, f) },
		"sync":     func(b *event.Buf, io event.IOID) { b.SyncFile(io, f) },
		"sync-dir": func(b *event.Buf, io event.IOID) { b.SyncDir(io, dir) },
		"list":     func(b *event.Buf, io event.IOID) { b.ListDir(io, dir) },
		"rename":   func(b *event.Buf, io event.IOID) { b.RenameFile(io, f, chunk(2)) },
	}
	for name, emit := range effects {
		if ev := r.do(emit); ev.Status != event.StatusNotFound {
			t.Errorf("%s: %s", name, ev.Status)
		}
	}
	r.ok(func(b *event.Buf, io event.IOID) { b.RemoveFile(io, f) })
	r.ok(func(b *event.Buf, io event.IOID) { b.RemoveFile(io, dir) })
}

// Partition deletion (DISK10): the directory is renamed while a segment is open, then removed recursively.
func TestLoop_RenamesAndRemovesDirectory(t *testing.T) {
	r := newFixture(t)
	seg := event.File{Kind: event.FileSegment, Store: event.Shard0, Topic: event.UUID{1}, Partition: 4}
	tombstone := seg.Dir()
	tombstone.Kind = event.DirTombstone
	r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, seg) })
	r.ok(func(b *event.Buf, io event.IOID) { b.WriteFile(io, seg, 0, pattern(2, 1), false) })
	r.ok(func(b *event.Buf, io event.IOID) { b.RenameFile(io, seg.Dir(), tombstone) })
	r.ok(func(b *event.Buf, io event.IOID) { b.SyncDir(io, seg.Dir().Dir()) })

	// The old name no longer resolves, although its handle was cached. Recreating it gives a new file.
	if ev := r.do(func(b *event.Buf, io event.IOID) {
		b.ReadFile(io, seg, 0, block)
	}); ev.Status != event.StatusNotFound {
		t.Errorf("read under the old name: got %s, want StatusNotFound", ev.Status)
	}
	r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, seg) })
	if ev := r.ok(func(b *event.Buf, io event.IOID) { b.StatFile(io, seg) }); ev.N != 0 {
		t.Errorf("new file has %d bytes, want 0", ev.N)
	}
	topics := event.File{Kind: event.DirTopics, Store: event.Shard0}
	list := r.ok(func(b *event.Buf, io event.IOID) { b.ListDir(io, topics) })
	if len(list.Files) != 2 || list.Files[0].File != seg.Dir() || list.Files[1].File != tombstone {
		t.Errorf("got directories %v, want the partition and its tombstone", list.Files)
	}
	r.ok(func(b *event.Buf, io event.IOID) { b.RemoveFile(io, tombstone) })
	r.ok(func(b *event.Buf, io event.IOID) { b.RemoveFile(io, tombstone) })
	list = r.ok(func(b *event.Buf, io event.IOID) { b.ListDir(io, topics) })
	if len(list.Files) != 1 || list.Files[0].File != seg.Dir() {
		t.Errorf("after removal: got directories %v, want only the partition", list.Files)
	}
}

func TestLoop_SyncsEverything(t *testing.T) {
	r := newFixture(t)
	r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, chunk(0)) })
	r.ok(func(b *event.Buf, io event.IOID) { b.SyncFile(io, chunk(0)) })
	r.ok(func(b *event.Buf, io event.IOID) { b.SyncDir(io, chunk(0).Dir()) })
	r.ok(func(b *event.Buf, io event.IOID) { b.SyncDir(io, event.File{}) })
	r.ok(func(b *event.Buf, io event.IOID) { b.SyncFs(io) })
}

// Random reads and writes, concurrent across files and sequential within each, must match an in-memory model.
func TestLoop_MatchesModel(t *testing.T) {
	r := newFixture(t)
	const filesN, steps, size = 8, 60, 16
	var group sync.WaitGroup
	var mu sync.Mutex // guards fixture.submit
	do := func(emit func(b *event.Buf, io event.IOID)) event.Event {
		mu.Lock()
		c := r.submit(emit)
		mu.Unlock()
		return <-c
	}
	for n := range filesN {
		group.Go(func() {
			f, rng, model := chunk(int64(n)), rand.New(rand.NewPCG(1, uint64(n))), make([]byte, size*block)
			if ev := do(func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) }); ev.Status != event.StatusOK {
				t.Errorf("create: %s", ev.Status)
			}
			if ev := do(func(b *event.Buf, io event.IOID) {
				b.AllocateFile(io, f, size*block)
			}); ev.Status != event.StatusOK {
				t.Errorf("allocate: %s", ev.Status)
			}
			for step := range steps {
				at := rng.IntN(size)
				length := 1 + rng.IntN(size-at)
				if rng.IntN(3) > 0 {
					p := pattern(byte(rng.Int()), length)
					copy(model[at*block:], p)
					durable := rng.IntN(4) == 0
					ev := do(func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, int64(at*block), p, durable) })
					if ev.Status != event.StatusOK {
						t.Errorf("write: %s", ev.Status)
					}
					continue
				}
				ev := do(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, int64(at*block), int64(length*block)) })
				if !bytes.Equal(ev.Data, model[at*block:(at+length)*block]) {
					t.Errorf("file %d step %d: data differs from the model", n, step)
					return
				}
			}
		})
	}
	group.Wait()
}

func TestLoop_CloseCompletesEverything(t *testing.T) {
	r := newFixture(t)
	r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, chunk(0)) })
	var waits []chan event.Event
	for i := range 200 {
		waits = append(waits, r.submit(func(b *event.Buf, io event.IOID) {
			b.WriteFile(io, chunk(0), int64(i)*block, pattern(1, 1), i%10 == 0)
		}))
	}
	r.loop.Close()
	for i, c := range waits {
		select {
		case ev := <-c:
			if ev.Status != event.StatusOK {
				t.Errorf("write %d: %s", i, ev.Status)
			}
		default:
			t.Fatalf("IO-1: write %d did not complete", i)
		}
	}
}

func TestLoop_ReportsDiskErrors(t *testing.T) {
	r := newFixture(t)
	// A directory where a file should be, and a file where a directory should be.
	if err := os.MkdirAll(r.dir.Path(chunk(5)), 0o750); err != nil {
		t.Fatal(err)
	}
	if ev := r.do(func(b *event.Buf, io event.IOID) { b.CreateFile(io, chunk(5)) }); ev.Status != event.StatusIOError {
		t.Errorf("create over a directory: %s", ev.Status)
	}
	if err := os.WriteFile(filepath.Join(r.dir.Root(), "home"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	hardState := event.File{Kind: event.FileHardState, Store: event.MetadataManager}
	if ev := r.do(func(b *event.Buf, io event.IOID) { b.CreateFile(io, hardState) }); ev.Status != event.StatusIOError {
		t.Errorf("create below a file: %s", ev.Status)
	}
}

func TestCreate_LeavesTheMountPointOfAMissingDiskEmpty(t *testing.T) {
	r := newFixture(t)
	create := func(kind event.FileKind, want event.Status) {
		t.Helper()
		f := event.File{Kind: kind, Store: event.Shard0}
		ev := r.do(func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) })
		if _, err := os.Stat(r.dir.Path(f.Dir())); ev.Status != want || err == nil {
			t.Errorf("create %s: got %s and directory=%t, want %s and no directory", f, ev.Status, err == nil, want)
		}
	}
	create(event.FileReserve, event.StatusNotFound)
	if err := errors.Join(os.Rename(r.dir.Root(), t.TempDir()+"/disk"), os.Mkdir(r.dir.Root(), 0o700)); err != nil {
		t.Fatal(err)
	}
	create(event.FileSegment, event.StatusInaccessible)
	create(event.DirJournal, event.StatusInaccessible)
}

func TestStatusOf(t *testing.T) {
	for _, c := range []struct {
		err  error
		want event.Status
	}{
		{nil, event.StatusOK},
		{syscall.ENOENT, event.StatusNotFound},
		{&os.PathError{Op: "open", Err: syscall.ENOENT}, event.StatusNotFound},
		{fmt.Errorf("write: %w", syscall.ENOSPC), event.StatusNoSpace},
		{fmt.Errorf("allocate: %w", syscall.EDQUOT), event.StatusNoSpace},
		{syscall.EIO, event.StatusIOError},
		{syscall.EBADMSG, event.StatusIOError},
		{fmt.Errorf("open: %w", syscall.EACCES), event.StatusInaccessible},
		{syscall.EPERM, event.StatusInaccessible},
		{syscall.EROFS, event.StatusInaccessible},
		{syscall.EMFILE, event.StatusInaccessible},
		{syscall.ENOMEM, event.StatusInaccessible},
		{errors.New("anything else"), event.StatusIOError},
	} {
		if got := StatusOf(c.err); got != c.want {
			t.Errorf("StatusOf(%v) = %s, want %s", c.err, got, c.want)
		}
	}
}

func TestLoop_RejectsInvalidEffects(t *testing.T) {
	r := newFixture(t)
	bad := map[string]func(b *event.Buf, io event.IOID){
		"unaligned offset": func(b *event.Buf, io event.IOID) { b.WriteFile(io, chunk(0), 512, pattern(0, 1), true) },
		"unaligned length": func(b *event.Buf, io event.IOID) {
			b.WriteFile(io, chunk(0), 0, make([]byte, 100), true)
		},
		"unaligned read":     func(b *event.Buf, io event.IOID) { b.ReadFile(io, chunk(0), 0, 100) },
		"unaligned allocate": func(b *event.Buf, io event.IOID) { b.AllocateFile(io, chunk(0), 100) },
		"remove root":        func(b *event.Buf, io event.IOID) { b.RemoveFile(io, event.File{}) },
		"not a disk effect":  func(b *event.Buf, _ event.IOID) { b.Halt(event.HaltClean, "") },
	}
	for name, emit := range bad {
		func() {
			defer func() {
				if _, ok := recover().(invariant.Violation); !ok {
					t.Errorf("%s: accepted, want an invariant violation", name)
				}
			}()
			var b event.Buf
			emit(&b, 1)
			r.loop.Submit(&b.Effects()[0])
		}()
	}
}

// IO-6: popAll returns the queued effects in order, and later effects wait for the next call.
func TestEffectQueue_PopAll(t *testing.T) {
	l := newEffectQueue()
	for i := range uint64(3) {
		l.push(&event.Effect{Op: event.OpSyncFs, IO: event.NewIOID(event.Shard0, i)})
	}
	all := l.popAll()
	l.push(&event.Effect{Op: event.OpSyncFs, IO: event.NewIOID(event.Shard0, 3)})
	for i := range all {
		if all[i].IO.Ordinal() != uint64(i) {
			t.Errorf("effect %d is out of order: %s", i, all[i].IO)
		}
	}
	if next := l.popAll(); len(all) != 3 || len(next) != 1 || next[0].IO.Ordinal() != 3 {
		t.Errorf("popped %d, then %d, want 3, then 1", len(all), len(next))
	}
	l.close()
	if rest := l.popAll(); rest != nil {
		t.Errorf("closed queue returned %d effects, want 0", len(rest))
	}
}

// IO-7: after a failed SyncFs, later ones must not report success.
func TestLoop_SyncFsFailureIsPermanent(t *testing.T) {
	r := newFixture(t)
	r.loop.syncErr = errors.New("injected disk error")
	for range 2 {
		if ev := r.do(func(b *event.Buf, io event.IOID) { b.SyncFs(io) }); ev.Status != event.StatusIOError {
			t.Errorf("got %s, want StatusIOError", &ev)
		}
	}
}

// IO-1, IO-6: each batched sync completes once and is addressed to the shard that submitted it.
func TestLoop_BatchedSyncsAllComplete(t *testing.T) {
	r := newFixture(t)
	var waiting []chan event.Event
	for i := range 50 {
		f := chunk(int64(i))
		r.ok(func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) })
		waiting = append(waiting, r.submit(func(b *event.Buf, io event.IOID) { b.SyncFs(io) }))
	}
	for _, c := range waiting {
		if ev := <-c; ev.Status != event.StatusOK || ev.To != event.Shard0 {
			t.Errorf("got %s, want StatusOK for shard 0", &ev)
		}
	}
}
