package node

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/http/health"
	"github.com/highwater-log/highwater/server/metrics"
)

// Worker stats are polled every pollInterval. Produce throttling is logged as ended after throttleQuietPeriod without
// a throttled request.
const (
	pollInterval        = time.Second
	throttleQuietPeriod = 5 * time.Second
)

// A slow start logs what it is waiting for.
const (
	firstStartupReport    = 2 * time.Second
	startupReportInterval = 30 * time.Second
)

// maxNamePolls is how many polls a damage report waits for its topic name. A deleted topic never gets one.
const maxNamePolls = 5

// logStatusChanges logs the state changes that matter to operators. It polls the stats that the event loops publish;
// the loops do not log, because writing a log line can block.
func (s *Server) logStatusChanges() {
	w := statusLogger{server: s, workers: make([]workerStatus, len(s.counters.Workers))}
	mirrors := mirrorLogger{conditions: s.conditions}
	shortages := shortagePoller{}
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	began, ready, halted := time.Now(), s.Ready(), s.state.halt
	nextReport := began.Add(firstStartupReport)
	for {
		select {
		case <-ready:
			ready = nil
			s.log.Info("ready", "listening", s.Addresses(), "shards", s.Shards(), "disk_loop", s.DiskLoop(),
				"partitions", s.partitionCount(),
				"took", time.Since(began).Round(time.Millisecond))
		case <-halted:
			halted = nil
			if end := s.state.reason(); end.Code != event.HaltClean {
				s.log.Error("broker halted", "reason", end.Error())
			}
		case <-s.done:
			return
		case now := <-ticker.C:
			w.poll(now)
			mirrors.poll(s.log, s.counters.Workers[0].Read().Mirrors, now)
			if !s.isReady() && now.After(nextReport) {
				nextReport = now.Add(startupReportInterval)
				s.log.Info("not ready yet", "reason", health.Reasons(s.Serving()))
			}
			shortages.poll(s)
		}
	}
}

// partitionCount returns the number of partitions on all workers, as last published.
func (s *Server) partitionCount() (n int) {
	for _, c := range s.counters.Workers {
		n += c.Read().Shard.Store.Partitions
	}
	return n
}

// statusLogger logs the differences between successive worker stats.
type statusLogger struct {
	server  *Server
	workers []workerStatus
	link    linkMonitor
}

// workerStatus records what has already been logged about one worker.
type workerStatus struct {
	stops             stopReporter
	logged            []damagedRange // damaged ranges already logged
	stopped           int            // stopped replicas already logged
	truncated         int            // unclean truncations already logged
	mismatches        int            // replica mismatches already logged
	throttleCount     uint64         // total throttled requests at the last poll
	throttledSince    time.Time
	lastThrottled     time.Time // when throttling was last observed
	throttleBase      uint64    // total throttled requests when throttling began
	prevented         store.PreventedReads
	diskFailed        bool                // the disk failure was logged
	fullSince         time.Time           // zero unless the file system is full
	metadataRepairs   uint64              // metadata log repairs already logged
	tierProblem       string              // the problem of tiered storage logged last
	tierPolls         int                 // polls since then that saw another
	cleanerFailure    string              // the compaction failure logged last
	repaired          int                 // partition repairs already logged
	producers         shard.ProducerStats // at the last poll
	incompleteLeaders uint64
	namePolls         int // consecutive polls that saw damage without a topic name
}

// damagedRange identifies a range of damaged offsets in a partition.
type damagedRange struct {
	tp       event.TP
	from, to int64
}

// poll logs what has changed since the previous poll.
func (w *statusLogger) poll(now time.Time) {
	led, tierProblem := 0, ""
	var shards []shard.Stats
	for i, c := range w.server.counters.Workers {
		s := c.Read()
		led += s.Shard.Replication.Led
		tierProblem = cmp.Or(tierProblem, s.Shard.Tier.LastProblem)
		shards = append(shards, s.Shard)
		w.workers[i].logNewDamage(w.server, &s)
		w.workers[i].stops.report(w.server, &s)
		w.workers[i].logReplicaProblems(w.server, &s)
		w.workers[i].logProducerLimits(w.server, &s)
		w.workers[i].logTierProblems(w.server, i, &s)
		w.workers[i].logThrottling(w.server, i, &s, now)
		w.workers[i].logDiskState(w.server, i, &s, now)
	}
	if led > 0 {
		tierProblem = "" // A leader reports the problem with its partitions.
	}
	w.server.setCondition(finding.RemoteStorageUnusable, "remote.storage.url", tierProblem)
	w.link.poll(w.server.setCondition, shards)
}

