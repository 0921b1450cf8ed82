package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/quota"
	"github.com/highwater-log/highwater/sim/netsim"
)

// gate drives net/admission and server/quota for one client connection, in the order of the server's reader and
// writer. A link has one only with Config.Budgets and a principal. The methods that a link calls accept a nil gate.
type gate struct {
	link      *Link
	budgets   *nodeBudgets
	principal string
	quota     *quota.Client
	blocked   bool // until the next dueGate item

	unread   []byte     // taken from the wire, and not yet read
	buffer   []byte     // is reused for unread
	end      netsim.End // follows unread
	upload   admission.Upload
	charged  int64
	uploaded int64
	lastRead event.Time

	next     *gatedRequest // complete, and not yet admitted
	account  admission.Account
	requests []*gatedRequest // admitted and unanswered

	writeStart event.Time // 0 unless a write waits for the client to read
	writeSize  int
	writing    []*event.Buffer
}

type gatedRequest struct {
	admission.Request
	seq      uint64
	frame    []byte
	limited  bool // a quota applies
	reserves bool // it has asked the request budget for reserved
	reserved int64
	quota    *quota.Request
}

// Principal implements admission.Client.
func (g *gate) Principal() string { return g.principal }

// Uploaded implements admission.Client.
func (g *gate) Uploaded() (bytes int64, complete bool) {
	return g.uploaded, g.next != nil && g.next.reserves
}

// Wake implements admission.Client.
func (g *gate) Wake() { g.wakeAt(g.link.node.cl.now) }

func (g *gate) wakeAt(at event.Time) {
	g.link.node.cl.schedule(item{at: at, kind: dueGate, link: g.link})
}

func (g *gate) onWake() {
	l := g.link
	if until := l.node.connPausedUntil(l.id); l.open && until > l.node.cl.now {
		g.wakeAt(until)
		return
	}
	g.blocked, g.lastRead = false, g.budgets.now()
	g.serve()
	l.node.cl.scheduleArrivals(l)
}

// wantsRead reports whether the node takes more bytes from the wire.
func (g *gate) wantsRead() bool {
	return g == nil || !g.blocked && len(g.unread) == 0 && g.end == netsim.Open
}

func (g *gate) receive(p []byte, end netsim.End) {
	if len(g.unread) == 0 {
		g.buffer = append(g.buffer[:0], p...)
		g.unread = g.buffer
	} else {
		g.unread = append(g.unread, p...)
	}
	g.end = end
	g.serve()
}

// serve reads and dispatches requests until it must wait.
func (g *gate) serve() {
	l := g.link
	for l.open && !g.blocked {
		if g.next == nil {
			g.takeRequest()
		}
		if g.next != nil {
			g.dispatch()
		} else if !l.server.WantRead() || !g.read() {
			break
		}
	}
	if l.open {
		l.node.flush(l)
		if cl := l.node.cl; cl.hooks.OnRead != nil {
			cl.hooks.OnRead(cl, l.node.id)
		}
		g.budgets.scheduleSweep()
	}
}

// read reads once, within the connection's memory. It reports whether it did.
func (g *gate) read() bool {
	l, free := g.link, g.budgets.Free
	if !g.charge(int64(l.server.Receiving())) || g.isMuted() {
		return false
	}
	if len(g.unread) == 0 {
		if g.end != netsim.Open {
			l.node.closeLink(l)
		}
		return false
	}
	room := int(max(g.charged, free)) - l.server.Pending() // the server's first buffer is no larger than its free bytes
	n := copy(l.server.Space(), g.unread[:min(room, len(g.unread))])
	g.unread, g.lastRead = g.unread[n:], g.budgets.now()
	if g.charged > 0 {
		g.uploaded += int64(n)
	}
	if err := l.server.Filled(n); err != nil {
		l.reject("network frame", err.Error())
	}
	return true
}

// charge sets the connection's part of the receive budget. It reports whether the memory is available.
func (g *gate) charge(bytes int64) bool {
	if bytes <= g.budgets.Free {
		bytes = 0
	}
	if bytes != g.charged {
		g.charged = bytes
		g.blocked = !g.budgets.receive.Resize(g.budgets.now(), &g.upload, bytes)
	}
	return !g.blocked
}

// quotaImage returns the metadata of the connection's worker, or nil if it has no quotas.
func (g *gate) quotaImage() *metadata.Image {
	if im := g.link.Image(); im != nil && im.QuotaCount() > 0 {
		return im
	}
	return nil
}

// isMuted blocks the connection if its throttle time has not passed.
func (g *gate) isMuted() bool {
	if im := g.quotaImage(); im != nil {
		if wait := g.quota.Muted(g.budgets.now(), im); wait > 0 {
			g.link.node.cl.Hit("world/throttled")
			g.blocked = true
			g.wakeAt(g.link.node.cl.now + event.Time(min(wait, quota.Recheck)))
		}
	}
	return g.blocked
}

