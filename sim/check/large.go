package check

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// This file checks the bounds on the costs of a large cluster, which docs/internals/sweep-coverage.md derives.

func attachLarge(r *run) cluster.Hooks {
	return cluster.Combine(
		newFailoverChecker(r).hooks(),
		cluster.Hooks{OnStepped: newCostChecker(r).onStepped},
		cluster.Hooks{OnStepped: (&connectionChecker{run: r}).onStepped},
		newIdleChecker(r).hooks(),
		cluster.Hooks{OnStepped: (&balanceChecker{run: r}).onStepped},
	)
}

// The terms of the bound on the cost of a step.
const (
	fixedStepCost  = 1024 // for a turn's disk writes and a client's request
	costPerReplica = 8    // of the worker's shard: creating, assigning, listing, checking and fetching it
	costPerChange  = 4    // on worker 0: deciding, encoding, applying and publishing the change of a partition
	changesPerStep = 2048 // the default of broker.Config.ChangesPerStep
	minRecordBytes = 16   // of a record in the metadata log
)

// costChecker checks the cost of each step (step-cost).
type costChecker struct {
	*run
	// replicas is the most that each shard has had, by broker and shard. A store has none until it has recovered.
	replicas []int
}

func newCostChecker(r *run) *costChecker {
	h := r.header
	return &costChecker{run: r, replicas: make([]int, h.NodeCount()*h.WorkerCount())}
}

func (c *costChecker) onStepped(cl *cluster.Cluster, node int) {
	cost, worker := cl.StepCost()
	c.check(cl, node, worker, cost)
}

func (c *costChecker) check(cl *cluster.Cluster, node, worker, cost int) {
	at := node*c.header.WorkerCount() + worker
	c.replicas[at] = max(c.replicas[at], len(cl.Broker(node).Shard(worker).Store().Partitions()))
	if cost <= fixedStepCost/8 { // Most steps are far from any bound.
		return
	}
	replicas := c.replicas[at]
	kind, limit := "step-cost", fixedStepCost+costPerReplica*replicas
	if worker == 0 {
		kind = "step-cost-worker-0"
		limit += costPerChange*cmp.Or(c.header.ChangesPerStep, changesPerStep) +
			int(c.header.Store.MaxReadBytes/minRecordBytes)
	}
	cl.Count(property.StepCost)
	c.notePeak(kind, int64(cost), int64(limit))
	if cost > limit {
		cl.Failf(property.StepCost,
			"broker %d: a step of worker %d cost %d, expected at most %d for a shard with %d replicas",
			node, worker, cost, limit, replicas)
	}
}

// The connections that one broker may open to another. Each class of requests has its own, and each shard has one for
// replication and one for catching up.
const (
	fixedConnections    = 8
	connectionsPerShard = 2
	connectionInterval  = 100 * event.Millisecond // between two counts
)

// connectionChecker counts the connections between brokers (peer-connections).
type connectionChecker struct {
	*run
	next event.Time
}

func (c *connectionChecker) onStepped(cl *cluster.Cluster, _ int) {
	if cl.Now() < c.next {
		return
	}
	c.next = cl.Now() + connectionInterval
	brokers, limit := c.header.NodeCount(), fixedConnections+connectionsPerShard*c.header.WorkerCount()
	ends, most := make([]int, brokers), 0
	for from := range brokers {
		for to, n := range cl.Connections(from) {
			ends[from] += n
			ends[to] += n
			cl.Count(property.PeerConnections)
			most = max(most, n)
			if n > limit {
				cl.Failf(property.PeerConnections, "broker %d has %d connections to broker %d, expected at most %d",
					from, n, to, limit)
			}
		}
	}
	c.notePeak("connections-per-peer", int64(most), int64(limit))
	c.notePeak("connections-per-broker", int64(slices.Max(ends)), int64(2*(brokers-1)*limit))
}

