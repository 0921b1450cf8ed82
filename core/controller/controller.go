package controller

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/controller/placement"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// Rand is the random source for topic IDs, keys and replica placement. The server seeds it from the kernel, and the
// simulator from the run's seed.
type Rand interface{ Uint64() uint64 }

// Config is the fixed configuration of a Controller.
type Config struct {
	// Voters is the number of configured metadata voters, registered or not.
	Voters   int
	Node     event.NodeID       // this broker
	Settings *metadata.Settings // static broker settings
	Rand     Rand
	// Wall returns the time in Unix milliseconds. If it is nil, the clock stands still.
	Wall func() int64
	// Doubt returns how wrong Wall may be. If it is nil, Wall is trusted.
	Doubt func() event.ClockDoubt
	// MaxBytes limits the size of one request's records, which are committed as a single batch.
	MaxBytes int
	// MaxPartitions limits the partitions that one request may create.
	MaxPartitions int
	// MinISR is the cluster-wide min.insync.replicas written at bootstrap. 0 keeps Kafka's default of 1.
	MinISR int
	// MaxTopics limits the topics or config resources in one request.
	MaxTopics int
	// FirstUser holds credential records to append if a broker registers while there are no credentials.
	FirstUser []metadata.Record
	// NodeCertificates means that each broker proves its node ID with a certificate, which unregistering it revokes.
	NodeCertificates bool
}

// Controller turns requests into metadata records. No decision depends on an earlier one.
type Controller struct {
	cfg     Config
	counter placement.Counter
}

// New returns a Controller.
func New(cfg Config) *Controller {
	if cfg.Wall == nil {
		cfg.Wall = func() int64 { return 0 }
	}
	if cfg.Doubt == nil {
		cfg.Doubt = func() event.ClockDoubt { return event.ClockDoubt{} }
	}
	return &Controller{cfg: cfg}
}

// date and reached return the time as event.Event.Date and event.Event.Reached do.
func (c *Controller) date() int64    { return c.cfg.Wall() + c.cfg.Doubt().BehindMs }
func (c *Controller) reached() int64 { return c.cfg.Wall() - c.cfg.Doubt().AheadMs }

// PIDBlockSize is the number of producer IDs allocated to a broker at a time, as in Kafka.
const PIDBlockSize = 1000

const (
	// A cluster's first producer ID is one of firstPIDRange values from metadata.MinProducerID. That leaves over 2^46
	// IDs below 2^48, which a mirror adds to the IDs that it copies. Such IDs are also exact in clients that hold them
	// as floating-point numbers.
	firstPIDRange = 1 << 47
	// sourcePIDs is the number of IDs that are left to each source of a copy, from its first one.
	sourcePIDs = 1 << 36
)

// firstProducerID returns where the cluster with the given ID starts to allocate.
func firstProducerID(cluster string) int64 {
	return metadata.MinProducerID + int64(rand.New(0).Split(cluster).Uint64()%firstPIDRange)
}

// nextProducerID returns the start of the next block, which lies outside the range of every cluster from which a topic
// has been copied. A producer keeps its ID when a restored or promoted cluster takes over the address, and if a
// producer of that cluster had the same ID, partitions would discard the batches of one as duplicates of the other's.
func nextProducerID(im *metadata.Image) int64 {
	own := firstProducerID(im.ClusterID())
	next := max(im.NextProducerID(), own)
	for _, first := range sourceRanges(im) {
		if next <= first-PIDBlockSize || next >= first+sourcePIDs {
			continue
		}
		next = first + sourcePIDs
		if own < first { // Two clusters that copy from each other must not move to the same IDs.
			next += sourcePIDs
		}
	}
	return next
}

// sourceRanges returns the first producer IDs of the other clusters that any origin names, in order.
func sourceRanges(im *metadata.Image) []int64 {
	if !im.HasCopies() {
		return nil
	}
	own, firsts := im.ClusterID(), map[int64]bool{}
	for t := range im.StoredTopics() {
		origin, _ := im.Origin(t.Name)
		for _, cluster := range origin.Clusters {
			if cluster != own {
				firsts[firstProducerID(cluster)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(firsts))
}

// ProducerIDs allocates a block of producer IDs. It returns no records if the broker is not registered or the IDs are
// exhausted.
func (c *Controller) ProducerIDs(im *metadata.Image, node event.NodeID) ([]metadata.Record, event.PIDBlock) {
	b, first := im.Broker(node), nextProducerID(im)
	if b == nil || first > 1<<63-1-PIDBlockSize {
		return nil, event.PIDBlock{}
	}
	r := &metadata.ProducerIDsRecord{Broker: node, Epoch: b.Epoch, Next: first + PIDBlockSize}
	return []metadata.Record{r}, event.PIDBlock{First: first, Count: PIDBlockSize}
}

// SkipProducerIDs returns the record that follows a quorum recovery. The lost voters may have allocated blocks that
// the surviving log lacks, and partitions would discard the batches of a second producer with such an ID as duplicates.
func (c *Controller) SkipProducerIDs(im *metadata.Image) []metadata.Record {
	next := nextProducerID(im) + 1_000_000*PIDBlockSize
	return []metadata.Record{&metadata.ProducerIDsRecord{Broker: event.NoNode, Epoch: -1, Next: next}}
}

// encodedSize returns an upper bound on the bytes that records occupy in a batch.
func encodedSize(records []metadata.Record) int {
	const overhead = 16 // per record: lengths, deltas and a null key
	n := 0
	for _, r := range records {
		n += len(metadata.Append(nil, r)) + overhead
	}
	return n
}

// newTopicID returns an unused random topic ID: a version 4 UUID (RFC 9562) with 122 random bits.
func (c *Controller) newTopicID(im *metadata.Image) event.UUID {
	for {
		var id event.UUID
		for half := range 2 {
			bits := c.cfg.Rand.Uint64()
			for i := range 8 {
				id[half*8+i] = byte(bits >> (8 * i))
			}
		}
		id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
		// An ID whose base64 form starts with '-' would look like a command-line flag.
		if !metadata.ReservedID(id) && metadata.IDString(id)[0] != '-' && im.StoredTopic(id) == nil {
			return id
		}
	}
}
