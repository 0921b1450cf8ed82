package backup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

const (
	fetchWaitMs = 100
	// maxStall is how long the leaders may return no records, for example while they read from remote storage. A
	// leader that defers a read still works, and the wait for a turn grows with the number of its readers.
	maxStall = 10 * event.Second

	// fetchBudget is the duration of a fetch up to which a reduced size grows again.
	fetchBudget   = 500 * event.Millisecond
	minFetchBytes = 16 << 10
)

// source is what a Copier knows about the partition behind a Log.
type source struct {
	leader       event.Leader
	fetchedEpoch int32 // the leader's epoch in the last successful fetch, or -1
	restarted    bool
	isNew        bool        // it has appeared during the backup, and its leader has yet to report an offset
	lastRead     *logRead    // of the last response with records, or nil
	goal         int64       // the end of the first copy, or -1 before it; 0 once that is complete or discarded
	discardedAt  *event.Time // when the Copier first discarded records that it had fetched, or nil
}

// logRead identifies the replica that records came from, and the removals that it had made.
type logRead struct {
	leaderEpoch int32
	purged      int64
}

// trim drops the chunks below a log start offset. If that has decreased, as in a failback, the copy starts again.
func (l *Log) trim(start int64) {
	if mutant.Enabled(mutant.BackupKeepsOldStart) {
		start = max(start, l.Start)
	}
	if start < l.Start || start > l.Next || len(l.Chunks) == 0 {
		*l = Log{Start: start, Next: start, Epoch: -1}
		return
	}
	l.Start = start
	l.Chunks = slices.DeleteFunc(l.Chunks, func(c Chunk) bool { return c.Next <= l.Start })
	l.Gaps = slices.DeleteFunc(l.Gaps, func(g Gap) bool { return g.Below != 0 && g.Below <= l.Start })
}

// restart discards the copy of a log. That ends the attempt, except the first time before the cut: thousands of logs
// may need it after a long pause between backups. A log whose copies are discarded for too long is given up.
func (c *Copier) restart(s *scan, cutting bool, condition, remedy string) error {
	*s.log = Log{Start: s.log.Start, Next: s.log.Start, Epoch: -1}
	s.pending, s.late = nil, nil
	source, culprit := c.sources[s.log], s.omissionf(remedy, "%s, so its copy was discarded", condition)
	switch {
	case source.lastRead == nil: // The copy was that of an earlier backup.
	case source.discardedAt == nil:
		source.discardedAt = new(c.env.Now())
		source.goal = 0
	case c.env.Now() > *source.discardedAt+c.cfg.RetryFor:
		c.omit(culprit)
	}
	if !cutting && !source.restarted {
		source.restarted = true
		return nil
	}
	return failedBy(culprit)
}

// copyTo copies each log up to its offset in ends. seeds is nil before the cut, when every batch is a seed.
func (c *Copier) copyTo(ends, seeds []int64) error {
	// A log is fetched even if it has not grown, because only a fetch shows that the leader has the copied records.
	var culprits []Omission
	failed := map[subject]bool{}
	isDone := func(i int) bool {
		s := c.cutter.scans[i]
		l, source := s.log, c.sources[s.log]
		isCopied := l.Next >= ends[i] && (len(l.Chunks) == 0 || source.fetchedEpoch == source.leader.Epoch)
		return isCopied || s.dropped || failed[subject{topic: s.topic.Name, partition: s.partition}] ||
			c.isOmitted(s.topic.Name, s.partition)
	}
	queue := slices.DeleteFunc(c.activeScans(), isDone)
	for movedAt := c.env.Now(); len(queue) > 0; {
		began := c.env.Now()
		moved, deferred, failures, err := c.fetch(queue, ends, seeds)
		if err != nil {
			return err
		}
		if len(moved) > 0 || deferred {
			movedAt = c.env.Now()
			c.countCopying(moved, ends, movedAt-began)
		}
		failures, err = c.withoutDeleted(failures)
		if err != nil {
			return err
		}
		culprits = append(culprits, failures...)
		// A partial backup continues, and so finds the other damaged logs in one attempt.
		if len(culprits) > 0 && len(c.omitted) == 0 {
			break
		}
		for _, o := range failures {
			failed[o.subject()] = true
		}

		// The logs that have had records go last, so that they do not fill every response.
		queue = slices.DeleteFunc(queue, func(i int) bool { return slices.Contains(moved, i) })
		queue = slices.DeleteFunc(append(queue, moved...), isDone)
		if len(queue) > 0 && c.env.Now() > movedAt+maxStall {
			for _, i := range queue {
				s := c.cutter.scans[i]
				culprits = append(culprits, s.omissionf(remedyRepair, "returns no records at offset %d", s.log.Next))
			}
			break
		}

		remaining := int64(0)
		for _, i := range queue {
			remaining += max(ends[i]-c.cutter.scans[i].log.Next, 0)
		}
		if err := c.env.Report(remaining, seeds == nil); err != nil {
			return err
		}
	}
	return failedBy(culprits...)
}

