package log

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// smallFraction is the part of SegmentBytes below which a segment is small. Rolling only larger ones makes at most this
// many times as many files as rolling by size does.
const smallFraction = 16

// rollDebt counts the small segments that were rolled because of timestamps, less one for each interval that has
// passed on the broker's clock. Clients choose timestamps, so without it each batch could cost a segment.
type rollDebt struct {
	rolls int64
	since event.Time // when rolls was last reduced
}

// ClaimRoll reports whether a batch with the given size in bytes and largest timestamp (-1 for none) starts a new
// segment. If so, the caller must call Roll. now is the monotonic clock. It differs from NeedsRoll only for timestamps
// that advance faster than that clock.
func (l *Log) ClaimRoll(size, maxTimestamp int64, now event.Time) bool {
	if !l.NeedsRoll(size, maxTimestamp) {
		return false
	}
	return l.Active().Size+size > l.settings.SegmentBytes || l.ClaimTimedRoll(l.settings.SegmentMs, now)
}

// ClaimTimedRoll reports whether the active segment may be rolled now, given that its timestamps exceed a limit of
// intervalMs. If so, the caller must call Roll. A small segment may be rolled once per interval, and
// Settings.EarlyRolls times ahead of that (L-8).
func (l *Log) ClaimTimedRoll(intervalMs int64, now event.Time) bool {
	limit := l.settings.EarlyRolls
	if mutant.Enabled(mutant.RollsUnbounded) {
		limit = 0
	}
	if limit == 0 || l.Active().Size >= l.settings.SegmentBytes/smallFraction {
		return true
	}
	debt := &l.rollDebt
	repaid := int64((now-debt.since)/event.Millisecond) / max(intervalMs, 1)
	if repaid >= debt.rolls {
		*debt = rollDebt{since: now}
	} else {
		debt.rolls -= repaid
		debt.since += event.Time(repaid*intervalMs) * event.Millisecond
	}
	if debt.rolls > limit {
		invariant.Violated("L-8: %d small segments were rolled ahead of the clock, but the limit is %d",
			debt.rolls, limit)
	}
	if debt.rolls == limit {
		return false
	}
	debt.rolls++
	return true
}
