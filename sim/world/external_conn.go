package world

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/netsim"
)

// connBuffer is the size in bytes of a Conn's send buffer, window and receive buffer.
const connBuffer = 1 << 20

// Conn is an external client's end of a connection. Its methods never block.
type Conn struct {
	// Interceptor, if not nil, sees the connection's requests at the node.
	Interceptor Interceptor

	x      *External
	link   *link
	in     bytes.Buffer
	ended  bool
	notify func()
}

// Dial connects to a node, or returns nil if it is not listening. notify is called when bytes arrive or the connection
// ends.
func (x *External) Dial(node int, notify func()) *Conn {
	if !x.Up(node) {
		return nil
	}
	x.dials++
	c := &Conn{x: x, notify: notify}
	c.link = x.nodes[node].accept(c, x.dials)
	x.conns = append(x.conns, c)
	return c
}

// Ended reports whether either side has closed the connection. Bytes that have arrived can still be read.
func (c *Conn) Ended() bool { return c.ended }

// Send queues as much of p as fits, and returns the number of bytes.
func (c *Conn) Send(p []byte) int {
	n := min(len(p), connBuffer-c.link.wire.Waiting(netsim.ToNode))
	c.link.wire.Send(netsim.ToNode, c.x.now, p[:n])
	c.x.scheduleArrivals(c.link)
	return n
}

// Receive moves arrived bytes to p, and returns their number.
func (c *Conn) Receive(p []byte) int {
	n := copy(p, c.in.Next(len(p)))
	c.x.scheduleArrivals(c.link)
	return n
}

// Close closes the connection. Bytes already sent still arrive.
func (c *Conn) Close() {
	if c.ended {
		return
	}
	c.ended = true
	c.x.conns = slices.DeleteFunc(c.x.conns, func(o *Conn) bool { return o == c })
	c.link.wire.Close(netsim.ToNode, c.x.now)
	c.x.scheduleArrivals(c.link)
	c.notify()
}

func (x *External) closeConns(match func(*Conn) bool) {
	for _, c := range slices.Clone(x.conns) {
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
	c.x.scheduleArrivals(c.link)
}

// Call is a request of an external client. It is valid during a call of an Interceptor.
type Call struct {
	API, Version int16
	Request      event.Body
}

// Interceptor observes and changes the exchanges of a Conn, except those that the protocol layer answers alone. Its
// methods run in the middle of a step, so they may use only Conn.Shape and the methods that read the world.
type Interceptor interface {
	// OnRequest returns a response that the node sends without executing the request, or else nil.
	OnRequest(call Call) event.Body
	// OnResponse returns the response to send in place of reply, and its throttle time. If it returns nil, the node
	// closes the connection. The checkers have already seen reply.
	OnResponse(call Call, reply event.Body) (_ event.Body, throttleMs int32)
}

// interceptor returns the Interceptor of l, or nil.
func (l *link) interceptor() Interceptor {
	if c, ok := l.caller.(*Conn); ok {
		return c.Interceptor
	}
	return nil
}

// interceptRequest replaces a decoded request with the response of the link's Interceptor, if it has one.
func (l *link) interceptRequest(out *api.Outcome) {
	in := l.interceptor()
	if in == nil || out.Body == nil {
		return
	}
	if reply := in.OnRequest(Call{int16(out.Pending.Key()), out.Pending.Version(), out.Body}); reply != nil {
		bufs, closing := l.api.Encode(out.Pending, reply)
		*out = api.Outcome{Response: bufs, Close: closing}
	}
}

// interceptResponse returns the response to send for r, or nil if the connection must be closed.
func (l *link) interceptResponse(r *request, reply event.Body) event.Body {
	in := l.interceptor()
	if in == nil {
		return reply
	}
	reply, throttleMs := in.OnResponse(Call{int16(r.pending.Key()), r.pending.Version(), r.body}, reply)
	r.pending.SetThrottle(throttleMs)
	return reply
}

func (c *Conn) callerID() int { return 0 }

func (c *Conn) usesLink(*link) bool { return !c.ended }

func (c *Conn) blockedUntil() event.Time {
	if c.in.Len() >= connBuffer {
		return event.Never
	}
	return 0
}

func (c *Conn) receive(_ *link, p []byte, end netsim.End) {
	c.in.Write(p)
	if end != netsim.Open {
		c.Close()
	}
	c.notify()
}

// Exchange is one request on a connection of its own, which closes when the response has arrived.
type Exchange struct {
	conn    *Conn // nil if the node refused it
	out, in []byte
}

// Begin sends req to a node without running the world. clientID may be empty.
func (x *External) Begin(node int, clientID string, req kmsg.Request) *Exchange {
	formatter := kmsg.NewRequestFormatter()
	if clientID != "" {
		formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))
	}
	e := &Exchange{out: formatter.AppendRequest(nil, req, 0)}
	e.conn = x.Dial(node, e.transfer)
	e.Done()
	return e
}

func (e *Exchange) transfer() {
	e.in = append(e.in, e.conn.in.Next(e.conn.in.Len())...)
	e.out = e.out[e.conn.Send(e.out):]
	if e.complete() {
		e.conn.Close()
	}
}

func (e *Exchange) complete() bool {
	return len(e.in) >= 4 && len(e.in)-4 >= int(binary.BigEndian.Uint32(e.in))
}

// Done reports whether the exchange has ended. It also sends more of a request that is larger than the send buffer.
func (e *Exchange) Done() bool {
	if e.conn == nil {
		return true
	}
	e.transfer()
	return e.conn.ended
}

// Close abandons the exchange. The request may still take effect.
func (e *Exchange) Close() {
	if e.conn != nil {
		e.conn.Close()
	}
}

// Request sends req to a node and runs the world until the response arrives. It returns nil if none does.
func (x *External) Request(node int, req kmsg.Request) kmsg.Response {
	e := x.Begin(node, "", req)
	defer e.Close()
	x.RunUntil("a response to "+kmsg.NameForKey(req.Key()), e.Done)
	return e.Response(req)
}

// Response returns the response to req, with which e has begun, or nil if none has arrived.
func (e *Exchange) Response(req kmsg.Request) kmsg.Response {
	resp, header := req.ResponseKind(), 8
	if resp.IsFlexible() {
		header++
	}
	if !e.complete() || resp.ReadFrom(e.in[header:]) != nil {
		return nil
	}
	return resp
}
