package timer

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

const (
	// ClockToleranceMs is the largest step of the wall clock, or difference from other clocks, that is ignored.
	ClockToleranceMs = 5000
	// clockProbation is how long a larger step must last to be trusted. It leaves time to react to a warning.
	clockProbation = 3600 * event.Second
)

// Clock estimates how wrong the wall clock may be, from its own recent steps and from the clocks of other brokers
// (docs/internals/design/cluster.md#clocks). It holds each clock as an offset: its reading minus the monotonic clock,
// in milliseconds. The zero value is ready to use. It trusts the first reading, and knows of no other broker.
type Clock struct {
	started   bool
	wallMs    int64      // the last reading
	offsetMs  int64      // of that reading
	trustedMs int64      // the offset before the steps that are on probation
	steppedAt event.Time // of the last large step
	peers     event.PeerClocks
	doubt     event.ClockDoubt
}

// Observe takes a reading of both clocks.
func (c *Clock) Observe(now event.Time, wallMs int64) {
	offsetMs := wallMs - int64(now/event.Millisecond)
	if ClocksDiffer(offsetMs, c.offsetMs) {
		c.steppedAt = now
	}
	if !c.started || !ClocksDiffer(offsetMs, c.trustedMs) || now-c.steppedAt >= clockProbation {
		c.trustedMs = offsetMs
	}
	c.started, c.wallMs, c.offsetMs = true, wallMs, offsetMs
	c.estimate()
}

// SetPeers replaces what c knows of the other brokers' clocks.
func (c *Clock) SetPeers(peers event.PeerClocks) {
	c.peers = peers
	c.estimate()
}

// Doubt returns how wrong the last reading may be.
func (c *Clock) Doubt() event.ClockDoubt { return c.doubt }

func (c *Clock) estimate() {
	earliest, latest := min(c.offsetMs, c.trustedMs), max(c.offsetMs, c.trustedMs)
	if c.peers.Known && earliest-c.peers.LatestMs > ClockToleranceMs {
		earliest = c.peers.LatestMs
	}
	if c.peers.Known && c.peers.EarliestMs-latest > ClockToleranceMs {
		latest = c.peers.EarliestMs
	}
	c.doubt = event.ClockDoubt{AheadMs: c.offsetMs - earliest, BehindMs: latest - c.offsetMs}
	if c.peers.Awaited {
		c.doubt.AheadMs = max(c.doubt.AheadMs, c.wallMs)
	}
	if mutant.Enabled(mutant.ExpiryFollowsClock) {
		c.doubt.AheadMs = 0
	}
	if mutant.Enabled(mutant.DatesFollowClock) {
		c.doubt.BehindMs = 0
	}
}

// ClocksDiffer reports whether two readings or offsets are further apart than ClockToleranceMs.
func ClocksDiffer(aMs, bMs int64) bool { return max(aMs-bMs, bMs-aMs) > ClockToleranceMs }