func (g *gate) takeRequest() {
	seq, frame, ok := g.link.server.Next()
	if !ok {
		return
	}
	g.next = &gatedRequest{seq: seq, frame: frame}
	g.next.Key, g.next.Cost = kafka.KeyOf(frame), admission.RequestCost(frame)
	if im := g.quotaImage(); im != nil {
		g.next.limited = g.quota.Arrive(g.budgets.now(), im, frame)
	}
}

// dispatch passes the next request to the broker, unless it must wait for its quota or the request budget.
func (g *gate) dispatch() {
	r := g.next
	if !r.reserves {
		if g.isMuted() {
			return
		}
		r.reserves, r.reserved = true, g.account.Shortfall(r.Cost)
		if r.reserved > 0 && !g.budgets.requests.Reserve(g.budgets.now(), g, r.reserved) {
			g.link.node.cl.Hit("world/request-budget-awaited")
			g.blocked = true
			return
		}
	}
	r.Since = g.budgets.now()
	g.next, g.requests = nil, append(g.requests, r)
	g.account.Admit(r.Cost, r.reserved)
	g.release()
	g.charge(0)
	g.link.node.dispatchRequest(g.link, r.seq, r.frame)
}

func (g *gate) release() {
	if surplus := g.account.TakeSurplus(!g.link.open); surplus > 0 {
		g.budgets.requests.Release(g.principal, surplus)
	}
}

// onDecoded charges the newest request to its quotas.
func (g *gate) onDecoded(out *api.Outcome) {
	if g == nil {
		return
	}
	r := g.requests[len(g.requests)-1]
	if im := g.quotaImage(); r.limited && im != nil {
		header, _, _ := kafka.ReadHeader(r.frame) // the request has been decoded
		r.quota = g.quota.Admit(r.Since, im, header, out.Body, len(r.frame))
	}
	if n := g.link.node; n.cl.hooks.OnAdmit != nil {
		n.cl.hooks.OnAdmit(n.cl, n.id, g.principal, r.Request)
	}
	if out.Response != nil {
		g.onReply(r.seq, nil, nil)
	}
}

// onReply ends a request, before its response is encoded. p is nil if the protocol layer responded alone.
func (g *gate) onReply(seq uint64, p *api.Pending, reply event.Body) {
	if g == nil {
		return
	}
	i := slices.IndexFunc(g.requests, func(r *gatedRequest) bool { return r.seq == seq })
	r := g.requests[i]
	g.requests = slices.Delete(g.requests, i, i+1)
	if r.quota != nil && p != nil {
		p.SetThrottle(r.quota.Complete(g.budgets.now(), reply))
	}
	if n := g.link.node; n.cl.hooks.OnCharge != nil {
		n.cl.hooks.OnCharge(n.cl, n.id, g.principal, reply)
	}
	g.account.Finish(r.Cost)
	g.release()
}

// onWrite notes that the previous write has ended, and that out has been passed to the wire. held is the memory of out.
// It returns the memory that is no longer needed: a write keeps its own until the network has accepted all of it.
func (g *gate) onWrite(out [][]byte, held []*event.Buffer) (sent []*event.Buffer) {
	if g == nil {
		return held
	}
	sent, g.writing, g.writeStart, g.writeSize = g.writing, nil, 0, 0
	if g.link.wire.Waiting(netsim.ToClient) == 0 {
		return append(sent, held...)
	}
	g.writing, g.writeStart = held, max(g.budgets.now(), 1)
	for _, b := range out {
		g.writeSize += len(b)
	}
	g.budgets.scheduleSweep()
	return sent
}

// onClosed releases everything that the connection holds.
func (g *gate) onClosed() {
	if g == nil {
		return
	}
	if r := g.next; r != nil && r.reserved > 0 && !g.budgets.requests.Cancel(g) {
		g.account.Admit(r.Cost, r.reserved)
	}
	g.release()
	g.charge(0)
	g.link.node.returnBuffers(g.writing)
	g.next, g.writing = nil, nil
}

func (g *gate) status() admission.Status {
	s := admission.Status{
		Client: g, Account: g.account, Unsent: len(g.link.server.Unsent()) > 0,
		WriteStart: g.writeStart, WriteProgress: g.writeStart, // no write of a run reaches admission.ProgressBytes
	}
	for _, r := range g.requests {
		s.Requests = append(s.Requests, r.Request)
	}
	return s
}

// timedOut reports whether the server's deadline for the current read or write has passed.
func (g *gate) timedOut(now event.Time) bool {
	return g.writeStart != 0 && now > g.writeStart+admission.WriteTimeout(g.writeSize) ||
		g.charged > 0 && !g.blocked && len(g.requests) == 0 && now > g.lastRead+admission.PartialRequestTimeout
}
