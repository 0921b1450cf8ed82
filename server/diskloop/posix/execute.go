package posix

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/files"
)

// execute performs e and returns its completion.
func (l *Loop) execute(e *event.Effect) event.Event {
	ev := event.Event{Kind: event.KindIODone, To: e.IO.Machine(), IO: e.IO}
	err := l.do(e, &ev)
	if errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) { // These come from open, so no flush is repeated.
		l.dir.CloseIdle()
		err = l.do(e, &ev)
	}
	if err == nil {
		return ev
	}
	ev.Status = StatusOf(err)
	// ENOSPC is retried repeatedly, so server/node logs it once.
	if ev.Status == event.StatusIOError || ev.Status == event.StatusInaccessible {
		l.log.Error("disk operation failed", "operation", e.String(), "status", ev.Status.String(), "error", err)
	}
	return ev
}

func (l *Loop) do(e *event.Effect, ev *event.Event) (err error) {
	switch e.Op {
	case event.OpCreateFile:
		return l.create(e.File)
	case event.OpRenameFile:
		return l.rename(e.File, *e.RenameTo)
	case event.OpRemoveFile:
		return l.remove(e.File)
	case event.OpListDir:
		ev.Files, err = l.dir.List(e.File)
		return err
	case event.OpStatFile:
		ev.N, err = l.stat(e.File)
		return err
	case event.OpSyncDir:
		return l.syncDir(e.File)
	case event.OpSyncFs:
		return l.syncFs()
	}
	return l.doWithHandle(e, ev)
}

// doWithHandle performs the operations that need an open file.
func (l *Loop) doWithHandle(e *event.Effect, ev *event.Event) error {
	h, err := l.dir.Acquire(e.File, false)
	if err != nil {
		return err
	}
	defer l.dir.Release(h)
	switch e.Op {
	case event.OpWriteFile:
		ev.N = e.Length
		return l.write(h.FD, e)
	case event.OpReadFile:
		return l.read(h.FD, e, ev)
	case event.OpAllocateFile:
		if e.File.Kind == event.FileSegment {
			return reserve(h.FD, e.Offset, e.Length)
		}
		return reserveOrFill(h.FD, e.Length)
	case event.OpTruncateFile:
		return truncate(h.FD, e.Length)
	}
	return files.Fsync(h.FD) // OpSyncFile is the only remaining operation
}

// StatusOf maps err to the status reported to the core.
func StatusOf(err error) event.Status {
	switch {
	case err == nil:
		return event.StatusOK
	case errors.Is(err, os.ErrNotExist):
		return event.StatusNotFound
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return event.StatusNoSpace
	case files.IsInaccessible(err):
		return event.StatusInaccessible
	}
	return event.StatusIOError
}
