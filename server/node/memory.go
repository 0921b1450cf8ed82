package node

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/node/memory"
)

const (
	// Memory is measured every busyInterval while it changes or is scarce, and otherwise every quietInterval.
	busyInterval  = 20 * time.Millisecond
	quietInterval = 200 * time.Millisecond
	// pressureDelay is the time between two requests for records, over all clients, while the budget is exceeded.
	pressureDelay = 2 * time.Millisecond
)

// memoryPressure slows clients while the broker exceeds its budget with empty caches.
type memoryPressure struct {
	exceeded atomic.Bool
	turn     sync.Mutex
}

// delay blocks for the requests that move records. Others pass, so that sessions stay alive and an operator can delete
// what takes the memory.
func (p *memoryPressure) delay(requests []request) {
	for i := 0; i < len(requests) && p.exceeded.Load(); i++ {
		key := kafka.KeyOf(requests[i].frame)
		if key == kafka.KeyProduce || key == kafka.KeyFetch || key == kafka.KeyShareFetch {
			p.turn.Lock()
			if p.exceeded.Load() {
				time.Sleep(pressureDelay)
			}
			p.turn.Unlock()
		}
	}
}

// fitMemory derives the server's limits from the budget. It must run before any connection is accepted.
func (s *Server) fitMemory(shards int) error {
	if err := s.config.FitMemory(shards); err != nil {
		return err
	}
	if available := config.AvailableMemory(); int64(s.config.Memory) > available {
		s.log.Warn(config.MemoryMax+" reduced to 90% of the memory of the host or cgroup", "available", available)
		s.config.Memory = config.MemoryBudget(available / 10 * 9)
		return s.fitMemory(shards)
	}
	s.receiveBudget.Pool.Limit = s.config.QueuedBytes
	s.requestBudget.Pool.Limit = min(requestBytes, s.config.Memory.Of(config.MemoryRequests))
	s.listingBudget.Pool.Limit = s.config.Memory.Of(config.MemoryListings)
	limitDecompression(&s.apiConfig, s.config.Memory)
	return nil
}

// limitDecompression bounds the decoders in use, and the size of a batch. The cleaner and the writers of dead letters
// decompress a whole batch at a time.
func limitDecompression(c *api.Config, budget config.MemoryBudget) {
	share := budget.Of(config.MemoryDecompression)
	c.Codec = kafka.Limits{Inflated: int(min(share, kafka.MaxInflated)), Request: kafka.MaxInflated}
	c.Codecs = api.NewCodecPool(concurrentCodecs(budget), c.Codec)
	c.CheckedCodecs = api.NewCodecPool(concurrentCodecs(budget), c.Codec)
}

// concurrentCodecs returns how many decoders each of their uses may run at once.
func concurrentCodecs(budget config.MemoryBudget) int {
	return min(max(int(budget.Of(config.MemoryDecompression)/api.CodecBytes), 2), runtime.GOMAXPROCS(0))
}

// limitMemory gives the core its shares of the budget. The read caches start empty, and governMemory sizes them.
func limitMemory(c *broker.Config, from *config.Config) {
	shards := int64(len(c.Shards))
	c.Pools = from.PoolPolicy()
	c.GroupBytes = from.Memory.Of(config.MemoryGroups) / shards
	c.TransactionBytes = from.Memory.Of(config.MemoryTransactions) / shards
	c.SessionBytes = from.Memory.Of(config.MemoryFetchSessions) / shards
	c.ProducerBytes = from.Memory.Of(config.MemoryProducers) / shards
	for i := range c.Shards {
		c.Shards[i].TailBytes = min(c.Shards[i].TailBytes, from.Memory.Of(config.MemoryTail)/shards)
	}
}

// governMemory keeps the broker within memory.max.bytes until it stops.
func (s *Server) governMemory(ownsRuntime bool) {
	defer s.recoverFatal()
	defer s.pressure.exceeded.Store(false)
	g := memory.Governor{Budget: int64(s.config.Memory), Pools: s.buffers, OwnsRuntime: ownsRuntime}
	sizes, sent := make([]int64, len(s.loops)), make([]int64, len(s.loops))
	var previous int64
	var warned time.Time
	for s.ctx.Err() == nil {
		cached := int64(0)
		for i, l := range s.loops {
			sizes[i] = l.stats.cacheBytes.Load()
			cached += sizes[i]
		}
		usage, limits := g.Step(time.Now(), cached)
		for i, limit := range memory.Divide(limits.Cache, sizes) {
			if change := limit - sent[i]; max(change, -change) > limit/64 {
				sent[i] = limit
				shard := event.Machine{Role: event.RoleShard, Index: uint8(i)}
				s.enqueue(event.Event{Kind: event.KindMessage, To: shard, Body: &event.CacheLimit{Bytes: limit}})
			}
		}
		s.pressure.exceeded.Store(limits.Exceeded)
		if limits.Exceeded && time.Since(warned) > time.Minute {
			warned = time.Now()
			go s.log.Warn("memory budget exceeded, slowing producers and consumers: raise "+config.MemoryMax+
				" or move partitions to other brokers", "budget", g.Budget, "resident", usage.Resident,
				"live_heap", usage.Live)
		}
		interval := quietInterval
		if g.Budget-usage.Resident < min(g.Budget/2, 512<<20) || usage.Resident-previous > 8<<20 {
			interval = busyInterval
		}
		previous = usage.Resident
		time.Sleep(interval)
	}
}
