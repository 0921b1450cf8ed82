package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/workload"
)

// shareFeature runs the members of a share group.
type shareFeature struct {
	featureDefaults
	excused bool // a partition that the group depends on may have lost data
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
func (*shareFeature) startFinalClients(w *World) {
	if !w.ShareExcused() {
		w.startClient(workload.NewFinalShareConsumer(len(w.clients), &w.plan.Header))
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
