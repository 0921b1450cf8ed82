package broker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/timer"
)

const (
	// minClockPeers is the number of other clocks that outvote a wrong one.
	minClockPeers = 2
	// clockPeriod is the time between two readings of a clock that agrees with the local one.
	clockPeriod = 10 * event.Second
	// slowClockReading is the round trip above which a reading is too vague to replace an earlier one.
	slowClockReading = 2 * event.Second
	// unreadClocksWarning is how long a broker waits for its first reading before it warns.
	unreadClocksWarning = 300 * event.Second
)

// peerClocks reads the wall clocks of a few other brokers, so that one wrong clock expires nothing early (K-30).
type peerClocks struct {
	local     *timer.Clock    // of worker 0
	image     *metadata.Image // from which peers was chosen
	peers     []peerClock
	published event.PeerClocks
	fallback  event.PeerClocks // applies while no peer has answered
	warnAfter event.Time
	// unreadSince is when the wait for the first reading began, or 0.
	unreadSince event.Time
}

// peerClock is the wall clock of another broker.
type peerClock struct {
	node     event.NodeID
	known    bool
	offsetMs int64  // its last reading minus the local monotonic clock on arrival, so never too high
	seq      uint64 // of the request in flight; 0 for none
	askedAt  event.Time
	next     event.Time // when to ask again
}

