package group

import (
	"maps"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

const (
	// expiryStep is the number of groups and offsets after which an expiry pass pauses for expiryPause.
	expiryStep  = 4096
	expiryPause = 10 * event.Millisecond
)

// scheduleExpiry schedules the next pass, if there are groups and none is scheduled.
func (c *Coordinator) scheduleExpiry() {
	if len(c.groups) == 0 || c.runtime.Scheduled(&c.expiry) {
		return
	}
	c.runtime.Schedule(&c.expiry, c.cfg.retentionCheck, func() {
		c.expireGroups(slices.Sorted(maps.Keys(c.groups)))
	})
}

// expireGroups continues a pass over the given groups. It abandons the pass if writes fail.
func (c *Coordinator) expireGroups(ids []string) {
	work := 0
	for i, id := range ids {
		if c.runtime.Unwritable().Code != event.CodeNone {
			c.scheduleExpiry()
			return
		}
		if work >= expiryStep {
			c.runtime.Schedule(&c.expiry, expiryPause, func() { c.expireGroups(ids[i:]) })
			return
		}
		if g := c.groups[id]; g != nil {
			examined := g.expire()
			work += 1 + examined
			g.recharge()
		}
	}
	c.producers.expire(c.runtime.Now())
	c.expiryPasses++
	c.scheduleExpiry()
}

// expire deletes expired offsets (KIP-211) and those of purged topics, and then the group if nothing is left of it. It
// returns the number of offsets examined.
func (g *group) expire() (examined int) {
	image := g.runtime.Image()
	// As in Kafka, a share group lasts until it is deleted.
	if share, ok := g.membership.(*shareGroup); ok {
		share.eraseStatesIf(func(tp event.TP) bool { return image.StoredTopic(tp.Topic) == nil })
		return len(share.states)
	}

	g.followRenames()
	subscribed, known := g.membership.subscriptions()
	emptySince := int64(math.MinInt64)
	joining := false
	if classic, ok := g.membership.(*classicGroup); ok {
		joining = len(classic.pending) > 0
		if classic.state == stateEmpty {
			emptySince = classic.stateChangedAt
		} else if classic.state != stateStable {
			known = false // the subscriptions may be incomplete during a rebalance (KAFKA-13636)
		}
	}

	purged := false
	g.deleteOffsetsIf(func(topic string, o *offset) bool {
		examined++
		if mutant.Enabled(mutant.GroupExpiresEarly) {
			o.committedAt = 0
		}
		switch {
		case g.staged.has(topic, o.partition): // a tombstone would delete the staged offset too
			return false
		case !o.belongsTo(image.TopicNamed(topic)):
			gone := !o.isInTrash(image)
			purged = purged || gone
			return gone
		case !known || subscribed[topic]:
			return false
		case o.attrs.expiresAt >= 0:
			return g.runtime.Reached() >= o.attrs.expiresAt
		}
		idleMs := g.runtime.Reached() - max(o.committedAt, emptySince)
		return idleMs >= g.coordinator.cfg.RetentionMs
	})

	if !g.hasOffsets() && g.membership.empty() && !joining {
		g.delete()
	}
	if purged { // A user has deleted the topic.
		g.runtime.RequestErasure()
	}
	return examined
}
