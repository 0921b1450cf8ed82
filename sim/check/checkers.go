package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// Checkers holds the state of all checkers for one run. It cannot be reused.
type Checkers struct {
	plan        *fault.Plan
	opt         Options
	idempotence idempotenceChecker
	producers   producerStateChecker
	recovery    recoveryChecker
	resources   resourceChecker
	restarts    restartChecker
	nodes       []nodeCheckers // indexed by node
	quorum      quorumChecker
	replicas    replicaChecker
	compaction  *compactionChecker
	groups      *groupChecker
}

// nodeCheckers check the responses of one node. They are per node because metadata reaches nodes at different times.
type nodeCheckers struct {
	configs  configChecker
	topics   topicChecker
	timeouts timeoutChecker
}

// violation is an invariant's number and a description of how it was violated. The zero value means no violation.
type violation struct{ invariant, text string }

// New returns the checkers for one run of p.
func New(p *fault.Plan, opt Options) *Checkers {
	return &Checkers{
		plan: p, opt: opt, nodes: make([]nodeCheckers, p.Header.NodeCount()), compaction: newCompactionChecker(),
		groups: newGroupChecker(),
	}
}

// Hooks returns the hooks that attach the checkers to a world.
func (c *Checkers) Hooks() world.Hooks {
	h := world.Hooks{
		OnEvent: c.onEvent, OnReply: c.onReply, OnBoot: c.onBoot, OnRecovered: c.onRecovered, OnEnd: c.onEnd,
	}
	h.OnEffect = func(_ *world.World, node int, e *event.Effect) { c.resources.onEffect(node, e) }
	if len(c.nodes) > 1 {
		h.OnStepped = func(w *world.World, node int) { report(w, c.quorum.onStepped(w, node)) }
		h.OnStopped = func(w *world.World) { report(w, c.quorum.onStopped(w)) }
	}
	if c.plan.Header.Replicated() {
		h.OnStepped = func(w *world.World, node int) {
			report(w, c.quorum.onStepped(w, node))
			report(w, c.replicas.onStepped(w, node))
		}
		h.OnHealed = func(w *world.World) { c.replicas.convergence.onHealed(w) }
		h.OnStopped = func(w *world.World) {
			report(w, c.quorum.onStopped(w))
			report(w, c.replicas.convergence.onStopped(w))
		}
	}
	others := h.OnStepped
	h.OnStepped = func(w *world.World, node int) {
		if others != nil {
			others(w, node)
		}
		report(w, c.producers.onStepped(w, node))
		report(w, c.compaction.onStepped(w, node))
	}
	stopped := h.OnStopped
	h.OnStopped = func(w *world.World) {
		if stopped != nil {
			stopped(w)
		}
		report(w, c.compaction.onStopped(w))
	}
	if c.plan.Header.Transactions != nil {
		return newTxnChecker().attach(h)
	}
	return h
}

func (c *Checkers) onEvent(w *world.World, node int, ev *event.Event) {
	checkers := &c.nodes[node]
	checkers.timeouts.onEvent(ev)
	c.groups.onEvent(w, node, ev)
	report(w, c.resources.onEvent(w, &c.plan.Header.Store, node, ev))
	switch ev.Kind {
	case event.KindRequest:
		checkers.topics.onRequest(w.Event(), ev.RequestID)
	case event.KindConnClosed:
		checkers.configs.onConnClosed(ev.RequestID.Conn)
	}
	if produce, ok := ev.Body.(*event.Produce); ok && ev.Kind == event.KindRequest {
		c.idempotence.onProduce(produce)
		c.restarts.onProduce(w.Event(), produce)
	}
	if deletion, ok := ev.Body.(*event.DeleteTopics); ok {
		c.idempotence.onDeleteTopics(deletion)
	}
	if ev.Kind == event.KindRequest {
		for at := range c.nodes {
			if at == node {
				checkers.configs.onRequest(ev.RequestID, ev.Body)
			} else {
				c.nodes[at].configs.onRemoteRequest(request{node, ev.RequestID}, ev.Body)
			}
		}
	}
}

func (c *Checkers) onReply(w *world.World, node int, t event.RequestID, req, reply event.Body) {
	checkers := &c.nodes[node]
	report(w, checkers.timeouts.onReply(t, req, reply))
	report(w, c.groups.onReply(w, node, req, reply))
	report(w, checkers.configs.onReply(t, req, reply))
	if r, ok := reply.(*event.AlterConfigsReply); ok {
		for at := range c.nodes {
			c.nodes[at].configs.onRemoteReply(request{node, t}, r)
		}
	}
	report(w, checkers.topics.onReply(&c.plan.Header, w.Event(), t, req, reply))
	switch req := req.(type) {
	case *event.Produce:
		if resp, ok := reply.(*event.ProduceReply); ok {
			report(w, c.idempotence.onReply(req, resp, func(p *event.ProducePartition) bool {
				t := topicOn(w, node, p.Name, p.ID)
				return t != nil && w.UncleanElected(event.TP{Topic: t.ID, Partition: p.Partition})
			}))
			if c.plan.Header.Replicated() {
				report(w, c.replicas.checkNode(w, node))
			}
		}
	case *event.Fetch:
		if resp, ok := reply.(*event.FetchReply); ok {
			report(w, checkFetchSize(req, resp))
			report(w, c.compaction.onFetch(w, node, req, resp))
		}
	}
}

func (c *Checkers) onBoot(w *world.World, node int) {
	c.nodes[node].topics.onBoot(w.Shards(node))
	c.nodes[node].configs.onBoot()
	if !c.opt.Recovery || w.HasStaleFiles(node) || c.plan.Header.NodeCount() > 1 {
		return
	}
	found, failure := c.recovery.check(w, node)
	report(w, failure)
	if failure == (violation{}) {
		report(w, c.restarts.onBoot(&c.plan.Header, w.Event(), found))
	}
}

func (c *Checkers) onRecovered(*world.World, int) { c.restarts.onRecovered() }

func (c *Checkers) onEnd(w *world.World, r *world.Result) {
	report(w, c.groups.onEnd(w))
	c.compaction.fillGaps(r.History)
	checked, outcomes, failure := r, partitionOutcomes{leaderChanged: c.replicas.convergence.leaderChanges(c.plan)},
		violation{}
	outcomes.compacted = c.compaction.byID
	healed := len(c.nodes) > 1 && r.HaltReason == ""
	if healed {
		outcomes.lost, failure = c.quorum.lostPartitions(w)
		checked = excludeLost(r, outcomes.lost)
	}
	if failure == (violation{}) {
		checked, failure = relaxLeaderAcks(checked, outcomes.leaderChanged)
	}
	if failure != (violation{}) {
		report(w, failure)
		return
	}
	failure = checkHistory(c.plan, checked, outcomes)
	if failure == (violation{}) && healed {
		failure = c.quorum.checkTopicOps(w, checked)
	}
	if failure == (violation{}) && c.opt.SearchWindows {
		failure = checkLinearizable(checked, outcomes)
	}
	r.Text, r.Excused = checked.Text, checked.Excused
	report(w, failure)
}

func report(w *world.World, f violation) {
	if f != (violation{}) {
		w.Fail(f.invariant, f.text)
	}
}
