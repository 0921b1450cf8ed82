package heal

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// diskSpeed is what a broker's reports say about its flushes.
type diskSpeed struct {
	flush      event.Time // the last one measured; 0 for none
	measuredAt event.Time
	comparedAt event.Time // the measuredAt that was last compared with the other brokers
	peers      event.Time // their median then

	// Every one of the last samples measurements, from slowSince until slowUntil, was slow.
	samples              int
	slowSince, slowUntil event.Time
	demotions            int
}

const (
	// slowFactor is how many times longer than its peers a slow disk takes.
	slowFactor = 10
	// minSlowSamples keeps a few flushes of an idle broker from deciding.
	minSlowSamples = 3
	// A demoted broker must be fast for recoveryFactor times self.healing.slow.disk.timeout.ms. That doubles with each
	// further demotion, up to maxDoublings times, in case it is slow only while it leads.
	recoveryFactor, maxDoublings = 4, 6
)

// demoteSlowBrokers marks the brokers whose disks are far slower than the others', clears the mark of those that have
// recovered, and moves leaderships off the marked ones.
func (v *Pass) demoteSlowBrokers() {
	limit, _ := v.faultLimit()
	marked := 0
	for _, n := range v.nodes {
		if n.broker != nil && n.broker.Slow && n.isActive() {
			marked++
		}
	}
	for _, n := range v.nodes {
		if !n.isActive() || n.report == nil {
			continue
		}
		n.report.wasInSync = n.report.wasInSync || n.behind == 0
		s := &n.report.speed
		v.compareSpeed(n, s)
		switch {
		case n.broker.Slow:
			v.restoreIfRecovered(n, s)
		case v.isCatchingUp(n):
			s.samples = 0
		case s.samples < minSlowSamples || s.slowUntil-s.slowSince < v.duration(metadata.HealingSlowTimeout):
		case v.Now-s.slowUntil > reportLifetime: // it has flushed nothing lately
		case v.isPaused():
			v.waitFor(WaitPaused, n.id, 0, "the disk of broker %d is slow, but self-healing is paused", n.id)
		case marked >= limit:
			v.waitFor(WaitSlowDisk, n.id, 0, "the disk of broker %d is slow, but %d other broker(s) are demoted, "+
				"which is all that %s allows", n.id, marked, metadata.HealingLostPercent)
		default:
			marked++
			s.demotions++
			v.records = append(v.records, v.h.controller.MarkSlow(n.broker, true))
			v.out.Hit("heal/broker-demoted")
			v.act(ActionDemote, n.id, 0, "broker %d gives up its leaderships, and leaves the ISRs that can spare it: "+
				"its flushes take %d ms, and those of the others %d ms", n.id, s.flush/event.Millisecond,
				s.peers/event.Millisecond)
		}
	}
	if len(v.records) == 0 && marked > 0 {
		v.moveLeaders()
	}
}

// isCatchingUp reports whether n copies new replicas, or what it missed before it started. That can saturate a healthy
// disk, and demoting n would take it out of the ISRs just when the cluster is short of replicas.
func (v *Pass) isCatchingUp(n *node) bool {
	return n.copies > 0 || !n.report.wasInSync && v.Now < n.report.since+v.timeout
}

// compareSpeed compares a new measurement of n with the median of the other brokers' latest. Brokers that have not
// flushed lately count only if none has, because the last flush of an idle broker may date from a fault of its disk.
func (v *Pass) compareSpeed(n *node, s *diskSpeed) {
	if s.measuredAt == s.comparedAt {
		return
	}
	s.comparedAt = s.measuredAt
	var others, idle []event.Time
	for _, o := range v.nodes {
		switch {
		case o == n || !o.isActive() || o.report == nil || o.report.speed.flush == 0:
		case v.Now-o.report.speed.measuredAt > reportLifetime:
			idle = append(idle, o.report.speed.flush)
		default:
			others = append(others, o.report.speed.flush)
		}
	}
	if len(others) == 0 {
		others = idle
	}
	if len(others) == 0 {
		return
	}
	slices.Sort(others)
	s.peers = others[len(others)/2]
	if least := v.duration(metadata.HealingSlowFlush); least == 0 || s.flush < max(least, slowFactor*s.peers) {
		s.samples = 0
		return
	}
	if s.samples == 0 {
		s.slowSince = s.measuredAt
	}
	s.samples++
	s.slowUntil = s.measuredAt
}

// restoreIfRecovered clears the mark of a broker that has not been slow for a while. It also does during maintenance,
// when the operator needs every replica in the ISR.
func (v *Pass) restoreIfRecovered(n *node, s *diskSpeed) {
	required := recoveryFactor * min(v.duration(metadata.HealingSlowTimeout), 3600*event.Second)
	required <<= min(max(s.demotions-1, 0), maxDoublings)
	reason := "its disk has not been slow for " + formatTime(required)
	switch {
	case v.isSuspended():
		reason = "self-healing is paused"
	case v.duration(metadata.HealingSlowFlush) == 0:
		reason = metadata.HealingSlowFlush + " is 0"
	case v.Now-max(s.slowUntil, v.h.started) < required:
		v.waitFor(WaitSlowDisk, n.id, 0, "broker %d is demoted until its disk has been fast for %s. Its flushes take "+
			"%d ms, and those of the others %d ms", n.id, formatTime(required), s.flush/event.Millisecond,
			s.peers/event.Millisecond)
		return
	default:
		s.samples = 0
	}
	v.records = append(v.records, v.h.controller.MarkSlow(n.broker, false))
	v.out.Hit("heal/broker-restored")
	v.act(ActionRestore, n.id, 0, "broker %d may lead again, because %s", n.id, reason)
}

// moveLeaders runs in every pass while a broker is marked, because topic creation and failovers may choose it.
func (v *Pass) moveLeaders() {
	for i := 0; i < len(v.partitions) && len(v.records) < maxRecords; i++ {
		p := &v.partitions[i]
		if b := v.Image.Broker(p.Leader); b == nil || !b.Slow || p.Handover.Pending {
			continue
		}
		records := v.h.controller.AvoidSlowLeader(v.Image, p.topic, p.Partition, v.Links)
		if len(records) == 0 {
			v.waitFor(WaitSlowLeader, p.Leader, 1, "broker %d is slow, but no other replica of %s can lead",
				p.Leader, p)
			continue
		}
		v.records, p.changed = append(v.records, records...), true
		v.out.Hit("heal/leader-moved")
		v.act(ActionMoveLeader, p.Leader, 1, "%s gets another leader, because broker %d is slow", p, p.Leader)
	}
}
