package world

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/coretest/brokertest"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// clusterConfig returns the cluster that p runs on. Its brokers do not have the settings of the scenarios yet.
func clusterConfig(p *fault.Plan, opt *Options) cluster.Config {
	h := &p.Header
	cfg := cluster.Config{
		Seed: h.Seed, WallMs: h.WallMs, Disk: h.Disk, Net: h.Net, PeerNet: h.PeerNet, Capacity: h.Capacity,
		ObjectStore: h.Tier, LogDirs: h.LogDirs, DiskHistory: needsDiskHistory(p), Budgets: h.Budgets, Turn: h.Turn,
		MessageDelay: h.MessageDelay, StarvedWorkers: true, EarlyTicks: h.EarlyTicks, Faults: expectationsOf(p),
		Observation: cluster.Observation{Trace: opt.Trace, Lenient: opt.Lenient}, NoDigest: opt.NoDigest,
		RecordTimestamps: true,
		SampleIdleSteps:  h.Large != nil, Arena: opt.Arena,
	}
	for node := range h.NodeCount() {
		cfg.Nodes = append(cfg.Nodes, nodeConfig(h, node))
	}
	reserve := diskReserveOf(p)
	cfg.Broker = func(s cluster.Start) broker.Config { return smallBroker(h, s, reserve) }
	if h.Aged != nil {
		cfg.Uptime = event.Time(h.Aged.UptimeMs) * event.Millisecond
		cfg.Broker = func(s cluster.Start) broker.Config { return agedBroker(h, s) }
	}
	return cfg
}

func nodeConfig(h *fault.Header, node int) cluster.NodeConfig {
	n := cluster.NodeConfig{
		Rack: h.RackOf(node), Voter: h.IsVoter(node), Dedicated: node >= h.BrokerCount(), BadDisk: h.HasBadDisk(node),
	}
	for i := range max(1, len(h.ShardCounts)) {
		n.Shards = append(n.Shards, h.WorkersOf(i+1))
	}
	if h.LogDirs {
		n.Devices = h.WorkerCount()
	}
	if node < len(h.Skews) {
		n.SkewMs = h.Skews[node]
	}
	return n
}

func expectationsOf(p *fault.Plan) cluster.Expectations {
	h := &p.Header
	e := cluster.Expectations{
		DestroyData: h.Label == fault.LabelDetect, ChangeDisks: h.DiskChanges, ChangeVoters: h.VoterChanges,
		HealVoters: h.Healing != nil, Replicated: h.Replicated(),
		TearBlocks: slices.ContainsFunc(p.Faults, func(f fault.Fault) bool { return f.Shorn }),
	}
	for _, t := range h.Topics {
		e.Topics = append(e.Topics,
			cluster.TopicPolicy{Name: t.Name, Unclean: t.Unclean, MinISR: p.LowestMinInsync(t.Name)})
	}
	return e
}

// needsDiskHistory reports whether p may delete records, topics or replicas while a response is on its way.
func needsDiskHistory(p *fault.Plan) bool {
	h := &p.Header
	// A large cluster writes too much for a history, and removes no replica.
	removesReplicas := h.Replicated() && len(p.Ops) > 0 && h.Large == nil
	return (p.DeletesData() || removesReplicas) && h.Aged == nil // An aged run is too long, and deletes none in flight.
}

// diskReserveOf returns the size in bytes, possibly 0, of the file that each store reserves for a full disk. Plans
// that never fill the disk need none.
func diskReserveOf(plan *fault.Plan) int64 {
	if !slices.ContainsFunc(plan.Faults, func(f fault.Fault) bool { return f.Do == fault.DoFull }) {
		return 0
	}
	return int64(rand.Mix2(plan.Header.Seed, rand.Label("reserve"))%8) * 4 * event.BlockSize
}

