package files

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/platform"
)

// Mode is how files in a data directory are written. It is detected with a real write, because on network and overlay
// file systems and in sandboxes, flags that open(2) accepts can still fail later.
type Mode struct {
	// Direct selects O_DIRECT, which bypasses the page cache.
	Direct bool
	// DSync selects pwritev2 with RWF_DSYNC for durable writes. Otherwise they are followed by fdatasync.
	DSync bool
}

// String describes the mode for the startup message.
func (m Mode) String() string {
	switch {
	case m.Direct && m.DSync:
		return "O_DIRECT|O_DSYNC"
	case m.Direct:
		return "O_DIRECT+fdatasync"
	}
	return "buffered+fdatasync"
}

func (m Mode) openFlags() int {
	flags := unix.O_RDWR | unix.O_CLOEXEC
	if m.Direct {
		flags |= platform.OpenDirect
	}
	return flags
}

// OpenMode opens or creates the file at path in mode m.
func OpenMode(path string, m Mode) (fd int, err error) {
	return openRetry(path, m.openFlags()|unix.O_CREAT)
}

// probeName is the file that Probe writes. It is never removed, so that startup on a full file system needs no new
// block.
const probeName = "probe"

// Probe returns the best mode in which a block can be written to and read back from the directory root.
func Probe(root string) (Mode, error) { return ProbeFile(filepath.Join(root, probeName)) }

// ProbeFile is Probe with the file at path, whose first block it overwrites.
func ProbeFile(path string) (Mode, error) {
	var err error
	for _, m := range []Mode{{Direct: true, DSync: true}, {Direct: true}, {}} {
		if m.Direct && platform.OpenDirect == 0 {
			continue
		}
		if err = probeMode(path, m); err == nil {
			// The probe shows that the flag is accepted, not that it works.
			m.DSync = m.DSync && platform.HasDurableDSync(path)
			return m, nil
		}
		if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EACCES) || errors.Is(err, unix.EROFS) {
			break // every other mode would fail too
		}
	}
	return Mode{}, err
}

func probeMode(path string, m Mode) error {
	return ProbeFileWith(path, m,
		func(fd int, p []byte) error { return WriteBlocks(fd, p, 0, true, m) },
		func(fd int, p []byte) (int, error) { return ReadBlocks(fd, p, 0) })
}

// ProbeWith repeats the probe in the directory's mode, using the caller's functions to write and read at offset 0.
func (d *Dir) ProbeWith(write func(fd int, p []byte) error, read func(fd int, p []byte) (int, error)) error {
	return ProbeFileWith(filepath.Join(d.root, probeName), d.mode, write, read)
}

// ProbeFileWith is Dir.ProbeWith for the file at path, in mode m.
func ProbeFileWith(
	path string, m Mode, write func(fd int, p []byte) error, read func(fd int, p []byte) (int, error),
) (err error) {
	fd, err := OpenMode(path, m)
	if err != nil {
		return fmt.Errorf("open %s (%s): %w", path, m, err)
	}
	defer func() { err = errors.Join(err, unix.Close(fd)) }()
	want := Alloc(event.BlockSize)
	_, _ = rand.Read(want) // never fails; random so that an earlier probe's data cannot match
	if err := write(fd, want); err != nil {
		return fmt.Errorf("write %s (%s): %w", path, m, err)
	}
	got := Alloc(event.BlockSize)
	if n, err := read(fd, got); err != nil || n != len(got) {
		return fmt.Errorf("read %s (%s): %d bytes: %w", path, m, n, cmp.Or(err, io.ErrUnexpectedEOF))
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("read %s (%s): data differs from what was written", path, m)
	}
	return nil
}

// DropPageCache evicts the clean pages of the files under root. After a failed writeback, Linux marks pages as clean
// although the disk lacks them, and a buffered read would return them. It skips what it cannot open, which recovery
// then reports.
func DropPageCache(root string) {
	_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error { // The function never fails.
		if err == nil && entry.Type().IsRegular() {
			dropPages(path)
		}
		return nil
	})
}

func dropPages(path string) {
	if fd, err := openRetry(path, unix.O_RDONLY|unix.O_CLOEXEC); err == nil {
		_ = platform.DropPages(fd) // It fails only for an invalid descriptor.
		_ = unix.Close(fd)         // Nothing was written.
	}
}
