package cluster

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/brokertest"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
)

// ScrubRate is a read rate for the scrubber, in bytes per second. A pass over the few segments of a simulated broker
// takes several milliseconds, so even a scrubber that runs continuously causes few events.
const ScrubRate = 32 << 20

// Production returns the configuration of a cluster for applications. Each address gets a voter with one shard, the
// given static configs, and the limits and timeouts of production. The cluster avoids work that no client sees. wallMs
// is roughly the time that the caller will pass to SetWall.
func Production(seed uint64, wallMs int64, addrs []string, configs []event.ConfigEntry) Config {
	const us = event.Microsecond
	network := fault.NetTime{Min: 100 * us, Tail: 100 * us, Buffer: connBuffer}
	cfg := Config{
		Seed: seed, WallMs: WallBefore(wallMs), Net: network, PeerNet: network, Turn: 64,
		Disk:           fault.DiskTime{Read: 50 * us, Write: 50 * us, Flush: 300 * us, TailRatio: 50},
		StarvedWorkers: true, CoalescedTicks: true, SkipPayloads: true,
		Faults: Expectations{ForceElections: true, Replicated: len(addrs) > 1},
	}
	for _, addr := range addrs {
		cfg.Nodes = append(cfg.Nodes, NodeConfig{Address: addr, Voter: true, Shards: []int{1}})
	}
	cfg.Broker = func(s Start) broker.Config {
		c := smallProduction(s)
		c.Configs = configs
		if len(addrs) >= 3 {
			c.Replicas = 3
		}
		return c
	}
	return cfg
}

// WallBefore returns a Config.WallMs from which the clocks have not reached wallMs when Launch returns, so that SetWall
// moves them forward.
func WallBefore(wallMs int64) int64 { return max(0, wallMs-int64(SettleTime/event.Millisecond)) }

// smallProduction returns the production configuration with small journals, which are quick to format and recover.
func smallProduction(s Start) broker.Config {
	c := broker.Production(rand.New(s.Seed))
	c.NewCodec = func() compact.Codec { return kafka.NewRecompressor() }
	c.SetShards(s.Shards, rand.New(rand.Mix2(s.Seed, rand.Label("shards"))))
	for _, s := range Stores(&c) {
		s.MaxFrame, s.ChunkSize, s.MaxChunks, s.Reserve = 256<<10, 256<<10, 8, 128<<10
		s.WriteBehind, s.TailBytes, s.IndexInterval = 16<<10, 4<<20, 4096
		s.SealAfter = event.Second // saves a write after each append; only the deletion of records waits for it
	}
	brokertest.AllowAnyTimestamps(&c)
	c.SetDiskReserve(0)
	c.SetScrub(5*event.Second, ScrubRate)
	c.Metadata.ScrubPeriod = 0 // no fault damages it
	return c
}