// smallBroker returns a configuration with the sizes of h, which suit a run of seconds. With s.Background, retention
// and scrubbing run as h specifies; otherwise they are off.
func smallBroker(h *fault.Header, s cluster.Start, reserve int64) broker.Config {
	c := brokertest.Tiny(rand.New(s.Seed))
	set := func(key string, value int64) {
		c.Configs = append(c.Configs, event.ConfigEntry{Key: key, Value: strconv.FormatInt(value, 10)})
	}
	if ms := h.RetentionCheckMs; ms > 0 && s.Background {
		set("log.retention.check.interval.ms", ms)
	} else {
		set("log.retention.check.interval.ms", math.MaxInt64)
	}
	if ms := h.ProducerExpiryMs; ms > 0 && s.Background {
		set("producer.id.expiration.ms", ms)
		set("producer.id.expiration.check.interval.ms", ms/2+1)
	}
	hasOtherVoters := h.VoterCount() > 1 || !h.IsVoter(s.Node)
	c.RegistersLayout = h.DiskChanges || h.ServerDefaults
	c.RebuildsShards = h.ServerDefaults && hasOtherVoters
	c.MaxLevel = h.NewLevel()
	c.SnapshotPiece, c.ChangesPerStep, c.LazyWatermarks = h.SnapshotPiece, h.ChangesPerStep, h.LazyWatermarks
	c.SessionIdle = cmp.Or(h.SessionIdle, c.SessionIdle)
	c.MarkerWait = fault.MarkerWait
	c.SetShards(s.Shards, rand.New(rand.Mix2(s.Seed, rand.Label("shards"))))

	k := &h.Store
	for _, st := range cluster.Stores(&c) {
		setJournalSizes(st, k)
		st.SealAfter, st.CheckpointAge, st.CheckpointAt = k.SealAfter, k.CheckpointAge, k.CheckpointAt
		st.DirectBytes, st.DirectWrites = k.DirectBytes, k.DirectWrites
		st.Writing = min(cmp.Or(k.Writing, k.InFlight), k.InFlight)
		st.SegmentBytes, st.MaxReadBytes = k.SegmentBytes, k.MaxReadBytes
		st.PackFrames, st.FillBytes = k.PackFrames, k.FillBytes
		st.DiskReserve = reserve
		if s.Background {
			st.RereadWindow = 16 * event.Millisecond
		}
	}
	for i := range c.Shards {
		c.Shards[i].IndexBytes, c.Shards[i].MaxReads = k.IndexBytes, k.MaxReads
		c.Shards[i].CacheBytes, c.Shards[i].CacheReadAge = k.CacheBytes, k.CacheReadAge
		c.Shards[i].Retain = retainConfig(k.Retain)
		c.Shards[i].Reuse = store.ReuseConfig{SparePercent: k.SparePercent}
		if h.ServerDefaults && s.Background {
			c.Shards[i].ProbeAfter = broker.DiskProbeInterval
		}
	}
	if s.Background {
		c.SetScrub(k.ScrubPeriod, cluster.ScrubRate)
	}
	return c
}

// agedBroker returns the server's default configuration, with the sizes of journals and caches in h.
func agedBroker(h *fault.Header, s cluster.Start) broker.Config {
	source := rand.New(s.Seed)
	c := broker.Production(source)
	c.Replicas, c.RebuildsShards = 3, true
	c.NewCodec = func() compact.Codec { return kafka.NewRecompressor() }
	c.SetShards(s.Shards, source)
	c.SetRetainAge(broker.RetainAge)
	c.SetScrub(broker.ScrubPeriod, broker.ScrubRate)
	brokertest.AllowAnyTimestamps(&c)
	c.SetDiskReserve(0)
	for _, st := range cluster.Stores(&c) {
		setJournalSizes(st, &h.Store)
	}
	return c
}

func setJournalSizes(c *store.Config, k *fault.Store) {
	c.InFlight, c.ChunkSize, c.MaxChunks, c.MaxFrame, c.Reserve = k.InFlight, k.ChunkSize, k.MaxChunks, k.MaxFrame,
		k.Reserve
	c.WriteBehind, c.TailBytes, c.IndexInterval = k.WriteBehind, k.TailBytes, k.IndexInterval
}

// retainConfig returns the store configuration for a plan's limits, which may be nil.
func retainConfig(l *fault.RetainLimits) store.RetainConfig {
	if l == nil {
		return store.RetainConfig{}
	}
	// The frames of a simulated run are mostly headers and padding.
	return store.RetainConfig{
		MaxRanges: l.MaxRanges, MinBatch: l.MinBatch, Percent: 5, Slack: l.Slack, MaxAge: l.MaxAge, FanIn: 2,
		Backlog: l.Backlog,
	}
}
