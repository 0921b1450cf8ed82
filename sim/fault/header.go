package fault

import (
	"github.com/highwater-log/highwater/core/event"
)

// NewHeader generates the topics, clients, sizes and delays of a run from its seed.
func NewHeader(seed uint64, p Profile) Header {
	s := KnobHeader.Rand(seed).Seq()
	h := Header{
		Format: Format, Seed: seed, Profile: p.Name, Label: LabelSurvive,
		Turn:   Pick(s, 1, 2, 4, 16),
		WallMs: 1_700_000_000_000 + int64(s.Below(1_000_000_000)),
		Disk:   drawDisk(s),
		Net:    drawNet(s),
		Store:  drawStore(s),
	}
	workers := NewRand(seed, StreamMessage, 0).Seq()
	h.Shards = Pick(workers, 1, 1, 2, 3, 4)
	if h.Shards > 1 {
		h.MessageDelay = event.Time(workers.LogBetween(1, 2000)) * event.Microsecond
		h.Store.scaleForShards(workers)
	}
	h.Store.DirectBytes, h.Store.DirectWrites = drawDirect(KnobDirectWrites.Rand(seed).Seq())
	reads := KnobReads.Rand(seed).Seq()
	h.Store.IndexBytes, h.Store.MaxReads = Pick[int64](reads, 1, 256, 1024), Pick(reads, 1, 2, 32)
	h.Store.CacheBytes = Pick[int64](reads, 0, 0, 1, 32<<10, 256<<10)
	h.Store.CacheReadAge = Pick(reads, 0, 10*event.Millisecond, event.Second)
	if direct := KnobConcurrentWrites.Rand(seed).Seq(); h.Store.DirectBytes > 0 {
		h.Store.Writing = direct.Between(1, h.Store.InFlight)
	}
	minTopics := 1
	if p.Transactions && p.Plain || p.Compacted && p.Tiered { // each needs a topic of its own
		minTopics = 2
	}
	for _, name := range []string{"alpha", "beta", "gamma"}[:s.Between(minTopics, 3)] {
		h.Topics = append(h.Topics, Topic{
			Name: name, Partitions: int32(s.Between(1, 3)), Segment: Pick(s, 4096, 8192, 16384, 65536, 1<<20),
		})
	}
	if s.OneIn(4) || h.Store.DirectBytes > 0 && s.OneIn(3) {
		h.Topics = append(h.Topics, Topic{Name: "erased", Partitions: 1, Segment: 8192, ToDelete: true})
	}
	for range s.Between(2, 4) {
		h.Clients = append(h.Clients, Client{
			Role: Producer, Idempotent: !s.OneIn(4), InFlight: Pick(s, 1, 2, 3, 4, 5, 5, 5), ByID: s.OneIn(2),
			Timeout: drawTimeout(s),
		})
	}
	for range s.Between(1, 3) {
		h.Clients = append(h.Clients, Client{
			Role: Consumer, ByID: s.OneIn(2), Timeout: drawTimeout(s), MaxWait: int32(s.LogBetween(1, 100)),
			Sessions: workers.OneIn(2),
		})
	}
	h.Clients = append(h.Clients, Client{Role: Admin, Timeout: drawTimeout(s)})
	for i := range h.Topics { // drawn last, so that growth does not affect other values
		if t := &h.Topics[i]; !t.ToDelete && s.OneIn(3) {
			t.GrowsTo = t.Partitions + int32(s.Between(1, 3))
		}
	}
	drawRetention(&h, NewRand(seed, StreamRetention, 0).Seq())
	drawShardCounts(&h, NewRand(seed, StreamShards, 0).Seq())
	if scrub := NewRand(seed, StreamScrub, 0).Seq(); scrub.OneIn(3) || p.ServerDefaults && scrub.OneIn(2) {
		h.Store.ScrubPeriod = event.Time(scrub.LogBetween(5, 1000)) * event.Millisecond
	}
	h.EarlyTicks = true
	h.SessionIdle = 500 * event.Millisecond
	if p.Cluster {
		h.SnapshotPiece = Pick[int32](KnobSnapshotPiece.Rand(seed).Seq(), 0, 300, 1000)
		h.ChangesPerStep = Pick(KnobChangesPerStep.Rand(seed).Seq(), 0, 0, 2, 8)
		drawCluster(&h, &p, NewRand(seed, StreamQuorum, 0).Seq())
	}
	if p.Replicated {
		drawReplication(&h, NewRand(seed, StreamReplication, 0).Seq())
		drawRacks(&h, NewRand(seed, StreamRacks, 0).Seq())
	}
	if p.LogDirs {
		drawLogDirs(&h, NewRand(seed, StreamDiskLoss, 1).Seq())
		h.DiskChanges = p.Enabled(seed, DiskChange) || p.Name == Planned
	}
	h.Upgrade = p.Upgrade
	if p.Upgrade && NewRand(seed, StreamRolling, 46).Seq().OneIn(2) {
		h.UpgradeBy = event.Time(NewRand(seed, StreamRolling, 1).Seq().Between(500, 3000)) * event.Millisecond
	}
	h.NoFinalRestart, h.ServerDefaults = p.NoFinalRestart, p.ServerDefaults
	if p.BadDisk {
		drawBadDisk(&h, NewRand(seed, StreamBadDisk, 0).Seq())
	}
	if p.Enabled(seed, ReplicaDamage) && p.Replicated {
		h.Store.ScrubPeriod = event.Second // only the scrubber finds damage in unread data
	}
	if p.LargeJournal || p.Enabled(seed, JournalDamage) {
		h.Store.keepJournal()
	}
	if s := KnobErasure.Rand(seed).Seq(); p.ServerDefaults && s.OneIn(2) {
		h.Store.EraseAfter = Pick[event.Time](s, 100, 500, 2000) * event.Millisecond
	}
	if s := KnobRetain.Rand(seed).Seq(); p.Retained {
		h.Store.Retain = drawRetainLimits(s)
		fitRetention(&h, s)
	} else if p.ServerDefaults && !s.OneIn(4) {
		h.Store.Retain = drawRetainLimits(s)
		h.Store.Retain.Backlog = Pick[int64](s, 0, 0, 256, 4096)
	}
	h.LazyWatermarks = !KnobLazyWatermarks.Rand(seed).Seq().OneIn(4)
	h.Store.drawEconomies(KnobEconomies.Rand(seed).Seq())
	if p.Enabled(seed, Boundary) {
		drawBoundaries(&h, NewRand(seed, StreamBoundary, 0).Seq())
	}
	drawCapacity(&h, &p)
	if h.Store.EraseAfter > 0 {
		// The eraser needs a chunk to spare besides the active one and the reserve, as the server's smallest ring has.
		h.Store.MaxChunks = max(4, h.Store.MaxChunks)
	}
	drawProducerExpiry(&h, NewRand(seed, StreamRetention, 1).Seq())
	if p.Transactions {
		drawTransactions(&h, p.Plain, KnobTransactions.Rand(seed).Seq())
	}
	if p.Name == TransactionsUnclean {
		h.Transactions.ForcedElections = 2
	}
	if p.Enabled(seed, StaleLeader) {
		allowStaleLeader(&h)
	}
	if p.Compacted {
		drawCompaction(&h, KnobCompaction.Rand(seed).Seq())
	}
	if p.Compacted && p.Tiered { // a compacted topic cannot be tiered
		h.Topics[KnobTieredTopic.Rand(seed).Below(0, 2)].Compacted = nil
	}
	if p.Groups { // last, because other features change partition counts
		h.Groups, h.Topics[0].Partitions, h.Topics[0].GrowsTo = true, GroupPartitions, 0
	}
	if p.Groups || p.Streams {
		fitGroupSession(&h)
	}
	drawPools(&h, &p, KnobPools.Rand(seed).Seq())
	drawBackup(&h, &p, KnobBackup.Rand(seed).Seq())
	return h
}

