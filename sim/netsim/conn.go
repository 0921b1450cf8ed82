package netsim

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/resource"
)

// Direction is one of the two streams of a connection.
type Direction uint8

// The directions.
const (
	ToNode Direction = iota
	ToClient
)

// Other returns the opposite direction.
func (d Direction) Other() Direction { return 1 - d }

// End is the state of a stream as seen by its reader.
type End uint8

// Stream states.
const (
	Open   End = iota
	Closed     // the peer closed the stream and all bytes arrived
	Reset      // reset by the network or the peer; bytes may be missing
)

// Config describes a simulated network. The connections that share one must not be used concurrently.
type Config struct {
	Seed   uint64
	Delay  Delay
	Window int // maximum bytes in transit per direction; at least 1
	Split  int // one in Split reads is short; 0 for never

	// spare holds the buffers of drained streams. Most streams are idle at any time, so a few buffers serve them all
	// and stay in the processor's cache.
	spare [][]byte
}

// maxSpare bounds Config.spare.
const maxSpare = 32

// Conn is a simulated TCP connection.
type Conn struct {
	cfg     *Config
	pipes   [2]pipe
	latency event.Time // added to the delay of each segment
}

// pipe is one direction of a connection. Bytes are buffered, travel on the wire in segments, and are then read.
type pipe struct {
	delay, split fault.Rand
	segments     uint64 // segments sent so far; indexes the random delays
	reads        uint64 // reads so far; indexes the random splits
	last         event.Time
	bytes        []byte // [:start] is read, [start:loaded] is on the wire, [loaded:] is buffered
	start        int
	loaded       int
	queue        []segment
	head         int // index into queue
	closing      bool
	ended        bool // nothing more goes on the wire
	blackholed   bool
	clogged      event.Time // delivery is paused until this time

	flow   *resource.Flow // nil on a network without limits
	sendAt event.Time     // the flow admits nothing before this time
}

// segment is n bytes that arrive together, or an end-of-stream marker.
type segment struct {
	n   int
	at  event.Time
	end End
}

// NewConn returns an established connection. number seeds its delays and splits.
func NewConn(cfg *Config, number uint64) *Conn {
	c := &Conn{cfg: cfg}
	for d := range c.pipes {
		entity := number<<1 | uint64(d)
		c.pipes[d].delay = fault.NewRand(cfg.Seed, fault.StreamDelay, entity)
		c.pipes[d].split = fault.NewRand(cfg.Seed, fault.StreamSplit, entity)
	}
	return c
}

// Send queues a copy of p in direction d. After Close or Reset, p is dropped.
func (c *Conn) Send(d Direction, now event.Time, p []byte) {
	q := &c.pipes[d]
	if q.ended || q.closing || len(p) == 0 {
		return
	}
	if last := len(c.cfg.spare) - 1; q.bytes == nil && last >= 0 {
		q.bytes = c.cfg.spare[last]
		c.cfg.spare = c.cfg.spare[:last]
	}
	q.bytes = append(q.bytes, p...)
	c.load(q, now)
}

// Waiting returns the number of bytes buffered in direction d because the window is full.
func (c *Conn) Waiting(d Direction) int {
	q := &c.pipes[d]
	if q.flow != nil {
		return max(0, q.waiting()-q.flow.Buffer())
	}
	return q.waiting()
}

// Close ends direction d after the bytes already sent, and discards all data in the other direction.
func (c *Conn) Close(d Direction, now event.Time) {
	q := &c.pipes[d]
	if !q.ended {
		q.closing = true
		c.load(q, now)
	}
	c.pipes[d.Other()].drop()
}

// Reset discards all unread data and delivers a reset to both sides.
func (c *Conn) Reset(now event.Time) {
	for d := range c.pipes {
		q := &c.pipes[d]
		if q.ended && q.head == len(q.queue) {
			continue
		}
		q.drop()
		c.push(q, now, 0, Reset)
	}
}

// Blackhole permanently stops delivery in direction d without notifying either side.
func (c *Conn) Blackhole(d Direction) { c.pipes[d].blackholed = true }

// Blackholed reports whether Blackhole was called for direction d.
func (c *Conn) Blackholed(d Direction) bool { return c.pipes[d].blackholed }

