package flow

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Class is an origin of bulk traffic. The classes that wait for a Limiter get equal shares.
type Class uint8

// Classes.
const (
	History Class = iota // consumers that are behind, which includes backups and the mirrors of other clusters
	Copies               // replicas outside the ISR
	Uploads              // to tiered storage
	Mirrors              // appends of records from another cluster
	classes
)

// Limiter paces bulk traffic in one direction. Its rate rises while it is used, and falls while commits are delayed,
// like the window of LEDBAT (RFC 6817). Beyond their share of it, Copies get as much as their leaders' logs grow,
// so that they always gain on them. A nil Limiter limits nothing.
type Limiter struct {
	unit   int64
	rate   int64          // bytes per second; 0 until Bulk.Start
	pacers [classes]Pacer // Each has the whole rate, and is charged once for every class that shares it.

	// These cover the current interval.
	used     int64
	unfilled int64 // bytes of portions that were left over because the next batch did not fit
	reserved int64 // bytes that bulk traffic gets even if commits are delayed
	missed   int64 // bytes that were committed without a replica that is catching up
	delayed  bool

	usedRate    int64 // moving average
	ceiling     int64 // the rate at which the latest delay began
	calmFor     int   // intervals since the latest delay
	delayedFor  int   // intervals in a row with a delay
	reserveRate int64 // moving average
	missedRate  int64 // moving average
}

const (
	// Interval is the time between two changes of a Limiter's rate.
	Interval = 100 * event.Millisecond
	// portionTime is how long one transfer should take at the current rate.
	portionTime = 20 * event.Millisecond
	// initialRate is in units per second.
	initialRate = 8
	maxRate     = 1 << 40
	// cautiousIntervals is for how long the rate rises slowly near the one that caused a delay.
	cautiousIntervals = 30
)

// Rate returns the limit in bytes per second, or 0 if there is none.
func (l *Limiter) Rate() int64 {
	if l == nil {
		return 0
	}
	return l.rate
}

// ReadyAt returns the earliest time for the next transfer of class c.
func (l *Limiter) ReadyAt(c Class) event.Time {
	if l == nil {
		return 0
	}
	return l.pacers[c].readyAt
}

// Portion lowers the size of a transfer of class c to one that delays no commit for long. History also gets what it has
// left unused in the last Interval. A consumer that is distant or slow could otherwise never use the rate, and so never
// raise it.
func (l *Limiter) Portion(now event.Time, c Class, size int64) int64 {
	if l.Rate() == 0 {
		return size
	}
	d := min(max(now-l.pacers[c].readyAt, portionTime), maxCredit(c))
	return min(size, max(MulDiv(l.rate+l.extraRate(c), int64(d), int64(event.Second)), l.unit/4, 1))
}

// maxCredit returns for how long class c can save up its rate. It is at least portionTime, so that a late timer costs
// no throughput.
func maxCredit(c Class) event.Time {
	if mutant.Enabled(mutant.SlowReadersStarve) {
		return portionTime
	}
	if c == History {
		return Interval
	}
	return portionTime
}

// Charge accounts for a transfer of class c. Negative bytes correct an earlier estimate.
func (l *Limiter) Charge(now event.Time, c Class, bytes int64) {
	if l.Rate() == 0 {
		return
	}
	l.used += bytes
	sharers := int64(1)
	for other, p := range l.pacers {
		if Class(other) != c && p.readyAt > now-portionTime {
			sharers++
		}
	}
	cost := bytes * sharers
	if extra := l.extraRate(c); extra > 0 { // Only the common rate is shared.
		cost = MulDiv(max(bytes, -bytes), l.rate+extra, l.rate/sharers+extra) * int64(cmp.Compare(bytes, 0))
	}
	l.pacers[c].Charge(now-maxCredit(c), cost)
}

// Settle corrects the charge for a read of History from its estimate to its real size. A read ends with a whole batch,
// so it can leave much of its portion unfilled. That part still shows a demand for the rate, unless the read was empty.
func (l *Limiter) Settle(now event.Time, estimate, bytes int64) {
	l.Charge(now, History, bytes-estimate)
	if l.Rate() > 0 && bytes > 0 {
		l.unfilled += max(estimate-bytes, 0)
	}
}

// extraRate returns the bytes per second that class c gets beyond its share.
func (l *Limiter) extraRate(c Class) int64 {
	if c != Copies {
		return 0
	}
	return l.missedRate
}

// isPausing reports whether a class must wait beyond the time at.
func (l *Limiter) isPausing(at event.Time) bool {
	for _, p := range l.pacers {
		if p.readyAt > at {
			return true
		}
	}
	return false
}

// endInterval sets the rate for the next interval.
func (l *Limiter) endInterval(now, elapsed event.Time) {
	perSecond := func(bytes int64) int64 { return MulDiv(max(bytes, 0), int64(event.Second), int64(elapsed)) }
	usedRate := perSecond(l.used)
	if l.isPausing(now) {
		usedRate = l.rate
	}
	l.usedRate = (l.usedRate + usedRate) / 2
	followsReserve := l.rate == l.reserveRate
	l.reserveRate = (3*l.reserveRate + perSecond(l.reserved)) / 4
	l.missedRate = min((3*l.missedRate+perSecond(l.missed))/4, maxRate)
	if mutant.Enabled(mutant.BulkNeverYields) {
		l.delayed = false
	}

	rate := l.rate
	if l.delayed {
		rate = l.onDelay()
	} else {
		l.delayedFor = 0
		l.calmFor += int(min(elapsed/Interval, cautiousIntervals))
		// An idle shard ends the interval late, but all transfers have begun within its nominal length.
		peakRate := MulDiv(max(l.used+l.unfilled, 0), int64(event.Second), int64(Interval))
		if max(usedRate, peakRate) >= l.rate-l.rate/6 {
			rate = l.raised()
		} else if followsReserve { // Only a burst of writes has raised the rate, which says nothing about what is left.
			rate = min(rate, initialRate*l.unit)
		}
	}
	l.setRate(now, min(max(rate, l.reserveRate, l.unit), maxRate))
	l.used = 0
	l.unfilled = 0
	l.reserved = 0
	l.missed = 0
	l.delayed = false
}

// onDelay returns the rate after an interval in which commits were delayed.
func (l *Limiter) onDelay() int64 {
	l.delayedFor++
	if l.usedRate < l.unit/2 {
		return l.rate // Bulk traffic is not the cause.
	}
	rate := min(l.rate, 2*l.usedRate)
	if l.calmFor > 2 {
		l.ceiling = rate
	}
	l.calmFor = 0
	return rate * 4 / 5
}

// raised returns the rate after an interval in which it was used, and did no harm.
func (l *Limiter) raised() int64 {
	if l.ceiling == 0 || l.calmFor > cautiousIntervals || l.rate < l.ceiling/2 {
		return l.rate + l.rate/3
	}
	return l.rate + l.rate/32 + l.unit/4 // The constant part evens out the shares of shards and brokers.
}

func (l *Limiter) setRate(now event.Time, rate int64) {
	for c := range l.pacers {
		l.pacers[c].SetRate(now, rate+l.extraRate(Class(c)))
	}
	l.rate = rate
}
