package conn

import (
	"encoding/binary"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// prefix is the size of a frame's length field. minFrame is the smallest request header: API key, version and
// correlation ID.
const (
	prefix   = 4
	minFrame = 8
)

// Conn is the framing state of one incoming connection. It is not safe for concurrent use.
type Conn struct {
	id     event.ConnID
	limits Limits

	cur   *chunk // current receive buffer
	spare *chunk // kept for reuse; nil if none

	// complete is the number of bytes from cur.read that form complete frames with valid lengths.
	complete int
	// err is the framing error, if any. The connection must close once the complete frames are served.
	err error
	// reading is set between Space and Filled, while the buffer returned by Space must not move.
	reading bool

	// window[head:] holds the requests whose responses Output has not returned yet, starting at sequence number base.
	// next is the next number to assign: next - base == len(window) - head.
	window []request
	head   int
	base   uint64
	next   uint64
	open   int // unanswered requests in window
	last   int // size of the last frame returned by Next

	// unanswered is nil unless Limits.Unordered is set. It then holds the unanswered requests instead of window, and
	// base counts the responses that Output has returned.
	unanswered map[uint64]request

	// heldIn counts the bytes of unanswered requests, and heldOut the bytes of responses waiting for Output.
	heldIn, heldOut int
	// estimatedOut is the estimated total response size of the unanswered requests, in bytes.
	estimatedOut int
	pace         pace

	out  [][]byte        // last result of Output; reused
	sent []*event.Buffer // backing memory of out
}

// request is an entry in the window.
type request struct {
	chunk    *chunk
	frame    []byte // nil once answered
	estimate int    // estimated response size, until answered
	done     bool
	bufs     [][]byte
	held     []*event.Buffer // backing memory of bufs
}

// New returns a connection with the given ID and limits.
func New(id event.ConnID, limits Limits) *Conn {
	c := &Conn{id: id, limits: limits.withDefaults(), cur: &chunk{}}
	if limits.Unordered {
		c.unanswered = map[uint64]request{}
	}
	return c
}

// ID returns the connection's ID.
func (c *Conn) ID() event.ConnID { return c.id }

// Space returns a non-empty buffer to read into, avoiding the copy that Feed makes. Call Filled after the read. Only
// Respond and Output may be called in between, so earlier requests can be answered during the read.
func (c *Conn) Space() []byte {
	c.reading = true
	if need := c.bytesNeeded(); c.needsChunk(need) {
		c.nextChunk(need)
	}
	return c.cur.free()
}

func (c *Conn) needsChunk(need int) bool {
	free, fits := len(c.cur.free()), need <= len(c.cur.buf)-c.cur.read
	return need == 0 && free < minReadSize || need > 0 && !fits && (free == 0 || c.cur.read > 0)
}

// Receiving returns the bytes of memory that the pending frames will have after the next call to Space.
func (c *Conn) Receiving() int {
	need, size := c.bytesNeeded(), len(c.cur.buf)
	if c.needsChunk(need) {
		size = c.chunkSize(need, c.Pending())
	}
	return max(min(need, size), c.Pending())
}

// bytesNeeded returns the total size of the pending complete frames and the partial frame after them, or 0 if the
// partial frame's length is unknown.
func (c *Conn) bytesNeeded() int {
	rest := c.cur.pending()[c.complete:]
	if len(rest) < prefix || c.err != nil {
		return 0
	}
	return c.complete + prefix + int(binary.BigEndian.Uint32(rest))
}

// Filled records that n bytes were read into Space. An error means that the connection must be closed, and is
// returned by every later call. Next still returns the frames before the invalid one.
func (c *Conn) Filled(n int) error {
	c.reading = false
	c.cur.filled += n
	c.scan()
	return c.err
}

// Feed copies in received bytes. It returns the same errors as Filled.
func (c *Conn) Feed(p []byte) error {
	for len(p) > 0 && c.err == nil {
		n := copy(c.Space(), p)
		p = p[n:]
		_ = c.Filled(n)
	}
	return c.err
}

// scan validates the lengths of newly received frames and advances c.complete.
func (c *Conn) scan() {
	data := c.cur.pending()
	for c.err == nil && len(data)-c.complete >= prefix {
		n := int(int32(binary.BigEndian.Uint32(data[c.complete:])))
		if !c.checkLength(n) || len(data)-c.complete-prefix < n {
			return
		}
		c.complete += prefix + n
	}
}

// checkLength reports whether n is a valid frame length, and sets c.err if it is not.
func (c *Conn) checkLength(n int) bool {
	switch {
	case n < minFrame:
		c.err = fmt.Errorf("request length %d is below the minimum of %d bytes", n, minFrame)
	case n > c.limits.Frame:
		c.err = fmt.Errorf("request length %d exceeds the limit of %d bytes (socket.request.max.bytes)",
			n, c.limits.Frame)
	default:
		return true
	}
	if c.complete == 0 && c.next == 0 {
		c.err = fmt.Errorf("%w: check that the client uses the plaintext Kafka protocol", c.err)
	}
	return false
}

// Next returns the next complete request, if there is one and the limits allow it. The frame excludes the length
// prefix and is valid until Respond(seq). Call Next again after each response, which may unblock another request.
func (c *Conn) Next() (seq uint64, frame []byte, ok bool) {
	if c.complete == 0 || c.full() {
		return 0, nil, false
	}
	k := c.cur
	n := int(binary.BigEndian.Uint32(k.pending()))
	frame = k.buf[k.read+prefix : k.read+prefix+n : k.read+prefix+n]
	estimate := c.limits.EstimateResponse(frame)
	if estimate > 0 && c.next != c.base && c.estimatedOut+c.heldOut >= c.limits.Responses {
		return 0, nil, false
	}
	k.read += prefix + n
	k.live++
	c.complete -= prefix + n
	seq = c.next
	c.next++
	c.open++
	c.last = n
	c.heldIn += len(frame)
	c.estimatedOut += estimate
	r := request{chunk: k, frame: frame, estimate: estimate}
	if c.limits.Unordered {
		c.unanswered[seq] = r
	} else {
		c.window = append(c.window, r)
	}
	return seq, frame, true
}

// full reports whether a further request must wait.
func (c *Conn) full() bool {
	if c.limits.Unordered {
		return c.fullUnordered()
	}
	if c.next == c.base {
		return false
	}
	return c.open >= c.limits.InFlight || c.heldIn+c.heldOut >= c.limits.Held || !c.pace.allows(c.heldIn)
}

// WantRead reports whether the caller should read more bytes. False means back-pressure; check again after Next,
// Respond or Output.
func (c *Conn) WantRead() bool {
	return c.err == nil && c.complete == 0 && !c.full()
}

// Respond sets the response to request seq and releases the request's frame. bufs is empty if there is no response
// (acks=0), and must not change until sent. held lists the reference-counted buffers that back bufs.
func (c *Conn) Respond(seq uint64, bufs [][]byte, held []*event.Buffer) {
	if _, ok := c.unanswered[seq]; ok {
		c.respondUnordered(seq, bufs, held)
		return
	}
	i := c.head + int(seq-c.base)
	if c.limits.Unordered || seq < c.base || seq >= c.next || c.window[i].done {
		invariant.Violated("N-2: connection %d: request %d is not in flight (base %d, next %d)",
			c.id, seq, c.base, c.next)
	}
	c.answer(&c.window[i], bufs, held)
}

// answer replaces the frame of r with its response.
func (c *Conn) answer(r *request, bufs [][]byte, held []*event.Buffer) {
	poison(r.frame)
	c.heldIn -= len(r.frame)
	c.pace.current += len(r.frame)
	c.estimatedOut -= r.estimate
	c.open--
	k := r.chunk
	k.live--
	*r = request{done: true, bufs: bufs, held: held}
	for _, b := range bufs {
		c.heldOut += len(b)
	}
	c.release(k)
	if k == c.cur && k.live == 0 && k.read == k.filled && !c.reading && len(k.buf) <= c.limits.Spare {
		k.rewind()
	}
}

// Output removes and returns the responses that are ready, in request order; none are if the oldest request is
// unanswered. The outer slice is valid until the next call. The responses stop counting against the limits, so call
// Output only once the previous output has been sent. With Limits.Unordered, the order is that of the calls to
// Respond, and an Output of 1 MiB or more may leave responses for the next.
func (c *Conn) Output() [][]byte {
	clear(c.out)
	c.out, c.sent = c.out[:0], nil
	size := 0
	for c.head < len(c.window) && c.window[c.head].done && (size < outputBytes || !c.limits.Unordered) {
		for _, b := range c.window[c.head].bufs {
			size += len(b)
		}
		c.out = append(c.out, c.window[c.head].bufs...)
		c.sent = append(c.sent, c.window[c.head].held...)
		c.window[c.head] = request{}
		c.head++
		c.base++
	}
	c.compact()
	c.heldOut -= size
	return c.out
}

// Sent returns the buffers that back the last Output. The caller releases them after sending it.
func (c *Conn) Sent() []*event.Buffer { return c.sent }

// Unsent returns the buffers that back the responses still waiting for Output.
func (c *Conn) Unsent() (held []*event.Buffer) {
	for i := c.head; i < len(c.window); i++ {
		held = append(held, c.window[i].held...)
	}
	return held
}

// Abandon drops the unsent responses of a closed connection and returns their buffers for the caller to release.
func (c *Conn) Abandon() (held []*event.Buffer) {
	held = c.Unsent()
	for i := c.head; i < len(c.window); i++ {
		c.window[i].held, c.window[i].bufs = nil, nil
	}
	return held
}

// compact reclaims the consumed front of the window once the window is empty or that part is large.
func (c *Conn) compact() {
	if c.head < len(c.window) && c.head < c.limits.InFlight {
		return
	}
	n := copy(c.window, c.window[c.head:])
	clear(c.window[n:])
	c.window, c.head = c.window[:n], 0
}

// Pending returns the number of received bytes that Next has not consumed.
func (c *Conn) Pending() int { return len(c.cur.pending()) }

// InFlight returns the number of requests returned by Next and not yet answered.
func (c *Conn) InFlight() int { return c.open }

// Held returns the bytes of buffered requests and responses, including partial frames.
func (c *Conn) Held() int { return c.heldIn + c.heldOut + len(c.cur.pending()) }

// HeldOutput returns the bytes of the responses that wait for Output.
func (c *Conn) HeldOutput() int { return c.heldOut }
