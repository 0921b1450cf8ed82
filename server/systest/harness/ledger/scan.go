package ledger

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// PartitionScan is the result of reading a partition from offset 0.
type PartitionScan struct {
	Partition int
	Read      int    // acknowledged records that were read, at their offsets
	Missing   int    // acknowledged records that were not read
	Err       error  // the error that stopped the scan; nil if it reached the end
	Wrong     string // describes the first foreign or misplaced record
}

// SilentLoss reports whether acknowledged records are missing without a KAFKA_STORAGE_ERROR. Errors such as an
// unknown partition or an offset out of range do not count as reporting the loss.
func (s *PartitionScan) SilentLoss() bool {
	return s.Missing > 0 && !errors.Is(s.Err, kerr.KafkaStorageError)
}

// Scan reads every partition from the broker at address, up to its end or first fatal error. It returns an error if
// the broker does not respond.
func (l *Ledger) Scan(ctx context.Context, address string) ([]PartitionScan, error) {
	s, err := l.newScanner(address)
	if err != nil {
		return nil, err
	}
	defer s.reader.Close()
	if err := s.loadEndOffsets(ctx); err != nil {
		return nil, err
	}
	var last error // most recent fetch error, possibly retriable
	for len(s.ends) > 0 {
		fetches := s.reader.PollFetches(ctx)
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("%d partitions were not read to the end: %w; last fetch error: %w",
				len(s.ends), err, last)
		}
		fetches.EachRecord(s.record)
		fetches.EachError(func(_ string, p int32, err error) {
			last = err
			if _, reading := s.ends[p]; reading && (errors.Is(err, kerr.KafkaStorageError) || !kerr.IsRetriable(err)) {
				s.fail(p, err)
			}
		})
	}
	return s.results, nil
}

// scanner is the state of one Scan.
type scanner struct {
	reader   *kgo.Client
	results  []PartitionScan
	expected []map[int64]entry // by partition: the acknowledged records that were not read yet, by offset
	ends     map[int32]int64   // end offsets of the unfinished partitions
	ledger   *Ledger
}

// entry identifies a record within a partition.
type entry struct{ client, n int }

func (l *Ledger) newScanner(address string) (*scanner, error) {
	s := &scanner{ledger: l, ends: map[int32]int64{}}
	from := map[int32]kgo.Offset{}
	for p := range l.Partitions {
		from[int32(p)] = kgo.NewOffset().At(0)
		s.results = append(s.results, PartitionScan{Partition: p})
		s.expected = append(s.expected, map[int64]entry{})
	}
	for _, c := range l.clients {
		for p, offsets := range c.ackedOffsets() {
			for n, offset := range offsets {
				if offset >= 0 {
					s.expected[p][offset] = entry{c.number, n}
				}
			}
		}
	}
	for p := range s.expected {
		s.results[p].Missing = len(s.expected[p])
	}
	var err error
	s.reader, err = Connect(address,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.Topic: from}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // a missing offset must surface as an error
		kgo.KeepRetryableFetchErrors(),              // so must retriable errors
	)
	return s, err
}

// loadEndOffsets lists the end offsets. A partition whose end is unavailable is read until a fetch fails.
func (s *scanner) loadEndOffsets(ctx context.Context) error {
	listed, err := kadm.NewClient(s.reader).ListEndOffsets(ctx, s.ledger.Topic)
	if err != nil {
		return fmt.Errorf("list end offsets: %w", err)
	}
	for p := range s.results {
		switch end, ok := listed.Lookup(s.ledger.Topic, int32(p)); {
		case !ok:
			s.fail(int32(p), errors.New("the topic has no such partition"))
		case errors.Is(end.Err, kerr.UnknownTopicOrPartition):
			s.fail(int32(p), end.Err)
		case end.Err != nil:
			s.ends[int32(p)] = math.MaxInt64
		case end.Offset > 0:
			s.ends[int32(p)] = end.Offset
		}
	}
	return nil
}

func (s *scanner) record(r *kgo.Record) {
	end, reading := s.ends[r.Partition]
	if !reading {
		return
	}
	if r.Offset >= end-1 {
		delete(s.ends, r.Partition)
	}
	result, due := &s.results[r.Partition], s.expected[r.Partition]
	client, n, ours := s.ledger.identify(r)
	want, acked := due[r.Offset]
	switch {
	case ours && acked && want == entry{client, n}:
		delete(due, r.Offset)
		result.Read++
		result.Missing--
	case result.Wrong != "" || ours && !acked: // unacknowledged records may be present
	default:
		result.Wrong = fmt.Sprintf("partition %d offset %d holds %.40q", r.Partition, r.Offset, r.Value)
	}
}

// fail stops the scan of partition p.
func (s *scanner) fail(p int32, err error) {
	delete(s.ends, p)
	s.results[p].Err = err
}
