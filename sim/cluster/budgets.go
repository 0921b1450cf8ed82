package cluster

import (
	"iter"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/server/quota"
	"github.com/highwater-log/highwater/sim/fault"
)

const (
	principalShare fair.Share = 75 // the default of principal.max.pool.percent
	// QuotaBurst is for how long a client may use its quota in advance.
	QuotaBurst = time.Second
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
}

// newBudgets returns the budgets of a process that starts, or nil if the cluster has none.
func (n *node) newBudgets() *nodeBudgets {
	limits := n.cl.cfg.Budgets
	if limits == nil {
		return nil
	}
	share := func() fair.Share { return principalShare }
	return &nodeBudgets{
		Budgets: limits, node: n, quotas: quota.NewLimiter(QuotaBurst, 1),
		receive:  admission.ReceiveBudget{Pool: fair.Pool{Limit: limits.Receive}, Share: share},
		requests: admission.RequestBudget{Pool: fair.Pool{Limit: limits.Requests}, Share: share},
	}
}

// newGate returns the gate of a new connection, or nil if it has none. b may be nil.
func (b *nodeBudgets) newGate(l *Link) *gate {
	if b == nil || l.cfg.Principal == "" {
		return nil
	}
	g := &gate{link: l, budgets: b, principal: l.cfg.Principal}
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
	return b.receive.Idle() && b.requests.Idle() && !slices.ContainsFunc(b.node.links, func(l *Link) bool {
		return l.gate != nil && (l.gate.writeStart != 0 || l.gate.next != nil || len(l.server.Unsent()) > 0)
	})
}

// scheduleSweep starts the periodic search for clients to close. It runs only while clients hold memory.
func (b *nodeBudgets) scheduleSweep() {
	if n := b.node; !b.sweepDue && !b.idle() {
		b.sweepDue = true
		n.cl.schedule(item{at: n.cl.now + admission.ReaderInterval, kind: dueSweep, a: uint64(n.incarnation), node: n})
	}
}

func (b *nodeBudgets) sweep() {
	b.sweepDue = false
	defer b.scheduleSweep()
	cl, now := b.node.cl, b.now()
	if cl.now < b.node.pausedUntil {
		return
	}
	if now >= b.nextSweep {
		b.nextSweep = now + admission.SweepInterval
		if b.requests.Starved(now) {
			for _, c := range b.requests.LongWaiters(now, b.statuses()) {
				cl.Hit("world/long-waiter-closed")
				b.node.closeLink(c.(*gate).link)
			}
		}
		for _, c := range b.receive.SlowHolders(now) {
			cl.Hit("world/slow-upload-closed")
			b.node.closeLink(c.(*gate).link)
		}
	}
	memory := b.responseMemory()
	for _, s := range b.statuses() {
		if g := s.Client.(*gate); memory.Low() && memory.Evicts(now, &s) {
			cl.Hit("world/slow-reader-closed")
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

// ClientMemory iterates over the bytes that each link with a principal really holds on a node: those of a partial
// request, and those of the requests without a response. It does not use the budgets' own counts.
func (cl *Cluster) ClientMemory(node int) iter.Seq2[int64, int64] {
	return func(yield func(receiving, processing int64) bool) {
		for _, l := range cl.nodes[node].links {
			if l.gate == nil {
				continue
			}
			processing := int64(0)
			for _, r := range l.gate.requests {
				processing += r.Cost
			}
			if !yield(int64(l.server.Pending()), processing) {
				return
			}
		}
	}
}

// BudgetsIdle reports whether no client holds memory of any broker. The cluster must have Config.Budgets.
func (cl *Cluster) BudgetsIdle() bool {
	return cl.allNodes(func(n *node) bool { return n.budgets.idle() })
}