// logNewDamage logs damage and repairs that have not been logged yet.
func (c *workerStatus) logNewDamage(server *Server, s *metrics.Snapshot) {
	if s.MetadataRepairs > c.metadataRepairs {
		c.metadataRepairs = s.MetadataRepairs
		server.log.Warn("damage found in the metadata log and repaired from in-memory metadata: no data was lost. " +
			"Check the disk, which returned corrupt data")
	}
	for _, r := range s.Shard.Replication.Repaired.Since(c.repaired) {
		if r.Intact {
			server.logDamage(slog.LevelWarn, "damaged records can be read again: check the disk", &r.DamagedRange)
			continue
		}
		copied := "damaged range"
		if r.FullCopy {
			copied = "whole partition"
		} else if r.StateOnly {
			copied = "producer state of deleted records"
		}
		server.logDamage(slog.LevelWarn, "damage found and repaired from another replica: check the disk",
			&r.DamagedRange,
			"copied", copied)
	}
	c.repaired = s.Shard.Replication.Repaired.Total
	if len(c.logged)+len(s.Damaged) == 0 {
		return
	}
	known, nameless := make(map[damagedRange]bool, len(c.logged)), false
	for _, f := range c.logged {
		known[f] = true
	}
	c.logged = c.logged[:0]
	for i := range s.Damaged {
		d := &s.Damaged[i]
		f := damagedRange{d.TP, d.Damage.From, d.Damage.To}
		if f.tp == metadata.LogTP() && !s.MetadataReadOnly {
			continue // repair is in progress
		}
		if d.Name == "" && !known[f] && c.namePolls < maxNamePolls {
			nameless = true
			continue // the shard has no assignment yet, and the operator needs the topic name
		}
		c.logged = append(c.logged, f)
		if !known[f] {
			msg := "damage found: the partition is offline for appends"
			if f.tp == metadata.LogTP() {
				msg = "damage found in the metadata log: topics cannot be changed, and this broker will refuse to " +
					"restart. Copy its records to another broker while it is still running"
			}
			server.logDamage(slog.LevelError, msg, d)
		}
	}
	c.namePolls++
	if !nameless {
		c.namePolls = 0
	}
}

func (s *Server) logDamage(level slog.Level, msg string, w *replication.DamagedRange, more ...any) {
	found := "read"
	if w.Damage.Kept {
		found = "recovery"
	}
	s.log.Log(context.Background(), level, msg, append([]any{"topic", w.Name, "topic_id", w.TP.Topic.String(),
		"partition", w.TP.Partition, "from", w.Damage.From, "to", w.Damage.To, "found_by", found, "reason",
		w.Damage.Reason}, more...)...)
}

// logReplicaProblems logs replicas that stopped fetching, discarded committed records, or differ from their leader.
func (c *workerStatus) logReplicaProblems(server *Server, s *metrics.Snapshot) {
	for _, r := range s.Shard.Replication.Stopped.Since(c.stopped) {
		server.log.Error("replica stopped: its committed records diverge from the leader's log. Keep this data "+
			"directory: it may hold the only copy",
			"topic", r.Name, "topic_id", r.TP.Topic.String(), "partition", r.TP.Partition, "reason", r.Reason)
	}
	c.stopped = s.Shard.Replication.Stopped.Total
	for _, r := range s.Shard.Replication.UncleanTruncations.Since(c.truncated) {
		server.log.Warn(
			"unclean leader election: this replica discarded committed records and is copying the new leader's log",
			"topic", r.Name, "topic_id", r.TP.Topic.String(), "partition", r.TP.Partition, "reason", r.Reason)
	}
	c.truncated = s.Shard.Replication.UncleanTruncations.Total
	for _, u := range s.Shard.Replication.Mismatches.Since(c.mismatches) {
		server.log.Error("replica mismatch: two replicas hold different committed records, and neither is corrupt. "+
			"Keep both data directories",
			"topic", u.Name, "topic_id", u.TP.Topic.String(), "partition", u.TP.Partition, "from", u.From, "to", u.To,
			"follower", u.Node)
	}
	c.mismatches = s.Shard.Replication.Mismatches.Total
	if text := s.Shard.Cleaner.LastFailure; text != c.cleanerFailure {
		c.cleanerFailure = text
		server.log.Warn("log compaction failed and will be retried", "reason", text)
	}
}