// countCopying accounts for a fetch in which some logs have advanced, or have waited for their turn.
func (c *Copier) countCopying(moved []int, ends []int64, took event.Time) {
	c.copying += took
	isProgress := false
	for _, i := range moved {
		l := c.cutter.scans[i].log
		source := c.sources[l]
		if source.goal < 0 {
			source.goal = ends[i]
		}
		isProgress = isProgress || source.goal > 0
		if l.Next >= source.goal {
			source.goal = 0
		}
	}
	if isProgress {
		c.progress += took
	}
}

// fetch sends one request to each leader of the logs in queue, and returns those that have advanced or failed.
// deferred reports whether a leader has had no room on its link for one of them.
func (c *Copier) fetch(queue []int, ends, seeds []int64) (moved []int, deferred bool, culprits []Omission, err error) {
	var shares []*share
	var calls []Call
	for _, share := range c.byLeader(queue) {
		if !slices.ContainsFunc(calls, func(call Call) bool { return call.Broker == share.broker }) {
			shares = append(shares, share)
			calls = append(calls, Call{share.broker, c.fetchRequest(share)})
		}
	}
	began := c.env.Now()
	results, err := c.env.Call(calls)
	if err != nil {
		return nil, false, nil, err
	}
	hasFailed := func(r event.MirrorResult) bool { return r.Error != "" }
	if took := c.env.Now() - began; slices.ContainsFunc(results, hasFailed) {
		c.fetchSize.OnFailure(took)
	} else {
		c.fetchSize.OnResponse(took, fetchBudget)
	}
	for n := range results {
		if hasFailed(results[n]) {
			culprits = append(culprits, c.unreachable(shares[n], results[n].Error)...)
			continue
		}
		reply := results[n].Reply.(*event.FetchReply)
		for j, i := range shares[n].scans {
			s, result := c.cutter.scans[i], &reply.Partitions[j]
			result.Code = cmp.Or(reply.Code, result.Code)
			seedEnd := ends[i]
			if seeds != nil {
				seedEnd = seeds[i]
			}
			before := s.log.Next
			err := c.accept(s, result, ends[i], seedEnd, seeds != nil)
			if failed, again := errors.AsType[*temporary](err); again {
				culprits = append(culprits, failed.culprits...)
			} else if err != nil {
				return nil, false, nil, err
			}
			deferred = deferred || result.Deferred
			if s.log.Next > before {
				moved = append(moved, i)
			}
		}
	}
	return moved, deferred, culprits, nil
}

func (c *Copier) fetchRequest(share *share) *event.Fetch {
	req := &event.Fetch{MaxWaitMs: fetchWaitMs, MinBytes: 1, MaxBytes: c.fetchSize.Bytes()}
	for _, i := range share.scans {
		s := c.cutter.scans[i]
		req.Partitions = append(req.Partitions, event.FetchPartition{
			Name: s.topic.Name, ID: s.topic.ID, Partition: s.partition, CurrentEpoch: c.sources[s.log].leader.Epoch,
			LastFetchedEpoch: s.log.Epoch, Offset: s.log.Next, MaxBytes: c.fetchSize.Bytes(),
		})
	}
	return req
}

