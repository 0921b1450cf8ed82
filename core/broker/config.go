package broker

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/router"
	"github.com/highwater-log/highwater/core/store"
)

// Config is what a broker is told about its world. Production and Tiny fill everything but Node, Endpoints and Configs.
type Config struct {
	Node event.NodeID
	// Cluster is the cluster's id for a directory that is formatted now; a found one keeps its own.
	Cluster event.UUID
	// Incarnation is drawn anew at each start.
	Incarnation event.UUID
	// Endpoints are the listeners as clients reach them; the first one is told to them.
	Endpoints []event.Endpoint
	Rack      string
	// Quorum are the brokers that lead the metadata together, this one among them, as the operator lists them: without directories. None, or
	// one: this broker is alone. Address is where others reach this broker's listener for brokers.
	Quorum  []event.Voter
	Address string
	// Configs are the configurations that the operator set, by Kafka's names.
	Configs []event.ConfigEntry
	// Replicas is how many replicas topics get that nobody gives a number; 0 for 1. A cluster that is founded with it commits nothing that is not on
	// most of them.
	Replicas int
	// Dice draw topic ids and placements.
	Rand controller.Rand
	// Home and Shards are the stores; their Machine is set by New. The number of shards is theirs.
	Metadata store.Config
	Shards   []store.Config
	// Lag is how far a follower may be behind and still be in sync (replica.Config).
	Lag event.Time
	// Bulk is how much an answer brings of a replica that has much to copy, in bytes, and BulkRate how much such replicas copy in a second at most, over
	// all shards; 0 for no bound (shard.Config).
	Bulk, BulkRate int64
	// StartWait, MaxParked, CreateWait and IDWait are the fronts' (router.Config).
	StartWait, CreateWait, IDWait event.Time
	MaxParked                     int
	// SnapshotBytes is how long the metadata log grows, at least, before a snapshot takes the place of its beginning.
	SnapshotBytes int64
	// Lent bounds the memory of answers on their way to clients, over all shards, in bytes; 0 for no bound.
	Lent int64
	// MaxPartitions and MaxTopics bound one request to create topics.
	MaxPartitions, MaxTopics int
	// MaxSessions bounds the fetch sessions over all fronts, MaxSessionPartitions their partitions for each of them.
	MaxSessions, MaxSessionPartitions int
	// SessionIdle is how long a session must have been idle to make room for a new one (KIP-227).
	SessionIdle event.Time
}

// productionSegment is the size of a segment in bytes: Kafka's default for log.segment.bytes.
const productionSegment = 1 << 30

// Production is a broker of one shard with good numbers for real disks: a journal ring of 256 MiB and a metadata
// journal of 32 MiB. Identities and secrets are drawn from dice; a directory that is not empty keeps its own.
func Production(dice controller.Rand) Config {
	shard := productionShard()
	home := shard
	home.ChunkSize, home.MaxChunks, home.Reserve, home.TailBytes = 4<<20, 8, 2<<20, 4<<20
	home.SegmentBytes = 64 << 20
	home.DirectBytes, home.DiskReserve = 0, homeReserve(DiskReserve)
	c := Config{
		Rand: dice, Metadata: home, Shards: []store.Config{shard},
		Lag: 2 * event.Second, StartWait: 10 * event.Second, CreateWait: event.Second, IDWait: 5 * event.Second,
		MaxParked: 4096, MaxPartitions: 10_000, MaxTopics: 1000, MaxSessions: 1000, MaxSessionPartitions: 100_000, SessionIdle: 120 * event.Second,
		Lent: 512 << 20, SnapshotBytes: 8 << 20, Bulk: 1 << 20,
	}
	c.draw(dice)
	return c
}

// DiskReserve is how many bytes a shard keeps for a full file system, unless SetDiskReserve says otherwise: as many as it has on their way
// to segments at most, 16 writes of write-behind of 1 MiB each, and direct writes for the same.
const DiskReserve = 32 << 20

// homeReserve is the metadata store's part, where a shard has n bytes: its writes are small.
func homeReserve(n int64) int64 { return n / 8 &^ (event.BlockSize - 1) }

func productionShard() store.Config {
	return store.Config{
		ChunkSize: 16 << 20, MaxChunks: 16, MaxFrame: 4 << 20, InFlight: 4, Writing: 1, Reserve: 8 << 20,
		DiskReserve: DiskReserve, SealAfter: event.Millisecond, DirectBytes: 64 << 10, DirectWrites: 16, WriteBehind: 1 << 20, CheckpointAge: 10 * event.Second, CheckpointAt: 50,
		TailBytes: 64 << 20, SegmentBytes: productionSegment, IndexInterval: 4096, MaxReadBytes: 1 << 20, ImageStep: 128, Alloc: alloc,
	}
}

// LargestBatch is the largest record batch that a broker of Production takes, in bytes.
func LargestBatch() int64 {
	s := productionShard()
	return maxBatch(&s)
}

