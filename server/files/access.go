package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"golang.org/x/sys/unix"
)

// accessErrors are about permissions, resources of the host, or the connection to the storage.
var accessErrors = []unix.Errno{
	unix.EACCES, unix.EPERM, unix.EROFS,
	unix.EMFILE, unix.ENFILE, unix.ENOMEM, unix.ENOBUFS, unix.EAGAIN, unix.EBUSY, unix.ETXTBSY,
	unix.ESTALE, unix.ETIMEDOUT, unix.ENOTCONN, unix.ENODEV, unix.ENXIO,
}

// IsInaccessible reports whether err kept the process from reaching a file, and so says nothing about its content.
func IsInaccessible(err error) bool {
	errno, ok := errors.AsType[unix.Errno](err)
	return ok && slices.Contains(accessErrors, errno)
}

// AccessError adds the remedy to err if IsInaccessible reports it, and otherwise returns nil. root is the data
// directory.
func AccessError(root string, err error) error {
	remedy := "Check the mount of " + root + ", the open file limit (ulimit -n) and the free memory"
	switch {
	case !IsInaccessible(err):
		return nil
	case errors.Is(err, unix.EROFS):
		remedy = "Mount the file system for writing"
	case errors.Is(err, fs.ErrPermission):
		remedy = fmt.Sprintf("Let user %d read and write everything in %s, for example with 'chown -R %[1]d %[2]s' "+
			"and 'chmod -R u+rwX %[2]s'", os.Geteuid(), root)
	}
	return fmt.Errorf("%w. %s, then start the broker again. No data was modified", err, remedy)
}

// CheckAccess returns an AccessError unless the process can read and write f and, if f is a directory, all files of the
// store in it. It modifies nothing. Missing files and I/O errors are left for recovery to handle.
func (d *Dir) CheckAccess(f event.File) error {
	path := d.Path(f)
	if !f.IsDir() {
		fd, err := openRetry(path, unix.O_RDWR|unix.O_CLOEXEC)
		if err != nil {
			return AccessError(d.root, &fs.PathError{Op: "open", Path: path, Err: err})
		}
		_ = unix.Close(fd) // Nothing was written.
		return nil
	}
	if err := unix.Faccessat(unix.AT_FDCWD, path, unix.R_OK|unix.W_OK|unix.X_OK, unix.AT_EACCESS); err != nil {
		return AccessError(d.root, &fs.PathError{Op: "access", Path: path, Err: err})
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return AccessError(d.root, err)
	}
	for _, entry := range entries {
		if child, ok := Parse(f, entry.Name()); ok && child.IsDir() == entry.IsDir() {
			if err := d.CheckAccess(child); err != nil {
				return err
			}
		}
	}
	return nil
}
