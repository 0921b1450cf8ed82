package active

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// shutdownRequest names the registration that has asked for a controlled shutdown.
type shutdownRequest struct {
	node  event.NodeID
	epoch int64
}

// BeginShutdown schedules the controlled shutdown of the local broker, which must lead and be registered. Other brokers
// ask for theirs in a heartbeat.
func (c *Controller) BeginShutdown(in Input) {
	c.setInput(in)
	c.requireLeader("BeginShutdown")
	c.queueShutdown(c.localBroker())
}

// CanStop reports whether the local broker, which must lead, can stop without interrupting a round or the controlled
// shutdown of another broker.
func (c *Controller) CanStop(in Input) bool {
	c.setInput(in)
	c.requireLeader("CanStop")
	for b := range in.Image.Brokers() {
		if b.Node != c.node && b.InControlledShutdown && !b.Fenced && !c.session(b.Node).gone {
			return false
		}
	}
	return !c.epoch.round.open && len(c.epoch.shutdowns) == 0
}

// queueShutdown schedules the controlled shutdown of b for the next round.
func (c *Controller) queueShutdown(b *metadata.Broker) {
	if q := (shutdownRequest{b.Node, b.Epoch}); !slices.Contains(c.epoch.shutdowns, q) {
		c.epoch.shutdowns = append(c.epoch.shutdowns, q)
	}
}

// decideShutdown begins the next scheduled shutdown, and reports whether there was one.
func (c *Controller) decideShutdown(out *event.Buf) bool {
	e := &c.epoch
	if len(e.shutdowns) == 0 {
		return false
	}
	q := e.shutdowns[0]
	e.shutdowns = e.shutdowns[1:]
	// The previous round may have registered the broker's next process, which is not shutting down.
	if b := e.round.draft.Broker(q.node); b.IsActive() && b.Epoch == q.epoch {
		c.decideByScan(func(im *metadata.Image, _ *event.Buf) []metadata.Record {
			return c.decider.BeginControlledShutdown(im, q.node)
		}, out)
	}
	return true
}
