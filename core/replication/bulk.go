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
	pending       bool // The latest report was made during a delay or a limit, so another must follow.

	// Only the first shard has controllers, and only while the limits are turned on.
	send, receive *flow.Controller
	chosen        event.BulkRates // what the first shard has last sent
}

// Bulk returns the limits of the shard's bulk traffic. The Set adapts them, and charges its own copies.
func (s *Set) Bulk() *Bulk { return &s.bulk }

// EnableBulkLimits turns the limits on or off, from the end of the current interval on.
func (s *Set) EnableBulkLimits(on bool) {
	b := &s.bulk
	if !on || s.cfg.FlowUnit == 0 || s.cfg.Machine != event.Shard0 {
		b.send = nil
		b.receive = nil
	} else if b.send == nil {
		b.send = flow.NewController(s.cfg.FlowUnit, max(s.cfg.Shards, 1))
		b.receive = flow.NewController(s.cfg.FlowUnit, max(s.cfg.Shards, 1))
	}
}

// OnReport handles the report of a shard.
func (b *Bulk) OnReport(from event.Machine, m *event.BulkReport) {
	if b.send != nil {
		b.send.OnReport(int(from.Index), m.Send)
		b.receive.OnReport(int(from.Index), m.Receive)
	}
}

// OnRates applies new limits.
func (b *Bulk) OnRates(now event.Time, m *event.BulkRates) {
	b.pending = true
	b.Send.SetRate(now, m.Send)
	b.Receive.SetRate(now, m.Receive)
}

// deadline returns when the interval must end. Otherwise it ends with some later step, so an idle shard has no timer.
func (b *Bulk) deadline() event.Time {
	controlling := b.send != nil && (!b.send.IsIdle() || !b.receive.IsIdle())
	if b.pending || controlling {
		return b.intervalStart + flow.Interval
	}
	return event.Never
}

// PollBulk ends the interval of the limits of bulk traffic, if its time is over. The caller uses it in each step that
// is not a tick.
func (s *Set) PollBulk(out *event.Buf) {
	if s.now >= s.bulk.intervalStart+flow.Interval {
		s.endBulkInterval(out)
	}
}

// endBulkInterval reports the shard's traffic. The first shard then adapts the limits.
func (s *Set) endBulkInterval(out *event.Buf) {
	b := &s.bulk
	elapsed := s.now - b.intervalStart
	b.intervalStart = s.now
	sendDelayed, receiveDelayed := s.admission.checkDelays(s.now)
	for _, f := range s.fetchers {
		receiveDelayed = receiveDelayed || f.delayed
		if sent := f.pipeline.inFlight; f.catchUp && len(sent) > 0 && s.now > sent[0].at+event.Second {
			b.Receive.OnQueued()
		}
	}
	send := b.Send.TakeUsage(s.now, sendDelayed)
	receive := b.Receive.TakeUsage(s.now, receiveDelayed)
	wasPending := b.pending
	b.pending = sendDelayed || receiveDelayed || b.Send.Rate() > 0 || b.Receive.Rate() > 0
	if s.cfg.Machine != event.Shard0 {
		if wasPending || b.pending || send.Bulk+receive.Bulk+receive.Replicated > s.cfg.FlowUnit/8 {
			out.SendMachine(event.Shard0, event.RequestID{}, &event.BulkReport{Send: send, Receive: receive})
		}
		return
	}

	var rates event.BulkRates
	if b.send != nil {
		b.OnReport(event.Shard0, &event.BulkReport{Send: send, Receive: receive})
		rates.Send = b.send.EndInterval(elapsed, out)
		rates.Receive = b.receive.EndInterval(elapsed, out)
	}
	if rates == b.chosen {
		return
	}
	b.chosen = rates
	b.OnRates(s.now, &rates)
	for i := 1; i < s.cfg.Shards; i++ {
		out.SendMachine(event.Machine{Role: event.RoleShard, Index: uint8(i)}, event.RequestID{}, new(rates))
	}
}
