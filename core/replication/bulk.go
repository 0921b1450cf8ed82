package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
)

// Bulk has the limits of a shard's bulk traffic. The shards of a broker share its links, so the first one chooses the
// limits for all:
//
//	each shard --- event.BulkReport ---> first shard --- event.BulkRates ---> each shard
type Bulk struct {
	Send    flow.Limiter // the outgoing link
	Receive flow.Limiter // the incoming link and the disks

	intervalStart event.Time
	pending       bool // A delay or a limit is in progress, so the interval must end on time.

	// Only the first shard uses these.
	send, receive *flow.Controller
	chosen        event.BulkRates // what the first shard has last sent
}

// Bulk returns the limits of the shard's bulk traffic. The Set adapts them, and charges its own copies.
func (s *Set) Bulk() *Bulk { return &s.bulk }

// EnableBulkLimits turns the limits on or off. One that is in force ends with the next interval.
func (s *Set) EnableBulkLimits(on bool) { s.cfg.BulkUnlimited = !on }

// OnReport handles the report of a shard.
func (b *Bulk) OnReport(from event.Machine, m *event.BulkReport) {
	b.send.OnReport(int(from.Index), m.Send)
	b.receive.OnReport(int(from.Index), m.Receive)
}

// OnRates applies new limits.
func (b *Bulk) OnRates(now event.Time, m *event.BulkRates) {
	b.pending = true
	b.Send.SetRate(now, m.Send)
	b.Receive.SetRate(now, m.Receive)
}

// deadline returns when the interval must end. Otherwise it ends with some later step, so an idle shard has no timer.
func (b *Bulk) deadline() event.Time {
	if b.pending {
		return b.intervalStart + flow.Interval
	}
	return event.Never
}

// PollBulk reports the shard's traffic, if an interval has ended. The first shard then adapts the limits. The caller
// uses it in each step that is not a tick.
func (s *Set) PollBulk(out *event.Buf) {
	b := &s.bulk
	elapsed := s.now - b.intervalStart
	if elapsed < flow.Interval {
		return
	}
	b.intervalStart = s.now
	sendDelayed, receiveDelayed := s.admission.checkDelays(s.now, b.Send.Rate() > 0)
	queued := false
	for _, f := range s.fetchers {
		receiveDelayed = receiveDelayed || f.delayed
		queued = queued || f.catchUp && len(f.pipeline.inFlight) > 0 && s.now > f.pipeline.inFlight[0].at+fetchMaxWait
	}
	b.Receive.ObserveQueue(s.now, queued)
	enabled := !s.cfg.BulkUnlimited && s.cfg.FlowUnit > 0
	send := b.Send.TakeUsage(s.now, enabled && sendDelayed)
	receive := b.Receive.TakeUsage(s.now, enabled && receiveDelayed)
	wasPending := b.pending
	b.pending = send.Delayed || receive.Delayed || b.Send.Rate() > 0 || b.Receive.Rate() > 0
	if s.cfg.Machine != event.Shard0 {
		if wasPending || b.pending || send.Bulk+receive.Bulk+receive.Replicated > s.cfg.FlowUnit/8 {
			out.SendMachine(event.Shard0, event.RequestID{}, &event.BulkReport{Send: send, Receive: receive})
		}
		return
	}

	b.OnReport(event.Shard0, &event.BulkReport{Send: send, Receive: receive})
	var rates event.BulkRates
	rates.Send = b.send.EndInterval(elapsed, out)
	rates.Receive = b.receive.EndInterval(elapsed, out)
	if !enabled {
		rates = event.BulkRates{}
	}
	b.pending = b.pending || !b.send.IsIdle() || !b.receive.IsIdle()
	if rates == b.chosen {
		return
	}
	b.chosen = rates
	b.OnRates(s.now, &rates)
	for i := 1; i < s.cfg.Shards; i++ {
		out.SendMachine(event.Machine{Role: event.RoleShard, Index: uint8(i)}, event.RequestID{}, new(rates))
	}
}
