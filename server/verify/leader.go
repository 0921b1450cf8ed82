package verify

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin/logs"
)

const fetchBytes = 256 << 10

var (
	errNotVisible = errors.New("the leader does not return the acknowledged record")
	errAnomalous  = errors.New("the leader's response was reported as an anomaly")

	decompressor = kgo.DefaultDecompressor()
)

// leader sends single requests for a partition to one broker, and never repeats them. The broker rejects all but
// Produce unless it leads the partition in the given epoch, but it may have been replaced without knowing.
type leader struct {
	partition *partition
	broker    *kgo.Broker
	id, epoch int32 // The epoch is -1 if the cluster has none.
}

func (p *partition) newLeader(cl *kgo.Client, id, epoch int32) (*leader, error) {
	if id < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	raise(&p.epoch, int64(epoch))
	return &leader{partition: p, broker: cl.Broker(int(id)), id: id, epoch: epoch}, nil
}

// isolationLevel returns the protocol's number for the kind of read, which is Fetch or ReadCommitted.
func isolationLevel(kind history.Kind) int8 {
	if kind == history.ReadCommitted {
		return 1
	}
	return 0
}

// produce sends a batch with acks=all. The result is set if the broker has responded, also with an error.
func (l *leader) produce(batch []byte) (result kmsg.ProduceResponseTopicPartition, _ error) {
	p := l.partition
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(p.run.config.RequestTimeout.Milliseconds()/2)
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: p.topic.name, TopicID: p.topic.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.index, Records: batch}},
	}}
	resp, err := req.RequestWith(p.run.ctx, l.broker)
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return result, cmp.Or(err, errOmitted)
	}
	result = resp.Topics[0].Partitions[0]
	if result.ErrorCode == 0 {
		p.checkLogStart(result.LogStartOffset)
	}
	return result, kerr.ErrorForCode(result.ErrorCode)
}

// listOffset returns the offset for a timestamp, logs.Latest or logs.Earliest, and the timestamp at that offset.
func (l *leader) listOffset(kind history.Kind, timestamp int64) (offset, found int64, _ error) {
	p := l.partition
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel, req.TimeoutMillis = isolationLevel(kind), int32(p.run.config.RequestTimeout.Milliseconds()/2)
	req.Topics = []kmsg.ListOffsetsRequestTopic{{
		Topic: p.topic.name,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: p.index, CurrentLeaderEpoch: l.epoch, Timestamp: timestamp},
		},
	}}
	resp, err := req.RequestWith(p.run.ctx, l.broker)
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 ||
		resp.Topics[0].Partitions[0].Partition != p.index {
		return 0, 0, cmp.Or(err, errOmitted)
	}
	result := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
		return 0, 0, err
	}
	if l.epoch >= 0 && result.LeaderEpoch > l.epoch {
		p.addAnomaly(property.OffsetResponse, 0, "the leader of epoch %d says that offset %d has the leader epoch %d",
			l.epoch, result.Offset, result.LeaderEpoch)
	}
	if timestamp == logs.Earliest {
		p.checkLogStart(result.Offset)
	}
	raise(&p.announced, result.Offset)
	return result.Offset, result.Timestamp, nil
}

// checkEnd asks for the end offset. The broker must have acknowledged or returned the records below least. If it has
// been elected again since then, it must refuse to answer until it has caught up (KIP-207).
func (l *leader) checkEnd(kind history.Kind, least int64) error {
	end, _, err := l.listOffset(kind, logs.Latest)
	if err != nil {
		return err
	}
	if end < least {
		l.partition.addAnomaly(property.OffsetResponse, 0, "broker %d gave %d as the end offset at isolation level "+
			"%d, although it had confirmed offset %d", l.id, end, isolationLevel(kind), least-1)
	}
	l.partition.run.results.compared(endOffsets, 1)
	return nil
}

// epochEnd returns the offset at which a leader epoch ends. The broker must have returned a record of that epoch.
func (l *leader) epochEnd(epoch int32) (int64, error) {
	p := l.partition
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: p.topic.name,
		Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: p.index, CurrentLeaderEpoch: l.epoch, LeaderEpoch: epoch},
		},
	}}
	resp, err := req.RequestWith(p.run.ctx, l.broker)
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return 0, cmp.Or(err, errOmitted)
	}
	result := resp.Topics[0].Partitions[0]
	if result.ErrorCode == 0 && resp.Version >= 1 && result.LeaderEpoch != epoch {
		p.addAnomaly(property.OffsetResponse, 0, "broker %d was asked for the end of leader epoch %d, of which it has "+
			"records, and gave that of epoch %d", l.id, epoch, result.LeaderEpoch)
	}
	return result.EndOffset, kerr.ErrorForCode(result.ErrorCode)
}

