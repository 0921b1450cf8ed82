package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// The most that may happen in one long poll's time without anything to show for it.
const (
	// maxEmptyFetches allows for responses that carry only a high watermark.
	maxEmptyFetches = 2 * flow.MaxDepth
	// maxFailedWrites allows for all operations that are in flight when a disk fills.
	maxFailedWrites = 200
)

// wasteChecker checks that a broker pauses between attempts that achieve nothing (wasted-work). Unlike the counts of an
// idle cluster, that also holds during faults. Its maps are never iterated.
type wasteChecker struct {
	fetches map[fetcherOf]attempts   // in which a follower has had nothing to report
	writes  map[storeOnNode]attempts // that have found the disk full
}

// fetcherOf identifies the requests with which one shard follows another.
type fetcherOf struct {
	node, leader event.NodeID
	from, to     uint8
	catchUp      bool
}

// attempts counts those of the current period.
type attempts struct {
	since, last event.Time
	count       int
	paired      bool // whether a second request has left with the last attempt
}

// add returns a with one more attempt. Brokers measure their pauses by their own clocks, so the fastest ends a period.
func (a attempts) add(cl *cluster.Cluster) attempts {
	if cl.OnFastestClock(cl.Now()-a.since) >= longPoll {
		if a.count > 1 && cl.Now()-a.since < longPoll/2 {
			cl.Hit("check/attempts-under-fast-clock")
		}
		a = attempts{since: cl.Now()}
	}
	a.last, a.paired = cl.Now(), false
	a.count++
	return a
}

func attachWaste(*run) cluster.Hooks {
	c := &wasteChecker{fetches: map[fetcherOf]attempts{}, writes: map[storeOnNode]attempts{}}
	return cluster.Hooks{OnEffect: c.onEffect, OnComplete: c.onComplete}
}

func (c *wasteChecker) onEffect(cl *cluster.Cluster, node int, e *event.Effect) {
	f, ok := e.Body.(*event.ReplicaFetch)
	if !ok || e.Op != event.OpSendRequest {
		return
	}
	key := fetcherOf{event.NodeID(node), e.Peer, f.From, f.To, f.CatchUp}
	if len(f.Partitions) > 0 && f.Epoch != 0 { // The first fetch of a session lists partitions without any progress.
		c.fetches[key] = attempts{}
		return
	}
	a := c.fetches[key]
	// A second request at once deepens the pipeline, and repeats nothing. A third is another attempt.
	if a.count > 0 && a.last == cl.Now() && !a.paired {
		a.paired = true
		c.fetches[key] = a
		if a.count > flow.MaxDepth/2 {
			cl.Hit("check/pipeline-deepens-unreported")
		}
		return
	}
	a = a.add(cl)
	c.fetches[key] = a
	cl.Count(property.WastedWork)
	if a.count == maxEmptyFetches+1 {
		cl.Failf(property.WastedWork, "shard %d of broker %d has sent broker %d %d fetches in %d ms with nothing to "+
			"report, expected at most %d", f.From, node, e.Peer, a.count, (cl.Now()-a.since)/event.Millisecond,
			maxEmptyFetches)
	}
}

func (c *wasteChecker) onComplete(cl *cluster.Cluster, node int, ev *event.Event) {
	if ev.Status != event.StatusNoSpace {
		return
	}
	key := storeOnNode{node, ev.IO.Machine()}
	a := c.writes[key].add(cl)
	c.writes[key] = a
	cl.Count(property.WastedWork)
	if a.count == maxFailedWrites+1 {
		cl.Failf(property.WastedWork, "%d operations of store %s of broker %d have found the disk full in %d ms, "+
			"expected at most %d", a.count, key.store, node, (cl.Now()-a.since)/event.Millisecond, maxFailedWrites)
	}
}
