package flow

import "github.com/highwater-log/highwater/core/event"

// Bulk gives the bulk traffic of one shard what commits leave of the broker's capacity. The shards of a broker share
// that capacity, so each passes the delays that it sees on to the others.
type Bulk struct {
	Send    Limiter // the outgoing link
	Receive Limiter // the incoming link and the disks

	intervalStart event.Time
	notice        event.CommitsDelayed // for TakeNotice

	// While tailLimitedUntil has not passed, consumers at the end of the log may read tailAllowance bytes.
	tailLimitedUntil event.Time
	tailAllowance    int64
}

const (
	// reservedShare is the reciprocal of the part of the commits' traffic that bulk traffic gets even under overload.
	reservedShare = 8
	// overloadIntervals is the number of delayed intervals in a row after which bulk traffic has yielded what it can.
	overloadIntervals = 6
	// tailLimitTime is long enough for the consumers that do not fit on the link to fall behind, and read history.
	tailLimitTime = 3 * recentPeriod
)

// NewBulk returns a Bulk that limits nothing until Start.
func NewBulk(unit int64) *Bulk { return &Bulk{Send: Limiter{unit: unit}, Receive: Limiter{unit: unit}} }

// Start begins to limit bulk traffic, because the broker replicates. Later calls do nothing. The rates start low,
// because bytes in a socket cannot be taken back.
func (b *Bulk) Start(now event.Time) {
	if b.Send.rate == 0 {
		b.Send.setRate(now, initialRate*b.Send.unit)
		b.Receive.setRate(now, initialRate*b.Receive.unit)
		b.intervalStart = now
	}
}

// Advance adapts the rates, if an interval has ended. It precedes the other calls of a step.
func (b *Bulk) Advance(now event.Time) {
	elapsed := now - b.intervalStart
	if b.Send.rate == 0 || elapsed < Interval {
		return
	}
	b.intervalStart = now
	b.Send.endInterval(now, elapsed)
	b.Receive.endInterval(now, elapsed)
	b.tailAllowance -= b.tailAllowance / 8 // What was not read in about a second is not saved up.
	if b.Send.delayedFor >= overloadIntervals {
		b.tailLimitedUntil = now + tailLimitTime
	}
}

// NextDeadline returns when Advance must be called, because a new rate may end a pause.
func (b *Bulk) NextDeadline() event.Time {
	if end := b.intervalStart + Interval; b.Send.isPausing(end) || b.Receive.isPausing(end) {
		return end
	}
	return event.Never
}

// OnAppended records bytes that a leader has appended for the given numbers of followers that are in its ISR, and
// that copy outside it. The latter keep their share of the link, or they would never catch up under load.
func (b *Bulk) OnAppended(bytes int64, inSync, lagging int) {
	b.Send.reserved += bytes * int64(inSync) / reservedShare
	b.Send.missed += bytes * int64(lagging)
	b.OnCopied(bytes)
}

// OnMissed records bytes that a leader has committed while this shard's replica was catching up. The replica would
// receive as much if it were in the ISR.
func (b *Bulk) OnMissed(bytes int64) { b.Receive.missed += bytes }

// OnCopied records bytes that a follower has appended as a member of the ISR.
func (b *Bulk) OnCopied(bytes int64) {
	b.Receive.reserved += bytes / reservedShare
	b.tailAllowance += bytes + bytes/4
}

// LimitsTail reports whether AdmitTail may return false.
func (b *Bulk) LimitsTail(now event.Time) bool { return now < b.tailLimitedUntil }

// AdmitTail reports whether a consumer at the end of the log may read the given bytes at once. Otherwise the read is
// bulk traffic. That happens only if the outgoing link stays overloaded, and records are read more than once.
func (b *Bulk) AdmitTail(now event.Time, bytes int64) bool {
	if !b.LimitsTail(now) {
		return true
	}
	if b.tailAllowance <= 0 {
		return false
	}
	b.tailAllowance -= bytes
	return true
}

// OnDelay records that this shard's commits wait for the broker's outgoing link, or for its incoming link or disk.
func (b *Bulk) OnDelay(send, receive bool) {
	b.notice.Send = b.notice.Send || send && !b.Send.delayed
	b.notice.Receive = b.notice.Receive || receive && !b.Receive.delayed
	b.Send.delayed = b.Send.delayed || send
	b.Receive.delayed = b.Receive.delayed || receive
}

// TakeNotice returns the message for the other shards, or nil if they know of the delays of this interval.
func (b *Bulk) TakeNotice() *event.CommitsDelayed {
	if b.Send.rate == 0 || b.notice == (event.CommitsDelayed{}) {
		return nil
	}
	notice := b.notice
	b.notice = event.CommitsDelayed{}
	return &notice
}

// OnNotice handles the message of another shard.
func (b *Bulk) OnNotice(now event.Time, m *event.CommitsDelayed) {
	b.Start(now)
	b.Send.delayed = b.Send.delayed || m.Send
	b.Receive.delayed = b.Receive.delayed || m.Receive
}