// chooseClockPeers keeps the peers in step with the image. They are the other voters, and further brokers if those are
// too few. Fenced brokers count, because being the only one that runs does not make a clock right.
func (mm *metadataManager) chooseClockPeers(out *event.Buf) {
	c := &mm.clocks
	if c.image == mm.image || mm.standalone() {
		return
	}
	c.image = mm.image
	var nodes []event.NodeID
	add := func(n event.NodeID) {
		if n != mm.node && !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	for _, v := range mm.log.Voters() {
		add(v.Node)
	}
	for _, fenced := range [...]bool{false, true} {
		for b := range mm.image.Brokers() {
			if len(nodes) >= minClockPeers {
				break
			}
			if b.Fenced == fenced {
				add(b.Node)
			}
		}
	}
	c.peers = slices.DeleteFunc(c.peers, func(p peerClock) bool { return !slices.Contains(nodes, p.node) })
	for _, n := range nodes {
		if !slices.ContainsFunc(c.peers, func(p peerClock) bool { return p.node == n }) {
			c.peers = append(c.peers, peerClock{node: n})
		}
	}
	mm.publishClocks(out)
}

// readClocks asks the peers that are due for their clocks. It needs no timer: it runs before each attempt to register,
// so that the first readings precede the first client, and then once per heartbeat interval.
func (mm *metadataManager) readClocks(out *event.Buf) {
	for i := range mm.clocks.peers {
		p := &mm.clocks.peers[i]
		if mm.now >= p.next && p.seq == 0 {
			p.seq = mm.log.SendRequest(p.node, &event.Introduce{Self: mm.self(), Cluster: mm.cluster}, out)
			p.askedAt = mm.now
		}
	}
}

// onClockResponse handles the result of a request of readClocks, and reports whether ev was one.
func (mm *metadataManager) onClockResponse(ev *event.Event, out *event.Buf) bool {
	i := slices.IndexFunc(mm.clocks.peers, func(p peerClock) bool { return p.seq != 0 && p.seq == ev.RequestID.Seq })
	if i < 0 {
		return false
	}
	p, nowMs := &mm.clocks.peers[i], int64(mm.now/event.Millisecond)
	p.seq, p.next = 0, mm.now+clockPeriod
	m, _ := ev.Body.(*event.Introduced)
	switch {
	case m == nil && !mm.clocks.published.Known:
		p.next = mm.now
	case m == nil:
		p.next = mm.now + clockPeriod/5
	case m.WallMs == 0: // An earlier release does not report its clock.
	case p.known && mm.now-p.askedAt > slowClockReading:
		p.next = mm.now
	default:
		p.known, p.offsetMs = true, m.WallMs-nowMs
		if timer.ClocksDiffer(m.WallMs, mm.wall) { // One of the two may be corrected at any time.
			p.next = mm.now + clockPeriod/5
		}
		mm.publishClocks(out)
	}
	return true
}

// noteOtherClock takes a reading from the response to any request. If it contradicts the local clock, it counts until
// a peer has answered. The only voter of a cluster would otherwise serve clients by its own clock meanwhile.
func (mm *metadataManager) noteOtherClock(wallMs int64, out *event.Buf) {
	if c := &mm.clocks; c.published.Awaited && wallMs != 0 && timer.ClocksDiffer(wallMs, mm.wall) {
		offsetMs := wallMs - int64(mm.now/event.Millisecond)
		c.fallback = event.PeerClocks{Known: true, EarliestMs: offsetMs, LatestMs: offsetMs}
		mm.publishClocks(out)
	}
}

// publishClocks tells the workers about a change of the peers' clocks.
func (mm *metadataManager) publishClocks(out *event.Buf) {
	c := &mm.clocks
	var offsets []int64
	for _, p := range c.peers {
		if p.known {
			offsets = append(offsets, p.offsetMs)
		}
	}
	slices.Sort(offsets)
	next, last := event.PeerClocks{Awaited: len(c.peers) > 0}, c.published
	if n := len(offsets); n > 0 {
		next = event.PeerClocks{Known: true, EarliestMs: offsets[(n-1)/2], LatestMs: offsets[n/2]}
		c.fallback = next
	} else if next.Awaited && c.fallback.Known {
		next = c.fallback
	}
	if mutant.Enabled(mutant.PeerClocksIgnored) {
		next = event.PeerClocks{}
	}
	const jitterMs = 1000
	near := func(a, b int64) bool { return max(a-b, b-a) <= jitterMs }
	if next.Awaited == last.Awaited && next.Known == last.Known &&
		near(next.EarliestMs, last.EarliestMs) && near(next.LatestMs, last.LatestMs) {
		return
	}
	c.published = next
	c.local.SetPeers(next)
	for i := 1; i < mm.shards; i++ {
		out.SendMachine(event.Machine{Role: event.RoleRouter, Index: uint8(i)}, event.RequestID{}, new(next))
	}
	mm.active.RecheckTrash()

	doubt, offsetMs := c.local.Doubt(), mm.wall-int64(mm.now/event.Millisecond)
	if n := len(offsets); n > 0 && (offsetMs-doubt.AheadMs > offsets[n-1]+timer.ClockToleranceMs ||
		offsetMs+doubt.BehindMs < offsets[0]-timer.ClockToleranceMs) {
		invariant.Violated("K-30: clock offset %d with %+v agrees with none of %d", offsetMs, doubt, offsets)
	}
}

// warnOfClock logs that the local clock is in doubt, at most once an hour.
func (mm *metadataManager) warnOfClock(out *event.Buf) {
	c := &mm.clocks
	doubt := c.local.Doubt()
	c.unreadSince = cmp.Or(c.unreadSince, mm.now)
	if !c.published.Awaited {
		c.unreadSince = 0
	} else if mm.now < c.unreadSince+unreadClocksWarning {
		doubt.AheadMs = 0
	}
	if doubt == (event.ClockDoubt{}) || mm.now < c.warnAfter {
		return
	}
	c.warnAfter = mm.now + 3600*event.Second
	if c.published.Awaited && doubt.AheadMs > 0 {
		out.Audit(event.Audit{
			Request: "no other broker has reported its clock since this one started",
			Detail:  "nothing expires by time meanwhile. Start the other brokers, or unregister those that are gone",
		})
		return
	}
	out.Hit("broker/clock-in-doubt")
	out.Audit(event.Audit{
		Request: "the clock of this host has jumped, or differs from those of other brokers",
		Detail: fmt.Sprintf("it may be %d s ahead or %d s behind, so data may expire late. Synchronize the clocks. "+
			"A jump is trusted after an hour or a restart, unless other brokers contradict it",
			doubt.AheadMs/1000, doubt.BehindMs/1000),
	})
}
