package controller

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// BeginControlledShutdown starts a controlled shutdown. Like Fence, it removes the broker from ISRs and moves its
// leaderships, but the broker stays unfenced until it exits, and can redirect its clients. It returns no records if
// the broker is already inactive.
func (c *Controller) BeginControlledShutdown(im *metadata.Image, node event.NodeID) []metadata.Record {
	b := im.Broker(node)
	if !b.IsActive() {
		return nil
	}
	change := &metadata.BrokerRegistrationChangeRecord{Broker: node, Epoch: b.Epoch, InControlledShutdown: 1}
	return deactivateBroker(Draft(im, []metadata.Record{change}), node, change)
}
