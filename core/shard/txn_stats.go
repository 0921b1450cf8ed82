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

// txnMonitor samples TransactionStats. It needs no ticks while no transaction is open.
type txnMonitor struct {
	at    event.Time // of the next sample, or Never
	stats TransactionStats
}

// wake schedules a sample within a second.
func (m *txnMonitor) wake(now event.Time) { m.at = min(m.at, now+event.Second) }

// run takes a sample, which must be due, and aborts the transactions that a promoted mirror has left open.
func (m *txnMonitor) run(s *Shard, out *event.Buf) {
	*m = txnMonitor{at: event.Never}

	for _, stored := range s.store.Partitions() {
		p := s.partitions[stored.TP()]
		if p == nil || !p.producers().Transactional() {
			continue
		}
		hw := p.replica.HighWatermark()
		open := p.producers().OpenCount()
		age := p.producers().OldestOpenAge(s.now) // a follower calls this too, so that it has the ages if it is elected
		lag := hw - p.lastStable(hw)
		if open > 0 || lag > 0 {
			m.wake(s.now)
		}
		if p.replica.Role() != replica.Leader {
			continue
		}

		m.stats.Open += open
		m.stats.Oldest = max(m.stats.Oldest, age)
		m.stats.StableLag = max(m.stats.StableLag, lag)
		role := p.replica.Assignment().Mirror
		if open > 0 && (role == event.Promoted || role == event.FailingBack) && !p.log.Rebuilding() {
			abortMirrored(s, p, out)
		}
	}
}
