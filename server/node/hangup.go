package node

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/platform"
)

// peerClosed reports whether the other side has closed or reset a socket. It neither blocks nor consumes input.
func peerClosed(socket net.Conn) (closed bool) {
	if secure, ok := socket.(*certs.Conn); ok {
		socket = secure.Socket()
	}
	file, ok := socket.(syscall.Conn)
	if !ok {
		return false
	}
	if raw, err := file.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // fails only if this side has closed
			n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: platform.PollHangup}}, 0)
			closed = n > 0
		})
	}
	return closed
}
