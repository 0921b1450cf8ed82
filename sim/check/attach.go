package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/world"
)

// This file connects hooks to the checkers whose methods take only the values they need, and so can be tested without
// a world. The other checkers have their attach function in their own file.

func attachResources(r *run) world.Hooks {
	c := &resourceChecker{}
	return world.Hooks{
		Observer: internalWrites{onBatch: func(batch []byte) {
			c.largestBatch = max(c.largestBatch, int64(len(batch)))
		}},
		OnEvent: func(w *world.World, node int, ev *event.Event) {
			report(w, c.onEvent(w, &r.plan.Header.Store, node, ev))
		},
		OnEffect: func(_ *world.World, node int, e *event.Effect) { c.onEffect(node, e) },
	}
}

// internalWrites is an Observer of the batches that coordinators and the relay send to shards.
type internalWrites struct {
	world.NopObserver
	onBatch func(batch []byte)
}

// Stepped implements event.Observer.
func (o internalWrites) Stepped(ev *event.Event, _ []event.Effect) {
	m, ok := ev.Body.(*event.ShardProduce)
	if !ok {
		return
	}
	for i := range m.Items {
		if item := &m.Items[i]; item.Internal || ev.From.Role == event.RoleRelay {
			o.onBatch(item.Batch)
		}
	}
}

func attachTimeouts(r *run) world.Hooks {
	nodes := make([]timeoutChecker, r.plan.Header.NodeCount())
	return world.Hooks{
		OnEvent: func(_ *world.World, node int, ev *event.Event) { nodes[node].onEvent(ev) },
		OnReply: func(w *world.World, node int, id event.RequestID, req, reply event.Body) {
			report(w, nodes[node].onReply(id, req, reply))
		},
	}
}

func attachGroups(*run) world.Hooks {
	c := newGroupChecker()
	return world.Hooks{
		Observer: c, OnEvent: c.onEvent,
		OnReply: func(w *world.World, node int, _ event.RequestID, req, reply event.Body) {
			c.onReply(w, node, req, reply)
		},
		OnEnd: func(w *world.World, _ *world.Result) { c.onEnd(w) },
	}
}

// attachConfigs uses one checker per node, because metadata reaches nodes at different times.
func attachConfigs(r *run) world.Hooks {
	nodes := make([]configChecker, r.plan.Header.NodeCount())
	var names topicNames
	for at := range nodes {
		nodes[at].names = &names
	}
	return world.Hooks{
		OnStepped: func(w *world.World, _ int) {
			for _, name := range names.vacated(w.Ledger().Image()) {
				for at := range nodes {
					nodes[at].onVacated(name)
				}
			}
		},
		OnBoot: func(_ *world.World, node int) { nodes[node].onBoot() },
		OnEffect: func(_ *world.World, node int, e *event.Effect) {
			if forward, ok := e.Body.(*event.Forward); ok {
				if req, ok := forward.Request.(*event.AlterConfigs); ok {
					nodes[node].onForward(req)
				}
			}
		},
		OnEvent: func(_ *world.World, node int, ev *event.Event) {
			switch ev.Kind {
			case event.KindConnClosed:
				nodes[node].onConnClosed(ev.RequestID.Conn)
			case event.KindRequest:
				announceRequest(nodes, request{node, ev.RequestID}, ev.Body)
			}
		},
		OnReply: func(w *world.World, node int, id event.RequestID, req, reply event.Body) {
			report(w, nodes[node].onReply(id, req, reply))
			if altered, ok := reply.(*event.AlterConfigsReply); ok {
				for at := range nodes {
					nodes[at].onRemoteReply(request{node, id}, altered)
				}
			}
		},
	}
}

// announceRequest passes a request to the checkers of all nodes.
func announceRequest(nodes []configChecker, to request, body event.Body) {
	if produce, ok := body.(*event.Produce); ok {
		batches := fingerprintsOf(produce)
		for at := range nodes {
			nodes[at].recordBatches(batches)
		}
		nodes[to.node].onProduce(to.requestID)
		return
	}
	for at := range nodes {
		if at == to.node {
			nodes[at].onRequest(to.requestID, body)
		} else {
			nodes[at].onRemoteRequest(to, body)
		}
	}
}

// attachTopics uses one checker per node, because metadata reaches nodes at different times.
func attachTopics(r *run) world.Hooks {
	nodes := make([]topicChecker, r.plan.Header.NodeCount())
	return world.Hooks{
		OnBoot: func(w *world.World, node int) { nodes[node].onBoot(w.Ledger(), w.Shards(node)) },
		OnRequest: func(w *world.World, node int, ev *event.Event) {
			nodes[node].onRequest(w.Event(), ev.RequestID, ev.Body)
		},
		OnReply: func(w *world.World, node int, id event.RequestID, req, reply event.Body) {
			report(w, nodes[node].onReply(w.Event(), id, req, reply), waiver.Of(waiver.Metadata))
		},
	}
}

