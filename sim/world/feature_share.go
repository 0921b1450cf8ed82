package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/workload"
)

// shareFeature runs the members of a share group.
type shareFeature struct {
	featureDefaults
	excused   bool             // a partition that the group depends on may have lost data
	final     *workload.Client // nil before the read phase
	lowestLag int64            // that final has seen
}

func (*shareFeature) configure(c *brokerSetup) {
	c.configureGroupCoordinator()
	limits := c.header.Share
	c.setInt("group."+metadata.ShareDeliveryLimit, int64(limits.Deliveries))
	c.setInt("group."+metadata.ShareMaxLocks, int64(limits.Locks))
	c.setInt("group."+metadata.ShareLockDuration, workload.ShareLockMs)
	c.setInt("group."+metadata.ShareSessionTimeout, 2000)
	c.ShareBytes = limits.Memory * int64(len(c.Shards))
}

// startFinalClients adds a consumer that drains the group and reads its dead letters.
func (f *shareFeature) startFinalClients(w *World) {
	if w.ShareExcused() {
		return
	}
	f.final = workload.NewFinalShareConsumer(len(w.clients), &w.plan.Header)
	f.lowestLag = f.final.ShareLag()
	w.startClient(f.final)
}

// afterEvent restarts the limits of the read phase whenever the group's lag reaches a new low. Records that are close
// to their delivery limit are delivered one at a time, each with two replicated writes, so the time to drain the group
// grows with the number of records and the network's latency. A group that is stuck still exceeds the limits.
func (f *shareFeature) afterEvent(w *World) {
	if f.final != nil && f.final.ShareLag() < f.lowestLag {
		f.lowestLag = f.final.ShareLag()
		w.restartPhaseLimits()
	}
}

// ShareExcused reports whether faults may have destroyed the share group's records, state or dead letters. The plan
// must have a share group.
func (w *World) ShareExcused() bool {
	f, im := featureOf[*shareFeature](w), w.Image(0)
	for _, name := range []string{w.plan.Header.Topics[0].Name, metadata.OffsetsTopic, workload.DeadLetterTopic} {
		if im == nil || im.TopicNamed(name) == nil {
			continue
		}
		t := im.TopicNamed(name)
		for p := range t.Partitions() {
			tp := event.TP{Topic: t.ID, Partition: p.Number}
			f.excused = f.excused || w.MayLose(t, p) || w.UncleanElected(tp)
		}
	}
	return f.excused || w.Damaged()
}
