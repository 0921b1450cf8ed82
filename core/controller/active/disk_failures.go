package active

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// takeDiskFailures returns the heartbeats that report offline shards, including one for the local broker.
func (c *Controller) takeDiskFailures() (list []*event.BrokerHeartbeat) {
	if offline := c.in.Local.Offline; len(offline) > 0 {
		list = append(list, &event.BrokerHeartbeat{Broker: c.node, Epoch: c.localBroker().Epoch, Offline: offline})
	}
	for i := range c.epoch.sessions {
		if s := &c.epoch.sessions[i]; s.diskFailure != nil {
			list = append(list, s.diskFailure)
			s.diskFailure = nil
		}
	}
	return list
}

// decideDiskFailure records the round's next report of offline shards, and reports whether there was one.
func (c *Controller) decideDiskFailure(out *event.Buf) bool {
	r := &c.epoch.round
	if len(r.diskFailures) == 0 {
		return false
	}
	heartbeat := r.diskFailures[0]
	r.diskFailures = r.diskFailures[1:]
	// Every round gets the controller's own failure again, so a task for each would never end.
	if b := r.draft.Broker(heartbeat.Broker); b == nil || len(heartbeat.Offline) <= len(b.Offline) {
		return true
	}
	c.decideByScan(func(im *metadata.Image, notes *event.Buf) []metadata.Record {
		records := c.decider.MarkOffline(im, heartbeat)
		if len(records) > 0 {
			notes.Hit("broker/shard-offline")
		}
		return records
	}, out)
	return true
}
