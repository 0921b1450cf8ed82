package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// This file connects hooks to the checkers whose methods take only the values they need, and so can be tested without
// a cluster. The other checkers have their attach function in their own file.

func attachResources(r *run) cluster.Hooks {
	c := &resourceChecker{}
	return cluster.Hooks{
		Observer: internalWrites{onBatch: func(batch []byte) {
			c.largestBatch = max(c.largestBatch, int64(len(batch)))
		}},
		OnEvent: func(cl *cluster.Cluster, node int, ev *event.Event) {
			report(cl, c.onEvent(cl, &r.header.Store, node, ev))
		},
		OnEffect: func(_ *cluster.Cluster, node int, e *event.Effect) { c.onEffect(node, e) },
	}
}

// internalWrites is an Observer of the batches that coordinators and the relay send to shards.
type internalWrites struct {
	cluster.NopObserver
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

func attachTimeouts(r *run) cluster.Hooks {
	nodes := make([]timeoutChecker, r.header.NodeCount())
	return cluster.Hooks{
		OnEvent: func(_ *cluster.Cluster, node int, ev *event.Event) { nodes[node].onEvent(ev) },
		OnReply: func(cl *cluster.Cluster, node int, id event.RequestID, req, reply event.Body) {
			nodes[node].cl = cl
			report(cl, nodes[node].onReply(id, req, reply))
		},
	}
}

func attachGroups(r *run) cluster.Hooks {
	c := newGroupChecker(r.header)
	return cluster.Hooks{
		Observer: c, OnEvent: c.onEvent,
		OnReply: func(cl *cluster.Cluster, node int, _ event.RequestID, req, reply event.Body) {
			c.onReply(cl, node, req, reply)
		},
		OnEnd: func(cl *cluster.Cluster) { c.onEnd(cl, r.clients.Groups) },
	}
}

// attachConfigs uses one checker per node, because metadata reaches nodes at different times.
func attachConfigs(r *run) cluster.Hooks {
	nodes := make([]configChecker, r.header.NodeCount())
	var names topicNames
	for at := range nodes {
		nodes[at].names = &names
	}
	return cluster.Hooks{
		OnStepped: func(cl *cluster.Cluster, _ int) {
			for _, name := range names.vacated(cl.Ledger().Image()) {
				for at := range nodes {
					nodes[at].onVacated(name)
				}
			}
		},
		OnBoot: func(cl *cluster.Cluster, node int) {
			nodes[node].cl = cl
			nodes[node].onBoot()
		},
		OnEffect: func(_ *cluster.Cluster, node int, e *event.Effect) {
			if forward, ok := e.Body.(*event.Forward); ok {
				if req, ok := forward.Request.(*event.AlterConfigs); ok {
					nodes[node].onForward(req)
				}
			}
		},
		OnEvent: func(_ *cluster.Cluster, node int, ev *event.Event) {
			switch ev.Kind {
			case event.KindConnClosed:
				nodes[node].onConnClosed(ev.RequestID.Conn)
			case event.KindRequest:
				announceRequest(nodes, request{node, ev.RequestID}, ev.Body)
			}
		},
		OnReply: func(cl *cluster.Cluster, node int, id event.RequestID, req, reply event.Body) {
			report(cl, nodes[node].onReply(id, req, reply))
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
func attachTopics(r *run) cluster.Hooks {
	nodes := make([]topicChecker, r.header.NodeCount())
	return cluster.Hooks{
		OnBoot: func(cl *cluster.Cluster, node int) {
			nodes[node].cl = cl
			nodes[node].onBoot(cl.Ledger(), cl.Shards(node))
		},
		OnRequest: func(cl *cluster.Cluster, node int, ev *event.Event) {
			nodes[node].onRequest(cl.Event(), ev.RequestID, ev.Body)
		},
		OnReply: func(cl *cluster.Cluster, node int, id event.RequestID, req, reply event.Body) {
			report(cl, nodes[node].onReply(cl.Event(), id, req, reply), ledger.MetadataLoss())
		},
	}
}

func attachIdempotence(*run) cluster.Hooks {
	c := &idempotenceChecker{}
	return cluster.Hooks{
		OnRequest: func(_ *cluster.Cluster, _ int, ev *event.Event) {
			switch req := ev.Body.(type) {
			case *event.Produce:
				c.onProduce(req)
			case *event.DeleteTopics:
				c.onDeleteTopics(req)
			}
		},
		OnReply: onReplyTo(func(cl *cluster.Cluster, node int, req *event.Produce, r *event.ProduceReply) violation {
			c.cl, c.now = cl, cl.Event()
			return c.onReply(node, req, r)
		}),
	}
}

// onReplyTo returns an OnReply hook that applies check to the requests and responses of its types.
func onReplyTo[Request, Reply event.Body](
	check func(cl *cluster.Cluster, node int, req Request, reply Reply) violation,
) func(*cluster.Cluster, int, event.RequestID, event.Body, event.Body) {
	return func(cl *cluster.Cluster, node int, _ event.RequestID, anyRequest, anyReply event.Body) {
		req, isRequest := anyRequest.(Request)
		reply, isReply := anyReply.(Reply)
		if isRequest && isReply {
			report(cl, check(cl, node, req, reply))
		}
	}
}

func attachQuorum(*run) cluster.Hooks { return new(external.Quorum).Hooks() }

func attachReplicas(r *run) cluster.Hooks {
	return external.NewReplicas().Hooks().Then(r.convergence.Hooks())
}

func attachPlannedChanges(r *run) cluster.Hooks {
	h := r.header
	degrades := h.Capacity != nil && h.Capacity.Degradation != nil
	// These scenarios disturb the brokers at times of their own.
	return r.planned.Attach(h.Outage != nil || h.Healing != nil || h.Mirror != nil || degrades)
}

func attachBudgets(r *run) cluster.Hooks { return Budgets(r.header.Budgets, r.header.NodeCount()) }

func attachFetchSize(*run) cluster.Hooks {
	return cluster.Hooks{
		OnReply: onReplyTo(func(cl *cluster.Cluster, _ int, req *event.Fetch, reply *event.FetchReply) violation {
			return external.CheckFetchSize(cl, req, reply)
		}),
	}
}

func attachProducerState(r *run) cluster.Hooks {
	c := producerStateChecker{expiryMs: r.header.ProducerExpiryMs, compared: map[*ledger.Replica]comparedLog{}}
	return cluster.Hooks{OnStepped: external.OnTouched(c.check)}
}

func attachCompaction(r *run) cluster.Hooks {
	c := r.compaction
	return cluster.Hooks{OnAppend: c.onAppend, OnReply: onReplyTo(c.onFetch), OnStopped: c.onStopped}
}

// attachRecovery recovers copies of the disk at every boot, and compares what successive boots find.
func attachRecovery(r *run) cluster.Hooks {
	if r.opt.NoRecovery {
		return cluster.Hooks{}
	}
	recovery, restarts := &recoveryChecker{wallMs: r.header.WallMs}, &restartChecker{}
	return cluster.Hooks{
		Observer: internalWrites{onBatch: func(batch []byte) {
			if restarts.current != nil {
				restarts.onBatch(restarts.current.bootEvent, batch) // only the incarnation matters
			}
		}},
		OnEvent: func(cl *cluster.Cluster, _ int, ev *event.Event) {
			if req, ok := ev.Body.(*event.Produce); ok && ev.Kind == event.KindRequest {
				restarts.onProduce(cl.Event(), req)
			}
			if req, ok := ev.Body.(*event.DeleteTopics); ok {
				restarts.onDelete(cl, req)
			}
		},
		OnBoot: func(cl *cluster.Cluster, node int) {
			restarts.ledger = deletionsIn(cl.Ledger())
			found, failure := recovery.check(cl, node)
			if failure == (violation{}) {
				if found.halted == "" && len(found.logs) > 0 {
					cl.Count(property.RepeatableRecovery, property.NoResurrection, property.NoGaps)
				}
				failure = restarts.onBoot(cl.Event(), found)
			}
			report(cl, failure, staleFiles(cl, node))
		},
		OnRecovered: func(*cluster.Cluster, int) { restarts.onRecovered() },
	}
}

func attachHistory(r *run) cluster.Hooks {
	r.terms = leaderTerms{}
	return cluster.Hooks{OnChange: r.terms.onChange, OnEnd: r.checkClients}
}

// checkClients checks the history of the plain producers, consumers and admins.
func (r *run) checkClients(cl *cluster.Cluster) {
	h := r.header
	ops := withoutTransactions(h, r.clients.History)
	r.compaction.fillGaps(ops)
	c := historyChecker{
		header: h, partitions: cl.Ledger().Partitions(), report: reporterOf(cl), halted: cl.HaltReason() != "",
		search: !r.opt.NoSearch, stable: r.convergence.KeptFirstLeader, compacted: r.compaction.partitions,
		terms: r.terms, planned: r.planned, cl: cl,
	}
	healed := h.NodeCount() > 1 && !c.halted
	if healed {
		c.leaderless = checkLeaders(cl)
	}
	c.check(ops)
	if healed {
		report(cl, checkTopicOps(cl, r.clients.History))
	}
}
