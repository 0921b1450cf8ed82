package posix

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/platform"
	"golang.org/x/sys/unix"
)

// Files larger than largeFileSize are freed in steps of freeStep. With the discard mount option, freeing a GiB at
// once can stall writes for seconds, long enough to make a leader step down.
const (
	largeFileSize = 4 << 20
	freeStep      = 4 << 20
)

// maxPendingFrees limits the removed files waiting to be freed, since each holds a descriptor. At the limit they are
// freed without pauses, because removals block, and write-behind may be waiting for those.
const maxPendingFrees = 256

// remove unlinks f recursively. The blocks of large files are freed in the background.
func (l *Loop) remove(f event.File) error {
	l.dir.Invalidate(f)
	root := l.dir.Path(f)
	if f.Kind == event.FileReserve {
		return os.RemoveAll(root) // its space is needed now
	}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		return l.removeLarge(path)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(root)
}

// removeLarge unlinks the file at path and queues it for gradual freeing, if it is large.
func (l *Loop) removeLarge(path string) error {
	info, err := os.Stat(path)
	if err != nil || info.Size() <= largeFileSize {
		return err
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := os.Remove(path); err != nil {
		return errors.Join(err, file.Close())
	}
	l.toFree <- file
	return nil
}

// freeRemoved frees removed files, one after the other, until the loop is closed.
func (l *Loop) freeRemoved() {
	for file := range l.toFree {
		if isLastDescriptor(file) {
			l.shrink(file)
		}
		if err := file.Close(); err != nil { // the last close frees the remaining blocks
			l.log.Warn("cannot close removed file", "file", file.Name(), "error", err)
		}
	}
}

// isLastDescriptor reports whether file is the only open descriptor of a removed file, which makes truncating it
// safe. The kernel grants a write lease only in that case.
func isLastDescriptor(file *os.File) bool { return platform.TakeWriteLease(file.Fd()) == nil }

// shrink truncates file in steps, pausing after each. A crash cannot expose a truncated file
// under its old name, because file systems persist the unlink first.
func (l *Loop) shrink(file *os.File) {
	var info unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &info); err != nil {
		return // Close frees the blocks
	}
	if info.Nlink > 0 {
		return // a hard link, such as a backup, still needs the contents
	}
	for size := info.Size; size > 0; size -= freeStep {
		begun := time.Now()
		if file.Truncate(max(size-freeStep, 0)) != nil {
			return // Close frees the blocks
		}
		select {
		case <-l.closed:
			return
		default:
		}
		if len(l.toFree) < maxPendingFrees {
			l.Pacer.Freed(min(size, freeStep), time.Since(begun))
		}
	}
}
