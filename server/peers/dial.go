package peers

import (
	"context"
	"net"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/platform"
)

// dialTimeout limits a connection attempt. A refused connection fails immediately.
const dialTimeout = event.Second

// tcpUserTimeout is how long data or keepalives may go unacknowledged before the kernel drops the connection. It
// detects network failures even on lanes with a long response timeout.
const tcpUserTimeout = 2 * time.Second

// Dial opens a connection to the inter-broker listener of node. The caller owns it.
func (p *Peers) Dial(ctx context.Context, node event.NodeID, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(dialTimeout))
	defer cancel()
	socket, err := dialer().DialContext(ctx, "tcp", address)
	if err != nil || p.config.TLS == nil {
		return socket, err
	}
	return p.config.TLS.Client(ctx, socket, node, address)
}

func dialer() *net.Dialer {
	return &net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2},
		Control: func(_, _ string, raw syscall.RawConn) error {
			var failed error
			err := raw.Control(func(fd uintptr) { failed = platform.SetUserTimeout(fd, tcpUserTimeout) })
			if err != nil {
				return err
			}
			return failed
		},
	}
}
