package node

import (
	"cmp"
	"container/list"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/quota"
	"github.com/highwater-log/highwater/server/sasl"
)

// connection is an accepted socket, its framing state and two goroutines. The reader decodes requests and passes them
// to the event loop; the writer encodes and sends replies.
type connection struct {
	id       event.ConnID
	socket   net.Conn
	server   *Server
	worker   *loop
	source   netip.Addr
	broker   bool       // carries inter-broker requests
	apis     *sync.Pool // of *api.API, for this connection's listener
	counters *metrics.Stripe

	isOwn      bool // see remoteHost
	isReserved bool // see clients.claimReserve

	listener  *listener       // nil unless accepted on a client listener
	identity  *event.Identity // set before the first request; nil for inter-broker requests
	addressee *event.BrokerID // from a broker's Hello, or nil
	certified event.NodeID    // the node in a broker's certificate, or NoNode
	head      []byte          // bytes that were read before the connection was admitted
	lane      peer.Lane       // that of a broker's first request if it is a fetch, and otherwise ControlLane
	quota     *quota.Client   // set with usage before the first request; nil for a broker
	usage     *metrics.Usage
	activity  diagnostics.Activity // for `cluster clients`
	silent    *list.Element        // in clients.silent, whose mutex guards it

	mu       sync.Mutex
	canRead  sync.Cond // the reader waits here under back-pressure
	frames   *conn.Conn
	frameErr error           // framing error; no more input is accepted
	pending  pendingRequests // dispatched to the core, not yet answered
	replies  []reply         // from the loop, not yet encoded
	account  admission.Account
	listings listings
	revoked  bool // it is about to close, and takes no more requests
	closed   bool
	reason   string

	upload       admission.Upload // guarded by the receive budget's lock
	uploaded     atomic.Int64     // bytes read while charged
	awaitsBudget atomic.Bool      // a complete request waits for the request budget
	granted      chan struct{}    // wakes the reader from its wait for a budget

	writeStart    atomic.Int64        // monotonic start time of the current write, or 0
	writeProgress atomic.Int64        // when the socket last accepted ProgressBytes of the current write, or 0
	writeSize     atomic.Int64        // bytes in the current write, or 0
	fetchLimit    atomic.Int32        // an admission.FetchLimit, which only the writer changes
	readMeter     admission.ReadMeter // owned by watchBudgets

	wake chan struct{} // wakes the writer; closed when the connection closes
	done chan struct{} // closed when the connection closes

	// Owned by the reader goroutine.
	session       *sasl.Session // nil without SASL
	credential    credential    // whose revocation closes the connection
	rejection     error         // a failed reauthentication whose response is being sent
	taken         []request     // scratch
	events        []event.Event // scratch: requests for the core
	screen        schemaScreen
	localReplies  []reply   // scratch: replies from the protocol layer alone
	readDeadline  time.Time // currently set on the socket
	window        receiveWindow
	charged       int64     // bytes reserved in the server's receive budget, or waited for
	firstDeadline time.Time // set at the first byte; zero once the first request has arrived
	spoken        bool      // the first request has arrived

	// Guarded by writeMu.
	writeMu       sync.Mutex
	out           output
	encoding      []reply      // scratch
	matched       []request    // scratch
	reusable      *api.Pending // the latest whose response is encoded but not in out, or nil
	writeDeadline time.Time    // currently set on the socket

	batch []reply // replies of the current turn; loop owner only
}

// reply is the response to request seq. Encoding fills in cost and bufs.
type reply struct {
	seq     uint64
	body    event.Body
	cost    int64 // of the request
	listing int64 // its part of listings.unencoded
	bufs    [][]byte
}

func newConnection(socket net.Conn, s *Server, broker bool) *connection {
	c := &connection{socket: socket, server: s, broker: broker, apis: &s.apis, wake: make(chan struct{}, 1)}
	if broker {
		c.apis = &s.peerAPIs
	}
	c.certified, c.done = event.NoNode, make(chan struct{})
	c.canRead.L = &c.mu
	c.granted = make(chan struct{}, 1)
	c.upload.Client, c.account.Unreserved = c, admission.UnreservedBytes
	if closed := event.Time(s.slowReaderClosed.Load()); closed != 0 && !broker {
		now, _ := s.clock.read()
		c.fetchLimit.Store(int32(admission.NewFetchLimit(now, closed)))
	}
	return c
}

// serve runs the connection until it closes.
func (c *connection) serve() {
	defer c.server.recoverFatal()
	var writer sync.WaitGroup
	writer.Go(func() {
		defer c.server.recoverFatal()
		c.writeLoop()
	})
	err := c.readLoop()
	c.fail(cmp.Or(c.rejection, err))
	c.chargeReceiveBudget(0)
	writer.Wait()
	c.server.clients.remove(c)
	c.server.diagnostics.ConnectionClosed(&c.activity)
	if c.listener != nil {
		c.server.ipLimits.release(c.source)
	}
	c.worker.queue.push(event.Event{Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: c.id}})
	c.server.log.Debug("connection closed", "connection", c.id, "client", c.socket.RemoteAddr().String(), "reason",
		c.reason)
}

// close closes the connection and drops its pending requests. Any goroutine may call it; the first reason wins.
func (c *connection) close(reason metrics.CloseReason, detail string) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.closed, c.reason = true, detail
	if reason == metrics.SlowReader {
		now, _ := c.server.clock.read()
		c.server.slowReaderClosed.Store(int64(now))
	}
	c.pending = pendingRequests{}
	c.server.counters.Connections.Closed(reason)
	c.releaseRequestBudget()
	c.reserveListings()
	memory := c.frames.Abandon()
	for i := range c.replies {
		memory = append(memory, event.HeldBy(c.replies[i].body)...)
	}
	c.replies = nil
	close(c.wake)
	close(c.done)
	c.canRead.Broadcast()
	c.mu.Unlock()
	c.server.returnBuffers(memory)
	c.warnClosed(reason, detail)
	_ = c.socket.Close() // the socket may already be broken
}

// wakeWriter signals the writer that replies are queued. It does not block.
func (c *connection) wakeWriter() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed { // otherwise c.wake is closed
		notify(c.wake)
	}
}

// enqueueReplies queues one turn's replies and optionally wakes the writer. It does not block.
func (c *connection) enqueueReplies(batch []reply, wake bool) {
	c.mu.Lock()
	ended := c.closed
	if !ended {
		c.replies = append(c.replies, batch...)
		if wake {
			notify(c.wake)
		}
	}
	c.mu.Unlock()
	if ended {
		c.discardReplies(batch)
	}
}

// discardReplies releases the buffers of replies that will not be sent.
func (c *connection) discardReplies(replies []reply) {
	for i := range replies {
		c.server.returnBuffers(event.HeldBy(replies[i].body))
	}
}
