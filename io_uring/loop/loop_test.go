package loop

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/io_uring/sys"
	"golang.org/x/sys/unix"
)

// fixture runs a loop on real files. It also acts as the file cache and as the portable loop, which records each
// effect and reports success.
type fixture struct {
	t    *testing.T
	loop *Loop
	mode Mode
	path string
	next uint64

	opened chan rawFD

	mu        sync.Mutex
	open      map[event.File]rawFD
	held      int // unreleased handles
	wait      map[event.IOID]chan event.Event
	fallbacks []event.Effect // effects passed to the portable loop
}

func newFixture(t *testing.T, m Mode) *fixture {
	t.Helper()
	r := &fixture{
		t: t, mode: m, path: t.TempDir(), open: make(map[event.File]rawFD), wait: make(map[event.IOID]chan event.Event),
	}
	var err error
	r.loop, err = New(Config{
		Mode: m, Files: r, Fallback: r, Alloc: alloc, Status: statusOf, Done: r.done,
		Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.loop.Close()
		if r.held != 0 {
			t.Errorf("%d handles were not released", r.held)
		}
		for _, fd := range r.open {
			_ = unix.Close(int(fd)) // best effort
		}
	})
	return r
}

// alloc returns block-aligned memory.
func alloc(n int) []byte {
	p := make([]byte, n+block)
	skip := block - int(uintptr(unsafe.Pointer(&p[0]))%block)
	return p[skip : skip+n : skip+n]
}

func (r *fixture) Cached(f event.File) (Handle, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fd, ok := r.open[f]
	if ok {
		r.held++
	}
	return fd, ok
}

// Open waits for a descriptor in r.opened, if that is set.
func (r *fixture) Open(f event.File) (Handle, bool) {
	if r.opened != nil {
		fd := <-r.opened
		r.mu.Lock()
		r.open[f] = fd
		r.mu.Unlock()
	}
	return r.Cached(f)
}

func (r *fixture) Release(Handle) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held--
}

func (r *fixture) Submit(e *event.Effect) {
	r.mu.Lock()
	r.fallbacks = append(r.fallbacks, *e)
	r.mu.Unlock()
	r.done(event.Event{Kind: event.KindIODone, IO: e.IO, N: e.Length})
}

func (r *fixture) Close() {}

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

// submit submits one effect without flushing.
func (r *fixture) submit(emit func(b *event.Buf, io event.IOID)) chan event.Event {
	c := make(chan event.Event, 1)
	r.mu.Lock()
	r.next++
	io := event.NewIOID(event.Shard0, r.next)
	r.wait[io] = c
	r.mu.Unlock()
	var b event.Buf
	emit(&b, io)
	r.loop.Submit(&b.Effects()[0])
	return c
}

func (r *fixture) do(emit func(b *event.Buf, io event.IOID)) event.Event {
	c := r.submit(emit)
	r.loop.Flush()
	return <-c
}

func (r *fixture) ok(emit func(b *event.Buf, io event.IOID)) event.Event {
	r.t.Helper()
	ev := r.do(emit)
	if ev.Status != event.StatusOK {
		r.t.Fatalf("%s", &ev)
	}
	return ev
}

// createFile creates a file of size bytes and opens it in the fixture's mode.
func (r *fixture) createFile(n int64, size int) event.File {
	r.t.Helper()
	path := filepath.Join(r.path, strconv.FormatInt(n, 10))
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		r.t.Fatal(err)
	}
	flags := unix.O_RDWR | unix.O_CLOEXEC
	if r.mode.Direct {
		flags |= unix.O_DIRECT
	}
	return r.openFile(n, path, flags)
}

func (r *fixture) openFile(n int64, path string, flags int) event.File {
	r.t.Helper()
	fd, err := unix.Open(path, flags, 0)
	if err != nil {
		r.t.Skipf("%s: %v", path, err) // the temporary directory may not support O_DIRECT
	}
	f := event.File{Kind: event.FileChunk, Base: n}
	r.mu.Lock()
	r.open[f] = rawFD(fd)
	r.mu.Unlock()
	return f
}

func pattern(seed byte, blocks int) []byte {
	p := alloc(blocks * block)
	for i := range p {
		p[i] = seed + byte(i/512)
	}
	return p
}

var modes = []Mode{{Direct: true, DSync: true}, {Direct: true}, {DSync: true}, {}}