// Tiny is a broker of small, drawn sizes for simulations: rings go round, segments roll and checkpoints follow each
// other within a few hundred batches.
func Tiny(source *rand.Source) Config {
	one := func(s *rand.Source) store.Config {
		return store.Config{
			ChunkSize:     64 << 10 << s.IntN(2),
			MaxChunks:     4 + s.IntN(4),
			MaxFrame:      32 << 10 << s.IntN(2),
			InFlight:      1 + s.IntN(4),
			Writing:       1,
			Reserve:       16 << 10,
			SealAfter:     event.Time(1+s.IntN(5)) * event.Millisecond,
			WriteBehind:   4 << 10 << s.IntN(4),
			CheckpointAge: event.Time(20+s.IntN(480)) * event.Millisecond,
			CheckpointAt:  25 + s.IntN(50),
			TailBytes:     16 << 10 << s.IntN(4),
			SegmentBytes:  16 << 10 << s.IntN(5),
			IndexInterval: 256 << s.IntN(5),
			MaxReadBytes:  16 << 10 << s.IntN(3),
			ImageStep:     s.IntN(4),
			Alloc:         alloc,
		}
	}
	shard := one(source.Split("shard"))
	c := Config{
		Rand: source.Split("dice"), Metadata: one(source.Split("home")), Shards: []store.Config{shard},
		Lag: 2 * event.Second, StartWait: 10 * event.Second, CreateWait: event.Second, IDWait: 5 * event.Second,
		MaxParked: 1 + source.Split("parked").IntN(64), MaxPartitions: 100, MaxTopics: 20, MaxSessions: 1 + source.Split("sessions").IntN(8),
		SessionIdle:          120 * event.Second,
		MaxSessionPartitions: 50, SnapshotBytes: 1 << 10 << source.Split("snapshot").IntN(8),
	}
	if s := source.Split("lent"); s.IntN(8) == 0 {
		c.Lent = 1 << 10 << s.IntN(8)
	}
	if s := source.Split("bulk"); s.IntN(4) > 0 {
		c.Bulk = 8 << 10 << s.IntN(4)
		c.BulkRate = []int64{0, 500_000, 4_000_000}[s.IntN(3)]
	}
	c.draw(source.Split("identity"))
	return c
}

// alloc is memory of the collector, for who has no better.
func alloc(size int) *event.Buffer { return event.NewBuffer(make([]byte, size), event.Machine{}) }

// draw gives the broker its identities and the stores their secrets.
func (c *Config) draw(dice controller.Rand) {
	c.Cluster, c.Incarnation = uuid(dice), uuid(dice)
	c.Metadata.Directory, c.Metadata.Secret = uuid(dice), uuid(dice)
	for i := range c.Shards {
		c.Shards[i].Directory, c.Shards[i].Secret = uuid(dice), uuid(dice)
	}
}

// uuid draws 122 random bits in the form of RFC 9562, version 4.
func uuid(dice controller.Rand) (id event.UUID) {
	for half := range 2 {
		bits := dice.Uint64()
		for i := range 8 {
			id[half*8+i] = byte(bits >> (8 * i))
		}
	}
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return id
}

// SetJournalBytes makes the ring of every shard as large as n bytes allow, rounded down to whole chunks.
func (c *Config) SetJournalBytes(n int64) {
	for i := range c.Shards {
		c.Shards[i].MaxChunks = int(n / c.Shards[i].ChunkSize)
	}
}

// minISR is what a cluster that is founded now begins with: what this broker was started with, if anything. Later the metadata log says it, so
// that all count the same.
func (c *Config) minISR() int {
	for _, e := range c.Configs {
		if n, err := strconv.Atoi(e.Value); e.Key == "min.insync.replicas" && err == nil {
			return n
		}
	}
	if c.Replicas == 0 {
		return 0
	}
	return c.Replicas/2 + 1
}

// SetDiskReserve has each shard keep n bytes for a full file system, and the metadata store an eighth of it; 0 for none.
func (c *Config) SetDiskReserve(n int64) {
	n &^= event.BlockSize - 1
	for i := range c.Shards {
		c.Shards[i].DiskReserve = n
	}
	c.Metadata.DiskReserve = homeReserve(n)
}

// SetScrub has all stores read their segments once in a period, to find rot, at most n bytes a second together; 0 for never. A 32nd of
// that is the metadata store's, which is small. To be called behind SetShards.
func (c *Config) SetScrub(period event.Time, n int64) {
	home := n / 32
	c.Metadata.ScrubPeriod, c.Metadata.ScrubRate = period, max(home, 1)
	for i := range c.Shards {
		c.Shards[i].ScrubPeriod, c.Shards[i].ScrubRate = period, max((n-home)/int64(len(c.Shards)), 1)
	}
}

