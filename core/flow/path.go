package flow

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Path sizes a follower's fetches from one leader. Their number follows the round trip, so that the leader always holds
// one when it appends. Their size follows the bandwidth, so that a record waits behind little other data.
type Path struct {
	unit      int64
	roundTrip recentMin
	transit   event.Time
	larger    event.Time // the latest transit above the least size
	standing  event.Time // the part of the transit that has remained at the least size
	size      int64
	lastBytes int64
	lastAt    event.Time // of the latest response
}

const (
	// MaxDepth is the largest result of Path.Depth.
	MaxDepth = 16
	// MaxSize is the largest result of Path.Size.
	MaxSize = 4 << 20

	// minSpacing is the least part of a round trip that is worth a response of its own.
	minSpacing = event.Millisecond
	// maxTransit is the time in queues and on the wire, besides two round trips, above which responses get smaller.
	maxTransit = 100 * event.Millisecond
	// maxRoundTrip limits the effect of a process that pauses while it measures.
	maxRoundTrip = event.Second
)

// NewPath returns a Path that has measured nothing.
func NewPath(unit int64) Path {
	unit = cmp.Or(unit, MaxSize)
	return Path{unit: unit, size: min(initialUnits*unit, MaxSize)}
}

// OnResponse records a response with the given bytes of records. elapsed is the time since its request was sent,
// without the time for which the leader held it.
func (p *Path) OnResponse(now, elapsed event.Time, bytes int64) {
	elapsed = max(elapsed, 0) // The two clocks run at different rates.
	// A response that waited behind this path's own data must not raise the round trip, which would allow more data.
	small := max(bytes, p.lastBytes) <= min(p.unit, Unit)/8
	alone := (p.size == p.unit || p.standing > maxTransit) && now-p.lastAt >= elapsed*7/8
	if small || alone || p.lastAt == 0 || elapsed < p.RoundTrip() {
		p.roundTrip.observe(now, min(elapsed, maxRoundTrip), maxRoundTrip)
	}
	p.lastBytes = bytes
	p.lastAt = now

	transit := elapsed - p.RoundTrip()
	// A longer route or a CPU limit delays responses of any size, and smaller ones would only cost throughput. On a
	// slow link, they make the transit fall.
	if p.size > p.unit {
		p.larger = transit
		p.standing = min(p.standing, transit)
	} else if transit >= max(p.transit, p.larger*3/4) {
		p.standing = transit
	}
	if mutant.Enabled(mutant.FetchesStaySmall) {
		p.standing = 0
	}
	p.transit = max(transit, p.transit*3/4)
	step := p.size / int64(p.Depth())
	switch excess, limit := transit-p.standing, maxTransit+p.RoundTrip(); {
	case excess > limit && bytes >= p.size*3/4, excess > 2*limit && bytes >= p.unit/2:
		p.size = max(p.size-step/2, p.unit)
	case excess < limit/2 && bytes >= p.size/2:
		p.size = min(p.size+step, MaxSize)
	}
}

// RoundTrip returns the round trip of the network without queues, or 0 before the first response.
func (p *Path) RoundTrip() event.Time { return p.roundTrip.value() }

// Transit returns how much longer than a round trip the network has taken for the latest responses.
func (p *Path) Transit() event.Time { return p.transit }

// Depth returns how many fetches should be in flight under load.
func (p *Path) Depth() int { return int(min(1+p.RoundTrip()/minSpacing, MaxDepth)) }

// Size returns the bytes to ask for in one fetch.
func (p *Path) Size() int64 { return p.size }
