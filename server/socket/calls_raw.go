//go:build linux && !race

package socket

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// receive reads into p, which is not empty. The socket calls skip the file system layer that read(2) passes through.
func receive(fd uintptr, p []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)),
		unix.MSG_DONTWAIT, 0, 0)
	return int(n), errno
}

// send writes a prefix of vectors, which is not empty.
func send(fd uintptr, vectors []syscall.Iovec) (int, syscall.Errno) {
	const flags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL
	if v := &vectors[0]; len(vectors) == 1 {
		n, _, errno := syscall.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(v.Base)), uintptr(v.Len), flags,
			0, 0)
		return int(n), errno
	}
	m := unix.Msghdr{Iov: (*unix.Iovec)(&vectors[0])}
	m.SetIovlen(len(vectors))
	n, _, errno := syscall.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&m)), flags)
	return int(n), errno
}
