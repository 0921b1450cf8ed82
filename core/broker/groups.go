package broker

import (
	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// groupRuntime returns the runtime for the group coordinators of worker i.
func (c *Config) groupRuntime(i int, s *metadata.Settings, groups *group.Config) *coordinator.Runtime {
	rng := rand.New(rand.Mix2(rand.Label(c.Incarnation.String()), uint64(i)))
	return coordinator.New(coordinator.Config{
		Node: c.Node, Role: event.RoleGroups, Shard: uint8(i), Shards: len(c.Shards), Topic: metadata.OffsetsTopic,
		MaxBatch:     int(maxBatch(&c.Shards[i])),
		MaxBytes:     c.GroupBytes,
		Settings:     s,
		Pools:        c.Pools,
		WriteTimeout: event.Time(s.Int32(metadata.OffsetsCommitTimeout)) * event.Millisecond,
		NewState:     func(p *coordinator.Partition) coordinator.State { return group.New(groups, p, rng) },
	})
}
