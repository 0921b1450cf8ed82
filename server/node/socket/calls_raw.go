//go:build linux && !race

package socket

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A raw call keeps its processor from other goroutines and delays the garbage collector, so it must be short. These
// limits, in bytes, take a few hundred microseconds at most.
const (
	maxRawRead  = 1 << 20
	maxRawWrite = 256 << 10
)

// receive reads into p, which is not empty. The socket calls skip the file system layer that read(2) passes through.
func receive(fd uintptr, p []byte) (int, syscall.Errno) {
	p = p[:min(len(p), maxRawRead)]
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)),
		unix.MSG_DONTWAIT, 0, 0)
	return int(n), errno
}

// send writes a prefix of vectors, which is not empty.
func send(fd uintptr, vectors []syscall.Iovec) (int, syscall.Errno) {
	const flags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL
	m, size := unix.Msghdr{Iov: (*unix.Iovec)(&vectors[0])}, 0
	m.SetIovlen(len(vectors))
	for i := range vectors {
		size += int(vectors[i].Len)
	}
	var n uintptr
	var errno syscall.Errno
	switch {
	case size > maxRawWrite:
		n, _, errno = syscall.Syscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&m)), flags)
	case len(vectors) > 1:
		n, _, errno = syscall.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&m)), flags)
	default:
		n, _, errno = syscall.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(vectors[0].Base)), uintptr(size),
			flags, 0, 0)
	}
	return int(n), errno
}
