package node

import (
	"container/list"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/metrics"
)

// clients tracks all open connections. A connection's ID determines the worker that serves it until it closes.
type clients struct {
	groups []*connGroup // indexed by worker

	mu    sync.Mutex
	next  event.ConnID
	open  int          // open client connections
	limit atomic.Int64 // of open; read without mu too
	peers peerLimits
	// byListener counts the open connections of the client listeners, which their settings identify.
	byListener map[*config.Security]int
	// staticLimit is the limit without a dynamic value. reserved counts the connections that claimReserve has admitted.
	staticLimit int64
	reserved    atomic.Int64
	// silent holds the connections on client listeners that have sent no request, oldest first.
	silent list.List
	// stopped rejects all new connections.
	stopped bool
}

// connGroup holds one worker's open connections and batches the replies to them.
type connGroup struct {
	mu   sync.Mutex
	open map[event.ConnID]*connection

	batch         []queuedReply // replies of this turn; loop owner only
	recipients    []*connection // distinct recipients of batch; loop owner only
	returnBuffers func([]*event.Buffer)
}

// queuedReply is a reply from the core that has not been passed to its connection yet.
type queuedReply struct {
	requestID event.RequestID
	body      event.Body
	listing   int64 // see reply
}

func newClients(limit, workers int, returnBuffers func([]*event.Buffer)) *clients {
	cs := &clients{staticLimit: int64(limit), peers: peerLimits{descriptors: files.MaxConnections(limit)}}
	cs.byListener = make(map[*config.Security]int)
	cs.limit.Store(int64(limit))
	for range workers {
		cs.groups = append(cs.groups, newConnGroup(returnBuffers))
	}
	return cs
}

func newConnGroup(returnBuffers func([]*event.Buffer)) *connGroup {
	return &connGroup{open: make(map[event.ConnID]*connection), returnBuffers: returnBuffers}
}

// workerOf returns the index of the worker that serves a connection.
func (cs *clients) workerOf(id event.ConnID) int { return int(id % event.ConnID(len(cs.groups))) }

// add assigns c an ID and registers it, or returns the reason for rejecting it. setup runs once c has its ID, before
// other goroutines can see c.
func (cs *clients) add(c *connection, setup func()) (reason metrics.RejectReason, ok bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch {
	case cs.stopped:
		return metrics.Stopping, false
	case c.broker && !cs.peers.admits(c.class(), cs.open),
		!c.broker && !cs.makeRoom(c):
		return metrics.TooMany, false
	}
	cs.next++
	if c.broker {
		cs.peers.open[c.class()]++
		for cs.workerOf(cs.next) != c.lane.Worker()%len(cs.groups) {
			cs.next++
		}
	} else {
		cs.open++
	}
	if c.listener != nil {
		c.silent = cs.silent.PushBack(c)
		cs.byListener[c.listener.security]++
	}
	c.id = cs.next
	setup()
	g := cs.groups[cs.workerOf(c.id)]
	g.mu.Lock()
	g.open[c.id] = c
	g.mu.Unlock()
	return 0, true
}

// makeRoom reports whether the client connection c may be added. The caller holds mu.
func (cs *clients) makeRoom(c *connection) bool {
	if cs.isFull(c.listener) {
		return cs.evictSilent(c.listener)
	}
	if cs.open >= cs.peers.leftForClients() {
		return cs.evictSilent(nil)
	}
	open := int64(cs.open)
	return open < cs.limit.Load() || open < cs.staticLimit && cs.claimReserve(c) || cs.evictSilent(nil)
}

// isFull reports whether l, which may be nil, has reached a max.connections of its own. The caller holds mu.
func (cs *clients) isFull(l *listener) bool {
	return l != nil && l.security.MaxConnections != nil && cs.byListener[l.security] >= *l.security.MaxConnections
}

// claimReserve reports whether c may exceed a dynamic max.connections that is below the static one. A few connections
// from the broker's own address may, because otherwise the other clients would keep an operator from raising it again.
// The caller need not hold mu.
func (cs *clients) claimReserve(c *connection) bool {
	if !c.isOwn || cs.limit.Load() >= cs.staticLimit {
		return false
	}
	c.isReserved = cs.reserved.Add(1) <= minDynamicConnections
	if !c.isReserved {
		cs.reserved.Add(-1)
	}
	return c.isReserved
}

func (cs *clients) remove(c *connection) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.isReserved {
		cs.reserved.Add(-1)
	}
	if c.broker {
		cs.peers.open[c.class()]--
	} else {
		cs.open--
	}
	if c.listener != nil {
		cs.byListener[c.listener.security]--
	}
	cs.forgetSilent(c)
	g := cs.groups[cs.workerOf(c.id)]
	g.mu.Lock()
	delete(g.open, c.id)
	g.mu.Unlock()
}

// closeAll closes every connection and rejects new ones.
func (cs *clients) closeAll(reason metrics.CloseReason, detail string) {
	cs.mu.Lock()
	cs.stopped = true
	cs.mu.Unlock()
	for _, c := range cs.all() {
		c.close(reason, detail)
	}
}

// all returns the open connections.
func (cs *clients) all() []*connection {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	open := make([]*connection, 0, cs.open)
	for _, g := range cs.groups {
		g.mu.Lock()
		open = slices.AppendSeq(open, maps.Values(g.open))
		g.mu.Unlock()
	}
	return open
}

func (g *connGroup) get(id event.ConnID) *connection {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.open[id]
}

// reply queues a reply until the next flush.
func (g *connGroup) reply(t event.RequestID, body event.Body) {
	if listing, ok := g.admitListing(t.Conn, body); ok {
		g.batch = append(g.batch, queuedReply{t, body, listing})
	}
}

// flush passes the turn's replies to their connections, one batch each, and wakes the writers. If all recipients fit
// in inline, it stores them there instead of waking them and returns their number; the caller must then write the
// replies.
func (g *connGroup) flush(inline []*connection) (n int) {
	if len(g.batch) == 0 {
		return 0
	}
	g.groupByConn()
	if len(g.recipients) <= len(inline) {
		n = copy(inline, g.recipients)
	}
	for i, c := range g.recipients {
		c.enqueueReplies(c.batch, n == 0)
		clear(c.batch)
		c.batch = c.batch[:0]
		g.recipients[i] = nil
	}
	g.recipients = g.recipients[:0]
	return n
}

// groupByConn moves each queued reply to its connection's batch, dropping replies to closed connections.
func (g *connGroup) groupByConn() {
	g.mu.Lock()
	defer g.mu.Unlock()
	var c *connection // cached: consecutive replies often share a connection
	for i := range g.batch {
		r := &g.batch[i]
		if c == nil || c.id != r.requestID.Conn {
			c = g.open[r.requestID.Conn]
		}
		switch {
		case c == nil:
			g.returnBuffers(event.HeldBy(r.body))
			continue
		case len(c.batch) == 0:
			g.recipients = append(g.recipients, c)
		}
		c.batch = append(c.batch, reply{seq: r.requestID.Seq, body: r.body, listing: r.listing})
	}
	clear(g.batch)
	g.batch = g.batch[:0]
}

func (g *connGroup) close(id event.ConnID, reason string) {
	g.flush(nil) // give earlier replies a chance to be sent
	if c := g.get(id); c != nil {
		c.close(metrics.ByBroker, reason)
	}
}
