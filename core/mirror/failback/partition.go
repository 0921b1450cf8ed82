package failback

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fetchsize"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// Partition is what a failback does to one local partition.
type Partition struct {
	Partition int32 `json:"partition"`
	// Divergence is the first offset at which the two logs are not known to be the same. The local records from there
	// to End, the high watermark, are discarded.
	Divergence int64 `json:"divergence_offset"`
	End        int64 `json:"end_offset"`
	SourceEnd  int64 `json:"source_end_offset"`
	// Records and Bytes measure what is discarded. They include aborted transactions, and Bytes also markers.
	Records int64 `json:"discarded_records"`
	Bytes   int64 `json:"discarded_bytes"`
	// Commits counts the discarded commit markers. Their transactions also lose their records below Divergence, which
	// the source has aborted.
	Commits int64 `json:"discarded_commits"`
	// Expired counts the local offsets below Divergence that the source has deleted, and that are deleted here too.
	Expired int64 `json:"expired_offsets"`
	// Recopy is why the records below Divergence are copied again too, or "" if they are kept.
	Recopy string `json:"recopy_reason,omitempty"`

	truncation event.Truncation
	last       batchID // the last discarded batch that is no abort marker, if there is one
}

// batchID identifies a batch of the local log, and everything before it.
type batchID struct {
	end   int64
	epoch int32
}

// discard counts a batch. Its records below offset from have been deleted.
func (p *Partition) discard(b record.Batch, from int64) {
	p.Bytes += int64(len(b))
	switch marker, isMarker := b.Marker(); {
	case !isMarker:
		p.Records += min(int64(b.Count()), b.NextOffset()-from)
	case marker.Commit:
		p.Commits++
	default:
		return
	}
	p.last = batchID{b.NextOffset(), b.LeaderEpoch()}
}

const (
	fetchWaitMs = 2000 // for a read from remote storage

	// The bounds on the size of a response, when the discarded records are counted.
	minFetchBytes = 32 << 10
	maxFetchBytes = 512 << 10
)

// remoteLog reads a partition of either cluster, in one leader epoch.
type remoteLog struct {
	cluster    Cluster
	topic      *event.MetadataTopicReply
	partition  int32
	where      string // for error messages
	start, end int64
	clean      int64 // compaction may have removed records below this offset
}

func (l *remoteLog) leader() event.Leader { return l.topic.Partitions[l.partition].Leader }

func (l *remoteLog) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot read %s-%d%s: %w", l.topic.Name, l.partition, l.where, err)
}

func (l *remoteLog) listOffset(timestamp int64) (int64, error) {
	if l.leader().Node < 0 {
		return 0, l.wrap(errorOf(event.CodeLeaderNotAvailable, ""))
	}
	reply, err := call[*event.ListOffsetsReply](l.cluster, l.leader().Node, &event.ListOffsets{
		Partitions: []event.ListOffsetsPartition{
			{Name: l.topic.Name, Partition: l.partition, CurrentEpoch: l.leader().Epoch, Timestamp: timestamp},
		},
	})
	if err != nil {
		return 0, l.wrap(err)
	}
	result := reply.Partitions[0]
	return result.Offset, l.wrap(errorOf(result.Code, ""))
}

// open reads the bounds of the log, and how far it has been compacted.
func (l *remoteLog) open() (err error) {
	l.start, err = l.listOffset(event.TimestampEarliest)
	if err != nil {
		return err
	}
	l.end, err = l.listOffset(event.TimestampLatest)
	if err != nil || l.start >= l.end {
		return err
	}
	_, err = l.fetch(l.end-1, 1)
	return err
}

// fetch returns at least one batch, from the one that ends after offset.
func (l *remoteLog) fetch(offset int64, size int32) (batches [][]byte, err error) {
	for empty := 0; empty < maxEmptyFetches; {
		batches, err = l.fetchOnce(offset, size)
		switch {
		case errors.Is(err, errDeferred):
		case errors.Is(err, errHeldBack):
			empty++
		default:
			return batches, err
		}
	}
	return nil, err
}

// maxEmptyFetches limits the attempts to read from a leader that returns no records and gives no reason. One that
// defers the read still works, and the wait for a turn grows with the number of its readers.
const maxEmptyFetches = 10

var (
	errDeferred = errors.New("the leader has deferred the read")
	errHeldBack = errors.New("the leader has returned no records, and may be overloaded")
)

