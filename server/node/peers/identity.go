package peers

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/api"
)

// SetCluster sets the cluster that this broker has joined. Existing connections are dialed again, because they may
// lead to any cluster.
func (p *Peers) SetCluster(id event.UUID) {
	p.cluster.Store(&id)
	p.reset(func(connKey) bool { return true })
}

// Identify returns the identity that node has in this broker's cluster.
func (p *Peers) Identify(node event.NodeID) event.BrokerID {
	id := event.BrokerID{Node: node}
	if cluster := p.cluster.Load(); cluster != nil {
		id.Cluster = *cluster
	}
	return id
}

// helloTimeout limits how long DialAs waits for the response to Hello.
const helloTimeout = 5 * time.Second

// DialAs connects to the inter-broker listener of node, which then serves the connection as client's. It fails if
// another broker is at address. The caller owns the connection.
func (p *Peers) DialAs(
	ctx context.Context, node event.NodeID, address string, client *event.Identity,
) (net.Conn, error) {
	socket, err := p.Dial(ctx, node, address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() }) // The write or the read then fails.
	defer stop()

	hello := event.Hello{Client: client, To: p.Identify(node)}
	_, err = socket.Write(api.EncodeHello(hello))
	if err == nil {
		err = api.ReadHelloResponse(socket, hello.To)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Addr: socket.RemoteAddr(), Err: errors.Join(err, socket.Close())}
	}
	return socket, nil
}

// mismatch describes a connection that has reached the wrong broker.
type mismatch struct {
	at   event.Time
	text string
}

// mismatchReportedFor is longer than the pause between two dials to a broker that is needed.
const mismatchReportedFor = 5 * event.Second

// AddressProblem describes a recent connection that has reached the wrong broker, or returns "".
func (p *Peers) AddressProblem() string {
	if m := p.mismatch.Load(); m != nil && p.config.Now() < m.at+mismatchReportedFor {
		return m.text
	}
	return ""
}