func TestLoop_ReadsOfAClosedFileShareOneOpenAndUseTheRing(t *testing.T) {
	r := newFixture(t, Mode{Direct: true})
	f := r.createFile(1, 8*block)
	fd := r.open[f]
	delete(r.open, f)
	r.opened = make(chan rawFD)
	var reads []chan event.Event
	for i := range int64(8) {
		reads = append(reads, r.submit(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, i*block, block) }))
	}
	r.opened <- fd // a second open would wait for ever
	for _, read := range reads {
		if ev := <-read; len(ev.Data) != block {
			t.Errorf("got %s, want one block", &ev)
		}
	}
	if len(r.fallbacks) > 0 {
		t.Errorf("%d reads went to the portable loop", len(r.fallbacks))
	}
}

func TestLoop_OnlySmallFramesBypassAnIdleRing(t *testing.T) {
	r := newFixture(t, Mode{Direct: true})
	r.loop.c.LoneFrameBytes = 2 * block
	f := r.createFile(1, 8*block)
	write := func(at int64, blocks int) func(*event.Buf, event.IOID) {
		return func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, at*block, pattern(1, blocks), true) }
	}
	isRecent, isOld := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	r.loop.smallFrameAt = isRecent
	large := r.submit(write(0, 3))
	r.ok(write(4, 2))
	<-large
	r.loop.smallFrameAt = isOld
	r.ok(write(4, 2))
	if len(r.fallbacks) > 0 {
		t.Fatalf("%s went to the portable loop", &r.fallbacks[0])
	}
	r.loop.smallFrameAt = isRecent
	r.ok(write(6, 2))
	if len(r.fallbacks) != 1 {
		t.Error("a small frame that closely followed another went to the idle ring")
	}
}

func TestLoop_WritesAndReadsBackInEveryMode(t *testing.T) {
	for _, m := range modes {
		t.Run(fmt.Sprintf("%+v", m), func(t *testing.T) {
			r := newFixture(t, m)
			f := r.createFile(1, 8*block)
			for i, durable := range []bool{true, false} {
				want := pattern(byte(1+i), 2)
				if ev := r.ok(func(b *event.Buf, io event.IOID) {
					b.WriteFile(io, f, int64(i)*3*block, want, durable)
				}); ev.N != 2*block {
					t.Errorf("wrote %d bytes, want two blocks", ev.N)
				}
				r.ok(func(b *event.Buf, io event.IOID) { b.SyncFile(io, f) })
				got := r.ok(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, int64(i)*3*block, 2*block) })
				if !bytes.Equal(got.Data, want) || !aligned(got.Data) {
					t.Errorf("durable=%v: read data is wrong or unaligned", durable)
				}
			}
			ev := r.do(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, 7*block, 4*block) })
			if ev.Status != event.StatusShort || ev.N != block {
				t.Errorf("read past the end: got %s, want a short read of one block", &ev)
			}
			if len(r.fallbacks) > 0 {
				t.Errorf("unexpected fallback for %s", &r.fallbacks[0])
			}
		})
	}
}

// A read can use the effect's own buffer, on the Go heap or mapped.
func TestLoop_ReadsIntoCallerBuffer(t *testing.T) {
	mapped, err := unix.Mmap(-1, 0, 4*block, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(mapped) }() // best effort
	for _, m := range modes {
		r := newFixture(t, m)
		f := r.createFile(1, 3*block)
		copy(mapped, pattern(4, 3))
		r.ok(func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, 0, mapped[:3*block], true) })
		for name, into := range map[string][]byte{"heap": alloc(4 * block), "mapped": mapped} {
			clear(into)
			ev := r.do(func(b *event.Buf, io event.IOID) {
				b.ReadFile(io, f, 0, 4*block)
				b.Effects()[0].Data = into
			})
			if ev.Status != event.StatusShort || ev.N != 3*block || &ev.Data[0] != &into[0] ||
				!bytes.Equal(into[:3*block], pattern(4, 3)) {
				t.Errorf("%+v, %s memory: %s", m, name, &ev)
			}
		}
		if len(r.fallbacks) > 0 {
			t.Errorf("unexpected fallback for %s", &r.fallbacks[0])
		}
	}
}

