package node

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/sasl"
)

// entropy is the core's random source. It uses crypto/rand, so it is suitable for keys and IDs.
type entropy struct{}

// Uint64 returns 64 random bits.
func (entropy) Uint64() uint64 {
	var p [8]byte
	_, _ = rand.Read(p[:]) // never fails: the runtime aborts instead
	return binary.LittleEndian.Uint64(p[:])
}

// brokerConfig builds the core configuration for the given shard count. The listeners must be open, so that port 0
// has been resolved.
func (s *Server) brokerConfig(shards int) (broker.Config, error) {
	c := broker.Production(entropy{})
	c.NewOffsetResolver = api.NewOffsetResolver
	c.Node, c.Rack = event.NodeID(s.config.NodeID), s.config.Rack
	var err error
	c.FirstUser, err = bootstrapCredentials(&s.config, sasl.DefaultIterations)
	if err != nil {
		return c, fmt.Errorf("%s: %w", config.BootstrapPassword, err)
	}
	var advertised []config.Listener
	for i, l := range s.listeners {
		at := s.advertisedAddress(s.config.AdvertisedFor(s.config.Listen[i]), l)
		advertised = append(advertised, config.Listener{Address: at, Name: l.name})
		c.Endpoints = append(c.Endpoints, event.Endpoint{
			Name: l.name, Host: at.Host, Port: uint16(at.Port), Security: int16(l.security.Protocol),
		})
	}
	c.Quorum = s.config.Quorum
	if len(c.Quorum) > 0 {
		c.Address = s.advertisedPeerAddress(advertised)
		c.NodeCertificates = s.peerListener.tls != nil && s.peerListener.security.BrokerName == ""
		s.log.Info("advertised addresses", "clients", config.URLs(advertised), "brokers", c.Address)
	}
	c.Replicas = s.config.DefaultReplicas()
	c.SetShards(shards, entropy{})
	c.LogDirs, c.RebuildsShards = s.dirs.Dirs(), s.hasOtherVoters()
	c.RecoveryEpoch = s.dirs.RecoveryEpoch()
	if c.RecoveryEpoch != 0 {
		s.log.Warn("recovering the metadata quorum: this broker becomes the only voter", "epoch", c.RecoveryEpoch)
	}
	limitMemory(&c, &s.config)
	c.SetJournalBytes(s.config.JournalBytes)
	c.SetRetainAge(event.Time(s.config.JournalRetainMs) * event.Millisecond)
	c.SetDiskReserve(s.config.ReserveBytes)
	c.SetScrub(event.Time(s.config.ScrubPeriod), s.config.ScrubRate)
	c.SessionTimeout = event.Time(s.config.SessionTimeout)
	c.HeartbeatInterval = event.Time(s.config.Heartbeat)
	c.Lag, c.NewConverter = event.Time(s.config.ReplicaLag), func() shard.Converter { return kafka.NewConverter() }
	c.CatchUpRate = s.config.Int64(metadata.FollowerThrottledRate)
	c.MaxResponseBytes = s.config.ResponseBytes
	c.MaxCleanerBytes = max(s.config.Memory.Of(config.MemoryCleaner), s.config.Int64(metadata.CleanerBuffer))
	c.TierBytes = s.config.Memory.Of(config.MemoryRemoteCache)
	c.ShareBytes = s.config.Memory.Of(config.MemoryShareGroups)
	c.MirrorBytes = s.config.Memory.Of(config.MemoryMirror)
	c.NewCodec = func() compact.Codec { return kafka.NewRecompressor() }
	c.Metadata.Alloc = s.buffers[0].Alloc
	for i := range c.Shards {
		c.Shards[i].Alloc, c.Shards[i].IndexBytes = s.buffers[i].Alloc, s.config.IndexCacheBytes
		c.Shards[i].Retain.Backlog = s.config.JournalBacklog
		c.Shards[i].CheckpointAge = cmp.Or(event.Time(s.config.CheckpointAge), c.Shards[i].CheckpointAge)
	}
	c.Configs, c.Server = s.effectiveConfig(&c, advertised).Effective()
	return c, nil
}

// effectiveConfig returns the configuration with the values that the server has chosen for c while starting.
func (s *Server) effectiveConfig(c *broker.Config, advertised []config.Listener) *config.Config {
	effective := s.config
	if c.Address != "" {
		host, port := event.HostPort(c.Address)
		peer := config.Listener{Address: config.Address{Host: host, Port: int32(port)}, Name: event.PeerListener}
		advertised = append(slices.Clone(advertised), peer)
	}
	effective.Adjust(config.Advertised, config.URLs(advertised))
	effective.Adjust(config.MetadataLogDir, s.dirs.Home().Root())
	effective.Adjust(config.DiskLoop, config.LoopPosix)
	if strings.HasPrefix(s.disk.Name(), config.LoopUring) {
		effective.Adjust(config.DiskLoop, config.LoopUring)
	}
	effective.Adjust(config.MaxConns, min(int64(s.connectionDescriptors()), s.config.Int64(config.MaxConns)))
	return &effective
}

// maxDefaultShards caps the default shard count of a new data directory, because each shard has its own journal on
// disk.
const maxDefaultShards = 16

// defaultShards returns the shard count for a new directory. Event loops use less than half of a busy broker's CPU
// time, and fewer journals get larger group commits.
func defaultShards(cpus int) int { return min(max(cpus*3/4, 1), maxDefaultShards) }

// shardCount returns the number of shards to run, given the metadata store's hard state. num.shards takes precedence.
// Otherwise a new directory gets defaultShards, an interrupted resharding keeps its target, and any other
// directory keeps its count. The count then grows for directories that would have no shard.
func (s *Server) shardCount(hard store.HardState) int {
	limit := min(broker.MaxShards, s.config.Memory.MaxShards())
	return s.dirs.Extend(s.baseShardCount(hard), s.config.Shards != 0, limit)
}

func (s *Server) baseShardCount(hard store.HardState) int {
	switch {
	case s.config.Shards != 0:
		return s.config.Shards
	case hard.Cluster.IsZero():
		return s.dirs.ShardCount(min(defaultShards(runtime.GOMAXPROCS(0)), max(s.config.Memory.MaxShards()/2, 1)))
	case hard.ReshardTo != 0:
		return int(hard.ReshardTo)
	}
	return recordedShards(hard)
}

// advertisedAddress completes the address that the clients of l receive in responses.
func (s *Server) advertisedAddress(at config.Address, l *listener) config.Address {
	host, bound := event.HostPort(l.Addr().String())
	at.Port = cmp.Or(at.Port, int32(bound))
	if !at.IsWildcard() {
		return at
	}
	var err error
	at.Host, err = os.Hostname()
	if err != nil {
		at.Host = host
	}
	if _, err := net.LookupHost(at.Host); err != nil {
		s.log.Warn("advertised host name does not resolve on this machine: set "+config.Advertised,
			"name", at.Host, "error", err)
	}
	return at
}

// advertisedPeerAddress returns the inter-broker address to register, given those that are advertised to clients.
func (s *Server) advertisedPeerAddress(clients []config.Listener) string {
	_, at := s.config.PeerAddresses()
	if at.IsWildcard() && len(clients) > 0 {
		at.Host = clients[s.config.InternalListener()].Host
	}
	return s.advertisedAddress(at, s.peerListener).String()
}