func attachIdempotence(*run) world.Hooks {
	c := &idempotenceChecker{}
	return world.Hooks{
		OnRequest: func(_ *world.World, _ int, ev *event.Event) {
			switch req := ev.Body.(type) {
			case *event.Produce:
				c.onProduce(req)
			case *event.DeleteTopics:
				c.onDeleteTopics(req)
			}
		},
		OnReply: onReplyTo(func(w *world.World, node int, req *event.Produce, reply *event.ProduceReply) violation {
			c.now = w.Event()
			return c.onReply(req, reply, func(p *event.ProducePartition, f violation, lost []waiver.Scope) bool {
				t := topicOn(w, node, p.Name, p.ID)
				if t == nil {
					return false
				}
				for i := range lost {
					lost[i] = lost[i].In(t.TP(p.Partition))
				}
				return report(w, f, lost...)
			})
		}),
	}
}

// onReplyTo returns an OnReply hook that applies check to the requests and responses of its types.
func onReplyTo[Request, Reply event.Body](
	check func(w *world.World, node int, req Request, reply Reply) violation,
) func(*world.World, int, event.RequestID, event.Body, event.Body) {
	return func(w *world.World, node int, _ event.RequestID, anyRequest, anyReply event.Body) {
		req, isRequest := anyRequest.(Request)
		reply, isReply := anyReply.(Reply)
		if isRequest && isReply {
			report(w, check(w, node, req, reply))
		}
	}
}

func attachQuorum(r *run) world.Hooks {
	return world.Hooks{
		OnStepped: func(w *world.World, node int) { report(w, r.quorum.onStepped(w, node)) },
		OnStopped: r.quorum.onStopped,
	}
}

func attachReplicas(r *run) world.Hooks {
	return newReplicaChecker().hooks().Then(world.Hooks{
		OnHealed: r.convergence.onHealed, OnStopped: r.convergence.onStopped,
	})
}

func attachFetchSize(*run) world.Hooks {
	return world.Hooks{
		OnReply: onReplyTo(func(_ *world.World, _ int, req *event.Fetch, reply *event.FetchReply) violation {
			return checkFetchSize(req, reply)
		}),
	}
}

func attachProducerState(*run) world.Hooks {
	return world.Hooks{OnStepped: onTouched(producerStateChecker{}.check)}
}

func attachCompaction(r *run) world.Hooks {
	c := r.compaction
	return world.Hooks{OnAppend: c.onAppend, OnReply: onReplyTo(c.onFetch), OnStopped: c.onStopped}
}

// attachRecovery recovers copies of the disk at every boot, and compares what successive boots find.
func attachRecovery(r *run) world.Hooks {
	if !r.opt.Recovery {
		return world.Hooks{}
	}
	recovery, restarts := &recoveryChecker{}, &restartChecker{}
	return world.Hooks{
		Observer: internalWrites{onBatch: func(batch []byte) {
			if restarts.current != nil {
				restarts.onBatch(restarts.current.bootEvent, batch) // only the incarnation matters
			}
		}},
		OnEvent: func(w *world.World, _ int, ev *event.Event) {
			if req, ok := ev.Body.(*event.Produce); ok && ev.Kind == event.KindRequest {
				restarts.onProduce(w.Event(), req)
			}
			if req, ok := ev.Body.(*event.DeleteTopics); ok {
				restarts.deleting = append(restarts.deleting, req.Topics...)
			}
		},
		OnBoot: func(w *world.World, node int) {
			restarts.ledger = deletionsIn(w.Ledger())
			found, failure := recovery.check(w, node)
			if failure == (violation{}) {
				failure = restarts.onBoot(w.Event(), found)
			}
			report(w, failure, staleFiles(w, node))
		},
		OnRecovered: func(*world.World, int) { restarts.onRecovered() },
	}
}

func attachHistory(r *run) world.Hooks {
	r.terms = leaderTerms{}
	return world.Hooks{OnChange: r.terms.onChange, OnEnd: r.checkClients}
}

// checkClients checks the history of the plain producers, consumers and admins.
func (r *run) checkClients(w *world.World, result *world.Result) {
	h := &r.plan.Header
	ops := withoutTransactions(h, result.History)
	r.compaction.fillGaps(ops)
	c := historyChecker{
		header: h, partitions: w.Ledger().Partitions(), report: reporterOf(w), halted: result.HaltReason != "",
		search: r.opt.SearchWindows, stable: r.convergence.stable, compacted: r.compaction.partitions,
		terms: r.terms, planned: r.planned,
	}
	healed := h.NodeCount() > 1 && !c.halted
	if healed {
		c.leaderless = checkLeaders(w)
	}
	c.check(ops)
	result.Text += c.note
	result.Reads, result.SearchedReads = countReads(ops), c.searchedReads
	if healed {
		report(w, r.quorum.checkTopicOps(w, result))
	}
}
