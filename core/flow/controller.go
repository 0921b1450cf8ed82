package flow

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// Controller chooses the limit of a broker's bulk traffic in one direction, from the reports of its shards (ADR 0163).
//
// There is no limit until commits have been delayed for two seconds, or one if they lose throughput. Bulk traffic then
// gets the least rate while they are delayed, and the limit in between. Delays lower the limit, and time without one
// raises it until it is lifted. A delay that outlasts a trial has another cause. It is excused while commits keep the
// throughput that they had at the end of that trial.
type Controller struct {
	unit   int64
	shards []event.LinkUsage // the latest report of each shard
	sum    event.LinkUsage   // the bytes of all reports in this interval
	rate   int64             // in bytes per second, for all shards and classes together; 0 for no limit

	bulk, replicated int64 // moving averages in bytes per second
	peak             int64 // replicated without its dips between large requests
	beforeDelay      int64 // replicated before the present delay
	unaided          int64 // replicated when the limit began
	slowedFor        int   // intervals in a row with a delay that is not excused
	clearFor         int   // intervals in a row without one
	futileFor        int   // intervals with such a delay in spite of the limit
	promptFor        int   // intervals in a row without any delay

	// For excusedFor more intervals, a delay is no harm while peak is at least enough.
	excusedFor int
	enough     int64
}

const (
	// Interval is the time between two reports of a shard, and between two changes of a limit.
	Interval = 100 * event.Millisecond
	// standingIntervals is how long a delay must last to start a limit. A shorter one is a burst that drains by itself,
	// as in CoDel (RFC 8289). The moving averages cover about as long.
	standingIntervals = 10
	// lagIntervals is about how long TCP takes to turn too much traffic into a delay.
	lagIntervals = 4
	// trialIntervals is how long a limit has to end a delay. Bytes that are in sockets cannot be taken back.
	trialIntervals = 35
	// retryIntervals is how long a delay is excused before the next trial.
	retryIntervals = 1200
	// margin is the reciprocal of a change of throughput that may be chance.
	margin = 8
	// ample is the factor by which a limit is far above another rate.
	ample = 3
)

// NewController returns a Controller without a limit.
func NewController(unit int64, shards int) *Controller {
	return &Controller{unit: unit, shards: make([]event.LinkUsage, shards)}
}

// OnReport records the result of a shard's Limiter.TakeUsage.
func (c *Controller) OnReport(shard int, usage event.LinkUsage) {
	c.sum.Bulk += usage.Bulk
	c.sum.Replicated += usage.Replicated
	c.shards[shard] = usage
}

// IsIdle reports whether EndInterval can wait for the next report.
func (c *Controller) IsIdle() bool { return c.rate == 0 && c.slowedFor == 0 && c.excusedFor == 0 }

// EndInterval returns the rate for the Limiter of each shard. elapsed is the time since the previous call, and at least
// Interval.
func (c *Controller) EndInterval(elapsed event.Time, out *event.Buf) int64 {
	all := c.sum
	c.sum = event.LinkUsage{}
	for _, s := range c.shards {
		all.Paused += s.Paused
		all.Delayed = all.Delayed || s.Delayed
		all.Queued = all.Queued || s.Queued
	}
	c.bulk = average(c.bulk, all.Bulk, elapsed)
	c.replicated = average(c.replicated, all.Replicated, elapsed)
	c.peak = max(c.replicated, c.peak-c.peak/(ample*margin))
	c.ageExcuse(all.Delayed)

	slowed := all.Delayed && (c.excusedFor == 0 || c.peak < c.enough)
	if mutant.Enabled(mutant.BulkNeverYields) {
		slowed = false
	}
	if slowed {
		c.lower(all.Queued, out)
	} else {
		c.raise(all, out)
	}
	if c.rate == 0 {
		return 0
	}
	if c.rate < c.unit {
		invariant.Violated("FL-4: the limit is %d bytes per second, and the unit %d", c.rate, c.unit)
	}
	rate := c.rate
	if slowed {
		rate = c.least()
	}
	return max(rate/int64(max(all.Paused, 1)), c.unit/4, 1)
}

