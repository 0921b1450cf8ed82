package flow

import "github.com/highwater-log/highwater/core/event"

// Pacer spaces transfers so that they average a rate. The zero value limits nothing.
type Pacer struct {
	rate    int64 // bytes per second; 0 for no limit
	readyAt event.Time
}

// maxPause keeps a Pacer's arithmetic from overflowing.
const maxPause = 1 << 60

// Rate returns the limit in bytes per second, or 0 if there is none.
func (p *Pacer) Rate() int64 { return p.rate }

// ReadyAt returns the earliest time for the next transfer.
func (p *Pacer) ReadyAt() event.Time { return p.readyAt }

// Charge accounts for a transfer that has begun at the given time, or else after the previous one.
func (p *Pacer) Charge(begun event.Time, bytes int64) {
	if p.rate > 0 && bytes > 0 {
		p.readyAt = min(max(p.readyAt, begun)+p.duration(bytes), begun+maxPause)
	}
}

// duration returns the time that bytes take at the rate, or 0 without one.
func (p *Pacer) duration(bytes int64) event.Time {
	if p.rate == 0 {
		return 0
	}
	return min(event.Time(MulDiv(bytes, int64(event.Second), p.rate)), maxPause)
}

// SetRate changes the rate, also for the bytes whose pause has not ended.
func (p *Pacer) SetRate(now event.Time, rate int64) {
	switch {
	case p.readyAt <= now:
	case rate == 0:
		p.readyAt = now
	default:
		p.readyAt = now + min(event.Time(MulDiv(int64(p.readyAt-now), p.rate, rate)), maxPause)
	}
	p.rate = rate
}