// fetched is the result of a read.
type fetched struct {
	entries                   []entry
	next                      int64 // the reader's position afterwards
	highWatermark, lastStable int64 // of the last response
}

// fetch sends one Fetch request, which waits for records for up to wait.
func (l *leader) fetch(kind history.Kind, offset int64, wait time.Duration) (fetched, error) {
	p := l.partition
	want := kmsg.NewFetchRequestTopicPartition()
	want.Partition, want.CurrentLeaderEpoch = p.index, l.epoch
	want.FetchOffset, want.PartitionMaxBytes = offset, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxBytes = 1, fetchBytes
	req.MaxWaitMillis, req.IsolationLevel = int32(wait.Milliseconds()), isolationLevel(kind)
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: p.topic.name, TopicID: p.topic.id, Partitions: []kmsg.FetchRequestTopicPartition{want}},
	}
	resp, err := req.RequestWith(p.run.ctx, l.broker)
	switch {
	case err != nil:
		return fetched{}, err
	case resp.ErrorCode != 0:
		return fetched{}, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0:
		raw := &resp.Topics[0].Partitions[0]
		if resp.ThrottleMillis > 0 && raw.ErrorCode == 0 && len(raw.RecordBatches) == 0 && offset < raw.HighWatermark {
			return fetched{}, kerr.ThrottlingQuotaExceeded // The broker may have withheld records.
		}
		return l.decode(kind, offset, raw)
	case resp.ThrottleMillis > 0:
		return fetched{}, kerr.ThrottlingQuotaExceeded
	}
	return fetched{}, errOmitted
}

func (l *leader) decode(kind history.Kind, offset int64, raw *kmsg.FetchResponseTopicPartition) (fetched, error) {
	p := l.partition
	if err := kerr.ErrorForCode(raw.ErrorCode); err != nil {
		return fetched{}, err
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: p.topic.name, Partition: p.index}
	if kind == history.ReadCommitted {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	f, next := kgo.ProcessFetchPartition(options, raw, decompressor, nil)
	if f.Err != nil {
		p.reportMalformed(offset, f.Err)
		return fetched{}, errAnomalous
	}
	entries := p.checkFetch(&f)
	for _, e := range entries {
		if l.epoch >= 0 && (e.leaderEpoch < 0 || e.leaderEpoch > l.epoch) {
			p.addAnomaly(property.FetchResponse, 0, "the leader of epoch %d returned offset %d with the epoch %d",
				l.epoch, e.Offset, e.leaderEpoch)
		}
	}
	return fetched{entries, next, f.HighWatermark, f.LastStableOffset}, nil
}

// read returns the records from an offset up to at least end, which a leader has acknowledged. The result lacks those
// of which the leader says that they are outside its log.
func (l *leader) read(from, end int64) (fetched, error) {
	p := l.partition
	all := fetched{next: from}
	for all.next < end {
		// The wait lets the marker of the last transaction arrive.
		f, err := l.fetch(p.kind, all.next, p.run.config.RequestTimeout/2)
		if err == nil && f.next > all.next {
			f.entries = append(all.entries, f.entries...)
			all = f
			continue
		}
		outOfRange := errors.Is(err, kerr.OffsetOutOfRange)
		if err != nil && !outOfRange {
			return all, err
		}
		start, _, err := l.listOffset(history.Fetch, logs.Earliest)
		if err != nil {
			return all, err
		}
		if start > all.next {
			all.next = start
			continue
		}
		last, _, err := l.listOffset(history.Fetch, logs.Latest)
		switch {
		case err != nil:
			return all, err
		case int64(l.epoch) < p.epoch.Load(): // A replaced leader lacks the records of its successor.
		case last <= all.next:
			return all, nil
		case outOfRange:
			p.addAnomaly(property.FetchResponse, 0, "broker %d says that offset %d is out of range, and that its log "+
				"has offsets [%d, %d)", l.id, all.next, start, last)
			return all, errAnomalous
		}
		return all, errNotVisible
	}
	return all, nil
}
