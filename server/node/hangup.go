package node

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/platform"
)

// peerClosed reports whether the other side has closed or reset a socket. It neither blocks nor consumes input.
func peerClosed(socket net.Conn) bool { return hasEvent(socket, platform.PollHangup) }

// hasInput reports whether a read of a socket would not block.
func hasInput(socket net.Conn) bool { return hasEvent(socket, unix.POLLIN) }

func hasEvent(socket net.Conn, events int16) (ready bool) {
	withDescriptor(socket, func(fd uintptr) {
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: events}}, 0)
		ready = n > 0
	})
	return ready
}

// withDescriptor calls use with the file descriptor of a socket, unless it has none or this side has closed it.
func withDescriptor(socket net.Conn, use func(fd uintptr)) {
	if secure, ok := socket.(*certs.Conn); ok {
		socket = secure.Socket()
	}
	file, ok := socket.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := file.SyscallConn(); err == nil {
		_ = raw.Control(use) // fails only if this side has closed
	}
}
