package group

import (
	"maps"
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
	if len(c.groups) > 0 && !c.rt.Scheduled(&c.expiry) {
		c.rt.Schedule(&c.expiry, c.cfg.retentionCheck, func() { c.expireGroups(slices.Sorted(maps.Keys(c.groups))) })
	}
}

// expireGroups continues a pass over the given groups. It abandons the pass if writes fail.
func (c *Coordinator) expireGroups(ids []string) {
	for work := 0; len(ids) > 0 && c.rt.Unwritable().Code == event.CodeNone; ids = ids[1:] {
		if work >= expiryStep {
			c.rt.Schedule(&c.expiry, expiryPause, func() { c.expireGroups(ids) })
			return
		}
		if g := c.groups[ids[0]]; g != nil {
			work += 1 + g.expire()
			g.recharge()
		}
	}
	c.scheduleExpiry()
}

// expire deletes expired offsets (KIP-211) and those of deleted topics, and then the group if nothing is left of it. It
// returns the number of offsets examined.
func (g *group) expire() (examined int) {
	if sg, ok := g.membership.(*shareGroup); ok { // as in Kafka, it lasts until it is deleted
		sg.deleteStatesIf(func(tp event.TP) bool { return g.rt.Image().Topic(tp.Topic) == nil })
		return len(sg.states)
	}
	subscribed, known := g.membership.subscriptions()
	emptySince, joining := int64(-1), false
	if cg, ok := g.membership.(*classicGroup); ok {
		joining = len(cg.pending) > 0
		if cg.state == stateEmpty {
			emptySince = cg.stateChangedAt
		} else if cg.state != stateStable {
			known = false // KAFKA-13636
		}
	}
	g.deleteOffsetsIf(func(topic string, o *offset) bool {
		examined++
		if mutant.Enabled(mutant.GroupExpiresEarly) {
			o.committedAt = 0
		}
		switch {
		case g.staged.has(topic, o.partition): // a tombstone would delete the staged offset too
			return false
		case !o.belongsTo(g.rt.Image().TopicNamed(topic)):
			return true
		case !known || subscribed[topic]:
			return false
		case o.expiresAt >= 0:
			return g.rt.Wall() >= o.expiresAt
		}
		return g.rt.Wall()-max(o.committedAt, emptySince) >= g.cfg.retentionMs
	})
	if len(g.offsets) == 0 && len(g.staged) == 0 && g.membership.empty() && !joining {
		g.delete()
	}
	return examined
}
