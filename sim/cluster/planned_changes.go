package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

// shutdownHandoverTime is how long docs/operating/fault-model.md lets a stopping broker wait for its successors.
const shutdownHandoverTime = 5 * event.Second

// PlannedChanges finds the partitions whose leaders have changed only as planned. They must keep the records that were
// acknowledged with acks=1. A partition that has been without a leader is judged only in runs without a fault. Its maps
// are never iterated.
type PlannedChanges struct {
	worst      fault.Disturbance // of the faults so far; 0 for none
	healed     bool              // The replicas have converged, so the final restart of all brokers explains no loss.
	failedOver map[event.TP]bool
	confirmed  map[event.TP]int32          // the partition epoch of the last handover that a leader has confirmed
	stoppingAt map[event.NodeID]event.Time // when each running process was asked to stop
	image      *metadata.Image
}

// KeepsLeaderAcks reports whether no leader of tp has failed.
func (c *PlannedChanges) KeepsLeaderAcks(tp event.TP) bool {
	return c.failedOver != nil && !c.failedOver[tp]
}

// Attach returns the hooks with which c follows a cluster. Without them, every leader counts as failed. With disturbed,
// a leader may be deposed from the start, as after a fault of a disk or a link.
func (c *PlannedChanges) Attach(disturbed bool) Hooks {
	*c = PlannedChanges{
		failedOver: map[event.TP]bool{}, confirmed: map[event.TP]int32{}, stoppingAt: map[event.NodeID]event.Time{},
	}
	if disturbed {
		c.worst = fault.PartialFault
	}
	return Hooks{
		OnFault: c.onFault, OnRequest: c.onRequest, OnStepped: c.onStepped,
		OnHealed: func(*Cluster) { c.healed = true },
		OnBoot:   func(_ *Cluster, node int) { delete(c.stoppingAt, event.NodeID(node)) },
	}
}

func (c *PlannedChanges) onFault(cl *Cluster, node int, f *fault.Fault) {
	disturbs := f.Kind().Disturbs
	c.worst = max(c.worst, disturbs)
	if f.Do == fault.DoRollBack { // The same broker may lead again, but without the records that only it had.
		for _, p := range cl.Ledger().Partitions() {
			if _, meta := cl.Ledger().Image().StoredPartition(p.TP); meta != nil &&
				slices.Contains(meta.Replicas, event.NodeID(node)) {
				c.failedOver[p.TP] = true
			}
		}
	}
	if _, stopping := c.stoppingAt[event.NodeID(node)]; disturbs == fault.CleanStop && !stopping {
		c.stoppingAt[event.NodeID(node)] = cl.Now()
	}
}

func (c *PlannedChanges) onRequest(_ *Cluster, _ int, ev *event.Event) {
	forward, ok := ev.Body.(*event.Forward)
	if !ok {
		return
	}
	if req, ok := forward.Request.(*event.AlterPartition); ok {
		for _, x := range req.Partitions {
			if x.Kind == event.ProposeHandover {
				c.confirmed[x.TP] = x.PartitionEpoch
			}
		}
	}
}

func (c *PlannedChanges) onStepped(cl *Cluster, _ int) {
	before, im := c.image, cl.Ledger().Image()
	c.image = im
	if c.healed || before == nil || im == nil || before == im {
		return
	}
	for old := range before.StoredTopics() {
		if im.StoredTopic(old.ID) == old {
			continue
		}
		for was := range old.Partitions() {
			tp := old.TP(was.Number)
			if _, p := im.StoredPartition(tp); p != nil && p.Leader != was.Leader && c.isFailover(cl, tp, was, p) {
				c.failedOver[tp] = true
			}
		}
	}
}

// isFailover reports whether a fault explains that the leader in was has been replaced without its records.
func (c *PlannedChanges) isFailover(cl *Cluster, tp event.TP, was, p *metadata.Partition) bool {
	if was.Leader == metadata.NoLeader && cl.uncleanElected[tp] {
		return true // An operator or the topic's config has given them up.
	}
	switch c.worst {
	case 0, fault.CleanStop:
		return false
	case fault.LeaderCrash:
		return c.isGone(cl.Now(), was)
	}
	epoch, confirmed := c.confirmed[tp]
	if confirmed && epoch == was.PartitionEpoch && p.Leader == was.Handover.To {
		return false
	}
	if !c.isGone(cl.Now(), was) { // The change may have been planned, but a fault would explain it too.
		cl.Exempt(property.LostRecord, "acks-1-leader-deposed")
	}
	return true
}

// isGone reports whether the leader of p, which is from the previous image, could not hand over.
func (c *PlannedChanges) isGone(now event.Time, p *metadata.Partition) bool {
	b := c.image.Broker(p.Leader)
	since, stopping := c.stoppingAt[p.Leader]
	return b == nil || b.Fenced || b.Epoch != p.LeaderBrokerEpoch || stopping && now-since >= shutdownHandoverTime
}
