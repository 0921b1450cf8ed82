package active

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// A broker that sends heartbeats may still be unfit to lead, because other brokers report that they cannot reach it, or
// because it applies no metadata. The controller then demotes it: it moves its leaderships to other replicas
// (docs/internals/design/replication.md#broken-links).

const (
	// linkGrace is the time after a registration or unfencing in which link reports are ignored.
	linkGrace = 3 * event.Second
	// demotionTime is the time for which a broker gets no leaderships back after a demotion.
	demotionTime = 10 * event.Second
	// stuckAfter is the time, counted in heartbeat intervals, after which a broker that applies no metadata is stuck.
	stuckAfter = 2 * event.Second
)

// linkState is the active controller's view of the links between brokers.
type linkState struct {
	controller.Links
	checked   *metadata.Image // the last image that was searched for leaders to move; nil after a change of Links
	graceEnds event.Time      // when a report that was ignored begins to count; valid after the first round
}

// avoidBrokenLinks moves leaderships off broken links and stuck brokers. It repeats the search for every new image,
// because topic creation and other elections consider neither.
func (c *Controller) avoidBrokenLinks(out *event.Buf) {
	if c.isStandalone() {
		return
	}
	l, draft := &c.epoch.links, c.epoch.round.draft
	broken, graceEnds := c.brokenLinks(draft)
	stuck := c.stuckBrokers(draft)
	l.graceEnds = graceEnds
	if !slices.Equal(broken, l.Broken) || !slices.Equal(stuck, l.Stuck) {
		l.Links = controller.NewLinks(draft, broken, stuck, c.recentlyDemoted())
		l.checked = nil
	}
	for _, n := range l.Demoted {
		c.session(n).demotedUntil = c.in.Now + demotionTime
	}
	if mutant.Enabled(mutant.BrokenLinksIgnored) {
		return
	}
	if len(l.Demoted) == 0 || l.checked == c.in.Image {
		return
	}
	l.checked = c.in.Image
	links := l.Links
	c.decideByScan(func(im *metadata.Image, notes *event.Buf) []metadata.Record {
		records := c.decider.AvoidBrokenLinks(im, links)
		if len(records) > 0 {
			notes.Hit("broker/leaders-demoted")
		}
		return records
	}, out)
}

// brokenLinks returns the reported links whose ends are both active. It omits those of a broker that was fenced a
// moment ago, because the reports may date from its absence; graceEnds is when the first of them counts, or Never. It
// also omits the links to a broker that has not contacted this controller: a new controller fences a dead broker only
// after the others have begun to report it.
func (c *Controller) brokenLinks(im *metadata.Image) (links []event.Link, graceEnds event.Time) {
	graceEnds = event.Never
	if !c.hasUnreachable() {
		return nil, graceEnds
	}
	for b := range im.Brokers() {
		unreachable := c.session(b.Node).unreachable
		if b.Node == c.node {
			unreachable = c.in.Local.Unreachable
		}
		for _, to := range unreachable {
			if to == b.Node || !b.IsActive() || !im.Broker(to).IsActive() {
				continue
			}
			if to != c.node && !c.session(to).contacted {
				continue
			}
			countsFrom := max(c.session(b.Node).linksCountFrom, c.session(to).linksCountFrom)
			if c.in.Now < countsFrom {
				graceEnds = min(graceEnds, countsFrom)
			} else {
				links = append(links, event.Link{From: b.Node, To: to})
			}
		}
	}
	return links, graceEnds
}

// hasUnreachable reports whether any broker, including the local one, names an unreachable peer.
func (c *Controller) hasUnreachable() bool {
	for i := range c.epoch.sessions {
		if len(c.epoch.sessions[i].unreachable) > 0 {
			return true
		}
	}
	return len(c.in.Local.Unreachable) > 0
}

// recentlyDemoted returns the brokers that must not get their leaderships back yet.
func (c *Controller) recentlyDemoted() (nodes []event.NodeID) {
	for i := range c.epoch.sessions {
		if s := &c.epoch.sessions[i]; c.in.Now < s.demotedUntil {
			nodes = append(nodes, s.node)
		}
	}
	return nodes
}

// stuckBrokers returns the active brokers that have stopped applying metadata.
func (c *Controller) stuckBrokers(im *metadata.Image) (nodes []event.NodeID) {
	limit := int(stuckAfter / c.cfg.HeartbeatInterval)
	for i := range c.epoch.sessions {
		if s := &c.epoch.sessions[i]; s.metadata.intervals >= limit && im.Broker(s.node).IsActive() {
			nodes = append(nodes, s.node)
		}
	}
	return nodes
}

// metadataProgress is the active controller's view of whether a broker applies metadata. One whose metadata disk hangs
// still sends heartbeats, but would never learn that it has been elected.
type metadataProgress struct {
	offset    int64 // from the last heartbeat
	intervals int   // heartbeat intervals for which the broker has been behind at that offset
}

// observe notes the offset in a heartbeat, given the controller's own. Heartbeats that arrive together, as after a
// pause of the controller, do not begin a new interval.
func (p *metadataProgress) observe(offset, committed int64, newInterval bool) {
	switch {
	case offset != p.offset || offset >= committed:
		*p = metadataProgress{offset: offset}
	case newInterval:
		p.intervals++
	}
}
