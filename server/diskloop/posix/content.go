package posix

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/platform"
	"golang.org/x/sys/unix"
)

// fillBytes is the size of one write of zeros. It is large because every write that extends a file updates the inode.
const fillBytes = 1 << 20

func (l *Loop) write(fd int, e *event.Effect) error {
	data := e.Data
	if l.dir.Mode().Direct && !files.Aligned(data) {
		data = files.Alloc(len(e.Data))
		copy(data, e.Data)
	}
	if err := files.WriteBlocks(fd, data, e.Offset, e.Durable, l.dir.Mode()); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

func (l *Loop) read(fd int, e *event.Effect, ev *event.Event) error {
	data := e.Data
	if data == nil || l.dir.Mode().Direct && !files.Aligned(data) {
		data = files.Alloc(int(e.Length))
	}
	n, err := files.ReadBlocks(fd, data, e.Offset)
	if err != nil {
		return fmt.Errorf("read: %w", err)
	}
	if e.Data != nil {
		copy(e.Data, data[:n]) // a no-op unless e.Data was unaligned
		data = e.Data
	}
	ev.N, ev.Data = int64(n), data[:n]
	if n < len(data) {
		ev.Status = event.StatusShort
	}
	return nil
}

// fill extends the file to size bytes by writing zeros. An interrupted call can resume.
func fill(fd int, size int64) error {
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil {
		return fmt.Errorf("allocate: stat: %w", err)
	}
	if stat.Size >= size {
		return nil
	}
	from := stat.Size
	if part := from % event.BlockSize; part != 0 {
		from += event.BlockSize - part
		if err := truncate(fd, from); err != nil {
			return err
		}
	}
	zeros := files.Alloc(fillBytes)
	for ; from < size; from += fillBytes {
		if err := files.WriteBlocks(fd, zeros[:min(size-from, fillBytes)], from, false, files.Mode{}); err != nil {
			return fmt.Errorf("allocate: write zeros at %d: %w", from, err)
		}
	}
	return nil
}

// reserve extends the file to at least size bytes without writing data. Durable writes that extend a file are
// serialized, and run at a quarter of the speed of writes within it.
func reserve(fd int, from, size int64) error {
	for {
		err := platform.Allocate(fd, from, size)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, unix.EINTR):
		case cannotReserve(err):
			return nil // writes will extend the file instead
		default:
			return fmt.Errorf("reserve %d bytes: %w", size, err)
		}
	}
}

// reserveOrFill reserves size bytes, falling back to zero-filling if fallocate is unsupported.
func reserveOrFill(fd int, size int64) error {
	if err := platform.Allocate(fd, 0, size); err != nil && cannotReserve(err) {
		return fill(fd, size)
	} else if err != nil {
		return fmt.Errorf("reserve %d bytes: %w", size, err)
	}
	return nil
}

// cannotReserve reports whether fallocate was unsupported or interrupted, rather than failed.
func cannotReserve(err error) bool {
	return errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EINTR)
}

func truncate(fd int, size int64) error {
	for {
		switch err := unix.Ftruncate(fd, size); err {
		case nil:
			return nil
		case unix.EINTR:
		default:
			return fmt.Errorf("truncate to %d: %w", size, err)
		}
	}
}
