package groups

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

const (
	unlimited         = math.MaxInt64
	concurrentFetches = 4
	// fetchBytes covers a run of transaction markers. A leader returns the first batch even if it is larger (KIP-74).
	fetchBytes = 4096
	// maxSkippedBytes limits the aborted records that one search skips. Further ones count as records to consume.
	maxSkippedBytes = 256 << 10
	// maxRemoteWait limits the time for which all searches together wait for records in remote storage.
	maxRemoteWait = 10 * time.Second
)

var (
	errReadLimit = errors.New("the limit on bytes read for timestamps is reached")
	errNotLoaded = errors.New("the leader has not loaded it in time, for example from remote storage")
)

// position is an offset in one incarnation of a topic.
type position struct {
	TopicPartition
	topicID kadm.TopicID
	offset  int64
}

// lookup is the search for the first record at or after a position.
type lookup struct {
	leader    int32
	found     bool  // false if only transaction markers and aborted records follow
	unstable  bool  // the search has reached the last stable offset, so the record may yet be aborted
	timestamp int64 // Unix milliseconds; negative if the record has none
	err       error
}

// timestamps finds the timestamps of records. The protocol has no request for that, so it fetches them.
type timestamps struct {
	previous, lookups map[position]*lookup
	budget            atomic.Int64 // bytes left to read
}

// newTimestamps returns an empty set of lookups, which reuses what previous lookups found.
func newTimestamps(previous map[position]*lookup, budget int64) *timestamps {
	t := &timestamps{previous: previous, lookups: map[position]*lookup{}}
	t.budget.Store(budget)
	return t
}

// add returns a lookup that is complete after the next call of fetch.
func (t *timestamps) add(at position, leader int32) *lookup {
	if l := t.previous[at]; l != nil && l.found && !l.unstable {
		t.lookups[at] = l
	} else if t.lookups[at] == nil {
		t.lookups[at] = &lookup{leader: leader}
	}
	return t.lookups[at]
}

// fetch completes the lookups. A leader returns remote records only once it has cached them. The first pass makes it
// load them but does not wait, so that a slow store does not keep the local records from being read.
func (t *timestamps) fetch(ctx context.Context, cl *kgo.Client) {
	t.searchAll(ctx, cl, time.Time{}, func(l *lookup) bool { return !l.found })
	wait := maxRemoteWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	t.searchAll(ctx, cl, time.Now().Add(wait), func(l *lookup) bool { return errors.Is(l.err, errNotLoaded) })
}

// searchAll runs the selected lookups. They wait for remote records until waitUntil.
func (t *timestamps) searchAll(ctx context.Context, cl *kgo.Client, waitUntil time.Time, selected func(*lookup) bool) {
	queue := make(chan position)
	var workers sync.WaitGroup
	for range concurrentFetches {
		workers.Go(func() {
			codec := kafka.NewCodec(kafka.StoredLimits())
			for at := range queue {
				l := t.lookups[at]
				*l = lookup{leader: l.leader}
				if err := t.search(ctx, cl.Broker(int(l.leader)), codec, at, waitUntil, l); err != nil {
					l.err = fmt.Errorf("read the record at offset %d: %w", at.offset, err)
				}
			}
		})
	}
	for at, l := range t.lookups {
		if selected(l) {
			queue <- at
		}
	}
	close(queue)
	workers.Wait()
}

func (t *timestamps) search(
	ctx context.Context, leader *kgo.Broker, codec *kafka.Codec, at position, waitUntil time.Time, l *lookup,
) error {
	for skipped := 0; t.budget.Load() > 0; {
		committed := !l.unstable && skipped < maxSkippedBytes
		p, err := fetchAt(ctx, leader, at, committed, 0)
		// The first fetch must not wait, because it may be at the last stable offset.
		if wait := time.Until(waitUntil); err == nil && wait > 0 && isLoading(p, at.offset, committed) {
			p, err = fetchAt(ctx, leader, at, committed, wait)
		}
		if err != nil {
			return err
		}
		t.budget.Add(-int64(max(len(p.RecordBatches), fetchBytes)))
		from := at.offset
		for b, rest, cut := record.Parse(p.RecordBatches); cut == nil; b, rest, cut = record.Parse(rest) {
			contains := func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
				return b.Transactional() && a.ProducerID == b.ProducerID() && a.FirstOffset <= b.BaseOffset()
			}
			switch {
			case b.Control():
				p.AbortedTransactions = slices.DeleteFunc(p.AbortedTransactions, contains)
			case slices.ContainsFunc(p.AbortedTransactions, contains):
				skipped += len(b)
			case b.Count() > 0:
				_, l.timestamp, l.found, err = codec.FindTimestamp(b, at.offset, math.MinInt64)
				if l.found || err != nil {
					return err
				}
			}
			at.offset = max(at.offset, b.NextOffset())
		}
		switch {
		case at.offset >= p.HighWatermark:
			return nil
		case at.offset >= p.LastStableOffset && !l.unstable:
			l.unstable = true
		case at.offset == from:
			return errNotLoaded
		}
	}
	return errReadLimit
}

// isLoading reports whether p is empty although the log has records to return at offset.
func isLoading(p *kmsg.FetchResponseTopicPartition, offset int64, committed bool) bool {
	return len(p.RecordBatches) == 0 && offset < p.HighWatermark && (!committed || offset < p.LastStableOffset)
}

func fetchAt(
	ctx context.Context, leader *kgo.Broker, at position, committed bool, wait time.Duration,
) (*kmsg.FetchResponseTopicPartition, error) {
	want := kmsg.NewFetchRequestTopicPartition()
	want.Partition, want.FetchOffset, want.PartitionMaxBytes = at.Partition, at.offset, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, fetchBytes, int32(wait.Milliseconds())
	if committed {
		req.IsolationLevel = 1
	}
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: at.Topic, TopicID: at.topicID, Partitions: []kmsg.FetchRequestTopicPartition{want}},
	}
	resp, err := req.RequestWith(ctx, leader)
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0:
		return nil, errNoResponse
	}
	p := &resp.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}
