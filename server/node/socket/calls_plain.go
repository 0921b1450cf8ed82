//go:build !linux || race

package socket

import (
	"errors"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

func receive(fd uintptr, p []byte) (int, syscall.Errno) { return result(syscall.Read(int(fd), p)) }

func send(fd uintptr, vectors []syscall.Iovec) (int, syscall.Errno) {
	bufs := make([][]byte, len(vectors))
	for i, v := range vectors {
		bufs[i] = unsafe.Slice(v.Base, v.Len)
	}
	if len(bufs) == 1 {
		return result(syscall.Write(int(fd), bufs[0]))
	}
	return result(unix.Writev(int(fd), bufs))
}

func result(n int, err error) (int, syscall.Errno) {
	errno, _ := errors.AsType[syscall.Errno](err) // the calls return no other errors
	return n, errno
}
