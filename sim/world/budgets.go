package world

import (
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/quota"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

const (
	principalShare fair.Share = 75 // the default of principal.max.pool.percent
	quotaBurst                = time.Second
)

// nodeBudgets is the memory and the quotas that the clients of one broker process share.
type nodeBudgets struct {
	*fault.Budgets
	node     *node
	receive  admission.ReceiveBudget
	requests admission.RequestBudget
	quotas   *quota.Limiter

	sweepDue  bool
	nextSweep event.Time // for uploads and requests

	largestRequest int64      // the cost of the largest so far
	floodStart     event.Time // of the first Produce request of an abuser
	floodBytes     int64      // in those requests
	fetchStart     event.Time // of the first response with records to a greedy abuser
	fetchedBytes   int64      // in those responses
}

// newBudgets returns the budgets of a process that starts, or nil if the run has none.
func (n *node) newBudgets() *nodeBudgets {
	limits := n.w.plan.Header.Budgets
	if limits == nil {
		return nil
	}
	share := func() fair.Share { return principalShare }
	return &nodeBudgets{
		Budgets: limits, node: n, quotas: quota.NewLimiter(quotaBurst, 1),
		receive:  admission.ReceiveBudget{Pool: fair.Pool{Limit: limits.Receive}, Share: share},
		requests: admission.RequestBudget{Pool: fair.Pool{Limit: limits.Requests}, Share: share},
	}
}

// newGate returns the gate of a new connection, or nil if it has none. The clients of the plan are two principals, the
// abusers a third, and all later clients a fourth.
func (b *nodeBudgets) newGate(l *link) *gate {
	c, isClient := l.caller.(*client)
	if b == nil || !isClient && !l.carriesLoad() {
		return nil
	}
	user := "later"
	if isClient && c.IsAbuser() {
		user = workload.AbuserName
	} else if isClient && c.id < len(c.w.plan.Header.Clients) {
		user = fmt.Sprint("tenant-", c.id%2)
	}
	g := &gate{link: l, budgets: b, principal: event.UserPrefix + user}
	g.quota, g.upload.Client, g.account.Unreserved = b.quotas.NewClient(g.principal), g, b.Free
	return g
}

func (b *nodeBudgets) now() event.Time { return b.node.now() }

func (b *nodeBudgets) gates() (gates []*gate) {
	for _, l := range b.node.links {
		if l.gate != nil {
			gates = append(gates, l.gate)
		}
	}
	return gates
}

// idle reports whether no client holds any memory.
func (b *nodeBudgets) idle() bool {
	return b.receive.Idle() && b.requests.Idle() && !slices.ContainsFunc(b.node.links, func(l *link) bool {
		return l.gate != nil && (l.gate.writeStart != 0 || l.gate.next != nil || len(l.server.Unsent()) > 0)
	})
}

// scheduleSweep starts the periodic search for clients to close. It runs only while clients hold memory.
func (b *nodeBudgets) scheduleSweep() {
	if n := b.node; !b.sweepDue && !b.idle() {
		b.sweepDue = true
		n.w.schedule(item{at: n.w.now + admission.ReaderInterval, kind: dueSweep, a: uint64(n.incarnation), node: n})
	}
}

func (b *nodeBudgets) sweep() {
	b.sweepDue = false
	defer b.scheduleSweep()
	w, now := b.node.w, b.now()
	if w.now < b.node.pausedUntil {
		return
	}
	if now >= b.nextSweep {
		b.nextSweep = now + admission.SweepInterval
		if b.requests.Starved(now) {
			for _, c := range b.requests.LongWaiters(now, b.statuses()) {
				w.hit("world/long-waiter-closed")
				b.node.closeLink(c.(*gate).link)
			}
		}
		for _, c := range b.receive.SlowHolders(now) {
			w.hit("world/slow-upload-closed")
			b.node.closeLink(c.(*gate).link)
		}
	}
	memory := b.responseMemory()
	for _, s := range b.statuses() {
		if g := s.Client.(*gate); memory.Low() && memory.Evicts(now, &s) {
			w.hit("world/slow-reader-closed")
			b.node.closeLink(g.link)
		} else if g.timedOut(now) {
			b.node.closeLink(g.link)
		}
	}
}

func (b *nodeBudgets) statuses() (all []admission.Status) {
	for _, g := range b.gates() {
		all = append(all, g.status())
	}
	return all
}

func (b *nodeBudgets) responseMemory() admission.ResponseMemory {
	memory := admission.ResponseMemory{Limit: b.Responses}
	for _, worker := range b.node.broker.Workers() {
		stats := worker.Stats().Shard
		memory.Records += stats.ResponseMemory
		memory.WaitingReads += stats.WaitingReads
	}
	for _, g := range b.gates() {
		memory.Writing += int64(g.writeSize)
	}
	return memory
}

// check compares the bytes that the connections really hold with the limits (AD-1, AD-2). It does not use the budgets'
// own counts.
func (b *nodeBudgets) check() {
	var receiving, largestUpload, processing int64
	for _, l := range b.node.links {
		if l.gate == nil {
			continue
		}
		if pending := int64(l.server.Pending()); pending > b.Free {
			receiving += pending
			largestUpload = max(largestUpload, pending)
		}
		bytes := int64(0)
		for _, r := range l.gate.requests {
			bytes += r.Cost
		}
		processing += max(bytes-b.Free, 0)
	}
	if receiving-largestUpload > b.Receive {
		b.node.w.Failf(property.ClientBudgets, "broker %d holds %d bytes of partial requests besides the largest, "+
			"expected at most %d", b.node.id, receiving-largestUpload, b.Receive)
	}
	if limit := b.Requests + b.Requests/8 + b.largestRequest; processing > limit {
		b.node.w.Failf(property.ClientBudgets, "broker %d processes %d bytes of requests, expected at most %d",
			b.node.id, processing, limit)
	}
	b.scheduleSweep()
}

// checkAdmitted checks that abusers produce no faster than their quota. Each connection may be one request in debt.
func (b *nodeBudgets) checkAdmitted(g *gate, r *gatedRequest) {
	b.largestRequest = max(b.largestRequest, r.Cost)
	if c, ok := g.link.caller.(*client); r.Key != kafka.KeyProduce || !ok || !c.IsAbuser() {
		return
	}
	if b.floodBytes == 0 {
		b.floodStart = r.Since
	}
	b.floodBytes += r.Cost
	elapsed := time.Duration(r.Since - b.floodStart)
	limit := workload.AbuserQuota*(elapsed+quotaBurst).Milliseconds()/1000 + int64(b.Abusers)*(r.Cost+16)
	if b.floodBytes > limit {
		b.node.w.Failf(property.ClientBudgets, "broker %d admitted %d bytes within %v from a user whose quota is %d "+
			"bytes per second, expected at most %d", b.node.id, b.floodBytes, elapsed, workload.AbuserQuota, limit)
	}
}

// checkFetched checks that greedy abusers receive records no faster than their quota, apart from one response.
func (b *nodeBudgets) checkFetched(g *gate, reply event.Body) {
	bytes := int64(quota.FetchedBytes(reply))
	if c, ok := g.link.caller.(*client); bytes == 0 || b.Abuse != fault.AbuseGreedyFetch || !ok || !c.IsAbuser() {
		return
	}
	if b.fetchedBytes == 0 {
		b.fetchStart = b.now()
	}
	elapsed := time.Duration(b.now() - b.fetchStart)
	if limit := workload.AbuserQuota * (elapsed + quotaBurst).Milliseconds() / 1000; b.fetchedBytes > limit+16 {
		b.node.w.Failf(property.ClientBudgets, "broker %d sends more records after %d bytes within %v to a user whose "+
			"quota is %d bytes per second", b.node.id, b.fetchedBytes, elapsed, workload.AbuserQuota)
	}
	b.fetchedBytes += bytes
}
