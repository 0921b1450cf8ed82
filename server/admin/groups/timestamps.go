package groups

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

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
)

var errReadLimit = errors.New("the limit on bytes read for timestamps is reached")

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

func (t *timestamps) fetch(ctx context.Context, cl *kgo.Client) {
	queue := make(chan position)
	var workers sync.WaitGroup
	for range concurrentFetches {
		workers.Go(func() {
			codec := kafka.NewCodec(kafka.StoredLimits())
			for at := range queue {
				l := t.lookups[at]
				if err := t.search(ctx, cl.Broker(int(l.leader)), codec, at, l); err != nil {
					l.err = fmt.Errorf("read the record at offset %d: %w", at.offset, err)
				}
			}
		})
	}
	for at, l := range t.lookups {
		if !l.found {
			queue <- at
		}
	}
	close(queue)
	workers.Wait()
}

func (t *timestamps) search(ctx context.Context, leader *kgo.Broker, codec *kafka.Codec, at position, l *lookup) error {
	for skipped := 0; t.budget.Load() > 0; {
		p, err := fetchAt(ctx, leader, at, !l.unstable && skipped < maxSkippedBytes)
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
			return errNoResponse
		}
	}
	return errReadLimit
}

func fetchAt(
	ctx context.Context, leader *kgo.Broker, at position, committed bool,
) (*kmsg.FetchResponseTopicPartition, error) {
	want := kmsg.NewFetchRequestTopicPartition()
	want.Partition, want.FetchOffset, want.PartitionMaxBytes = at.Partition, at.offset, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = fetchBytes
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
