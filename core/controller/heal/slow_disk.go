package heal

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// diskSpeed is what a broker's reports say about its flushes.
type diskSpeed struct {
	flush      event.Time // the last one measured; 0 for none
	measuredAt event.Time
	comparedAt event.Time // the measuredAt that was last compared with the other brokers
	peers      event.Time // their median then
	// proven is the broker's work when its flushes were last fast.
	proven [2]throughput

	// Every one of the last samples measurements, from slowSince until slowUntil, was slow.
	samples              int
	slowSince, slowUntil event.Time
}

const (
	// slowFactor is how many times longer than its peers a slow disk takes.
	slowFactor = 10
	// minSlowSamples keeps a few flushes of an idle broker from deciding.
	minSlowSamples = 3
	// lightWork is a number of bytes in each report that keeps no usable disk busy.
	lightWork = 1 << 20
)

// diskSymptom compares the latest flushes of n with those of the other brokers.
func (v *Pass) diskSymptom(n *node) symptom {
	s := &n.report.speed
	v.compareSpeed(n, s)
	if !n.broker.Slow && v.isCatchingUp(n) {
		s.samples = 0
	}
	if s.samples == 0 {
		return symptom{}
	}
	return symptom{
		kind: event.WaitSlowDisk, seenAt: s.slowUntil,
		lasting: s.samples >= minSlowSamples && s.slowUntil-s.slowSince >= v.duration(metadata.HealingSlowTimeout),
		detail: fmt.Sprintf("its flushes take %d ms, and those of the others %d ms", s.flush/event.Millisecond,
			s.peers/event.Millisecond),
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
	least := v.duration(metadata.HealingSlowFlush)
	if s.flush <= least/2 {
		s.proven = n.report.work.amounts
	}
	if least == 0 || s.flush < max(least, slowFactor*s.peers) {
		s.samples = 0
		return
	}
	if v.isDiskBusy(n) {
		s.samples = 0
		return
	}
	if s.samples == 0 {
		s.slowSince = s.measuredAt
	}
	s.samples++
	s.slowUntil = s.measuredAt
}

// isDiskBusy reports whether the work of n explains its slow flushes. It does unless a broker has been seen to flush
// quickly with about as much work: another one now, or n before. Sending costs less than writing, but reads share the
// disk and the processors with the flushes.
func (v *Pass) isDiskBusy(n *node) bool {
	if mutant.Enabled(mutant.BusyDiskBlamed) {
		return false
	}
	own := n.report
	covers := func(work [2]throughput) bool {
		written, sent := work[incoming].bytes, work[outgoing].bytes
		return own.work.amounts[incoming].bytes <= max(written+written/2, lightWork) &&
			own.work.amounts[outgoing].bytes <= 4*max(sent/2, written, lightWork)
	}
	return !covers(own.speed.proven) && !slices.ContainsFunc(v.nodes, func(o *node) bool {
		return o.isActive() && v.hasReported(o) && slowFactor*o.report.speed.flush <= own.speed.flush &&
			covers(o.report.work.amounts)
	})
}
