package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/ledger"
)

// recorder gives the ledger what happens inside a step, before any checker sees it.
type recorder struct {
	NopObserver
	wall   int64 // the reading of the wall clock in the step
	cl     *Cluster
	node   *node // the one being stepped
	worker int   // the index of the worker in the current step
}

// Ledger returns the facts of the run so far. The caller must not modify them.
func (cl *Cluster) Ledger() *ledger.Ledger { return cl.ledger }

// Rewritten returns the offset below which some replica has compacted tp, or 0.
func (cl *Cluster) Rewritten(tp event.TP) int64 {
	if p := cl.ledger.Partition(tp); p != nil {
		return p.Rewritten
	}
	return 0
}

// Stepped implements event.Observer.
func (r *recorder) Stepped(ev *event.Event, effects []event.Effect) {
	switch cl := r.cl; ev.To.Role {
	case event.RoleShard:
		if len(cl.store.remembered) > 0 || ev.Kind == event.KindMessage {
			cl.store.waiveFailedReads(r.node, ev)
		}
		sh := r.node.broker.Shard(int(ev.To.Index))
		if !cl.cfg.SampleIdleSteps || !r.node.workers[ev.To.Index].idle.skips(ev, effects) {
			cl.ledger.ObserveShard(int(ev.To.Index), sh)
		}
		if len(cl.elections) > 0 {
			cl.settleElections()
		}
		if len(cl.lostCopies) > 0 {
			cl.settleCopies()
		}
		// It reads the disk, which is too slow for every step.
		if len(r.node.damages.repairable) > 0 && MayEndTurn(sh, ev) {
			r.node.settleDamage()
		}
		if r.node.failedWrites != nil && MayEndTurn(sh, ev) {
			r.node.settleWrites()
		}
	case event.RoleMetadata:
		r.node.waiveLostMetadata()
		before := cl.ledger.Image()
		advanced := cl.ledger.ObserveImage(r.node.broker.Image())
		if advanced {
			cl.waiveDiscardedCopies(before, cl.ledger.Image())
			cl.checkRemovals(before, cl.ledger.Image())
			cl.allowRequestedElections(cl.ledger.Image())
		}
	}
}

// observe records the current state of the node's replica of tp. It returns nil if there is none.
func (r *recorder) observe(tp event.TP) *ledger.Replica {
	if tp == metadata.LogTP() {
		return nil
	}
	view, ok := r.node.broker.Replica(tp)
	if !ok {
		return nil
	}
	return r.cl.ledger.ObserveReplica(&view)
}

// Appending implements event.Observer.
func (r *recorder) Appending(tp event.TP, batch []byte) {
	if held := r.observe(tp); held != nil {
		if fact := r.cl.ledger.Append(held, batch); r.cl.hooks.OnAppend != nil {
			r.cl.hooks.OnAppend(r.cl, fact)
		}
	}
}

// Trimming implements event.Observer.
func (r *recorder) Trimming(tp event.TP, start int64) {
	if held := r.observe(tp); held != nil {
		r.cl.ledger.Trim(held, start)
	}
}

// Expiring implements event.Observer.
func (r *recorder) Expiring(tp event.TP, start int64) {
	if held := r.observe(tp); held != nil {
		r.cl.ledger.Expire(held, start)
	}
}

// Changed implements ledger.Listener.
func (r *recorder) Changed(c ledger.Change) {
	if c.View != nil {
		r.node.waiveOnlyCopy(c.View)
		r.cl.waiveProducers(c.Replica, c.View.Producers())
		r.cl.waiveUnsavedProducers(c)
	}
	if r.cl.hooks.OnChange != nil {
		r.cl.hooks.OnChange(r.cl, c)
	}
}

// Branching implements ledger.Listener.
func (r *recorder) Branching(p *ledger.Partition, offset int64) bool {
	return r.cl.waiveRecords(p.TP, offset)
}

// idleSteps counts the consecutive steps of a shard that have received and sent nothing but empty polls. Those are most
// steps of a large cluster, and looking at every replica after each would dominate its run.
type idleSteps int

// idleStepsPerObservation bounds how late the ledger sees a change that such a step makes all the same.
const idleStepsPerObservation = 32

// skips counts a step, and reports whether the ledger need not observe the shard after it.
func (n *idleSteps) skips(ev *event.Event, effects []event.Effect) bool {
	idle := ev.Kind == event.KindTick || isEmptyPoll(ev.Body)
	for i := range effects {
		idle = idle && isEmptyPoll(effects[i].Body)
	}
	if !idle {
		*n = 0
		return false
	}
	*n++
	// The first idle step may be the end of a turn that had work.
	return *n%idleStepsPerObservation != 1 && !invariant.Expensive
}

func isEmptyPoll(body event.Body) bool {
	switch b := body.(type) {
	case *event.ReplicaFetch:
		return len(b.Partitions) == 0
	case *event.ReplicaFetched:
		return len(b.Partitions) == 0
	}
	return false
}
