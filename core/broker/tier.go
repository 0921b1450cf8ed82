package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/metadata"
)

// tierConfig returns one shard's share of the limits of tiered storage.
func (c *Config) tierConfig(s *metadata.Settings) tier.Config {
	shards := int64(len(c.Shards))
	return tier.Config{
		Configured: s.String(metadata.RemoteURL) != "", Memory: c.TierBytes / shards, BlockBytes: c.TierBlockBytes,
		Interval: event.Time(s.Int64(metadata.RemoteInterval)) * event.Millisecond, PageKeys: c.TierPageKeys,
		Stopped: c.draining, ManifestBytes: c.TierManifestBytes, CopyRate: c.initialLimits(s).CopyRate,
	}
}
