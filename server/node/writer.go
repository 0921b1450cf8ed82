package node

import (
	"net"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/node/socket"
)

// writeLoop encodes and sends replies until the connection closes.
func (c *connection) writeLoop() {
	for range c.wake {
		if err := c.writeAll(); err != nil {
			c.fail(classifyWriteError(err))
			break
		}
	}
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.endOutput() // a closed connection produces no more output
}

// writeAll encodes and sends replies until none are ready.
func (c *connection) writeAll() error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	for {
		if err := c.encode(true); err != nil {
			return err
		}
		if sent, err := c.send(); sent == 0 || err != nil {
			return err
		}
	}
}

// encode encodes the queued replies. An error means that the connection must close. Unless mayBlock is set, it
// leaves the replies to the writer goroutine if one of them could wait for a decoder.
func (c *connection) encode(mayBlock bool) error {
	replies, matched := c.takeReplies(mayBlock)
	defer func() {
		clear(replies)
		c.encoding = replies[:0]
	}()
	if len(replies) == 0 {
		return nil
	}
	a := c.apis.Get().(*api.API)
	defer c.apis.Put(a)
	now, _ := c.server.clock.read()
	topics := c.topicCounter()
	n, closing := 0, false
	for ; n < len(replies) && !closing; n++ {
		r, req := &replies[n], matched[n]
		r.cost = req.cost
		r.bufs, closing = c.encodeMetered(a, &req, r.body)
		c.counters.Served(req.pending.Key(), now-req.since, r.body)
		topics.Count(req.body, r.body)
		if req.pending.IsReusable() {
			c.reusable = req.pending
		}
	}
	topics.Flush()
	clear(matched)
	c.completeRequests(now, replies[:n])
	c.discardReplies(replies[n:])
	if closing {
		return errNoResponse
	}
	return nil
}

// takeReplies removes and returns the queued replies and their requests, or nothing if the connection has closed.
// Both slices are valid until the next call.
func (c *connection) takeReplies(mayBlock bool) ([]reply, []request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, nil
	}
	if !mayBlock && slices.ContainsFunc(c.replies, func(r reply) bool { return api.MayDecompress(r.body) }) {
		notify(c.wake)
		return nil, nil
	}
	replies := c.replies
	c.replies = c.encoding
	matched := c.matched[:0]
	for i := range replies {
		req, ok := c.pending.take(replies[i].seq)
		if !ok {
			invariant.Violated("V-5: reply to request %s, which is not pending",
				event.RequestID{Conn: c.id, Seq: replies[i].seq})
		}
		matched = append(matched, req)
	}
	c.matched = matched
	return replies, matched
}

// completeRequests passes encoded replies to net/conn and releases their requests' frames and budget.
func (c *connection) completeRequests(now event.Time, replies []reply) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		c.discardReplies(replies)
		return
	}
	bytes := int64(0)
	for i := range replies {
		r := &replies[i]
		c.frames.Respond(r.seq, r.bufs, event.HeldBy(r.body))
		c.listings.countEncoded(r)
		bytes += r.cost
	}
	if !c.broker {
		c.frames.Pace(now)
	}
	c.account.Finish(bytes)
	c.releaseRequestBudget()
	fits := c.reserveListings()
	c.canRead.Signal()
	c.mu.Unlock()
	if !fits {
		c.closeForListings()
	}
}

// output is response data taken from net/conn but not yet written to the socket.
type output struct {
	bufs [][]byte
	size int
	held []*event.Buffer // backing memory of bufs
	// reusable is nil, or a request whose response is in bufs or has been sent before.
	reusable *api.Pending
}

// endOutput gives up the memory of the output, which has been written or never will be.
func (c *connection) endOutput() {
	c.server.returnBuffers(c.out.held)
	if c.out.reusable != nil {
		c.out.reusable.Release()
	}
	c.out = output{}
}

// advance drops the first n bytes, which have been written.
func (l *output) advance(n int) {
	l.size -= n
	for n > 0 && n >= len(l.bufs[0]) {
		n -= len(l.bufs[0])
		l.bufs = l.bufs[1:]
	}
	if n > 0 {
		l.bufs[0] = l.bufs[0][n:]
	}
}

