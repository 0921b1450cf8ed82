package flow

import "github.com/highwater-log/highwater/core/event"

// Class is an origin of bulk traffic. The classes that wait for a limit get equal shares.
type Class uint8

// Classes.
const (
	History Class = iota // consumers that are behind, which includes backups and the mirrors of other clusters
	Copies               // replicas outside the ISR
	Uploads              // to tiered storage
	Mirrors              // appends of records from another cluster
	classes
)

// Limiter measures the traffic of one shard in one direction, and paces its bulk traffic at the rate that the
// Controller has chosen. A nil or zero Limiter limits nothing.
type Limiter struct {
	pacers [classes]Pacer
	usage  event.LinkUsage // since the latest report
}

// Rate returns the limit of each class in bytes per second, or 0 if there is none.
func (l *Limiter) Rate() int64 {
	if l == nil {
		return 0
	}
	return l.pacers[History].rate
}

// SetRate changes Rate.
func (l *Limiter) SetRate(now event.Time, rate int64) {
	for c := range l.pacers {
		l.pacers[c].SetRate(now, rate)
	}
}

// ReadyAt returns the earliest time for the next transfer of class c.
func (l *Limiter) ReadyAt(c Class) event.Time {
	if l == nil {
		return 0
	}
	return l.pacers[c].readyAt
}

// Portion lowers the size of a transfer to what the limit allows in one Interval.
func (l *Limiter) Portion(size int64) int64 {
	if l.Rate() == 0 {
		return size
	}
	return min(size, max(l.Rate()/int64(event.Second/Interval), 1))
}

// Charge accounts for a transfer of class c. Negative bytes correct an earlier estimate. A class can save up its rate
// for one Interval, so that a late timer costs no throughput.
func (l *Limiter) Charge(now event.Time, c Class, bytes int64) {
	if l == nil {
		return
	}
	l.usage.Bulk += bytes
	l.pacers[c].Charge(now-Interval, bytes)
}

// OnReplicated records bytes for which commits wait.
func (l *Limiter) OnReplicated(bytes int64) { l.usage.Replicated += bytes }

// OnQueued records that transfers which began a second ago or more are still on their way.
func (l *Limiter) OnQueued() { l.usage.Queued = l.Rate() > 0 }

// TakeUsage returns the traffic since the previous call.
func (l *Limiter) TakeUsage(now event.Time, delayed bool) event.LinkUsage {
	usage := l.usage
	l.usage = event.LinkUsage{}
	usage.Delayed = delayed
	for _, p := range l.pacers {
		if p.readyAt > now {
			usage.Paused++
		}
	}
	return usage
}
