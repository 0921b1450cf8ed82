package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/net/kafka"
)

// collector reads its source at each scrape.
type collector struct{ source Source }

// NewCollector returns a Prometheus collector for source.
func NewCollector(source Source) prometheus.Collector { return collector{source} }

// Describe implements prometheus.Collector.
func (c collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range descs {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(to chan<- prometheus.Metric) {
	b := c.source.Counts()
	b.collectRequests(to)
	b.Connections.collect(to)
	b.peers.collect(to)
	gauges := c.source.Gauges()
	gauges.collect(to)
	gauges.collectFindings(to)
	gauges.GroupLag.collect(to)
	collectMirrors(to, b.Workers[0].Read().Mirrors)
	collectBackups(to, b.Workers[0].Read().Image)
	b.Principals.collect(to)
	b.collectTopics(to)
	for i, worker := range b.Workers {
		worker.collect(to, i)
	}
	b.collectTotals(to)
}

func counter[T ~uint64 | ~int](to chan<- prometheus.Metric, d *prometheus.Desc, v T, labels ...string) {
	to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

func gauge[T ~int64 | ~int](to chan<- prometheus.Metric, d *prometheus.Desc, v T, labels ...string) {
	to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// apiName returns the name of the API at index i of kafka.APIs.
func apiName(i int) string {
	if known := kafka.APIs(); i < len(known) {
		return known[i].Name
	}
	if i == operationIndex {
		return "HighwaterOperation"
	}
	return "unknown"
}

func (b *Broker) collectRequests(to chan<- prometheus.Metric) {
	var received, sent, fetched uint64
	for i := range b.stripes {
		s := &b.stripes[i]
		received += s.received.Load()
		sent += s.sent.Load()
		fetched += s.fetched.Load()
	}
	counter(to, receivedBytes, received)
	counter(to, sentBytes, sent)
	counter(to, fetchedBytes, fetched)
	for api := range operationIndex + 1 {
		var t total
		for i := range b.stripes {
			t.add(&b.stripes[i].requests[api])
		}
		counter(to, requestsTotal, t.count(), apiName(api))
		to <- t.metric(requestSeconds, apiName(api))
	}
	for api := range b.errors {
		for i := range b.errors[api] {
			if n := b.errors[api][i].Load(); n > 0 {
				counter(to, requestErrors, n, apiName(api), codeName(i-1))
			}
		}
	}
}

func (c *Connections) collect(to chan<- prometheus.Metric) {
	counter(to, connectionsOpened, c.opened.Load())
	for r := range numRejectReasons {
		counter(to, connectionsRejected, c.rejected[r].Load(), r.String())
	}
	for e := range numCloseReasons {
		counter(to, connectionsClosed, c.closed[e].Load(), e.String())
	}
}

func (f Gauges) collect(to chan<- prometheus.Metric) {
	gauge(to, connections, f.Connections)
	gauge(to, partitionsLeaderless, f.Leaderless)
	gauge(to, trashTopics, f.TrashTopics)
	gauge(to, trashPartitions, f.TrashPartitions)
	gauge(to, requestsInFlight, f.InFlight)
	gauge(to, requestBytes, f.RequestBytes)
	gauge(to, requestBytesLimit, f.RequestBytesLimit)
	gauge(to, connectionBytes, f.ConnectionBytes)
	gauge(to, bufferBytes, f.BuffersUsed, "used")
	gauge(to, bufferBytes, f.BuffersFree, "free")
	gauge(to, memoryBudget, f.MemoryBudget)
	gauge(to, memoryExceeded, boolToInt(f.MemoryExceeded))
	if f.DiskKnown {
		gauge(to, diskFree, f.DiskFree)
		gauge(to, diskSize, f.DiskSize)
	}
	gauge(to, readyNow, boolToInt(f.Ready))
}

// collect emits the per-shard metrics.
func (w *Worker) collect(to chan<- prometheus.Metric, number int) {
	s, worker := w.Read(), strconv.Itoa(number)
	counter(to, loopTurns, s.Turns, worker)
	counter(to, loopEvents, s.Events, worker)
	gauge(to, partitions, s.Shard.Store.Partitions, worker)
	gauge(to, produceWaiting, s.Shard.Blocked, worker)
	gauge(to, producersLargest, s.Shard.Producers.Largest, worker)
	counter(to, producersExpired, s.Shard.Producers.Expired, worker)
	counter(to, producersEvicted, s.Shard.Producers.Evicted, worker)
	counter(to, producersRejected, s.Shard.Producers.Rejected, worker)
	counter(to, producersIncomplete, s.Shard.Replication.IncompleteLeaders, worker)
	gauge(to, txnOpen, s.Shard.Transactions.Open, worker)
	gauge(to, txnOldest, s.Shard.Transactions.Oldest/event.Second, worker)
	gauge(to, txnStableLag, s.Shard.Transactions.StableLag, worker)
	counter(to, produceThrottled, s.Shard.TotalBlocked, worker)
	counter(to, appendedBatches, s.Shard.Batches, worker)
	counter(to, appendedRecords, s.Shard.Records, worker)
	counter(to, appendedBytes, s.Shard.Bytes, worker)
	collectReplicas(to, &s.Shard, worker)
	gauge(to, tailBytes, s.Shard.Store.Unwritten, worker, "unwritten")
	gauge(to, tailBytes, s.Shard.Store.Cached, worker, "cached")
	gauge(to, cacheBytes, s.Shard.Store.ReadCache.Bytes, worker)
	counter(to, cacheServed, s.Shard.Store.ReadCache.Served, worker)
	counter(to, cacheLoaded, s.Shard.Store.ReadCache.Loaded, worker)
	gauge(to, retainedBytes, s.Shard.Store.Retained.Live, worker, "live")
	gauge(to, retainedBytes, s.Shard.Store.Retained.Unused, worker, "unused")
	gauge(to, retainedBytes, s.Shard.Store.Retained.Free, worker, "free")
	counter(to, retainedMoved, s.Shard.Store.Retained.Moved, worker)
	w.collectScrub(to, s.Shard.Store.Scrub, s.Metadata.Scrub, worker)
	collectTier(to, &s.Shard.Tier, worker)
	collectCleaner(to, &s.Shard.Cleaner, worker)
	collectStore(to, &s.Shard.Store, "shard-"+worker)
	if s.Metadata != (store.Stats{}) {
		collectStore(to, &s.Metadata, "home")
		collectQuorum(to, &s.Stats)
		collectHealing(to, &s.Stats)
	}
}

func collectQuorum(to chan<- prometheus.Metric, s *broker.Stats) {
	gauge(to, isController, boolToInt(s.IsController))
	gauge(to, controllerKnown, boolToInt(s.HasController))
}

// collectReplicas emits a shard's replication metrics.
func collectReplicas(to chan<- prometheus.Metric, s *shard.Stats, worker string) {
	gauge(to, partitionsLed, s.Replication.Led, worker)
	gauge(to, partitionsFollowed, s.Replication.Followed, worker)
	gauge(to, trashBytes, s.TrashBytes, worker)
	gauge(to, underReplicated, s.Replication.UnderReplicated, worker)
	gauge(to, underMinISR, s.Replication.UnderMinISR, worker)
	gauge(to, followerLag, s.Replication.Lag, worker)
	counter(to, isrChanges, s.Replication.Shrinks, worker, "shrink")
	counter(to, isrChanges, s.Replication.Expansions, worker, "expand")
	counter(to, replicasStopped, s.Replication.Stopped.Total, worker)
	counter(to, uncleanTruncations, s.Replication.UncleanTruncations.Total, worker)
	counter(to, replicaMismatches, s.Replication.Mismatches.Total, worker)
	counter(to, replicatedBytes, s.Replication.CopiedBytes, worker)
	counter(to, bulkBytes, uint64(s.Sent.Bulk), worker, "send")
	counter(to, bulkBytes, uint64(s.Received.Bulk), worker, "receive")
	gauge(to, bulkWaiting, s.Sent.Waiting, worker, "send")
	gauge(to, bulkWaiting, s.Received.Waiting, worker, "receive")
	counter(to, partitionsRepaired, s.Replication.Repaired.Total, worker)
	counter(to, compactionResets, s.Replication.CompactionResets, worker)
}

func collectCleaner(to chan<- prometheus.Metric, s *shard.CleanerStats, worker string) {
	counter(to, compactionPasses, s.Passes, worker)
	counter(to, compactionBytesRead, s.BytesRead, worker)
	counter(to, compactionBytesWritten, s.BytesWritten, worker)
	counter(to, compactionRecordsRemoved, s.RecordsRemoved, worker)
	counter(to, compactionFailures, s.Failures, worker)
}

// collectScrub emits the combined scrub metrics of a worker's shard and metadata store, if any. The age is based on
// the latest turn, so it keeps growing when no new snapshot is published.
func (w *Worker) collectScrub(to chan<- prometheus.Metric, s, meta store.ScrubStats, worker string) {
	counter(to, scrubbedBytes, s.Bytes+meta.Bytes, worker)
	counter(to, scrubbed, s.Segments+meta.Segments, worker)
	counter(to, scrubFound, s.Found+meta.Found, worker)
	ended := s.Ended
	if meta.Ended > 0 {
		ended = min(ended, meta.Ended)
	}
	age := event.Time(0)
	if ended > 0 {
		age = max(w.LastTurn()-ended, 0)
	}
	gauge(to, scrubAge, int64(age/event.Second), worker)
}

// collectStore emits the metrics common to shard and metadata stores. name is the store's directory.
func collectStore(to chan<- prometheus.Metric, s *store.Stats, name string) {
	gauge(to, journalOccupied, s.Occupied+s.Referenced, name)
	gauge(to, journalCapacity, s.Capacity, name)
	gauge(to, journalInFlight, s.InFlight, name)
	counter(to, readFailures, s.BadReads, name)
	gauge(to, diskFull, boolToInt(s.Full), name)
	gauge(to, diskFailed, boolToInt(s.ReadOnly), name)
}

// collectTotals emits the metrics that are summed over all workers.
func (b *Broker) collectTotals(to chan<- prometheus.Metric) {
	var flushes [numTargets]total
	atStart, byReader := 0, 0
	for _, c := range b.Workers {
		for t := range numTargets {
			flushes[t].add(&c.flushes[t])
		}
		lost, unreadable := countOffline(c.Read().Damaged)
		atStart, byReader = atStart+lost, byReader+unreadable
	}
	for t := range numTargets {
		to <- flushes[t].metric(flushSeconds, t.String())
	}
	gauge(to, partitionsOffline, atStart, "recovery")
	gauge(to, partitionsOffline, byReader, "read")
}

// countOffline counts damaged partitions by whether their first damage was found by recovery or by a read.
func countOffline(damaged []replication.DamagedRange) (recovery, read int) {
	for i := range damaged {
		switch w := &damaged[i]; {
		case i > 0 && damaged[i-1].TP == w.TP:
		case w.Damage.Kept:
			recovery++
		default:
			read++
		}
	}
	return recovery, read
}