// quorumTimes are the periods of the metadata quorum. A leader that is silent for fetch is replaced within about half of election more, and the
// time in which the disks of most members save a vote.
type quorumTimes struct {
	election, fetch, retry event.Time // raft.Config's
	heartbeat              event.Time // between two signs of life of a broker
	session                event.Time // after which the active controller fences a broker that is silent
	leave                  event.Time // that a broker which is asked to stop waits for others to lead, at most
	tend                   event.Time // between two looks of the active controller at who should lead
}

func (c *Config) quorumTimes() quorumTimes {
	const ms = event.Millisecond
	return quorumTimes{election: 1000 * ms, fetch: 1000 * ms, retry: 400 * ms, heartbeat: 500 * ms, session: 1500 * ms, leave: 3000 * ms, tend: 5000 * ms}
}

// MaxShards is the largest number of shards of a broker: machines are numbered by a byte.
const MaxShards = 255

// SetShards makes it a broker of n shards, and so of n cells, all like the first one. The others draw their identities and
// secrets from dice.
func (c *Config) SetShards(n int, dice controller.Rand) {
	for len(c.Shards) < n {
		s := c.Shards[0]
		s.Directory, s.Secret = uuid(dice), uuid(dice)
		c.Shards = append(c.Shards, s)
	}
	c.Shards = c.Shards[:n]
}

// check says what cannot work.
func (c *Config) check() error {
	if c.Node < 0 {
		return fmt.Errorf("node id %d: it must be at least 0", c.Node)
	}
	if len(c.Shards) < 1 || len(c.Shards) > MaxShards {
		return fmt.Errorf("%d shards: there must be 1 to %d", len(c.Shards), MaxShards)
	}
	if len(c.Endpoints) == 0 {
		return fmt.Errorf("no listener that clients could reach")
	}
	if err := checkStore(&c.Metadata); err != nil {
		return fmt.Errorf("metadata store: %w", err)
	}
	for i := range c.Shards {
		if err := checkStore(&c.Shards[i]); err != nil {
			return fmt.Errorf("shard %d: %w", i, err)
		}
	}
	return nil
}

func checkStore(s *store.Config) error {
	j := ring(s)
	return j.Check()
}

func ring(s *store.Config) journal.Config {
	return journal.Config{
		ChunkSize: s.ChunkSize, MaxChunks: s.MaxChunks, MaxFrame: s.MaxFrame, InFlight: s.InFlight, Writing: s.Writing, Reserve: s.Reserve,
		SealAfter: s.SealAfter,
	}
}

// maxBatch is the largest record batch that a store takes, in bytes: a frame's largest payload, less what may have to
// ride along with it.
func maxBatch(s *store.Config) int64 {
	j := ring(s)
	return int64(j.MaxPayload()) - 2*event.BlockSize
}

// settings are the broker's configurations, with defaults. Topics roll where the store would, unless the operator says
// otherwise.
func (c *Config) settings() (*metadata.Settings, error) {
	limit, set := maxBatch(&c.Shards[0]), slices.Clone(c.Configs)
	for i := range c.Shards {
		limit = min(limit, maxBatch(&c.Shards[i]))
	}
	const key = "log.segment.bytes"
	given := slices.ContainsFunc(set, func(e event.ConfigEntry) bool { return e.Key == key })
	if size := c.Shards[0].SegmentBytes; !given && size != productionSegment {
		set = append(set, event.ConfigEntry{Key: key, Value: strconv.FormatInt(size, 10)})
	}
	const factor = "default.replication.factor"
	if c.Replicas > 0 && !slices.ContainsFunc(set, func(e event.ConfigEntry) bool { return e.Key == factor }) {
		set = append(set, event.ConfigEntry{Key: factor, Value: strconv.Itoa(c.Replicas)})
	}
	return metadata.NewSettings(set, limit)
}

// retentionCheck is how often shards look for what may go; 0 for never, which is what periods beyond a hundred years mean.
func retentionCheck(s *metadata.Settings) event.Time {
	const longest = int64(event.Never / event.Millisecond / 2)
	ms := s.Int64("log.retention.check.interval.ms")
	if ms > longest {
		return 0
	}
	return event.Time(ms) * event.Millisecond
}

func (c *Config) front(i int, s *metadata.Settings) router.Config {
	return router.Config{
		Machine: event.Machine{Role: event.RoleRouter, Index: uint8(i)}, Node: c.Node, Shards: len(c.Shards), Settings: s,
		StartWait: c.StartWait, MaxParked: c.MaxParked, CreateWait: c.CreateWait, IDWait: c.IDWait,
		MaxSessions: max(1, c.MaxSessions/len(c.Shards)), MaxSessionPartitions: c.MaxSessionPartitions, SessionIdle: c.SessionIdle,
		Rand: rand.New(rand.Mix3(binary.LittleEndian.Uint64(c.Incarnation[:8]), binary.LittleEndian.Uint64(c.Incarnation[8:]), uint64(i))),
	}
}