func TestLoop_FallsBackForUnsupportedEffects(t *testing.T) {
	r := newFixture(t, Mode{Direct: true, DSync: true})
	f := r.createFile(1, 8*block)
	missing := event.File{Kind: event.FileChunk, Base: 99}
	effects := []func(b *event.Buf, io event.IOID){
		func(b *event.Buf, io event.IOID) { b.WriteFile(io, missing, 0, pattern(1, 1), true) },
		func(b *event.Buf, io event.IOID) { b.ReadFile(io, missing, 0, block) },
		func(b *event.Buf, io event.IOID) { b.SyncFile(io, missing) },
		func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, 0, pattern(1, 2)[512:512+block], true) }, // not aligned
		func(b *event.Buf, io event.IOID) { // not aligned either
			b.ReadFile(io, f, 0, block)
			b.Effects()[0].Data = pattern(1, 2)[512 : 512+block]
		},
		func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, 0, nil, true) },
		func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, 0, 0) },
		func(b *event.Buf, io event.IOID) { b.CreateFile(io, f) },
		func(b *event.Buf, io event.IOID) { b.AllocateFile(io, f, block) },
		func(b *event.Buf, io event.IOID) { b.TruncateFile(io, f, 0) },
		func(b *event.Buf, io event.IOID) { b.RenameFile(io, f, missing) },
		func(b *event.Buf, io event.IOID) { b.RemoveFile(io, f) },
		func(b *event.Buf, io event.IOID) { b.ListDir(io, f.Dir()) },
		func(b *event.Buf, io event.IOID) { b.StatFile(io, f) },
		func(b *event.Buf, io event.IOID) { b.SyncDir(io, f.Dir()) },
		func(b *event.Buf, io event.IOID) { b.SyncFs(io) },
	}
	for i, emit := range effects {
		<-r.submit(emit) // the portable loop needs no Flush
		if len(r.fallbacks) != i+1 {
			t.Fatalf("effect %d was not passed to the portable loop", i)
		}
	}
}

// IO-1, with far more operations than slots.
func TestLoop_MoreOperationsThanSlots(t *testing.T) {
	const n = 8*numSlots + 5
	for _, m := range []Mode{{Direct: true, DSync: true}, {}} {
		r := newFixture(t, m)
		f := r.createFile(1, 0)
		var waits []chan event.Event
		for i := range n {
			waits = append(waits, r.submit(func(b *event.Buf, io event.IOID) {
				b.WriteFile(io, f, int64(i)*block, pattern(byte(i), 1), i%100 == 0)
			}))
		}
		r.loop.Flush()
		for i, c := range waits {
			if ev := <-c; ev.Status != event.StatusOK {
				t.Fatalf("write %d: %s", i, ev.Status)
			}
		}
		waits = waits[:0]
		for i := range n {
			waits = append(waits, r.submit(func(b *event.Buf, io event.IOID) {
				b.ReadFile(io, f, int64(i)*block, block)
			}))
		}
		r.loop.Flush()
		for i, c := range waits {
			if ev := <-c; !bytes.Equal(ev.Data, pattern(byte(i), 1)) {
				t.Fatalf("read %d: wrong data, status %s", i, ev.Status)
			}
		}
		if len(r.fallbacks) > 0 {
			t.Errorf("unexpected fallback for %s", &r.fallbacks[0])
		}
	}
}

// UL-1: a durable write gets a slot even when reads are queued for one.
func TestLoop_ReservesSlotsForDurableWrites(t *testing.T) {
	r := newFixture(t, Mode{Direct: true, DSync: true})
	f := r.createFile(1, 2*numSlots*block)
	var waits []chan event.Event
	for i := range 2 * numSlots {
		waits = append(waits, r.submit(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, int64(i)*block, block) }))
	}
	free := func() int {
		r.loop.mu.Lock()
		defer r.loop.mu.Unlock()
		return len(r.loop.free)
	}
	if n := free(); n != reservedSlots {
		t.Fatalf("got %d free slots, want %d", n, reservedSlots)
	}
	for i := range reservedSlots {
		waits = append(waits, r.submit(func(b *event.Buf, io event.IOID) {
			b.WriteFile(io, f, int64(i)*block, pattern(1, 1), true)
		}))
		if n := free(); n != reservedSlots-1-i {
			t.Fatalf("durable write %d got no slot: %d are free", i, n)
		}
	}
	r.loop.Flush()
	for i, c := range waits {
		if ev := <-c; ev.Status != event.StatusOK {
			t.Errorf("operation %d: %s", i, ev.Status)
		}
	}
}