// nextOutput returns the unwritten output, refilling it from net/conn if it is empty.
func (c *connection) nextOutput() *output {
	if l := &c.out; l.size > 0 {
		return l
	}
	c.mu.Lock()
	c.listings.encoded = min(c.listings.encoded, int64(c.frames.HeldOutput())) // the rest has been written
	c.reserveListings()
	bufs := c.frames.Output()
	c.out.held = c.frames.Sent()
	if c.frames.HeldOutput() == 0 { // Otherwise its response may wait for an earlier one.
		c.out.reusable, c.reusable = c.reusable, nil
	}
	c.canRead.Signal()
	c.mu.Unlock()
	c.out.bufs, c.out.size = coalesce(bufs)
	return &c.out
}

// send writes the output that is ready and returns the number of bytes written.
func (c *connection) send() (int64, error) {
	l := c.nextOutput()
	defer c.endOutput()
	if l.size == 0 {
		return 0, nil
	}
	began, _ := c.server.clock.read()
	defer c.writeProgress.Store(0)
	c.writeProgress.Store(int64(began))
	c.writeStart.Store(int64(began))
	defer c.writeStart.Store(0)
	c.writeSize.Store(int64(l.size))
	defer c.writeSize.Store(0)
	sent := int64(0)
	for {
		if err := c.setWriteTimeout(time.Duration(admission.WriteTimeout(l.size))); err != nil {
			return sent, err
		}
		size, err := c.writeNext(l)
		if err != nil {
			return sent, err
		}
		c.counters.Sent(int64(size))
		sent += int64(size)
		if size == l.size {
			break
		}
		l.advance(size)
		now, _ := c.server.clock.read()
		c.writeProgress.Store(int64(now))
	}
	if limit := admission.FetchLimit(c.fetchLimit.Load()); limit != 0 {
		now, _ := c.server.clock.read()
		c.fetchLimit.Store(int32(limit.AfterWrite(sent, now-began)))
	}
	return sent, nil
}

// writeNext writes a prefix of l and returns its size. It waits for the client to read at most
// admission.ProgressBytes, so that the caller can record progress. It first offers the socket everything, because
// writing large responses in parts of that size costs a third of the throughput.
func (c *connection) writeNext(l *output) (int, error) {
	accepted := 0
	if plain, ok := c.socket.(*socket.Conn); ok && l.size > admission.ProgressBytes {
		accepted = plain.TryWrite(l.bufs)
	}
	if accepted > 0 {
		return accepted, nil
	}
	part, size := l.front(admission.ProgressBytes)
	return size, c.write(part)
}

// front returns the first bytes of the output, up to limit, and their size. The caller may change the outer slice.
// Unless that is the whole output, it is a copy.
func (l *output) front(limit int) (bufs [][]byte, size int) {
	if l.size <= limit {
		return l.bufs, l.size
	}
	for i := 0; size < limit; i++ {
		n := min(len(l.bufs[i]), limit-size)
		bufs = append(bufs, l.bufs[i][:n])
		size += n
	}
	return bufs, size
}

// write blocks until the socket has accepted all of bufs.
func (c *connection) write(bufs [][]byte) error {
	if vectored, ok := c.socket.(interface{ WriteBuffers([][]byte) error }); ok {
		return vectored.WriteBuffers(bufs)
	}
	out := net.Buffers(bufs)
	_, err := out.WriteTo(c.socket)
	return err
}

// setWriteTimeout keeps the write deadline between 1 and 1.25 times timeout from now. The slack avoids most deadline
// updates, which cost more than a small write.
func (c *connection) setWriteTimeout(timeout time.Duration) error {
	now := time.Now()
	if left := c.writeDeadline.Sub(now); left >= timeout && left <= timeout+timeout/4 {
		return nil
	}
	c.writeDeadline = now.Add(timeout + timeout/4)
	return c.socket.SetWriteDeadline(c.writeDeadline)
}

// coalesce merges, in place, buffers that are adjacent in memory, and returns them with their total size. Small
// replies encoded in a row are adjacent, so this shortens the vector passed to writev.
func coalesce(bufs [][]byte) (merged [][]byte, size int) {
	merged = bufs[:0]
	for _, b := range bufs {
		if len(b) == 0 {
			continue
		}
		size += len(b)
		if n := len(merged) - 1; n >= 0 {
			if last := merged[n]; cap(last) > len(last) && &last[:len(last)+1][len(last)] == &b[0] {
				merged[n] = last[:len(last)+len(b)]
				continue
			}
		}
		merged = append(merged, b)
	}
	return merged, size
}
