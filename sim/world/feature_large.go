package world

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// GenerateLarge returns the plan of the profile fault.Large for a seed, with a cluster of the given size.
func GenerateLarge(seed uint64, size fault.LargeSize) *fault.Plan {
	plan, bursts := fault.NewLargePlan(seed, size)
	plan.Ops = workload.GenerateLarge(&plan.Header, size.Partitions, bursts)
	return plan
}

// largeFeature gives the brokers of a large cluster the limits that they have in production. It also sends them the
// reports of disk space that drive self-healing, whose passes are among the longest steps.
type largeFeature struct {
	featureDefaults
	nextReport event.Time
}

func (*largeFeature) configure(c *brokerSetup) {
	defaults := broker.Production(rand.New(0))
	c.Replicas = 3
	c.MaxParked, c.MaxPartitions, c.MaxTopics = defaults.MaxParked, defaults.MaxPartitions, defaults.MaxTopics
	c.SessionBytes = defaults.SessionBytes
	c.MaxResponseBytes, c.CatchUpBytes, c.CatchUpRate = defaults.MaxResponseBytes, defaults.CatchUpBytes, 0
	c.FlowUnit = defaults.FlowUnit
	c.SnapshotBytes = c.header.Large.SnapshotBytes
	// As in production, every decision of the controller fits in one batch.
	c.Metadata.ChunkSize, c.Metadata.MaxFrame, c.Metadata.MaxChunks = 2<<20, 2<<20, 4
	for i := range c.Shards {
		c.Shards[i].ImageStep = defaults.Shards[0].ImageStep
	}
}

func (f *largeFeature) afterEvent(w *World) {
	if w.now < f.nextReport {
		return
	}
	f.nextReport = w.now + event.LoadInterval
	w.ReportDiskSpace()
}

// ReportDiskSpace tells each running broker that its disk is half empty. A server does so once per event.LoadInterval,
// which drives the load reports and self-healing.
func (w *World) ReportDiskSpace() {
	for _, n := range w.nodes {
		if !n.listening() || !n.ready || w.now < n.pausedUntil {
			continue
		}
		dir := event.DirSpace{Size: 1 << 40, Free: 1 << 39}
		for shard := range n.workers {
			dir.Shards = append(dir.Shards, shard)
		}
		n.workers[0].push(event.Event{
			Kind: event.KindMessage, To: event.MetadataManager, Body: &event.DiskSpace{Dirs: []event.DirSpace{dir}},
		})
	}
}

// settleLimit returns settleEvents, scaled to the cluster. In a large one, each shard may poll each broker.
func (w *World) settleLimit() uint64 {
	if h := &w.plan.Header; h.Large != nil {
		return settleEvents * uint64(1+h.NodeCount()*h.WorkerCount()/8)
	}
	return settleEvents
}

// StepCost returns the event.Buf.Cost of the step that Hooks.OnStepped reports, and the index of its worker.
func (w *World) StepCost() (cost, worker int) { return w.buf.Cost(), w.recorder.worker }

// Connections returns how many connections a node has opened to each other node and not closed, by node.
func (w *World) Connections(node int) []int {
	open := make([]int, len(w.nodes))
	for _, pc := range w.nodes[node].peerConns {
		if pc.link != nil {
			open[pc.to]++
		}
	}
	return open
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
