package peers

import (
	"cmp"
	"context"
	"net"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/node/socket"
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
	socket, err := p.connect(ctx, address)
	if err != nil || p.config.TLS == nil {
		return socket, err
	}
	return p.config.TLS.Client(ctx, socket, node, address)
}

// connect tries the addresses of a host in order, each for an equal share of the time that is left. It returns the
// first error if all fail. ctx must have a deadline.
func (p *Peers) connect(ctx context.Context, address string) (_ net.Conn, failure error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ips, err := p.resolver.resolve(ctx, cmp.Or(host, "0.0.0.0"))
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	for i, ip := range ips {
		d := dialer()
		d.Timeout = time.Until(deadline) / time.Duration(len(ips)-i)
		dialed, err := d.DialContext(ctx, "tcp", net.JoinHostPort(ip.Unmap().String(), port))
		if err == nil {
			return socket.Wrap(dialed), nil
		}
		failure = cmp.Or(failure, err)
	}
	return nil, failure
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
