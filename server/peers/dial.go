package peers

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/event"
)

// dialTimeout limits a connection attempt. A refused connection fails immediately.
const dialTimeout = event.Second

// tcpUserTimeout is how long data or keepalives may go unacknowledged before the kernel drops the connection. It
// detects network failures even on lanes with a long response timeout.
const tcpUserTimeout = 2 * time.Second

func dialer() *net.Dialer {
	return &net.Dialer{
		Timeout:         time.Duration(dialTimeout),
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2},
		Control: func(_, _ string, raw syscall.RawConn) error {
			var failed error
			err := raw.Control(func(fd uintptr) {
				failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT,
					int(tcpUserTimeout.Milliseconds()))
			})
			if err != nil {
				return err
			}
			return failed
		},
	}
}
