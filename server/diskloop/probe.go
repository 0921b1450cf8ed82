package diskloop

import (
	"errors"
	"log/slog"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/io_uring/loop"
	"github.com/highwater-log/highwater/server/diskloop/posix"
	"github.com/highwater-log/highwater/server/files"
)

// errSubmitRejected means that io_uring_setup succeeded but io_uring_enter failed.
var errSubmitRejected = errors.New(
	"the kernel rejects io_uring submissions: check whether a sandbox blocks io_uring_enter")

// uringProbe runs a real io_uring loop on the probe file.
type uringProbe struct {
	loop *loop.Loop
	fd   int
	err  error // error of the last effect
	done chan event.Event
}

// CheckUring returns why a broker could not use io_uring for the file at path, which works in the given mode, or nil.
// It overwrites the file's first block.
func CheckUring(path string, mode files.Mode) error {
	c := loop.Config{
		Mode: loop.Mode{Direct: mode.Direct, DSync: mode.DSync}, Alloc: files.Alloc, Status: posix.StatusOf,
	}
	err := probeUring(c, func(write func(int, []byte) error, read func(int, []byte) (int, error)) error {
		return files.ProbeFileWith(path, mode, write, read)
	})
	if err != nil {
		return errors.New(unavailableReason(err))
	}
	return nil
}

// probeUring durably writes and reads back one block through a ring configured by c. probe is like Dir.ProbeWith.
func probeUring(
	c loop.Config, probe func(write func(int, []byte) error, read func(int, []byte) (int, error)) error,
) error {
	t := &uringProbe{done: make(chan event.Event, 1)}
	status := c.Status
	c.Files, c.Fallback = t, t
	c.Log = slog.New(slog.DiscardHandler) // the caller reports any failure
	c.Status = func(err error) event.Status {
		t.err = err
		return status(err)
	}
	c.Done = func(ev event.Event) { t.done <- ev }
	var err error
	t.loop, err = loop.New(c)
	if err != nil {
		return err
	}
	defer t.loop.Close()
	return probe(t.write, t.read)
}

func (t *uringProbe) write(fd int, p []byte) error {
	_, err := t.do(fd, func(b *event.Buf) { b.WriteFile(0, event.File{}, 0, p, true) })
	return err
}

func (t *uringProbe) read(fd int, p []byte) (int, error) {
	ev, err := t.do(fd, func(b *event.Buf) { b.ReadFile(0, event.File{}, 0, int64(len(p))) })
	return copy(p, ev.Data), err
}

func (t *uringProbe) do(fd int, emit func(b *event.Buf)) (event.Event, error) {
	var b event.Buf
	emit(&b)
	t.fd = fd
	t.loop.Submit(&b.Effects()[0])
	t.loop.Flush()
	ev := <-t.done
	return ev, t.err
}

// Cached implements loop.Files.
func (t *uringProbe) Cached(event.File) (loop.Handle, bool) { return t, true }

// Release implements loop.Files.
func (t *uringProbe) Release(loop.Handle) {}

// Descriptor implements loop.Handle.
func (t *uringProbe) Descriptor() int { return t.fd }

// Submit implements loop.Portable. It is called only if the ring could not execute e.
func (t *uringProbe) Submit(e *event.Effect) {
	t.err = errSubmitRejected
	t.done <- event.Event{Kind: event.KindIODone, IO: e.IO, Status: event.StatusIOError}
}

// Close implements loop.Portable.
func (t *uringProbe) Close() {}

// Open implements loop.Files.
func (t *uringProbe) Open(f event.File) (loop.Handle, bool) { return t.Cached(f) }