func (l *remoteLog) fetchOnce(offset int64, size int32) ([][]byte, error) {
	reply, err := call[*event.FetchReply](l.cluster, l.leader().Node, &event.Fetch{
		MaxWaitMs: fetchWaitMs, MinBytes: 1, MaxBytes: size, Partitions: []event.FetchPartition{{
			Name: l.topic.Name, ID: l.topic.ID, Partition: l.partition, CurrentEpoch: l.leader().Epoch,
			LastFetchedEpoch: -1, Offset: offset, MaxBytes: size,
		}},
	})
	if err != nil {
		return nil, l.wrap(err)
	}
	result := &reply.Partitions[0]
	if err := errorOf(cmp.Or(reply.Code, result.Code), ""); err != nil {
		return nil, l.wrap(err)
	}
	if result.Deferred {
		return nil, errDeferred
	}
	if len(result.Records) == 0 && offset < result.HighWatermark {
		return nil, l.wrap(errHeldBack)
	}
	if n := len(result.Records); n == 0 || record.Batch(result.Records[n-1]).NextOffset() <= offset {
		return nil, l.wrap(errors.New("the leader has returned no records"))
	}
	l.clean = max(l.clean, result.Clean)
	return result.Records, nil
}

// firstBatch returns the first batch with records that overlaps the offsets [from, to), or nil.
func (l *remoteLog) firstBatch(from, to int64) (record.Batch, error) {
	for from < to {
		batches, err := l.fetch(from, 1)
		if err != nil {
			return nil, err
		}
		for b := range record.Batches(batches) {
			if b.Count() > 0 && b.NextOffset() > from && b.BaseOffset() < to {
				return b, nil
			}
			from = max(from, b.NextOffset())
		}
	}
	return nil, nil
}

// lastMatch returns the last batch in the offsets [from, to) that matches, or nil. It is a binary search, so the result
// is the last only if those before it match too. It is one that matches in any case.
func (l *remoteLog) lastMatch(from, to int64, matches func(record.Batch) (bool, error)) (last record.Batch, _ error) {
	for from < to {
		middle := from + (to-from)/2
		b, err := l.firstBatch(middle, to)
		matched := false
		if b != nil {
			matched, err = matches(b)
		}
		switch {
		case err != nil:
			return nil, err
		case matched:
			last, from = b, b.NextOffset()
		case b != nil:
			to = min(middle, b.BaseOffset())
		default:
			to = middle
		}
	}
	return last, nil
}

// comparison finds the point of divergence of one partition.
type comparison struct {
	local, source remoteLog
	result        *Partition
	nowMs         int64
	// lastEpoch is the local leader epoch of the last batch for which isShared was true. It is -1 if compaction has
	// removed that batch here.
	lastEpoch int32
}

func (c *comparison) run() error {
	local, source, result := &c.local, &c.source, c.result
	if err := local.open(); err != nil {
		return err
	}
	if err := source.open(); err != nil {
		return err
	}
	shared, err := c.findDivergence()
	if err != nil {
		return err
	}
	lacksRecords, err := c.lacksEarlierRecords()
	if err != nil {
		return err
	}

	result.End, result.SourceEnd = local.end, source.end
	result.Expired = max(min(source.start, result.Divergence)-local.start, 0)
	result.truncation = event.Truncation{Epoch: local.leader().Epoch + 1, LastEpoch: -1, SourceEpoch: -1}
	switch {
	case shared == nil && max(local.start, source.start) == 0: // Nothing precedes the divergence.
	case shared == nil:
		result.Recopy = "the two logs have no record in common"
	case local.clean > result.Divergence || c.lastEpoch < 0:
		result.Recopy = "discarded records may have displaced earlier ones in a compaction here"
	case source.clean > result.Divergence:
		result.Recopy = "the source has compacted the records after the divergence, and may have removed tombstones"
	case lacksRecords:
		result.Recopy = "the source has earlier records, which were deleted here"
	default:
		c.keepUpTo(shared)
	}
	return c.countDiscarded()
}

// lacksEarlierRecords reports whether the source has records before the local log that it is going to keep. Records
// beyond its retention.ms do not count: the clusters delete those at different times, since their segments differ.
func (c *comparison) lacksEarlierRecords() (bool, error) {
	source, end := &c.source, min(c.local.start, c.source.end)
	if source.start >= end {
		return false, nil
	}
	retentionMs, err := source.retentionMs()
	if err != nil || retentionMs < 0 {
		return true, err
	}
	kept, err := source.listOffset(max(c.nowMs-retentionMs, 0))
	return 0 <= kept && kept < end, err
}

