package heal

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// A link, from a leader to a follower, can be slow because of either end. The other links of the far end tell which:
//
//	B --slow--> A      A is at fault, because B serves C quickly.
//	B --fast--> C
//
// The same holds with the arrows reversed. If all links are slow, none has a fast one to be compared with.
//
// Writes wait for a slow broker, so it lowers the traffic with which it is compared, and may remain the busiest. Such a
// broker differs from an overloaded one in that its throughput has fallen although its backlog never ends. It differs
// from one of many slow brokers in that the other links have hardly any delay.

// brokerWork has the moving averages of a broker's reports. Amounts are in bytes per report.
type brokerWork struct {
	amounts   [2]throughput // by direction
	followers []link
	// slowFor grows while the broker's links are slow, and shrinks while they are not. Packet loss comes in bursts, so
	// one good report must not start the count over.
	slowFor    event.Time
	comparedAt event.Time
	delays     linkDelays // the last ones that were slow
}

// throughput is a moving average of bytes per report, and its largest recent value.
type throughput struct{ bytes, peak int64 }

func (t *throughput) set(bytes int64) {
	t.bytes = bytes
	t.peak = max(t.peak, bytes)
}

func (t *throughput) agePeak() { t.peak -= t.peak / peakReports }

func (t throughput) hasFallen() bool { return 3*t.bytes < 2*t.peak }

// link describes the replication between a broker and one peer, in one direction.
type link struct {
	throughput
	peer       event.NodeID
	delay      event.Time // the part of a write's time that the distance does not explain
	leastDelay event.Time // the whole time of the quickest write in each report
	roundTrip  event.Time
	measuredAt event.Time
	// backlogReports is the number of reports in a row in which no write was quick. In any other report, the producers
	// may have limited the bytes.
	backlogReports int
}

// mayBeDistant reports whether a longer route explains the delay: all writes take about as long, and the link carries
// as much as ever. Brokers under load are slow to measure such a route.
func (l link) mayBeDistant() bool {
	if mutant.Enabled(mutant.LongerRouteBlamed) {
		return false
	}
	return l.delay < min(l.leastDelay*4/3, maxRouteDelay) && !l.hasFallen()
}

type direction uint8

const (
	incoming direction = iota // The broker follows.
	outgoing                  // The broker leads.
)

const (
	// linkReports and workReports are about the numbers of reports that the averages of a link and of a broker cover.
	linkReports, workReports = 4, 8
	// peakReports is about the number of reports for which a peak is remembered.
	peakReports = 256
	// maxLinkDelay keeps a single stall from dominating an average for long.
	maxLinkDelay = 2 * event.Second
	// maxRouteDelay is the delay at which leaders begin to hold writes back, with the default timeouts.
	maxRouteDelay = 250 * event.Millisecond
	// slowLinkFactor is how many times longer a slow link takes than those that it is compared with.
	slowLinkFactor = 5
	// verySlowLinkFactor replaces slowLinkFactor for a broker that has more work than its peers.
	verySlowLinkFactor = 20
	// slowRoundTrips is the least delay of a slow link in round trips. TCP takes several to send a burst.
	slowRoundTrips = 3
	// The least delays of slow links are these multiples of self.healing.slow.disk.flush.ms, since they include a
	// flush. Outgoing links carry other batches than those that they are compared with, and a large batch takes long on
	// a healthy link too.
	slowFollowerFactor, slowLeaderFactor = 2, 4
)

// observe includes a report in the averages. A demoted broker keeps its peaks, by which its next trial is judged.
func (w *brokerWork) observe(now event.Time, work *event.Work, demoted bool) {
	w.followers = slices.DeleteFunc(w.followers, func(l link) bool { return now-l.measuredAt > reportLifetime })
	for i := range w.followers {
		l := &w.followers[i]
		l.bytes -= l.bytes / linkReports
		if !slices.ContainsFunc(work.Followers, func(f event.FollowerWork) bool { return f.Node == l.peer }) {
			l.backlogReports = 0
		}
	}
	sent := work.Read
	for _, f := range work.Followers {
		delay := min(max(f.Delay-2*f.RoundTrip, 0), maxLinkDelay)
		i := slices.IndexFunc(w.followers, func(l link) bool { return l.peer == f.Node })
		if i < 0 {
			i = len(w.followers)
			w.followers = append(w.followers, link{peer: f.Node, delay: delay})
		}
		l := &w.followers[i]
		l.agePeak()
		l.set(l.bytes + f.Bytes/linkReports)
		l.delay += (delay - l.delay) / linkReports
		l.leastDelay += (min(f.LeastDelay, maxLinkDelay) - l.leastDelay) / linkReports
		l.roundTrip = f.RoundTrip
		l.measuredAt = now
		l.backlogReports++
		if f.LeastDelay < f.Delay/4 {
			l.backlogReports = 0
		}
		sent += f.Bytes
	}
	for d, bytes := range [...]int64{incoming: work.Written, outgoing: sent} {
		amount := &w.amounts[d]
		if !demoted {
			amount.agePeak()
		}
		amount.set(amount.bytes + (bytes-amount.bytes)/workReports)
	}
}

// linkDelays compares the slow links of a broker with other links. The zero value means that they are not slow.
type linkDelays struct {
	own, others event.Time
	verySlow    bool // The slow link has a lasting backlog, and the others have hardly any delay.
}

func compareDelays(slow link, others event.Time) linkDelays {
	verySlow := slow.backlogReports >= linkReports && slow.delay >= verySlowLinkFactor*others
	if mutant.Enabled(mutant.BurstsLookSlow) {
		verySlow = slow.delay >= verySlowLinkFactor*others
	}
	if mutant.Enabled(mutant.PeakWorkForgotten) {
		verySlow = false
	}
	return linkDelays{own: slow.delay, others: others, verySlow: verySlow}
}

