package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Heartbeats show only that a broker can reach the active controller. Other broken links are found as follows
// (ADR 0067):
//
//	broker A                       broker B         active controller
//	  | --replica fetch, relay--X     |                  |
//	  | --Introduce-------------X     |                  |   repeated until B responds
//	  | --BrokerHeartbeat{Unreachable: B}--------------> |   demotes B: moves its leaderships to other replicas

// suspect is a broker to which a request has failed, and which has not responded to a probe since.
type suspect struct {
	node event.NodeID
	seq  uint64 // sequence number of the probe in flight; 0 for none
	// intervals counts the heartbeat intervals since the first probe. Unlike a duration, it does not grow while this
	// broker is paused with the response already in its socket.
	intervals int
}

// suspects are the brokers that this broker is probing.
type suspects []suspect

// unreachableAfter is the number of heartbeat intervals for which a suspect must fail to respond before it is reported.
// It equals the session timeout, so a broker that is merely down or hung is fenced first.
const unreachableAfter = 3

// unreachable returns the suspects to report to the active controller.
func (ss suspects) unreachable() (nodes []event.NodeID) {
	for _, s := range ss {
		if s.intervals > unreachableAfter {
			nodes = append(nodes, s.node)
		}
	}
	return nodes
}

// onPeerFailed starts to probe broker n. The failure alone proves nothing: a busy shard lets fetches time out too.
func (mm *metadataManager) onPeerFailed(n event.NodeID) {
	// A future replica may fetch from its own broker.
	if n != mm.node && !slices.ContainsFunc(mm.suspects, func(s suspect) bool { return s.node == n }) {
		mm.suspects = append(mm.suspects, suspect{node: n})
	}
}

// probeSuspects runs once per heartbeat interval. A probe waits for neither a disk nor a shard.
func (mm *metadataManager) probeSuspects(out *event.Buf) {
	mm.suspects = slices.DeleteFunc(mm.suspects, func(s suspect) bool { return mm.image.Broker(s.node) == nil })
	for i := range mm.suspects {
		s := &mm.suspects[i]
		s.intervals++
		if s.seq == 0 {
			s.seq = mm.log.SendRequest(s.node, &event.Introduce{Self: mm.self(), Cluster: mm.cluster}, out)
		}
	}
}

// onProbeResponse handles the result of a probe and reports whether ev was one.
func (mm *metadataManager) onProbeResponse(ev *event.Event) bool {
	i := slices.IndexFunc(mm.suspects, func(s suspect) bool { return s.seq != 0 && s.seq == ev.RequestID.Seq })
	switch {
	case i < 0:
		return false
	case ev.Body == nil:
		mm.suspects[i].seq = 0
	default:
		mm.suspects = slices.Delete(mm.suspects, i, i+1)
	}
	return true
}

// linkState is the active controller's view of the links between brokers.
type linkState struct {
	controller.Links
	checked *metadata.Image // the last image that was searched for leaders to move; nil after a change of Links
}

// recentlyDemoted returns the brokers that must not get their leaderships back yet.
func (mm *metadataManager) recentlyDemoted() (nodes []event.NodeID) {
	for i := range mm.active.sessions {
		if s := &mm.active.sessions[i]; mm.now < s.demotedUntil {
			nodes = append(nodes, s.node)
		}
	}
	return nodes
}

// brokenLinks returns the reported links whose ends are both active. It omits those of a broker that was fenced a
// moment ago, because the reports may date from its absence. It also omits the links to a broker that has not contacted
// this controller: a new controller fences a dead broker only after the others have begun to report it.
func (mm *metadataManager) brokenLinks(im *metadata.Image) (links []event.Link) {
	active := func(n event.NodeID) bool {
		b := im.Broker(n)
		return b != nil && !isInactive(b)
	}
	countsFrom := func(n event.NodeID) event.Time { return mm.active.session(n, mm.now).linksCountFrom }
	mm.active.graceEnds = event.Never
	if len(mm.suspects) == 0 && !mm.active.hasUnreachable() {
		return nil
	}
	for b := range im.Brokers() {
		unreachable := mm.active.session(b.Node, mm.now).unreachable
		if b.Node == mm.node {
			unreachable = mm.suspects.unreachable()
		}
		for _, to := range unreachable {
			if to == b.Node || !active(b.Node) || !active(to) {
				continue
			}
			if to != mm.node && !mm.active.session(to, mm.now).contacted {
				continue
			}
			if from := max(countsFrom(b.Node), countsFrom(to)); mm.now < from {
				mm.active.graceEnds = min(mm.active.graceEnds, from)
			} else {
				links = append(links, event.Link{From: b.Node, To: to})
			}
		}
	}
	return links
}

// avoidBrokenLinks moves leaderships off broken links and stuck brokers. It repeats the search for every new image,
// because topic creation and other elections consider neither.
func (mm *metadataManager) avoidBrokenLinks(im *metadata.Image, out *event.Buf) {
	if mm.standalone() {
		return
	}
	l := &mm.active.links
	broken, stuck := mm.brokenLinks(im), mm.stuckBrokers(im)
	if !slices.Equal(broken, l.Broken) || !slices.Equal(stuck, l.Stuck) {
		*l = linkState{Links: controller.NewLinks(im, broken, stuck, mm.recentlyDemoted())}
	}
	for _, n := range l.Demoted {
		mm.active.session(n, mm.now).demotedUntil = mm.now + mm.times.demotion
	}
	if mutant.Enabled(mutant.BrokenLinksIgnored) {
		return
	}
	if len(l.Demoted) == 0 || l.checked == mm.image {
		return
	}
	l.checked = mm.image
	c, links := mm.active.controller, l.Links
	mm.decideByScan(func(im *metadata.Image, notes *event.Buf) []metadata.Record {
		records := c.AvoidBrokenLinks(im, links)
		if len(records) > 0 {
			notes.Hit("broker/leaders-demoted")
		}
		return records
	}, out)
}

// hasUnreachable reports whether any broker's last heartbeat has named an unreachable peer.
func (ac *activeController) hasUnreachable() bool {
	for i := range ac.sessions {
		if len(ac.sessions[i].unreachable) > 0 {
			return true
		}
	}
	return false
}