// drawProducerExpiry makes producers expire in one run out of eight. An expired producer's batches are accepted in any
// order, so each producer has one request in flight.
func drawProducerExpiry(h *Header, s *Seq) {
	if !s.OneIn(8) {
		return
	}
	h.ProducerExpiryMs = int64(s.LogBetween(100, 1000))
	for i := range h.Clients {
		if c := &h.Clients[i]; c.Idempotent {
			c.InFlight, c.Expires = 1, true
		}
	}
}

// drawShardCounts makes the shard count vary across restarts in one run out of four.
func drawShardCounts(h *Header, s *Seq) {
	if !s.OneIn(4) {
		return
	}
	h.ShardCounts = []int{h.WorkerCount()}
	for range s.Between(1, 5) {
		h.ShardCounts = append(h.ShardCounts, s.Between(1, 4))
	}
	if h.MessageDelay == 0 {
		h.MessageDelay = event.Time(s.LogBetween(1, 2000)) * event.Microsecond
	}
}

// drawRetention enables retention in half of all runs, with small limits on size, age or both.
func drawRetention(h *Header, s *Seq) {
	if s.OneIn(2) {
		return
	}
	h.RetentionCheckMs = Pick[int64](s, 2, 20, 200)
	for i := range h.Topics {
		t := &h.Topics[i]
		if s.OneIn(3) {
			t.RetentionBytes = int64(s.LogBetween(1, 64)) << 10
		}
		if s.OneIn(5) {
			t.RetentionMs = int64(s.LogBetween(1, 4000))
		}
		if s.OneIn(5) {
			t.SegmentMs = int64(s.LogBetween(1, 2000))
		}
	}
}

