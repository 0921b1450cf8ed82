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

// Charge accounts for a transfer that has begun at the given time, or else after the previous one. Negative bytes
// correct an earlier estimate.
func (p *Pacer) Charge(begun event.Time, bytes int64) {
	if p.rate == 0 || bytes == 0 {
		return
	}
	duration := min(event.Time(MulDiv(max(bytes, -bytes), int64(event.Second), p.rate)), maxPause)
	if bytes < 0 {
		p.readyAt = max(p.readyAt-duration, 0)
		return
	}
	p.readyAt = min(max(p.readyAt, begun)+duration, begun+maxPause)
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
