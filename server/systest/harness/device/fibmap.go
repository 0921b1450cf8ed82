package device

import (
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// fibmap is the request that tells which block of its file system a block of a file is (linux/fs.h).
const fibmap = 1

// blockOf is the block of the device that holds the byte at of the file at path.
func blockOf(path string, at int64) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // it was only read
	n := int32(at / block)
	if _, _, e := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fibmap, uintptr(unsafe.Pointer(&n))); e != 0 {
		return 0, fmt.Errorf("where %s lies: %w", path, e)
	}
	if n == 0 {
		return 0, errors.New(path + " has a hole there")
	}
	return int64(n), nil
}
