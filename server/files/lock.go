package files

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// lockName is the lock file. It contains the holder's process ID.
const lockName = "lock"

// InUse is the error for a data directory that another process has locked.
type InUse struct {
	Root string
	PID  int // 0 if it could not be read
}

// Error implements error.
func (e *InUse) Error() string {
	holder := "another process"
	if e.PID != 0 {
		holder = "pid " + strconv.Itoa(e.PID)
	}
	return fmt.Sprintf("data directory %s in use by %s: stop it, or choose another directory with --data or log.dirs",
		e.Root, holder)
}

// Lock locks the data directory root for offline inspection, without modifying it. It returns *InUse if the directory
// is already locked, and fs.ErrNotExist if no broker has ever used it.
func Lock(root string) (release func() error, err error) {
	lock, err := os.OpenFile(filepath.Join(root, lockName), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if err := flock(lock, root); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock.Close, nil
}

// LockOwner returns the process that last locked root, and the inode of the lock file, without trying the lock. The
// process may have exited. Both are 0 if they cannot be read.
func LockOwner(root string) (pid int, inode uint64) {
	lock, err := os.Open(filepath.Join(root, lockName))
	if err != nil {
		return 0, 0
	}
	defer func() { _ = lock.Close() }() // it was only read
	var s unix.Stat_t
	if unix.Fstat(int(lock.Fd()), &s) != nil {
		return 0, 0
	}
	return readPID(lock), s.Ino
}

func flock(lock *os.File, root string) error {
	err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.EWOULDBLOCK):
		return &InUse{Root: root, PID: readPID(lock)}
	}
	return fmt.Errorf("lock data directory %s: %w", root, err)
}

// takeLock locks root/lock and writes the process ID to it. The kernel releases the lock when the process exits, so a
// crash needs no cleanup.
func takeLock(root string) (*os.File, error) {
	lock, err := os.OpenFile(filepath.Join(root, lockName), os.O_RDWR|os.O_CREATE, filePerm)
	if err != nil {
		return nil, fmt.Errorf("lock data directory %s: %w%s", root, err, remedy(err))
	}
	if err := flock(lock, root); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	if err := writePID(lock); err != nil {
		return nil, errors.Join(fmt.Errorf("lock data directory %s: %w", root, err), lock.Close())
	}
	return lock, nil
}

// writePID overwrites the file before truncating it, because a full file system could not allocate a new block.
func writePID(lock *os.File) error {
	n, err := lock.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	if err != nil {
		return err
	}
	return lock.Truncate(int64(n))
}

func readPID(lock *os.File) int {
	text := make([]byte, 20)
	n, err := lock.ReadAt(text, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text[:n])))
	if err != nil {
		return 0
	}
	return pid
}
