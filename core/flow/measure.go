package flow

import (
	"cmp"
	"math"
	"math/bits"

	"github.com/highwater-log/highwater/core/event"
)

// MulDiv returns a*b/c, or math.MaxInt64 if that is less. a and b must not be negative, and c must be positive.
func MulDiv(a, b, c int64) int64 {
	high, low := bits.Mul64(uint64(a), uint64(b))
	if high >= uint64(c) {
		return math.MaxInt64
	}
	quotient, _ := bits.Div64(high, low, uint64(c))
	return int64(min(quotient, math.MaxInt64))
}

// recentMin is the least sample of the current and the previous period, or 0 before the first.
type recentMin struct {
	previous, current event.Time
	periodEnd         event.Time
}

func (m *recentMin) observe(now, sample, period event.Time) {
	if now >= m.periodEnd {
		*m = recentMin{previous: cmp.Or(m.current, sample), current: sample, periodEnd: now + period}
	}
	m.current = min(m.current, sample)
}

func (m *recentMin) value() event.Time { return min(m.previous, m.current) }

// recentPeriod is how long a record counts as recent at least. Under steady writes, it does for at most twice that.
const recentPeriod = event.Second

// Recency tells the end of a log from its history by when the records were committed. Their timestamps would not do,
// because producers choose them.
type Recency struct {
	previous, current int64 // the high watermark when each of the last two periods began
	latest            int64
	periodStart       event.Time
}

// NewRecency returns the Recency of a log whose records below offset end are history.
func NewRecency(end int64) Recency { return Recency{previous: end, current: end, latest: end} }

// Observe records the high watermark.
func (r *Recency) Observe(now event.Time, highWatermark int64) {
	if now-r.periodStart >= recentPeriod {
		*r = Recency{previous: r.HistoryEnd(now), current: r.latest, periodStart: now}
	}
	r.latest = highWatermark
}

// HistoryEnd returns the first offset that was committed recently, or not at all.
func (r *Recency) HistoryEnd(now event.Time) int64 {
	switch age := now - r.periodStart; {
	case age >= 2*recentPeriod:
		return r.latest
	case age >= recentPeriod:
		return r.current
	}
	return r.previous
}
