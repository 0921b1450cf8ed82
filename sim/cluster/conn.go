package cluster

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/actor"
	"github.com/highwater-log/highwater/sim/netsim"
)

// connBuffer is the size in bytes of a Conn's send buffer, window and receive buffer.
const connBuffer = 1 << 20

// Conn is a client's end of a connection, with the buffers of a socket. Its methods never block.
type Conn struct {
	cl     *Cluster
	link   *Link
	in     bytes.Buffer
	ended  bool
	notify func()
}

// Dial connects to a node at once, or returns nil if it is not listening. notify is called when bytes arrive or the
// connection ends.
func (cl *Cluster) Dial(node int, notify func()) *Conn {
	if !cl.Up(node) {
		return nil
	}
	cl.dials++
	c := &Conn{cl: cl, notify: notify}
	c.link = cl.Accept(node, Caller{Reads: c.reads, BlockedUntil: c.blockedUntil, Receive: c.receive},
		LinkConfig{Number: cl.dials, Principal: cl.cfg.DialPrincipal, Untrusted: true})
	cl.conns = append(cl.conns, c)
	return c
}

// DialInternal is like Dial for a client inside a broker, which has the brokers' identity.
func (cl *Cluster) DialInternal(node int, notify func()) *Conn {
	c := cl.Dial(node, notify)
	if c != nil {
		c.link.identity.Principal = event.BrokerPrincipal
	}
	return c
}

// Intercept passes the connection's requests and responses at the node to in.
func (c *Conn) Intercept(in Interceptor) { c.link.interceptor = in }

// Ended reports whether either side has closed the connection. Bytes that have arrived can still be read.
func (c *Conn) Ended() bool { return c.ended }

// Send queues as much of p as fits, and returns the number of bytes.
func (c *Conn) Send(p []byte) int {
	n := min(len(p), connBuffer-c.Unsent())
	c.link.Send(p[:n])
	return n
}

// SendAll queues all of p, as a write that blocks until Unsent returns 0.
func (c *Conn) SendAll(p []byte) { c.link.Send(p) }

// Unsent returns the number of bytes for which the network has had no room yet.
func (c *Conn) Unsent() int { return c.link.wire.Waiting(netsim.ToNode) }

// ReceiveAll returns the bytes that have arrived. They are valid until the cluster runs again.
func (c *Conn) ReceiveAll() []byte {
	p := c.in.Next(c.in.Len())
	if len(p) > 0 {
		c.link.Resume()
	}
	return p
}

// Receive moves arrived bytes to p, and returns their number.
func (c *Conn) Receive(p []byte) int {
	n := copy(p, c.in.Next(len(p)))
	c.link.Resume()
	return n
}

// Close closes the connection. Bytes already sent still arrive.
func (c *Conn) Close() {
	if c.ended {
		return
	}
	c.ended = true
	c.cl.conns = slices.DeleteFunc(c.cl.conns, func(o *Conn) bool { return o == c })
	c.link.Close()
	c.notify()
}

// CloseConns closes all connections of Dial.
func (cl *Cluster) CloseConns() { cl.closeConns(func(*Conn) bool { return true }) }

func (cl *Cluster) closeConns(match func(*Conn) bool) {
	for _, c := range slices.Clone(cl.conns) {
		if match(c) {
			c.Close()
		}
	}
}

// Shape sets the conditions of the network, until the next call. It delays the bytes that are sent from now on by
// latency, and delivers nothing in a direction before the given time, which may be event.Never. It also applies to a
// closed connection, whose last bytes may still be in transit.
func (c *Conn) Shape(latency, toNodeAt, toClientAt event.Time) {
	wire := c.link.wire
	wire.SetLatency(latency)
	wire.Unclog()
	wire.Clog(netsim.ToNode, toNodeAt)
	wire.Clog(netsim.ToClient, toClientAt)
	c.link.Resume()
}

// Call is a request on a Conn. It is valid during a call of an Interceptor.
type Call struct {
	API, Version int16
	Request      event.Body
}

