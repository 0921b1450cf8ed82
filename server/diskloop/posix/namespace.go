package posix

import (
	"errors"
	"fmt"
	"os"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/platform"
)

// create creates f and its parent directories if they do not exist. The reserve file gets no directories, because a
// failed store writes it to find out whether its disk is back.
func (l *Loop) create(f event.File) error {
	if f.IsDir() {
		return l.dir.MakeDir(f)
	}
	h, err := l.dir.Acquire(f, true)
	if errors.Is(err, os.ErrNotExist) && f.Kind != event.FileReserve {
		if err := l.dir.MakeParents(f); err != nil {
			return err
		}
		h, err = l.dir.Acquire(f, true)
	}
	if err != nil {
		return err
	}
	l.dir.Release(h)
	return nil
}

func (l *Loop) rename(f, to event.File) error {
	l.dir.Invalidate(f)
	l.dir.Invalidate(to)
	return os.Rename(l.dir.Path(f), l.dir.Path(to))
}

func (l *Loop) stat(f event.File) (int64, error) {
	info, err := os.Stat(l.dir.Path(f))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// syncDir makes the entries of f and of its parents durable, up to the data directory.
func (l *Loop) syncDir(f event.File) error {
	for {
		if err := files.SyncPath(l.dir.Path(f)); err != nil {
			return err
		}
		if f.Kind == event.FileNone {
			return nil
		}
		f = f.Dir()
	}
}

// syncFs syncs the whole file system. Failure is permanent (IO-7): the kernel reports an error once and drops the
// unwritten data, so a retry would falsely succeed. Only runSyncs calls it.
func (l *Loop) syncFs() error {
	if l.syncErr == nil {
		l.syncErr = l.flushFs()
	}
	return l.syncErr
}

// flushFs calls syncfs(2), then fsync. syncfs need not flush the device's write cache if the file system has nothing
// to write; fsync always does.
func (l *Loop) flushFs() error {
	if err := platform.Syncfs(l.dir.FD()); err != nil {
		return fmt.Errorf("syncfs: %w", err)
	}
	if err := files.Fsync(l.dir.LockFD()); err != nil {
		return fmt.Errorf("fsync after syncfs: %w", err)
	}
	return nil
}
