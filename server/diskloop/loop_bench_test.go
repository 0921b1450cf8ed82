package diskloop

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"golang.org/x/sys/unix"
)

// benchFile is the file size in bytes. The file is zero-filled first, so that no measured write hits an unwritten
// extent.
const benchFile = 64 << 20

// BenchmarkDisk measures each loop's throughput and CPU time per operation in the temporary directory, at several
// queue depths.
func BenchmarkDisk(b *testing.B) {
	for _, c := range []struct {
		name  string
		size  int
		depth int
		read  bool
	}{
		{"write-4KiB-durable/1-in-flight", 4 << 10, 1, false},
		{"write-1MiB-durable/1-in-flight", 1 << 20, 1, false},
		{"write-1MiB-durable/4-in-flight", 1 << 20, 4, false},
		{"read-128KiB/8-in-flight", 128 << 10, 8, true},
	} {
		for _, choice := range []string{config.LoopPosix, config.LoopUring} {
			b.Run(c.name+"/"+choice, func(b *testing.B) { benchDisk(b, choice, c.size, c.depth, c.read) })
		}
	}
}

// fixture drives a disk loop on a new directory.
type fixture struct {
	t    testing.TB
	loop Loop
	buf  event.Buf
	done chan event.Event
}

// newFixture opens the chosen loop, or skips the test if it is unavailable. depth is the maximum number of operations
// in flight.
func newFixture(t testing.TB, choice, root string, depth int) *fixture {
	t.Helper()
	dir, err := files.Open(root)
	if err != nil {
		t.Fatal(err)
	}
	w := &fixture{t: t, done: make(chan event.Event, depth)}
	t.Cleanup(func() {
		if w.loop != nil {
			w.loop.Close()
		}
		if err := dir.Close(); err != nil {
			t.Error(err)
		}
	})
	w.loop, err = Open(choice, dir, slog.New(slog.DiscardHandler), func(ev event.Event) {
		w.done <- ev
	}, nil)
	if err != nil {
		t.Skip(err)
	}
	return w
}

// submit starts the effect that emit adds to w.buf.
func (w *fixture) submit(emit func()) {
	w.buf.Reset()
	emit()
	w.loop.Submit(&w.buf.Effects()[0])
	w.loop.Flush()
}

// await waits for the next completion.
func (w *fixture) await() {
	w.t.Helper()
	if ev := <-w.done; ev.Status != event.StatusOK {
		w.t.Fatal(ev.Status)
	}
}

// createFile creates and syncs a file of size bytes.
func (w *fixture) createFile(f event.File, size int64) {
	w.t.Helper()
	for _, emit := range []func(){
		func() { w.buf.CreateFile(0, f) },
		func() { w.buf.AllocateFile(0, f, size) },
		func() { w.buf.SyncFile(0, f) },
		func() { w.buf.SyncDir(0, f.Dir()) },
	} {
		w.submit(emit)
		w.await()
	}
}

func benchDisk(b *testing.B, choice string, size, depth int, read bool) {
	w := newFixture(b, choice, b.TempDir(), depth)
	f := event.File{Kind: event.FileChunk, Store: event.Shard0}
	w.createFile(f, benchFile)
	data := make([][]byte, depth)
	for i := range data {
		data[i] = fmt.Append(files.Alloc(size)[:0], "bench")[:size]
	}
	next := 0
	emit := func() {
		at := int64(next) * int64(size) % benchFile
		if read {
			w.buf.ReadFile(0, f, at, int64(size))
		} else {
			w.buf.WriteFile(0, f, at, data[next%depth], true)
		}
		next++
	}
	b.SetBytes(int64(size))
	for range depth - 1 {
		w.submit(emit)
	}
	before := processorTime(b)
	for b.Loop() {
		w.submit(emit)
		w.await()
	}
	b.ReportMetric(float64((processorTime(b)-before).Microseconds())/float64(b.N), "cpu-us/op")
	for range depth - 1 {
		w.await()
	}
}

// processorTime returns the user and system CPU time of the process.
func processorTime(b *testing.B) time.Duration {
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
