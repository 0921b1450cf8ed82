package brokertest

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
)

// Tiny returns a single-shard configuration with small random sizes, so that journals wrap, segments roll and
// checkpoints happen within a few hundred batches. The caller sets Node and Endpoints. Recorded simulation plans depend
// on the Split labels and the order of the draws.
func Tiny(source *rand.Source) broker.Config {
	randomStore := func(s *rand.Source) store.Config {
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
		}
	}
	shard := randomStore(source.Split("shard"))
	c := broker.Config{
		Rand:          source.Split("dice"),
		Metadata:      randomStore(source.Split("home")),
		Shards:        []store.Config{shard},
		Lag:           2 * event.Second,
		StartWait:     10 * event.Second,
		CreateWait:    event.Second,
		IDWait:        5 * event.Second,
		MaxParked:     1 + source.Split("parked").IntN(64),
		MaxPartitions: 100,
		MaxTopics:     20,
		SessionBytes:  int64(8+8*source.Split("sessions").IntN(8)) << 10,
		SessionIdle:   120 * event.Second,
		SnapshotBytes: 1 << 10 << source.Split("snapshot").IntN(8),
	}
	if s := source.Split("lent"); s.IntN(8) == 0 {
		c.MaxResponseBytes = 1 << 10 << s.IntN(8)
	}
	if s := source.Split("bulk"); s.IntN(4) > 0 {
		c.CatchUpBytes = 8 << 10 << s.IntN(4)
		c.CatchUpRate = []int64{0, 500_000, 4_000_000}[s.IntN(3)]
	}
	c.FlowUnit = 2 << 10 << (2 * source.Split("flow").IntN(4))
	// IDs, secrets and the allocator are the same as in production.
	base := broker.Production(source.Split("identity"))
	c.Cluster, c.Incarnation = base.Cluster, base.Incarnation
	inherit := func(to, from *store.Config) {
		to.Directory, to.Secret, to.Alloc = from.Directory, from.Secret, from.Alloc
	}
	inherit(&c.Metadata, &base.Metadata)
	inherit(&c.Shards[0], &base.Shards[0])
	AllowAnyTimestamps(&c)
	c.Server.Defaults = append(c.Server.Defaults,
		event.ConfigEntry{Key: metadata.ReplicaSelector, Value: metadata.RackAwareSelector})
	return c
}

// AllowAnyTimestamps lifts the defaults that relate the timestamps of records to the broker's clock, which a simulation
// moves by days at a time. A topic can still set message.timestamp.after.max.ms.
func AllowAnyTimestamps(c *broker.Config) {
	c.Server.Defaults = append(c.Server.Defaults,
		event.ConfigEntry{Key: "log.message.timestamp.after.max.ms", Value: "9223372036854775807"})
	for i := range c.Shards {
		c.Shards[i].EarlyRolls = 0
	}
}