// Clog pauses delivery in direction d until the given time.
func (c *Conn) Clog(d Direction, until event.Time) {
	q := &c.pipes[d]
	q.clogged = max(q.clogged, until)
}

// SetLatency adds d to the delay of the bytes that are sent from now on, in both directions.
func (c *Conn) SetLatency(d event.Time) { c.latency = d }

// Unclog resumes delivery in both directions.
func (c *Conn) Unclog() {
	for d := range c.pipes {
		c.pipes[d].clogged = 0
	}
}

// NextArrival returns when direction d next becomes readable, or event.Never if nothing will arrive.
func (c *Conn) NextArrival(d Direction) event.Time {
	q := &c.pipes[d]
	if q.blackholed || q.head == len(q.queue) {
		return event.Never
	}
	return max(q.queue[q.head].at, q.clogged)
}

// Receive appends to dst the bytes that have arrived in direction d by now, or a prefix of them, and returns the
// state of the stream after them. Reading frees window space.
func (c *Conn) Receive(d Direction, now event.Time, dst []byte) ([]byte, End) {
	q := &c.pipes[d]
	if q.blackholed || now < q.clogged {
		return dst, Open
	}
	n := 0
	end := Open
	for q.head < len(q.queue) && q.queue[q.head].at <= now && end == Open {
		n += q.queue[q.head].n
		end = q.queue[q.head].end
		q.head++
	}
	if n > 0 {
		q.reads++
		if draw := q.split.At(q.reads); c.cfg.Split > 0 && draw%uint64(c.cfg.Split) == 0 && n > 1 {
			keep := 1 + int(draw>>32)%(n-1)
			q.unread(n-keep, now, end)
			n, end = keep, Open
		}
	}
	dst = append(dst, q.bytes[q.start:q.start+n]...)
	q.start += n
	q.compact()
	if n > 0 && len(q.bytes) == 0 && len(c.cfg.spare) < maxSpare {
		c.cfg.spare = append(c.cfg.spare, q.bytes)
		q.bytes = nil
	}
	c.load(q, now)
	return dst, end
}

// unread puts the last n dequeued bytes, and any end marker, back at the head of the queue.
func (q *pipe) unread(n int, now event.Time, end End) {
	if end != Open {
		q.head--
		q.queue[q.head] = segment{at: now + event.Microsecond, end: end}
	}
	q.head--
	q.queue[q.head] = segment{n: n, at: now + event.Microsecond}
}

func (q *pipe) waiting() int { return len(q.bytes) - q.loaded }

func (q *pipe) wire() int { return q.loaded - q.start }

// load moves buffered bytes onto the wire as the window allows, followed by a pending close.
func (c *Conn) load(q *pipe, now event.Time) {
	if n := min(q.waiting(), c.cfg.Window-q.wire()); n > 0 && q.flow == nil {
		q.loaded += n
		c.push(q, now, n, Open)
	}
	if q.closing && q.waiting() == 0 && !q.ended {
		c.push(q, now, 0, Closed)
	}
}

// push queues a segment with a random delay, preserving order.
func (c *Conn) push(q *pipe, now event.Time, n int, end End) {
	if q.flow != nil && end != Open {
		now += q.flow.Delay()
	}
	q.segments++
	q.last = max(q.last, now+c.latency+c.cfg.Delay.draw(q.delay, q.segments))
	q.queue = append(q.queue, segment{n: n, at: q.last, end: end})
	q.ended = q.ended || end != Open
}

// drop discards unread data and ends the stream.
func (q *pipe) drop() {
	q.bytes, q.start, q.loaded = q.bytes[:0], 0, 0
	q.queue, q.head = q.queue[:0], 0
	q.ended = true
}

// compact reclaims the consumed prefix of the buffers.
func (q *pipe) compact() {
	if q.start > len(q.bytes)/2 {
		q.bytes = q.bytes[:copy(q.bytes, q.bytes[q.start:])]
		q.start, q.loaded = 0, q.loaded-q.start
	}
	if q.head == len(q.queue) {
		q.queue, q.head = q.queue[:0], 0
	}
}
