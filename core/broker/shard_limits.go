package broker

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// shardLimits returns one shard's part of the dynamic configs in s. cleanerBytes is Config.MaxCleanerBytes.
func shardLimits(s *metadata.Settings, shards int, cleanerBytes int64) event.ShardLimits {
	n, mapBytes := int64(shards), s.Int64(metadata.CleanerBuffer)
	if cleanerBytes > 0 {
		mapBytes = min(mapBytes, cleanerBytes)
	}
	limits := event.ShardLimits{
		CleanerMapBytes:    mapBytes / n,
		Bandwidth:          s.Int64(metadata.NetworkBandwidth),
		ProducerExpiration: event.Time(s.Int64(metadata.ProducerExpiration)) * event.Millisecond,
	}
	if ms := s.Int64(metadata.CleanerBackoff); ms < int64(event.Never/event.Millisecond/2) {
		limits.CleanerBackoff = event.Time(max(ms, 1)) * event.Millisecond
	}
	if rate := s.Int64(metadata.CleanerRate); rate > 0 {
		limits.CleanerRate = max(rate/n, 1)
	}
	if rate := s.Int64(metadata.RemoteCopyRate); rate < math.MaxInt64 {
		limits.CopyRate = max(rate/n, 1)
	}
	return limits
}

// initialLimits returns the limits with which the shards are created, from the static settings s.
func (c *Config) initialLimits(s *metadata.Settings) event.ShardLimits {
	return shardLimits(s, len(c.Shards), c.MaxCleanerBytes)
}