// Interceptor observes and changes the exchanges of a Conn. Its methods run in the middle of a step, so they may use
// only Conn.Shape and the methods that read the cluster.
type Interceptor interface {
	// OnRequest returns a response that the node sends without executing the request, or else nil.
	OnRequest(call Call) event.Body
	// OnResponse returns the response to send in place of reply, and its throttle time. If it returns nil, the node
	// closes the connection. The checkers have already seen reply.
	OnResponse(call Call, reply event.Body) (_ event.Body, throttleMs int32)
	// OnDecided sees the frame of a response in which the protocol layer has decided the whole request, or else some of
	// its items. Neither other method is called for a whole one.
	OnDecided(api, version int16, frame []byte, whole bool)
	// OnInvalid sees why the node closes the connection after input that it cannot decode.
	OnInvalid(reason string)
}

// interceptRequest replaces a decoded request with the response of the link's Interceptor, if it has one.
func (l *Link) interceptRequest(frame []byte, out *api.Outcome) {
	in := l.interceptor
	if in != nil && len(out.Response) > 0 {
		key, version := binary.BigEndian.Uint16(frame), binary.BigEndian.Uint16(frame[2:])
		in.OnDecided(int16(key), int16(version), slices.Concat(out.Response...), true)
	}
	if in == nil || out.Body == nil {
		return
	}
	if reply := in.OnRequest(Call{int16(out.Pending.Key()), out.Pending.Version(), out.Body}); reply != nil {
		bufs, closing := l.api.Encode(out.Pending, reply)
		*out = api.Outcome{Response: bufs, Close: closing}
	}
}

// interceptResponse returns the response to send for r, or nil if the connection must be closed.
func (l *Link) interceptResponse(r *request, reply event.Body) event.Body {
	in := l.interceptor
	if in == nil {
		return reply
	}
	reply, throttleMs := in.OnResponse(Call{int16(r.pending.Key()), r.pending.Version(), r.body}, reply)
	r.pending.SetThrottle(throttleMs)
	return reply
}

func (c *Conn) reads(*Link) bool { return !c.ended }

func (c *Conn) blockedUntil() event.Time {
	if c.in.Len() >= connBuffer {
		return event.Never
	}
	return 0
}

func (c *Conn) receive(_ *Link, p []byte, end netsim.End) {
	c.in.Write(p)
	if end != netsim.Open {
		c.Close()
	}
	c.notify()
}

// Exchange is one request on a connection of its own, which closes when the response has arrived.
type Exchange struct {
	conn *Conn // nil if the node refused it
	trip *actor.RoundTrip
}

// Begin sends req to a node without running the cluster. clientID may be empty.
func (cl *Cluster) Begin(node int, clientID string, req kmsg.Request) *Exchange {
	e := &Exchange{trip: actor.NewRoundTrip(clientID, req)}
	e.conn = cl.Dial(node, func() { e.Done() })
	e.Done()
	return e
}

// Done reports whether the exchange has ended. It also sends more of a request that is larger than the send buffer.
func (e *Exchange) Done() bool {
	if e.conn == nil {
		return true
	}
	if e.trip.Poll(e.conn) {
		e.conn.Close()
	}
	return e.conn.ended
}

// Close abandons the exchange. The request may still take effect.
func (e *Exchange) Close() {
	if e.conn != nil {
		e.conn.Close()
	}
}

// Request sends req to a node and runs the cluster until the response arrives. It returns nil if none does.
func (cl *Cluster) Request(node int, req kmsg.Request) kmsg.Response {
	e := cl.Begin(node, "", req)
	defer e.Close()
	cl.RunUntil("a response to "+kmsg.NameForKey(req.Key()), e.Done)
	return e.Response()
}

// Response returns the response, or nil if none has arrived or it is invalid.
func (e *Exchange) Response() kmsg.Response {
	resp, err := e.trip.Response()
	if err != nil {
		return nil
	}
	return resp
}
