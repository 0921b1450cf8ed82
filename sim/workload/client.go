package workload

import (
	"encoding/hex"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
)

// Moment is when something happens to a client: the world's clock, and the number by which histories order things.
type Moment struct {
	Now   event.Time
	Event uint64
}

// How long a client waits before it dials again or asks again.
const (
	redialAfter = 20 * event.Millisecond
	askAgain    = 10 * event.Millisecond
)

// Client is one simulated client. Its methods take what happens to it; what it wants done is then in Wants.
type Client struct {
	id     int
	name   string
	spec   fault.Client
	topics []topic
	wallMs int64
	role   role
	ops    []fault.Op
	next   int // of ops

	lines    []line     // by broker
	known    []int      // brokers whose addresses it was told
	home     int        // the one of them that is asked what any may answer
	pauseTil event.Time // no operation is begun before
	freeCall int32

	history []*history.Op
	err     error
}

// again is when a client asks again that was refused, or found nobody.
func (c *Client) again(m Moment) event.Time { return m.Now + max(askAgain, c.spec.Backoff) }

// role is what a client does.
type role interface {
	// pump begins what can be begun now. It is called after everything that happens.
	pump(c *Client, m Moment)
	// due is when pump should be called although nothing happens.
	due(c *Client) event.Time
	// done reports whether nothing is left to do.
	done(c *Client) bool
}

// topic is what a client knows of a topic.
type topic struct {
	fault.Topic
	id    [16]byte
	known bool
	count int32 // of partitions, as metadata told it
	leads []int // by partition: the broker that leads it, nobody for none
}

// New is the client number id of the run. ops are its own, in order.
func New(id int, h *fault.Header, ops []fault.Op) *Client {
	c := newClient(id, h, h.Clients[id])
	c.ops = ops
	switch c.spec.Role {
	case fault.Producer:
		c.role = newProducer()
	case fault.Consumer:
		c.role = newConsumer(h)
	default:
		c.role = &admin{}
	}
	return c
}

// NewReader is a client that reads every partition of every topic that is not doomed, from start to end.
func NewReader(id int, h *fault.Header) *Client {
	c := newClient(id, h, fault.Client{Timeout: 5 * event.Second})
	c.role = newFinalReader(h)
	return c
}

func newClient(id int, h *fault.Header, spec fault.Client) *Client {
	c := &Client{id: id, name: fmt.Sprintf("c%d", id), spec: spec, wallMs: h.WallMs, lines: make([]line, h.NodeCount()), known: spec.Known}
	if len(c.known) == 0 {
		c.known = []int{0}
	}
	c.home = c.known[0]
	for _, t := range h.Topics {
		c.topics = append(c.topics, topic{Topic: t})
	}
	return c
}

// History is what the client did, in the order of the calls. Operations that still wait have no Return.
func (c *Client) History() []*history.Op { return c.history }

// Err is why the client cannot believe that it talks to a broker: an answer that no broker may give.
func (c *Client) Err() error { return c.err }

// Done reports whether all operations have ended.
func (c *Client) Done() bool { return c.role.done(c) }

// NextDeadline is when Tick should be called.
func (c *Client) NextDeadline() event.Time {
	if c.role.done(c) {
		return event.Never
	}
	at := event.Never
	if c.lines[c.home].link == linkUp {
		at = c.role.due(c)
	}
	for i := range c.lines {
		at = min(at, c.lines[i].due(i == c.home))
	}
	return at
}

// Tick tells the client the time.
func (c *Client) Tick(m Moment) {
	for i := range c.lines {
		if c.lines[i].late(m.Now) {
			c.lines[i].wants.Hang = true
			c.lost(m, i)
		}
	}
	c.step(m)
}

// fail notes that the broker broke the protocol.
func (c *Client) fail(reason string) {
	if c.err == nil {
		c.err = fmt.Errorf("%s: %s", c.name, reason)
	}
}

// step does what the state asks for.
func (c *Client) step(m Moment) {
	if c.lines[c.home].link == linkUp {
		c.role.pump(c, m)
	}
	for i := range c.lines {
		if l := &c.lines[i]; l.link == linkDown && (i == c.home || l.wanted) && m.Now >= l.redialAt && !c.role.done(c) {
			l.link, l.wanted = linkDialing, false
			l.wants.Dial = true
		}
	}
}

// begin opens an operation in the history.
func (c *Client) begin(m Moment, kind history.Kind, t *topic, partition int32) *history.Op {
	op := &history.Op{
		Client: c.id, N: len(c.history), Kind: kind, Topic: t.Name, Partition: partition,
		Invoke: m.Event, Outcome: history.Unknown, Offset: -1, PID: -1,
	}
	if t.known {
		op.TopicID = hex.EncodeToString(t.id[:])
	}
	c.history = append(c.history, op)
	return op
}

// nextOp is the next operation of the plan, if its time has come.
func (c *Client) nextOp(m Moment) *fault.Op {
	if c.next == len(c.ops) || m.Now < c.pauseTil {
		return nil
	}
	return &c.ops[c.next]
}

// advance goes on to the operation behind the one that was begun.
func (c *Client) advance(m Moment) {
	c.next++
	if c.next < len(c.ops) {
		c.pauseTil = m.Now + c.ops[c.next].Pause
	}
}
