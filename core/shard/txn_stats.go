package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// TransactionStats describes the transactions in a shard's led partitions. It is sampled once per second.
type TransactionStats struct {
	Open      int        // open transactions, counted once per partition
	Oldest    event.Time // since this broker first saw the oldest of them
	StableLag int64      // largest distance from the last stable offset to the high watermark
}

// txnMonitor samples TransactionStats and drives the resolver. It needs no ticks while no transaction is open.
type txnMonitor struct {
	at       event.Time // of the next sample, or Never
	stats    TransactionStats
	resolver resolver
}

// wake schedules a sample within a second.
func (m *txnMonitor) wake(now event.Time) { m.at = min(m.at, now+event.Second) }

// run takes a sample, which must be due, and looks for transactions that no coordinator will end.
func (m *txnMonitor) run(s *Shard, out *event.Buf) {
	m.at = event.Never
	m.stats = TransactionStats{}

	var due []*partition
	for _, stored := range s.store.Partitions() {
		p := s.partitions[stored.TP()]
		if p == nil || !p.Producers().Transactional() {
			continue
		}
		hw := p.Replica().HighWatermark()
		open := p.Producers().OpenCount()
		age := p.Producers().OldestOpenAge(s.now) // a follower calls this too, so that it has the ages if it is elected
		lag := hw - p.lastStable(hw)
		if open > 0 || lag > 0 {
			m.wake(s.now)
		}
		if p.Replica().Role() != replica.Leader {
			continue
		}

		m.stats.Open += open
		m.stats.Oldest = max(m.stats.Oldest, age)
		m.stats.StableLag = max(m.stats.StableLag, lag)
		role := p.mirror
		if open > 0 && (role == event.Promoted || role == event.FailingBack) && !p.Stored().Rebuilding() {
			abortMirrored(s, p, out)
		}
		p.updateInquiry(s.now + orphanAge - age)
		if p.inquiry != nil && p.inquiry.due <= s.now {
			due = append(due, p)
		}
	}
	m.resolver.start(s, due, out)
}
