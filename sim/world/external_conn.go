package world

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/netsim"
)

// connBuffer is the size in bytes of a Conn's send buffer, window and receive buffer.
const connBuffer = 1 << 20

// Conn is an external client's end of a connection. Its methods never block.
type Conn struct {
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
	c.applyCut()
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

func (c *Conn) applyCut() {
	until := c.x.cutUntil[c.link.node.id]
	c.link.wire.Clog(netsim.ToNode, until)
	c.link.wire.Clog(netsim.ToClient, until)
}

func (c *Conn) dropsResponse(apiKey int16) bool {
	drop := c.x.cfg.DropResponse
	return drop != nil && drop(c.link.node.id, apiKey)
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

// Request sends req to a node and runs the world until the response arrives. It returns nil if none does.
func (x *External) Request(node int, req kmsg.Request) kmsg.Response {
	c := x.Dial(node, func() {})
	if c == nil {
		return nil
	}
	defer c.Close()
	out, in := kmsg.NewRequestFormatter().AppendRequest(nil, req, 0), []byte(nil)
	complete := func() bool { return len(in) >= 4 && len(in)-4 >= int(binary.BigEndian.Uint32(in)) }
	x.RunUntil("a response to "+kmsg.NameForKey(req.Key()), func() bool {
		in = append(in, c.in.Next(c.in.Len())...)
		out = out[c.Send(out):]
		return c.ended || complete()
	})
	resp, header := req.ResponseKind(), 8
	if resp.IsFlexible() {
		header++
	}
	if !complete() || resp.ReadFrom(in[header:]) != nil {
		return nil
	}
	return resp
}
