package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/highwater-log/highwater/core/event"
	"golang.org/x/sys/unix"
)

// Permissions of new directories and files. Log data is not world-readable.
const (
	dirPerm  = 0o750
	filePerm = 0o640
)

// Dir is a locked data directory.
type Dir struct {
	root    string
	fd      int // of root; kept open because syncfs reports only errors since the open
	lock    *os.File
	mode    Mode
	cache   cache
	closing sync.WaitGroup // background closes started by ReleaseAsync
}

// Open creates the data directory root if needed, locks it, and probes its write mode. It returns *InUse if another
// process holds the lock, and *Foreign if the directory contains unrelated files and no store.
func Open(root string) (*Dir, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := CheckNotForeign(root); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := createRoot(root); err != nil {
		return nil, fmt.Errorf("create data directory: %w%s. If it should exist, mount its disk", err, remedy(err))
	}
	lock, err := takeLock(root)
	if err != nil {
		return nil, err
	}
	fd, err := unix.Open(root, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open data directory %s: %w", root, err), lock.Close())
	}
	d := &Dir{root: root, fd: fd, lock: lock}
	d.mode, err = Probe(root)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("write to data directory %s: %w%s", root, err, remedy(err)), d.Close())
	}
	d.cache.init(baseCacheSize(descriptorLimit()))
	return d, nil
}

// remedy returns advice to append to a permission error, or "" for other errors.
func remedy(err error) string {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EROFS) {
		return ": make the directory writable by this user, or choose another one with --data or log.dirs"
	}
	return ""
}

// createRoot creates root and any missing parents, and syncs root's directory entry.
func createRoot(root string) error {
	if _, err := os.Stat(root); err == nil {
		return nil
	}
	if err := os.MkdirAll(root, dirPerm); err != nil {
		return err
	}
	return SyncPath(filepath.Dir(root))
}

// Close closes all unused handles and unlocks the directory.
func (d *Dir) Close() error {
	d.Invalidate(event.File{})
	d.closing.Wait()
	return errors.Join(unix.Close(d.fd), d.lock.Close())
}

// ShareOpenFiles sizes the handle cache for one of n directories of a broker with the given max.connections. Call it
// before the first Acquire.
func (d *Dir) ShareOpenFiles(n, connections int) {
	d.cache.limit = cacheSize(descriptorLimit(), connections) / n
}

// Root returns the absolute path of the data directory.
func (d *Dir) Root() string { return d.root }

// FD returns the descriptor of the data directory, for syncfs.
func (d *Dir) FD() int { return d.fd }

// LockFD returns the descriptor of the lock file, a regular file that stays open until Close.
func (d *Dir) LockFD() int { return int(d.lock.Fd()) }

// Mode returns how files in this directory are opened and made durable.
func (d *Dir) Mode() Mode { return d.mode }

// Path returns the absolute path of f.
func (d *Dir) Path(f event.File) string { return filepath.Join(d.root, filepath.FromSlash(f.Path())) }

// MakeParents creates the parent directories of f.
func (d *Dir) MakeParents(f event.File) error {
	if err := d.checkRoot(); err != nil {
		return err
	}
	parent := d.Path(f.Dir())
	if unix.Mkdir(parent, dirPerm) == nil { // Usually only this one is missing, and MkdirAll would first look for two.
		return nil
	}
	return os.MkdirAll(parent, dirPerm)
}

// MakeDir creates the directory f and its parents.
func (d *Dir) MakeDir(f event.File) error {
	if err := d.checkRoot(); err != nil {
		return err
	}
	return os.MkdirAll(d.Path(f), dirPerm)
}

// checkRoot returns an error if the path of the data directory no longer leads to the directory that is locked. New
// directories would then appear on the file system below the mount point.
func (d *Dir) checkRoot() error {
	var locked, found unix.Stat_t
	err := errors.Join(unix.Fstat(d.fd, &locked), unix.Stat(d.root, &found))
	if errors.Is(err, fs.ErrNotExist) || err == nil && (locked.Dev != found.Dev || locked.Ino != found.Ino) {
		return fmt.Errorf("data directory %s was unmounted, moved or removed: %w", d.root, unix.ESTALE)
	}
	return err
}

// SyncPath makes the entries of the directory at path durable.
func SyncPath(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
