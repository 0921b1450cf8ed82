// Package rest is the scenario in which a cluster without faults and clients must come to rest
// (docs/internals/design/simulator.md#progress). It finds work that a broker repeats although nothing is left to do.
package rest

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/scenario"
)

const (
	// quietTime is how long all brokers must do nothing but poll. It is longer than a long poll.
	quietTime = 600 * event.Millisecond
	// maxPolls is how many requests the metadata quorum, or one shard, may send to one peer in that time.
	maxPolls = 32
	// lookInterval is the time between two checks of whether they are quiet.
	lookInterval = 330 * event.Millisecond
)

// Scenario waits until all brokers have been quiet together (idle-at-rest). Periodic work, such as scrubbing, may begin
// again afterwards.
type Scenario struct {
	scenario.Base
	began, lookAt event.Time
	over          bool

	busyAt   event.Time // of the last effect that an idle broker does not have
	busyWith string
	wasQuiet bool
	polls    map[[2]int]int // idle requests from one node to another since pollsAt; never iterated
	pollsAt  event.Time
}

// Attach implements scenario.Scenario.
func (sc *Scenario) Attach(*scenario.Run) cluster.Hooks {
	return cluster.Hooks{OnEffect: func(cl *cluster.Cluster, node int, e *event.Effect) {
		if sc.began == 0 || sc.wasQuiet || isIdle(e) && !sc.pollsTooOften(cl, node, e) {
			return
		}
		sc.wasQuiet = cl.Now() >= sc.busyAt+quietTime
		sc.busyAt = cl.Now()
		sc.busyWith = fmt.Sprintf("broker %d keeps working, last with %s %T %s", node, e.Op, e.Body, e.File.Path())
	}}
}

// pollsTooOften counts e if it is a request, and reports whether its node has sent that peer more in one quiet time
// than its heartbeats and the long polls of its shards explain.
func (sc *Scenario) pollsTooOften(cl *cluster.Cluster, node int, e *event.Effect) bool {
	if e.Op != event.OpSendRequest {
		return false
	}
	if sc.polls == nil || cl.Now() >= sc.pollsAt+quietTime {
		sc.polls = map[[2]int]int{}
		sc.pollsAt = cl.Now()
	}
	link := [2]int{node, int(e.Peer)}
	sc.polls[link]++
	return sc.polls[link] > maxPolls*(1+cl.Shards(node))
}

// isIdle reports whether a broker without work may have effect e: it polls, sends heartbeats, reads clocks, probes and
// scrubs its disks, and lists objects.
func isIdle(e *event.Effect) bool {
	switch body := e.Body.(type) {
	case *event.ReplicaFetch:
		return len(body.Partitions) == 0
	case *event.ReplicaFetched:
		return len(body.Partitions) == 0
	case *event.Introduce:
		return !body.Probe
	case *event.ObjectRequest:
		return body.Op == event.ObjectList || body.Op == event.ObjectGet
	case *event.Packet, *event.BrokerHeartbeat, *event.BrokerHeartbeatReply, *event.ReturnBuffers,
		*event.MeasureLoad, *event.ShardLoad, *event.Introduced:
		return true
	}
	return e.Op == event.OpReadFile || e.Op == event.OpRelease || e.File.Kind == event.FileHardState
}

// Pending implements scenario.Scenario.
func (sc *Scenario) Pending(r *scenario.Run) string {
	const pending = "the cluster has not come to rest"
	switch {
	case sc.over:
		return ""
	case !r.CanAct() || r.Now() < sc.lookAt:
		return pending
	case r.SkipsForLoss(property.IdleAtRest):
		sc.over = true
		return ""
	case sc.began == 0:
		sc.began = r.Now()
		sc.busyAt = r.Now()
		r.ResetSilentPeers()
		r.RestartLimits()
	}
	sc.lookAt = r.Now() + lookInterval
	sc.wasQuiet = sc.wasQuiet || r.Now() >= sc.busyAt+quietTime
	switch {
	case !sc.wasQuiet && r.Now() > max(sc.began, r.FaultsEnd())+cluster.StallTime:
		sc.over = true
		r.Failf(property.IdleAtRest, "after %d s without faults or clients, %s",
			(r.Now()-sc.began)/event.Second, sc.busyWith)
	case sc.wasQuiet && r.Now() >= sc.began+r.Header().Rest:
		sc.over = true
		r.Count(property.IdleAtRest)
	}
	return pending
}
