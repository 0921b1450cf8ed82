package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// obsoleteFiles checks that one process removes the file of a trimmed, truncated, replaced or deleted segment in time
// (erasure). The time runs from when the segment leaves its log, also while other parts of the cluster have faults.
type obsoleteFiles struct {
	checkedAt event.Time
	// waited holds the files that a log has had, with how long each has been obsolete on a working disk.
	waited map[event.File]event.Time // never iterated
}

func attachObsoleteFiles(r *run) cluster.Hooks {
	h := r.header
	nodes := make([]obsoleteFiles, h.NodeCount())
	// A removal waits for a seal, and then for two rounds of the eraser or for two checkpoints after the current one.
	checkpointAge := h.Store.CheckpointAge
	if h.SmallDisk != nil {
		checkpointAge = max(checkpointAge, fault.SmallDiskCheckpointAge)
	}
	limit := h.Store.SealAfter + 2*h.Store.EraseAfter + 3*checkpointAge + event.Second
	return cluster.Hooks{
		OnBoot: func(_ *cluster.Cluster, node int) { nodes[node] = obsoleteFiles{} },
		OnStepped: func(cl *cluster.Cluster, node int) {
			// Each check counts as one interval, so that a pause or a slow disk uses up little of the limit.
			c, interval := &nodes[node], limit/8
			if cl.Now() >= c.checkedAt+interval && cl.Disk(node).Pending() == 0 {
				c.checkedAt = cl.Now()
				report(cl, c.check(cl, node, interval, limit))
			}
		},
	}
}

func (c *obsoleteFiles) check(cl *cluster.Cluster, node int, interval, limit event.Time) violation {
	before := c.waited
	c.waited = make(map[event.File]event.Time, len(before))
	for _, info := range cl.Disk(node).Files() {
		f := info.File
		if f.Kind != event.FileSegment {
			continue
		}
		s := cl.Store(node, f.Store)
		if s == nil || s.State() != store.Ready || s.Full() {
			continue
		}
		waited, wasInLog := before[f]
		if isInLog(s.Get(f.TP()), f) {
			c.waited[f] = 0
			continue
		}
		if !wasInLog { // The cleaner may be writing it.
			continue
		}
		if cl.Now() < cl.PausedUntil(node) { // The other workers keep stepping while one is paused.
			cl.Hit("check/obsolete-file-paused")
			c.waited[f] = waited
			continue
		}
		cl.Count(property.Erasure)
		cl.Hit("check/obsolete-file-timed")
		if waited > limit {
			return violated(property.Erasure, "broker %d keeps %s for %d ms after its segment has left the log, "+
				"expected at most %d", node, f.Path(), waited/event.Millisecond, limit/event.Millisecond)
		}
		c.waited[f] = waited + interval
	}
	return violation{}
}

// isInLog reports whether f is a segment of p, which may be nil.
func isInLog(p *store.Partition, f event.File) bool {
	if p == nil {
		return false
	}
	g := &p.Log().Segments()[p.Log().Find(f.Base)]
	return g.Base == f.Base && g.Revision == f.Revision
}
