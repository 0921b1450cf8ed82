package sys

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Setup calls io_uring_setup(2) and returns the ring's close-on-exec descriptor.
func Setup(entries uint32, p *Params) (fd int, err error) {
	r, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, uintptr(entries), uintptr(unsafe.Pointer(p)), 0)
	if errno != 0 {
		return -1, errno
	}
	return int(r), nil
}

// Enter calls io_uring_enter(2) to submit SQEs and wait for minComplete completions. It returns the number of SQEs
// consumed.
func Enter(fd int, submit, minComplete, flags uint32) (taken int, err error) {
	r, _, errno := unix.Syscall6(unix.SYS_IO_URING_ENTER, uintptr(fd), uintptr(submit), uintptr(minComplete),
		uintptr(flags), 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(r), nil
}

// Register calls io_uring_register(2). The meaning of arg and n depends on opcode.
func Register(fd int, opcode uint32, arg unsafe.Pointer, n uint32) error {
	_, _, errno := unix.Syscall6(unix.SYS_IO_URING_REGISTER, uintptr(fd), uintptr(opcode), uintptr(arg), uintptr(n), 0,
		0)
	if errno != 0 {
		return errno
	}
	return nil
}
