package sys

import (
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Doorbell returns a blocking, close-on-exec eventfd(2) for SubmitLoop.
func Doorbell() (fd int, err error) { return unix.Eventfd(0, unix.EFD_CLOEXEC) }

// Notify adds n to the counter of an eventfd. It does not block, and does not involve the Go scheduler.
func Notify(fd int, n uint64) error {
	if _, _, errno := unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&n)), 8); errno != 0 {
		return errno
	}
	return nil
}

// SetTimeSlice asks the kernel to give the calling thread time slices of d, or the default if d is 0. A thread with a
// shorter slice can preempt another when it wakes, and its share of the CPU does not change. Kernels before Linux 6.12
// ignore the request.
func SetTimeSlice(d time.Duration) {
	if attr, err := unix.SchedGetAttr(0, 0); err == nil && attr.Policy == unix.SCHED_NORMAL {
		attr.Runtime = uint64(d)
		_ = unix.SchedSetAttr(0, attr, 0) // only a hint
	}
}

// SubmitLoop submits the SQEs between *head and *tail of ring fd, and does so again whenever doorbell is notified. It
// returns nil once it is notified with StopSubmitting, or the first error of io_uring_enter(2).
//
// To the Go runtime, the whole loop is one blocking system call. So the thread needs no Go processor, and a
// submission waits neither for the scheduler nor for the garbage collector.
//
//go:norace
func SubmitLoop(fd, doorbell int, head, tail *uint32) error {
	entersyscallblock()
	errno := submitLoop(uintptr(fd), uintptr(doorbell), head, tail)
	exitsyscall()
	if errno != 0 {
		return errno
	}
	return nil
}

// submitLoop runs without a Go processor. It must not allocate, grow its stack, write a pointer to the heap or call
// the race detector, which rules out sync/atomic. The system calls order its loads.
//
//go:nosplit
//go:norace
//go:noinline
func submitLoop(fd, doorbell uintptr, head, tail *uint32) syscall.Errno {
	for count := uint64(0); count < StopSubmitting; {
		for *head != *tail {
			taken, _, errno := syscall.RawSyscall6(unix.SYS_IO_URING_ENTER, fd, uintptr(*tail-*head), 0, 0, 0, 0)
			if errno != 0 {
				return errno
			}
			if taken == 0 {
				return unix.EAGAIN
			}
		}
		_, _, errno := syscall.RawSyscall6(unix.SYS_READ, doorbell, uintptr(unsafe.Pointer(&count)), 8, 0, 0, 0)
		if errno != 0 && errno != unix.EINTR {
			return errno
		}
	}
	return 0
}

// The runtime keeps these two functions available to other modules; see go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