// retentionMs returns the age at which the topic deletes records, or -1 if it does not.
func (l *remoteLog) retentionMs() (int64, error) {
	reply, err := call[*event.DescribeConfigsReply](l.cluster, event.NoNode, &event.DescribeConfigs{
		Resources: []event.ConfigResource{{Type: event.ResourceTopic, Name: l.topic.Name}},
	})
	if err != nil {
		return 0, l.wrap(err)
	}
	result, values := &reply.Resources[0], map[string]string{}
	for _, config := range result.Configs {
		values[config.Key] = config.Value
	}
	ms, err := strconv.ParseInt(values["retention.ms"], 10, 64)
	if err != nil || !strings.Contains(values["cleanup.policy"], "delete") {
		ms = -1
	}
	return ms, l.wrap(errorOf(result.Code, result.Reason))
}

// findDivergence sets the point of divergence. It returns the source's batch that ends there, if both logs have it.
func (c *comparison) findDivergence() (record.Batch, error) {
	local, source := &c.local, &c.source
	overlap := max(local.start, source.start)
	shared, err := source.lastMatch(overlap, min(local.end, source.end), c.isShared)
	if err != nil {
		return nil, err
	}
	if shared != nil {
		c.result.Divergence = shared.NextOffset()
		return shared, nil
	}

	// The divergence lies among records that a cluster has deleted. Groups must not stay beyond it.
	c.result.Divergence = min(local.start, source.start)
	copied, err := source.lastMatch(source.start, min(overlap, source.end), func(b record.Batch) (bool, error) {
		return mirror.SourceEpoch(b) >= 0 && b.NextOffset() <= local.start, nil
	})
	if copied != nil {
		c.result.Divergence = copied.NextOffset()
	}
	return nil, err
}

// isShared reports whether the local log has the source's batch b. A leader epoch and an offset identify a batch and
// everything before it, and a copy keeps the epoch of its original. After an earlier failback, the original may be on
// either side.
func (c *comparison) isShared(b record.Batch) (bool, error) {
	if b.NextOffset() > c.local.end {
		return false, nil
	}
	own, err := c.local.firstBatch(b.NextOffset()-1, b.NextOffset())
	if err != nil {
		return false, err
	}
	if own == nil {
		removed := mirror.SourceEpoch(b) >= 0
		if removed {
			c.lastEpoch = -1
		}
		return removed, nil
	}

	sameOffsets := own.BaseOffset() == b.BaseOffset() && own.NextOffset() == b.NextOffset()
	sameRecords := own.MaxTimestamp() == b.MaxTimestamp() && bytes.Equal(own.Records(), b.Records())
	compacted := min(own.Count(), b.Count()) <= b.LastOffsetDelta()
	copiedFromHere := mirror.SourceEpoch(b) == own.LeaderEpoch() && (sameRecords || compacted)
	copiedToHere := mirror.SourceEpoch(own) == b.LeaderEpoch() && sameRecords
	shared := sameOffsets && (copiedFromHere || copiedToHere)
	if mutant.Enabled(mutant.FailbackTrustsOffsets) {
		shared = own.NextOffset() == b.NextOffset()
	}
	if shared {
		c.lastEpoch = own.LeaderEpoch()
	}
	return shared, nil
}

// keepUpTo makes the truncation keep the local log up to the end of the source's batch shared.
func (c *comparison) keepUpTo(shared record.Batch) {
	t := &c.result.truncation
	t.Offset, t.LastEpoch, t.SourceEpoch = shared.NextOffset(), c.lastEpoch, shared.LeaderEpoch()
	if t.Offset > c.local.end || t.Offset <= c.local.start {
		invariant.Violated("FB-2: %s-%d is kept up to offset %d, but its log is [%d, %d)",
			c.local.topic.Name, c.local.partition, t.Offset, c.local.start, c.local.end)
	}
}

// countDiscarded reads the local records from the point of divergence on.
func (c *comparison) countDiscarded() error {
	size := fetchsize.New(minFetchBytes, maxFetchBytes)
	for offset := max(c.result.Divergence, c.local.start); offset < c.local.end; {
		batches, err := c.local.fetch(offset, size.Bytes())
		if _, refused := errors.AsType[*CodeError](err); err != nil && !refused && size.CanShrink() {
			size.OnFailure(fetchsize.SlowFailure) // A failback has no clock, so it assumes a timeout.
			continue
		}
		if err != nil {
			return err
		}
		for b := range record.Batches(batches) {
			if b.Count() > 0 && b.NextOffset() > offset && b.BaseOffset() < c.local.end {
				c.result.discard(b, offset)
			}
			offset = max(offset, b.NextOffset())
		}
	}
	return nil
}
