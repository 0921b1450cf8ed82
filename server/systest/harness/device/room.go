package device

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Fill has a file of somebody else take the room of the disk, but for about so many bytes.
func (d *Disk) Fill(left int64) error {
	f, err := os.Create(d.filler())
	if err != nil {
		return err
	}
	var fs unix.Statfs_t
	if err := errors.Join(f.Sync(), unix.Statfs(d.Dir, &fs)); err != nil {
		return errors.Join(err, f.Close())
	}
	err = unix.ENOSPC // others write meanwhile, and the file system keeps some room for itself
	for room := int64(fs.Bfree)*fs.Bsize - left; errors.Is(err, unix.ENOSPC) && room > 0; room -= max(left, 1<<20) {
		err = unix.Fallocate(int(f.Fd()), 0, 0, room)
	}
	return errors.Join(err, f.Close())
}

// Exhaust has that file take the last block as well.
func (d *Disk) Exhaust() error {
	f, err := os.OpenFile(d.filler(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	at, err := f.Seek(0, io.SeekEnd)
	for size := int64(64 << 20); err == nil && size >= block; {
		switch err = unix.Fallocate(int(f.Fd()), 0, at, size); {
		case err == nil:
			at += size
		case errors.Is(err, unix.ENOSPC):
			size, err = size/2, nil
		}
	}
	return errors.Join(err, f.Close())
}

// Free removes that file, if it is there.
func (d *Disk) Free() error {
	if err := os.Remove(d.filler()); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (d *Disk) filler() string { return filepath.Join(d.Dir, "somebody-else's") }
