package device

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Fill creates a filler file that leaves about left bytes free.
func (d *Disk) Fill(left int64) error {
	f, err := os.Create(d.filler())
	if err != nil {
		return err
	}
	var fs unix.Statfs_t
	if err := errors.Join(f.Sync(), unix.Statfs(d.Dir, &fs)); err != nil {
		return errors.Join(err, f.Close())
	}
	err = unix.ENOSPC // retry with less: other processes write, and the file system reserves space
	length := int64(fs.Bfree)*fs.Bsize - left
	for ; errors.Is(err, unix.ENOSPC) && length > 0; length -= max(left, 1<<20) {
		err = unix.Fallocate(int(f.Fd()), 0, 0, length)
	}
	return errors.Join(err, f.Close())
}

// Exhaust extends the filler file until no block is free.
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

// Free removes the filler file, if it exists.
func (d *Disk) Free() error {
	if err := os.Remove(d.filler()); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (d *Disk) filler() string { return filepath.Join(d.Dir, "filler") }
