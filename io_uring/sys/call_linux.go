package sys

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// MapFlags are the flags of mmap(2) for a ring's memory.
const MapFlags = unix.MAP_SHARED | unix.MAP_POPULATE

// WriteDSync is the operation flag of a durable write.
const WriteDSync = unix.RWF_DSYNC

// Eventfd returns a non-blocking, close-on-exec eventfd(2).
func Eventfd() (fd int, err error) { return unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK) }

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