// compareLinks sets the links and the linkDelays of every node.
func (v *Pass) compareLinks() {
	for _, n := range v.nodes {
		if !n.isActive() || !v.hasReported(n) {
			continue
		}
		for _, l := range n.report.work.followers {
			if follower := v.byID[l.peer]; follower != nil && follower != n && follower.isActive() {
				n.links[outgoing] = append(n.links[outgoing], l)
				l.peer = n.id
				follower.links[incoming] = append(follower.links[incoming], l)
			}
		}
	}
	for _, n := range v.nodes {
		for _, links := range n.links {
			slices.SortStableFunc(links, func(a, b link) int { return cmp.Compare(a.delay, b.delay) })
		}
	}
	least := v.duration(metadata.HealingSlowFlush)
	for _, n := range v.nodes {
		n.delays = cmp.Or(v.findSlowLinks(n, incoming, slowFollowerFactor*least),
			v.findSlowLinks(n, outgoing, slowLeaderFactor*least))
	}
}

// findSlowLinks returns the delays of n's slowest link in direction d, if links that are slow through the fault of n
// carry two thirds of the bytes. A link with little traffic can be fast on a slow broker.
func (v *Pass) findSlowLinks(n *node, d direction, least event.Time) (delays linkDelays) {
	var total, slow int64
	confirmed := false
	for _, l := range n.links[d] {
		total += l.bytes
		if l.delay < max(least, slowRoundTrips*l.roundTrip) || l.mayBeDistant() {
			continue
		}
		// An average falls only with new writes, so an idle link would keep the delay of a fault that has ended.
		isIdle := v.Now-l.measuredAt > 2*event.LoadInterval
		if mutant.Enabled(mutant.IdleLinksBlamed) {
			isIdle = false
		}
		if isIdle && !v.isFarBehind(n) {
			v.out.Hit("heal/idle-link-ignored")
			continue
		}
		others, bytes := medianDelay(v.byID[l.peer].links[outgoing-d], n.id)
		compared := compareDelays(l, others)
		hasSlowedDown := compared.verySlow && v.hasReported(n) && n.report.work.amounts[d].hasFallen()
		isComparable := 2*bytes >= l.bytes || hasSlowedDown && 8*bytes >= l.bytes
		if isComparable && l.delay >= slowLinkFactor*others {
			// The backlog of an overloaded peer can gather on any one of its links. So one slow link is not enough,
			// unless it is very slow and has carried much more before.
			confirmed = slow > 0 || l.delay >= 2*slowLinkFactor*others && l.hasFallen()
			slow += l.bytes
			delays = compared
		}
	}
	if !confirmed || 3*slow < 2*total {
		return linkDelays{}
	}
	return delays
}

// medianDelay returns the delay of the median byte, and the sum of the bytes, on the links to other peers than omitted.
// links must be sorted by delay.
func medianDelay(links []link, omitted event.NodeID) (delay event.Time, total int64) {
	for _, l := range links {
		if l.peer != omitted {
			total += l.bytes
		}
	}
	var counted int64
	for _, l := range links {
		if l.peer != omitted && 2*counted <= total {
			counted += l.bytes
			delay = l.delay
		}
	}
	return delay, total
}

// isBusiest reports whether n receives or sends an eighth more than each broker whose links are fast. Nothing shows
// then that another broker would do its work any faster. An amount that has fallen does not excuse very slow links.
func (v *Pass) isBusiest(n *node) bool {
	if mutant.Enabled(mutant.BusyBrokerBlamed) {
		return false
	}
	w := &n.report.work
	for d, own := range w.amounts {
		var most int64
		for _, o := range v.nodes {
			if o != n && o.isActive() && v.hasReported(o) && o.delays.own == 0 {
				most = max(most, o.report.work.amounts[d].bytes)
			}
		}
		hasSlowedDown := own.hasFallen() && w.delays.verySlow
		if own.bytes > most+most/8 && !hasSlowedDown {
			return true
		}
	}
	return false
}

// linkSymptom advances the time for which the links of n have been slow.
func (v *Pass) linkSymptom(n *node) symptom {
	// The reports of its peers can show the delays of a burst before those of n show that it has the most work.
	w, timeout := &n.report.work, max(v.duration(metadata.HealingSlowTimeout), linkReports*event.LoadInterval)
	elapsed := min(v.Now-max(w.comparedAt, n.report.since), reportLifetime)
	w.comparedAt = v.Now
	w.delays = cmp.Or(n.delays, w.delays)
	// Leaders measure only ISR members, so the evidence ends if the links are so slow that n leaves the ISRs.
	slow := n.delays.own > 0 || w.slowFor > timeout/5 && v.isFarBehind(n)
	slow = slow && !n.report.full // A follower that cannot store records looks late too.
	if mutant.Enabled(mutant.SlowLinksIgnored) {
		slow = false
	}
	switch {
	case !slow:
		w.slowFor = max(w.slowFor-elapsed, 0)
		return symptom{}
	case v.isBusiest(n): // The amounts of equally busy brokers vary, so this counts for less than a fast link.
		w.slowFor = max(w.slowFor-elapsed/4, 0)
		return symptom{}
	}
	w.slowFor = min(w.slowFor+elapsed, timeout)
	return symptom{
		kind: event.WaitSlowLinks, seenAt: v.Now, lasting: w.slowFor == timeout,
		detail: fmt.Sprintf("replication with it is delayed by %d ms, and between other brokers by %d ms",
			w.delays.own/event.Millisecond, w.delays.others/event.Millisecond),
	}
}