// Roles of clients.
const (
	Producer = "producer"
	Consumer = "consumer"
	Admin    = "admin"
	Explorer = "explorer"
	Member   = "member"
)

func drawTimeout(s *Seq) event.Time { return event.Time(s.LogBetween(200, 3000)) * event.Millisecond }

func drawDisk(s *Seq) DiskTime {
	return DiskTime{
		Read:      event.Time(s.LogBetween(20, 200)) * event.Microsecond,
		Write:     event.Time(s.LogBetween(20, 400)) * event.Microsecond,
		Flush:     event.Time(s.LogBetween(50, 2000)) * event.Microsecond,
		TailRatio: Pick(s, 0, 50, 100, 400),
	}
}

func drawNet(s *Seq) NetTime {
	return NetTime{
		Min:    event.Time(s.LogBetween(20, 500)) * event.Microsecond,
		Tail:   event.Time(s.LogBetween(1, 1000)) * event.Microsecond,
		Buffer: s.LogBetween(512, 65536),
		Split:  Pick(s, 0, 2, 8, 32),
	}
}

// drawDirect enables direct writes in three runs out of four, with a threshold that large batches or a few small ones
// reach.
func drawDirect(s *Seq) (bytes, writes int) {
	return Pick(s, 0, 1024, 4096, 6000), s.Between(1, 8)
}

// drawStore picks small sizes, so that the journal wraps within a run and segments hold only a few batches.
func drawStore(s *Seq) Store {
	chunk := Pick(s, 32, 64, 64, 128) << 10
	return Store{
		InFlight:      s.Between(1, 4),
		ChunkSize:     int64(chunk),
		MaxChunks:     Pick(s, 3, 3, 4, 6),
		MaxFrame:      min(chunk, Pick(s, 32, 64)<<10),
		Reserve:       16 << 10,
		SealAfter:     event.Time(Pick(s, 100, 1000, 5000)) * event.Microsecond,
		WriteBehind:   Pick(s, 4, 8, 16, 64) << 10,
		CheckpointAge: event.Time(Pick(s, 2, 20, 200, 1000)) * event.Millisecond,
		CheckpointAt:  Pick(s, 20, 33, 50),
		TailBytes:     int64(Pick(s, 1, 128, 512)) << 10,
		SegmentBytes:  int64(Pick(s, 4, 16, 64)) << 10,
		IndexInterval: int64(Pick(s, 128, 1024, 4096)),
		MaxReadBytes:  int64(Pick(s, 8, 16, 64)) << 10,
	}
}

// drawEconomies picks the settings that save writes. Frames are packed in only half of the runs, because frames of
// several blocks can tear in more ways, and fill the journal sooner.
func (k *Store) drawEconomies(s *Seq) {
	k.PackFrames = s.OneIn(2)
	k.FillBytes = Pick(s, 0, 16, 32) << 10
	if k.EraseAfter > 0 {
		k.SparePercent = 10_000 // The logs of a run are too short to have a spare otherwise.
	}
}

// scaleForShards compensates for the lower load per shard. Most runs get the smallest journal and infrequent
// checkpoints; otherwise few journals would ever wrap.
func (k *Store) scaleForShards(s *Seq) {
	if s.OneIn(3) {
		return
	}
	k.ChunkSize, k.MaxChunks, k.MaxFrame = 32<<10, 3, 32<<10
	k.CheckpointAge = event.Second
}

// NewLevel returns the newest feature level that the brokers support.
func (h *Header) NewLevel() event.Level {
	if h.Upgrade {
		return event.TestLevel
	}
	return event.MaxLevel
}