// The measurement of an idle cluster.
const (
	idleSettling = event.Second // after the last activity, before the count begins
	idleWindow   = 2 * event.Second
	longPoll     = 500 * event.Millisecond // for how long a leader holds a fetch that finds nothing
	// quorumRate is the requests per second that a broker needs for heartbeats and for fetches of the metadata log.
	quorumRate = 8
)

// idleChecker counts the requests that brokers send each other while no client sends any, the metadata does not change
// and all brokers work (idle-messages). Each request has one response. A fetch also counts once for each partition
// that it lists.
type idleChecker struct {
	*run
	from     event.Time // when the count begins
	image    *metadata.Image
	starting []bool // by broker: it has booted and is not ready yet
	sent     []int  // by broker
}

func newIdleChecker(r *run) *idleChecker {
	h := r.header
	return &idleChecker{run: r, starting: make([]bool, h.NodeCount()), sent: make([]int, h.NodeCount())}
}

func (c *idleChecker) hooks() cluster.Hooks {
	return cluster.Hooks{
		OnBoot:        func(_ *cluster.Cluster, node int) { c.starting[node] = true },
		OnRecovered:   func(_ *cluster.Cluster, node int) { c.starting[node] = false },
		OnInterrupted: func(cl *cluster.Cluster, _ int, i cluster.Interruption) { c.postpone(cl.Now() + i.For) },
		OnRequest: func(cl *cluster.Cluster, _ int, ev *event.Event) {
			if ev.Client != nil {
				c.postpone(cl.Now())
			}
		},
		OnEffect: c.onEffect,
	}
}

// postpone restarts the count, because the cluster is active until the given time.
func (c *idleChecker) postpone(active event.Time) {
	c.from = max(c.from, active+idleSettling)
	clear(c.sent)
}

func (c *idleChecker) onEffect(cl *cluster.Cluster, node int, e *event.Effect) {
	if e.Op != event.OpSendRequest {
		return
	}
	im := cl.Ledger().Image()
	if im != c.image || im == nil || slices.Contains(c.starting, true) || cl.Phase() == cluster.PhaseStop {
		c.image = im
		c.postpone(cl.Now())
	}
	if cl.Now() >= c.from+idleWindow {
		c.check(cl)
		c.postpone(cl.Now() - idleSettling)
	}
	if cl.Now() < c.from {
		return
	}
	c.sent[node]++
	if fetch, ok := e.Body.(*event.ReplicaFetch); ok {
		c.sent[node] += len(fetch.Partitions)
	}
}

func (c *idleChecker) check(cl *cluster.Cluster) {
	if c.image.TopicCount() == 0 {
		return
	}
	cl.Count(property.IdleMessages)
	cl.Hit("check/large-idle-measured")
	for node, sessions := range countFetchSessions(c.image, c.header) {
		// Polls are at least longPoll apart, so the window holds at most this many of each session.
		limit := sessions*int(idleWindow/longPoll) + quorumRate*int(idleWindow/event.Second)
		// The window may hold one reading of each clock that the broker compares.
		limit += max(c.header.VoterCount(), 2)
		c.notePeak("idle-requests-in-2s", int64(c.sent[node]), int64(limit))
		if c.sent[node] > limit {
			cl.Failf(property.IdleMessages,
				"broker %d sent %d requests and fetch positions in %d idle seconds, expected at most %d for the %d "+
					"shards that it follows", node, c.sent[node], idleWindow/event.Second, limit, sessions)
		}
	}
}

// countFetchSessions returns, by broker, the number of other brokers' shards that lead a partition that it follows.
func countFetchSessions(im *metadata.Image, h *fault.Header) []int {
	type session struct {
		follower, leader event.NodeID
		shard            uint8
	}
	counts, seen := make([]int, h.NodeCount()), map[session]bool{}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if p.Leader == metadata.NoLeader {
				continue
			}
			shard := im.ShardOf(p.Leader, h.WorkerCount(), t.ID, p)
			for _, follower := range p.Replicas {
				if s := (session{follower, p.Leader, shard}); follower != p.Leader && !seen[s] {
					seen[s] = true
					counts[follower]++
				}
			}
		}
	}
	return counts
}