// IO-1: Close completes in-flight, queued and unflushed operations.
func TestLoop_CloseCompletesEverything(t *testing.T) {
	r := newFixture(t, Mode{Direct: true, DSync: true})
	f := r.createFile(1, 0)
	var mu sync.Mutex
	var waits []chan event.Event
	var group sync.WaitGroup
	for g := range 4 {
		group.Go(func() {
			for i := range 100 {
				c := r.submit(func(b *event.Buf, io event.IOID) {
					b.WriteFile(io, f, int64(g*100+i)*block, pattern(1, 1), i%10 == 0)
				})
				if i%7 == 0 {
					r.loop.Flush()
				}
				mu.Lock()
				waits = append(waits, c)
				mu.Unlock()
			}
		})
	}
	group.Wait()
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

// When a thread exits, the kernel cancels its unstarted submissions. The loop must not depend on its callers'.
func TestLoop_OutlivesTheThreadThatSubmitted(t *testing.T) {
	for _, m := range []Mode{{Direct: true, DSync: true}, {}} {
		r := newFixture(t, m)
		f := r.createFile(1, 0)
		var waits []chan event.Event
		for round := range 20 {
			submitted := make(chan bool)
			go func() {
				runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
				for i := range numSlots {
					waits = append(waits, r.submit(func(b *event.Buf, io event.IOID) {
						b.WriteFile(io, f, int64(round*numSlots+i)*block, pattern(byte(i), 1), i%2 == 0)
					}))
				}
				r.loop.Flush()
				close(submitted)
			}()
			<-submitted
		}
		for i, c := range waits {
			if ev := <-c; ev.Status != event.StatusOK {
				t.Fatalf("%+v, write %d: %s", m, i, ev.Status)
			}
		}
		for i := range 20 * numSlots {
			if ev := r.ok(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, int64(i)*block, block) }); !bytes.Equal(
				ev.Data, pattern(byte(i%numSlots), 1)) {
				t.Fatalf("%+v, write %d: wrong data", m, i)
			}
		}
	}
}

// UL-5: the disk counts as hung while operations are in flight and none completes.
func TestLoop_DetectsHungDisk(t *testing.T) {
	r := newFixture(t, Mode{Direct: true, DSync: true})
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	f := event.File{Kind: event.FileChunk, Base: 1}
	r.open[f] = rawFD(ends[0]) // reads block until the test writes to the pipe
	hangs := func(want bool) {
		t.Helper()
		r.loop.mu.Lock()
		defer r.loop.mu.Unlock()
		if r.loop.stalled() != want {
			t.Errorf("stalled() = %v, want the opposite", !want)
		}
	}
	read := func() chan event.Event {
		c := r.submit(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, 0, block) })
		r.loop.Flush()
		return c
	}
	hangs(false)
	for range 2 {
		c := read()
		time.Sleep(stallThreshold + time.Millisecond)
		hangs(true)
		if _, err := unix.Write(ends[1], make([]byte, block)); err != nil {
			t.Fatal(err)
		}
		<-c
		hangs(false)
	}
	if err := unix.Close(ends[1]); err != nil {
		t.Error(err)
	}
}

// UL-4: the ring's descriptor becomes unusable while operations are in flight.
func TestLoop_FallsBackWhenSubmitFails(t *testing.T) {
	r := newFixture(t, Mode{Direct: true, DSync: true})
	f := r.createFile(1, 4*numSlots*block)
	var before, after []chan event.Event
	for i := range numSlots / 2 {
		before = append(before, r.submit(func(b *event.Buf, io event.IOID) {
			b.WriteFile(io, f, int64(i)*block, pattern(3, 1), false)
		}))
	}
	r.loop.Flush()
	for pending := 1; pending > 0; time.Sleep(time.Millisecond) {
		r.loop.mu.Lock()
		pending = r.loop.ring.Pending()
		r.loop.mu.Unlock()
	}
	breakRing(t)
	for i := range 2 * numSlots {
		after = append(after, r.submit(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, int64(i)*block, block) }))
	}
	r.loop.Flush()
	for i, c := range before {
		if ev := <-c; ev.Status != event.StatusOK || ev.To != event.Shard0 {
			t.Errorf("operation %d, submitted before the failure: got %s, want StatusOK", i, &ev)
		}
	}
	for _, c := range after {
		<-c
	}
	if len(r.fallbacks) != 2*numSlots {
		t.Errorf("the portable loop was given %d effects, want %d", len(r.fallbacks), 2*numSlots)
	}
	<-r.submit(func(b *event.Buf, io event.IOID) { b.SyncFile(io, f) })
	if len(r.fallbacks) != 2*numSlots+1 {
		t.Error("an effect submitted after the failure did not fall back")
	}
}

// An operation that fails with EAGAIN is retried, on the portable loop if the ring has failed since.
func TestLoop_RetriesEAGAIN(t *testing.T) {
	for _, broken := range []bool{false, true} {
		r := newFixture(t, Mode{Direct: true, DSync: true})
		f := r.createFile(1, block)
		c := r.submit(func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, 0, pattern(1, 1), true) })
		r.loop.mu.Lock()
		r.loop.ring.Withdraw(func(userData uint64) { r.loop.handleCQE(userData, -int32(unix.EAGAIN)) })
		r.loop.broken = broken
		r.loop.mu.Unlock()
		if ev := <-c; ev.Status != event.StatusOK || ev.N != block {
			t.Errorf("broken=%v: %s", broken, &ev)
		}
		if (len(r.fallbacks) > 0) != broken {
			t.Errorf("broken=%v: the portable loop was given %d effects", broken, len(r.fallbacks))
		}
	}
}