// logProducerLimits logs the effects of the bounds on producer state.
func (c *workerStatus) logProducerLimits(server *Server, s *metrics.Snapshot) {
	now := s.Shard.Producers
	if now.Rejected > c.producers.Rejected {
		server.log.Warn("new producers rejected: a client has reached max.producer.ids.per.partition, or its share of "+
			"that or of memory. Reuse producers, raise the limit or lower producer.id.expiration.ms",
			"batches", now.Rejected-c.producers.Rejected)
	}
	if s.Shard.Replication.IncompleteLeaders > c.incompleteLeaders {
		server.log.Warn("a replica became leader while it was still inheriting producer state: " +
			"a retry of an already deleted batch may be appended again")
	}
	c.producers = now
	c.incompleteLeaders = s.Shard.Replication.IncompleteLeaders
}

// logThrottling logs when back-pressure starts and stops delaying produce requests.
func (c *workerStatus) logThrottling(server *Server, worker int, s *metrics.Snapshot, now time.Time) {
	held := s.Shard.Blocked > 0 || s.Shard.TotalBlocked > c.throttleCount
	switch {
	case held && c.throttledSince.IsZero():
		c.throttledSince, c.throttleBase = now, c.throttleCount
		j := &s.Shard.Store
		server.log.Warn("produce throttled: the disk, the link or a follower cannot keep up. If this lasts, reduce "+
			"the write rate or add capacity",
			"shard", worker, "waiting", s.Shard.Blocked,
			"journal_bytes", j.Occupied+j.Referenced, "journal_capacity", j.Capacity, "unwritten_bytes", j.Unwritten)
	case !held && !c.throttledSince.IsZero() && now.Sub(c.lastThrottled) >= throttleQuietPeriod:
		server.log.Info("produce no longer throttled", "shard", worker, "took",
			c.lastThrottled.Sub(c.throttledSince).Round(time.Second),
			"requests", s.Shard.TotalBlocked-c.throttleBase)
		c.throttledSince = time.Time{}
	}
	if held {
		c.lastThrottled = now
	}
	c.throttleCount = s.Shard.TotalBlocked
}

// logDiskState logs when the disk fails, fills up, or has free space again.
func (c *workerStatus) logDiskState(server *Server, worker int, s *metrics.Snapshot, now time.Time) {
	c.reportPreventedReads(server, worker, s.Shard.Store.Prevented)
	// A damaged shard and a missing directory have their own messages.
	shardFailed := s.Shard.Store.ReadOnly && s.Shard.Unrecoverable == "" && server.dirOf(worker).Offline == ""
	if failed := shardFailed || s.Metadata.ReadOnly; failed && !c.diskFailed {
		c.diskFailed = true
		effect := "writes are rejected, reads are still served"
		if server.dirs.Several() {
			effect = "the shard's replicas are offline"
		}
		cause := "disk failed: "
		if s.Shard.Store.Inaccessible || s.Metadata.Inaccessible {
			cause = "a file is inaccessible: "
		}
		server.log.Error(cause+effect+". 'highwater cluster status' shows whether the store will reopen",
			"shard", worker, "data", server.dirOf(worker).Path)
	}
	switch full := s.Shard.Store.Full || s.Metadata.Full; {
	case full && c.fullSince.IsZero():
		c.fullSince = now
		server.log.Error(
			"file system is full: it takes no new records. Free disk space, or delete records or topics", "shard",
			worker, "data", server.dirOf(worker).Path)
	case !full && !c.fullSince.IsZero():
		server.log.Info("file system has free space again", "shard", worker, "took",
			now.Sub(c.fullSince).Round(time.Second))
		c.fullSince = time.Time{}
		server.conditions.Clear(finding.DiskFull, server.dirOf(worker).Path)
	case s.Shard.Store.Full:
		server.conditions.Report(finding.DiskFull, server.dirOf(worker).Path, "its replicas store no new records")
	}
}
