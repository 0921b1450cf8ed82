package broker

import (
	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
)

// shareManager returns the share manager of worker i.
func (c *Config) shareManager(i int, s *metadata.Settings, resolve shard.OffsetResolver) *share.Manager {
	cfg := share.Config{
		Node: c.Node, Worker: uint8(i), Shards: len(c.Shards), Settings: s, MaxBatch: maxBatch(&c.Shards[i]),
		Memory: c.ShareBytes / int64(len(c.Shards)), Pools: c.Pools, ResolveOffset: resolve,
	}
	if c.NewCodec != nil {
		cfg.Inflate = c.NewCodec().Inflate
	}
	return share.New(cfg)
}
