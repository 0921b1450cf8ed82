package files

import (
	"errors"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/platform"
	"golang.org/x/sys/unix"
)

// maxRetries limits retries after EAGAIN. Blocking descriptors should not return it, but some file systems do under
// memory pressure.
const maxRetries = 100

// WriteBlocks writes all of data at offset, continuing after short writes. The length and offset must be multiples of
// BlockSize, and data must be Aligned in direct mode. If durable is set, a successful write survives power loss.
func WriteBlocks(fd int, data []byte, offset int64, durable bool, m Mode) error {
	retries := 0
	for len(data) > 0 {
		n, err := platform.Pwrite(fd, data, offset, durable && m.DSync)
		if err != nil {
			if retry(err, &retries) {
				continue
			}
			return err
		}
		// Direct I/O must resume on a block boundary, so rewrite any partial block.
		if n < len(data) {
			n -= n % event.BlockSize
		}
		if n <= 0 {
			retries++
			if retries > maxRetries {
				return unix.EIO
			}
			continue
		}
		data, offset = data[n:], offset+int64(n)
	}
	if durable && !m.DSync {
		return Fdatasync(fd)
	}
	return nil
}

// ReadBlocks fills p from offset and returns the number of bytes read, which is short only at end of file. The length
// and offset must be multiples of BlockSize, and p must be Aligned in direct mode.
func ReadBlocks(fd int, p []byte, offset int64) (int, error) {
	got, retries := 0, 0
	for got < len(p) {
		n, err := unix.Pread(fd, p[got:], offset+int64(got))
		if err != nil {
			if retry(err, &retries) {
				continue
			}
			return got, err
		}
		got += n
		// A partial block means end of file. Direct I/O could not resume there anyway.
		if n == 0 || n%event.BlockSize != 0 {
			break
		}
	}
	return got, nil
}

// Fdatasync makes the content and the size of fd durable.
func Fdatasync(fd int) error {
	for {
		if err := platform.Fdatasync(fd); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// Fsync makes the content and all metadata of fd durable, and flushes the device's write cache.
func Fsync(fd int) error {
	for {
		if err := unix.Fsync(fd); err != unix.EINTR {
			return err
		}
	}
}

// retry reports whether to retry after err. It backs off first on EAGAIN.
func retry(err error, retries *int) bool {
	switch {
	case errors.Is(err, unix.EINTR):
		return true
	case errors.Is(err, unix.EAGAIN):
		*retries++
		time.Sleep(time.Duration(*retries) * 100 * time.Microsecond)
		return *retries <= maxRetries
	}
	return false
}