// breakRing replaces the process's io_uring descriptor with /dev/null.
func breakRing(t *testing.T) {
	t.Helper()
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = null.Close() }()
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Skip(err)
	}
	replaced := 0
	for _, e := range entries {
		if target, err := os.Readlink("/proc/self/fd/" + e.Name()); err != nil || target != "anon_inode:[io_uring]" {
			continue
		}
		fd, err := strconv.Atoi(e.Name())
		if err != nil {
			t.Fatal(err)
		}
		if err := unix.Dup3(int(null.Fd()), fd, unix.O_CLOEXEC); err != nil {
			t.Fatal(err)
		}
		replaced++
	}
	if replaced != 1 {
		t.Fatalf("found %d rings, want 1", replaced)
	}
}

func TestLoop_ReportsKernelErrors(t *testing.T) {
	r := newFixture(t, Mode{})
	full := r.openFile(1, "/dev/full", unix.O_RDWR)
	if ev := r.do(func(b *event.Buf, io event.IOID) {
		b.WriteFile(io, full, 0, pattern(1, 1), true)
	}); ev.Status != event.StatusNoSpace {
		t.Errorf("write to a full disk: %s", ev.Status)
	}
	r.createFile(2, block)
	readOnly := r.openFile(3, filepath.Join(r.path, "2"), unix.O_RDONLY)
	if ev := r.do(func(b *event.Buf, io event.IOID) {
		b.WriteFile(io, readOnly, 0, pattern(1, 1), true)
	}); ev.Status != event.StatusIOError {
		t.Errorf("write to a file opened for reading: %s", ev.Status)
	}
}

func TestLoop_RepeatsAFailedReadOnThePortableLoop(t *testing.T) {
	r := newFixture(t, Mode{})
	r.createFile(1, block)
	writeOnly := r.openFile(2, filepath.Join(r.path, "1"), unix.O_WRONLY)
	r.ok(func(b *event.Buf, io event.IOID) { b.ReadFile(io, writeOnly, 0, block) })
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.fallbacks) != 1 {
		t.Errorf("the portable loop got %d effects, want the failed read", len(r.fallbacks))
	}
}

// panics receives what the reaper has panicked with.
type panics chan any

func (p panics) recover() { p <- recover() }

// A broker dumps its recent events in Recover, which must therefore be able to stop a panic of the reaper.
func TestLoop_ReaperPassesViolationToRecover(t *testing.T) {
	recovered := make(panics, 1)
	l, err := New(Config{Log: slog.New(slog.DiscardHandler), Recover: recovered.recover})
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	l.mu.Lock()
	*l.ring.Push() = sys.SQE{Opcode: sys.OpNop, UserData: 5} // a completion for a free slot
	l.flush()
	l.mu.Unlock()
	if v, _ := (<-recovered).(invariant.Violation); !strings.HasPrefix(v.Text, "UL-2") {
		t.Errorf("Recover got %q, want a violation of UL-2", v.Text)
	}
	if err := errors.Join(l.submitter.Close(), l.ring.Close()); err != nil { // Close would wait for the reaper's lock.
		t.Error(err)
	}
}

func TestLoop_RejectsContractViolations(t *testing.T) {
	r := newFixture(t, Mode{})
	f := r.createFile(1, block)
	for name, broken := range map[string]func(){
		"IO-5: unaligned offset": func() {
			r.submit(func(b *event.Buf, io event.IOID) { b.WriteFile(io, f, 512, pattern(0, 1), true) })
		},
		"IO-5: unaligned read": func() {
			r.submit(func(b *event.Buf, io event.IOID) { b.ReadFile(io, f, 0, 100) })
		},
		"IO-5: length mismatch": func() {
			r.submit(func(b *event.Buf, io event.IOID) {
				b.ReadFile(io, f, 0, block)
				b.Effects()[0].Data = pattern(1, 2)
			})
		},
		"UL-2: nothing in flight": func() { r.loop.handleCQE(5, 0) },
		"UL-2: no such slot":      func() { r.loop.handleCQE(numSlots, 0) },
	} {
		func() {
			defer func() {
				v, ok := recover().(invariant.Violation)
				if !ok || v.Text[:4] != name[:4] {
					t.Errorf("%s: %q", name, v.Text)
				}
			}()
			broken()
		}()
	}
	clear(r.wait)
}
