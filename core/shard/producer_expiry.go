package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/store"
)

// ProducerConfig bounds the idempotent producer state of each partition.
type ProducerConfig struct {
	Limit      int        // producers at which a leader rejects new ones; 0 means producer.DefaultLimit
	MaxBytes   int64      // memory for the producers that this shard has admitted as a leader; 0 for no limit
	Expiration event.Time // idle time after which a producer is forgotten
	Check      event.Time // interval between expiry passes; 0 disables expiry
	// The simulator lowers these two. 0 means producer.DefaultAbortedLimit, and one journal frame.
	AbortedLimit int
	PageBytes    int64
}

// ProducerStats describes a shard's producer state. All but Largest are totals since startup.
type ProducerStats struct {
	Largest  int    // producers in the fullest partition, at the last expiry pass
	Expired  uint64 // producers forgotten because they were idle
	Evicted  uint64 // producers evicted from a full table, as of the last expiry pass
	Rejected uint64 // batches rejected by ProducerConfig.Limit or MaxBytes
}

// producerExpiry is the periodic job that expires idle producers, on leaders and followers alike. A pass is spread
// over consecutive steps to keep each step short.
type producerExpiry struct {
	cfg     ProducerConfig
	at      event.Time // when the next step is due
	from    event.TP   // partition at which the next step resumes
	largest int        // ProducerStats.Largest for the pass so far
}

// expiryStepWork is the number of partitions and producers after which a step starts no further partition.
const expiryStepWork = 4096

func (x *producerExpiry) deadline(s *store.Store) event.Time {
	if x.cfg.Check == 0 || s.State() != store.Ready || len(s.Partitions()) == 0 {
		return event.Never
	}
	return x.at
}

// interval returns the time between two passes. It takes two passes to expire a producer, so a short expiration must
// shorten the interval to free a full pool in time.
func (x *producerExpiry) interval() event.Time {
	return min(x.cfg.Check, max(x.cfg.Expiration, event.Second))
}

// run runs one step, which must be due.
func (x *producerExpiry) run(s *Shard, out *event.Buf) {
	now, stats := s.now, &s.count.producers
	list := s.store.Partitions()
	first, _ := slices.BinarySearchFunc(list, x.from, func(p *store.Partition, tp event.TP) int {
		return p.TP().Compare(tp)
	})
	work := 0
	for _, p := range list[first:] {
		if work >= expiryStepWork {
			x.from, x.at = p.TP(), now
			return
		}
		table := p.Derived().(*producer.Table)
		work += 1 + table.Len()
		if n := table.Expire(int64(now/event.Millisecond), int64(x.cfg.Expiration/event.Millisecond)); n > 0 {
			out.Hit("shard/producer-expired")
			stats.Expired += uint64(n)
		}
		s.pruneOwners(p.TP())
		stats.Evicted += uint64(table.TakeEvicted())
		x.largest = max(x.largest, table.Len())
	}
	stats.Largest = x.largest
	x.from, x.at, x.largest = event.TP{}, now+x.interval(), 0
}
