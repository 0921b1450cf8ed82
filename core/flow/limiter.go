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
// Controller has chosen. The zero value limits nothing.
type Limiter struct {
	pacers  [classes]Pacer
	usage   event.LinkUsage // since the latest report
	emptyAt event.Time      // see ObserveQueue
}

// Rate returns the limit of each class in bytes per second, or 0 if there is none.
func (l *Limiter) Rate() int64 { return l.pacers[History].rate }

// SetRate changes Rate.
func (l *Limiter) SetRate(now event.Time, rate int64) {
	for c := range l.pacers {
		l.pacers[c].SetRate(now, rate)
	}
}

// ReadyAt returns the earliest time for the next transfer of class c.
func (l *Limiter) ReadyAt(c Class) event.Time { return l.pacers[c].readyAt }

// Charge accounts for a transfer of class c. Negative bytes correct an earlier estimate. A class can save up its rate
// for one Interval, so that a late timer costs no throughput.
func (l *Limiter) Charge(now event.Time, c Class, bytes int64) {
	l.usage.Bulk += bytes
	l.pacers[c].Charge(now-Interval, bytes)
}

// OnReplicated records bytes for which commits wait. Copies get missed bytes beyond their limit, which is what their
// replicas would take in the ISR, so that they always gain on their leader.
func (l *Limiter) OnReplicated(bytes, missed int64) {
	l.usage.Replicated += bytes
	l.pacers[Copies].Charge(0, -missed)
}

// ObserveQueue records whether transfers wait for the link. Under a limit, the reports say so for up to 30 s, which is
// Kafka's request.timeout.ms. A client that waits for longer does not read.
func (l *Limiter) ObserveQueue(now event.Time, waiting bool) {
	if !waiting || l.Rate() == 0 {
		l.emptyAt = now
	}
}

// TakeUsage returns the traffic since the previous call.
func (l *Limiter) TakeUsage(now event.Time, delayed bool) event.LinkUsage {
	usage := l.usage
	l.usage = event.LinkUsage{}
	usage.Delayed = delayed
	usage.Queued = l.Rate() > 0 && now > l.emptyAt+lagIntervals*Interval && now < l.emptyAt+30*event.Second
	for _, p := range l.pacers {
		if p.readyAt > now {
			usage.Paused++
		}
	}
	return usage
}