// accept stores the batches of a response that begin below end. Those below seedEnd are seeds.
func (c *Copier) accept(s *scan, result *event.FetchPartitionReply, end, seedEnd int64, cutting bool) error {
	l := s.log
	switch {
	case result.Code == event.CodeThrottlingQuotaExceeded:
		return nil
	case result.Code == event.CodeOffsetOutOfRange && l.Next > end, result.Code == event.CodeNone && result.Diverging:
		return c.restart(s, cutting, "has been truncated", remedyRepeat)
	case result.Code != event.CodeNone:
		condition := fmt.Sprint("cannot be read at offset ", l.Next)
		return failedBy(c.refused(s.topic.Name, s.partition, result.Code, condition)...)
	case c.hasMissedRemovals(l, result):
		return c.restart(s, cutting, "has lost tombstones or markers to compaction before they were copied",
			"raise its delete.retention.ms above the time that a copy takes, raise --rate, or use --exclude")
	}
	source := c.sources[l]
	source.fetchedEpoch = source.leader.Epoch
	if len(result.Records) > 0 {
		source.lastRead = &logRead{source.leader.Epoch, result.Purged}
	}

	batches, next, epoch, gap := selectBatches(l, result.Records, end)
	if len(batches) > 0 && len(l.Chunks) > 0 && record.Batch(batches[0]).BaseOffset() < l.Next {
		return c.restart(s, cutting, "has other batches than before", remedyRepeat)
	}
	overtaken := gap >= 0 && cutting
	if mutant.Enabled(mutant.BackupIgnoresCompaction) {
		overtaken = false
	}
	if overtaken { // BA-4
		return failedBy(s.omissionf("raise its min.compaction.lag.ms", "was compacted during the cut"))
	}
	if len(batches) > 0 {
		if len(l.Chunks) == 0 || result.Clean < l.Clean {
			l.Clean = result.Clean
		}
		if err := c.store(s, batches, seedEnd); err != nil {
			return err
		}
	}
	if n := len(l.Gaps); gap >= 0 && (n == 0 || l.Gaps[n-1].Below != 0) {
		l.Gaps = append(l.Gaps, Gap{First: gap})
	}
	l.Next, l.Epoch = next, epoch
	return nil
}

// hasMissedRemovals reports whether the leader may have removed a tombstone for a copied record, or the marker of a
// transaction that is open in the copy. A follower applies the same rules.
func (c *Copier) hasMissedRemovals(l *Log, result *event.FetchPartitionReply) bool {
	if mutant.Enabled(mutant.BackupMissesTombstones) {
		return false
	}
	if len(l.Chunks) == 0 || len(result.Records) == 0 || result.Purged <= l.Next {
		return false
	}
	source := c.sources[l]
	unchanged := source.lastRead != nil && *source.lastRead == logRead{source.leader.Epoch, result.Purged}
	return result.Purged > l.Clean || len(l.Open) > 0 && !unchanged
}

// selectBatches returns the batches with records that continue l and begin below end, and the position and leader epoch
// after them. gap is the first offset at which records may have been removed, or -1.
func selectBatches(l *Log, fetched [][]byte, end int64) (batches [][]byte, next int64, epoch int32, gap int64) {
	next, epoch, gap = l.Next, l.Epoch, -1
	for _, data := range fetched {
		b := record.Batch(data)
		if next >= end {
			break
		}
		if b.NextOffset() <= next {
			continue
		}
		if gap < 0 && (b.BaseOffset() > next || b.Count() <= b.LastOffsetDelta()) {
			gap = next
		}
		if b.BaseOffset() >= end {
			return batches, end, epoch, gap
		}
		next, epoch = b.NextOffset(), b.LeaderEpoch()
		if b.Count() > 0 {
			batches = append(batches, b)
		}
	}
	return batches, next, epoch, gap
}

// store adds batches to the chunks of a log, and shows them to the cutter.
func (c *Copier) store(s *scan, batches [][]byte, seedEnd int64) error {
	at, err := c.env.Store(batches)
	if err != nil {
		return err
	}
	l := s.log
	if n := len(l.Chunks); n == 0 || l.Chunks[n-1].Object != at.Object || l.Chunks[n-1].At+l.Chunks[n-1].Size != at.At {
		l.Chunks = append(l.Chunks, Chunk{Location: at})
	}
	chunk := &l.Chunks[len(l.Chunks)-1]
	for _, data := range batches {
		b := record.Batch(data)
		if chunk.Size > 0 && b.BaseOffset() < chunk.Next {
			invariant.Violated("BA-5: %s stores a batch at offset %d after offset %d", s, b.BaseOffset(), chunk.Next)
		}
		chunk.add(b)
		if err := c.cutter.observe(s, b, b.BaseOffset() < seedEnd); err != nil {
			return c.restart(s, true, fmt.Sprintf("cannot be cut (%v)", err), remedyRepair)
		}
	}
	return nil
}
