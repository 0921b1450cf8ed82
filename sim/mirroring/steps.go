package mirroring

import (
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/world"
)

// stepChecker checks the requests of the target's mirror managers when they are sent. A wrong one would otherwise show
// only if a promotion or a fault followed it closely. Its maps are never iterated.
type stepChecker struct {
	world.NopObserver
	run    *run
	node   int                     // whose step is running
	images map[int]*metadata.Image // the last one that each node's manager has received
}

func (c *stepChecker) hooks() world.Hooks {
	c.images = map[int]*metadata.Image{}
	return world.Hooks{Observer: c, OnEvent: func(_ *world.World, node int, _ *event.Event) { c.node = node }}
}

// Stepped implements event.Observer.
func (c *stepChecker) Stepped(ev *event.Event, effects []event.Effect) {
	if ev.To.Role != event.RoleMirror {
		return
	}
	if update, ok := ev.Body.(*event.ImageUpdate); ok {
		c.images[c.node] = update.Image.(*metadata.Image)
	}
	for i := range effects {
		if call, ok := effects[i].Body.(*event.MirrorCall); ok {
			c.checkCall(call)
		}
	}
}

func (c *stepChecker) checkCall(call *event.MirrorCall) {
	def, _ := c.images[c.node].Mirror(call.Mirror)
	switch req := call.Request.(type) {
	case *event.Fetch:
		if def.State == metadata.MirrorPaused {
			c.run.fail(property.MirrorSteps, "broker %d of the target fetches %s-%d, although mirror %s is paused",
				c.node, req.Partitions[0].Name, req.Partitions[0].Partition, def.Name)
		}
	case *event.OffsetFetch:
		if def.State == metadata.MirrorPromoting && !req.RequireStable {
			c.run.fail(property.MirrorSteps, "broker %d of the target reads the offsets of group %s for a promotion, "+
				"without waiting for its open transactions", c.node, req.GroupID)
		}
	case *event.OffsetCommit:
		if name, _ := metadata.MirrorOfMember(req.MemberID); name != mirrorName {
			return // A failback truncates the log, so the ledger does not tell where its copy ends.
		}
		for _, t := range req.Topics {
			for _, o := range t.Partitions {
				c.checkCommit(string(req.GroupID), t.Name, o)
			}
		}
	}
}

// checkCommit checks a checkpoint, or an offset that is copied for a group.
func (c *stepChecker) checkCommit(group, topic string, o event.PartitionOffset) {
	at, t := place{topic, o.Partition}, c.images[c.node].TopicNamed(topic)
	if t == nil || t.Partition(o.Partition) == nil || !strings.HasPrefix(group, metadata.MirrorGroupPrefix) {
		return
	}
	checkpoint, ok := mirror.ParseCheckpoint(t.ID, o.Offset, o.Metadata)
	if !ok {
		c.run.fail(property.MirrorSteps, "%s has the unreadable checkpoint %q", at, o.Metadata)
		return
	}
	committed := int64(0)
	for _, b := range c.run.target.Ledger().Partition(t.TP(o.Partition)).Branches {
		committed = max(committed, b.Committed.End())
	}
	switch {
	case checkpoint.End > committed:
		c.run.fail(property.MirrorSteps, "%s is reported as copied up to offset %d, but the target has committed "+
			"only %d", at, checkpoint.End, committed)
	case checkpoint.Drained && checkpoint.Open:
		c.run.fail(property.MirrorSteps, "%s is reported as ready for the promotion at offset %d, although the "+
			"source has an open transaction", at, checkpoint.End)
	}
}