// average includes the bytes of the elapsed time in a moving average of bytes per second.
func average(rate, bytes int64, elapsed event.Time) int64 {
	period := max(standingIntervals*Interval, elapsed)
	rate -= MulDiv(rate, int64(elapsed), int64(period))
	return rate + MulDiv(max(bytes, 0), int64(event.Second), int64(period))
}

// ageExcuse forgets another cause of delays once they have ended.
func (c *Controller) ageExcuse(delayed bool) {
	if mutant.Enabled(mutant.BacklogTakenForGain) {
		delayed = true
	}
	if delayed {
		c.promptFor = 0
	} else {
		c.promptFor++
		// Prompt commits get all that is offered, so more was only a backlog. A pause must not excuse starving them.
		c.enough = min(c.enough, max(c.peak-c.peak/margin, c.unaided+c.unaided/margin))
	}
	age := 1
	if c.rate > 0 { // Bulk traffic does compete with commits, so another trial may well end the delay.
		age = margin
	}
	c.excusedFor = max(c.excusedFor-age, 0)
	if c.promptFor >= 2*trialIntervals {
		c.excusedFor = 0
	}
}

// lower ends an interval in which bulk traffic may have slowed commits.
func (c *Controller) lower(queued bool, out *event.Buf) {
	// A break counts in favor of a limit that leaves readers room, but cannot make up for a long delay.
	if c.rate > ample*c.least() {
		c.futileFor = max(c.futileFor-2*min(c.clearFor, standingIntervals), 0)
	}
	c.clearFor = 0
	c.slowedFor++
	// Commits that are faster than before the delay are a burst, or work off a backlog.
	burst := c.replicated > c.beforeDelay+c.beforeDelay/margin
	long := c.slowedFor > 2*standingIntervals
	standing := c.slowedFor >= standingIntervals && c.replicated < c.beforeDelay-c.beforeDelay/margin || long
	if mutant.Enabled(mutant.BurstsLimitReaders) {
		standing = true
	}
	if c.rate == 0 {
		if !standing {
			return
		}
		out.Hit("flow/limit-begun")
		c.rate = c.bulk
		c.unaided = c.replicated
	}
	// A delay that outlasts what was sent before it showed means that the limit was too high.
	if !burst && (c.slowedFor/lagIntervals == 1 || long) {
		c.rate = decrease(c.rate)
	}
	c.rate = max(c.rate, c.least())
	if !queued { // The limit cannot show its effect while earlier traffic fills the link.
		c.futileFor++
	}
	if c.futileFor >= trialIntervals {
		c.excuse(out)
	}
}

// excuse accepts a delay that has outlasted its trial. It lifts the limit unless commits have gained throughput.
func (c *Controller) excuse(out *event.Buf) {
	if mutant.Enabled(mutant.FutileLimitStays) {
		return
	}
	c.futileFor = 0
	c.excusedFor = retryIntervals
	c.enough = c.replicated - c.replicated/margin
	if c.unaided >= c.enough {
		out.Hit("flow/limit-futile")
		c.rate = 0
	} else {
		c.rate = c.least()
		c.enough = c.replicated - c.replicated/(2*margin)
	}
	if mutant.Enabled(mutant.ThroughputIgnored) {
		c.enough = 0
	}
}

// raise ends any other interval. The limit rises whether or not it is used, because it may be what hides the demand,
// but not while the link has yet to carry what it has allowed.
func (c *Controller) raise(all event.LinkUsage, out *event.Buf) {
	c.slowedFor = 0
	c.clearFor++
	// A burst is appended before it shows as a delay, so an increase is followed slowly.
	c.beforeDelay = min(c.replicated, c.beforeDelay+(c.replicated-c.beforeDelay)/margin)
	if c.rate == 0 {
		c.futileFor = 0
		return
	}
	if all.Queued {
		return
	}
	if mutant.Enabled(mutant.LimitNeverLifted) {
		return
	}
	c.rate = increase(c.rate)
	if all.Paused == 0 && c.rate/ample >= c.bulk {
		out.Hit("flow/limit-lifted")
		c.rate = 0
	}
}

// least returns the lowest limit.
func (c *Controller) least() int64 { return max(c.replicated/(2*margin), c.unit) }

// increase and decrease are the steps of a limit.
func increase(rate int64) int64 { return MulDiv(max(rate, 16), 17, 16) }
func decrease(rate int64) int64 { return MulDiv(rate, 4, 5) }
