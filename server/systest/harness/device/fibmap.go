package device

import (
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// fibmap is the ioctl that maps a file block to a device block (linux/fs.h).
const fibmap = 1

// blockOf returns the device block that holds byte at of the file at path.
func blockOf(path string, at int64) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // read-only
	n := int32(at / block)
	if _, _, e := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fibmap, uintptr(unsafe.Pointer(&n))); e != 0 {
		return 0, fmt.Errorf("FIBMAP %s: %w", path, e)
	}
	if n == 0 {
		return 0, errors.New(path + " has a hole at the requested offset")
	}
	return int64(n), nil
}
