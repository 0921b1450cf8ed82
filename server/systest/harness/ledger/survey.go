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

// Shelf is what a partition gives to somebody who reads it from its start.
type Shelf struct {
	Partition int
	Read      int    // acknowledged records that were read, at their offsets
	Missing   int    // acknowledged records that were not
	Refused   error  // the error that ended the reading; nil where it came to the end of the log
	Wrong     string // the first record that nobody sent, or not to there
}

// Silent reports that something acknowledged is missing without a word: that a partition or an offset does not exist is no word
// for it, only that a disk has lost it is.
func (s *Shelf) Silent() bool { return s.Missing > 0 && !errors.Is(s.Refused, kerr.KafkaStorageError) }

// Survey reads every partition of the broker at address as far as it goes. An error says that the broker does not answer.
func (l *Ledger) Survey(ctx context.Context, address string) ([]Shelf, error) {
	s, err := l.newSurvey(address)
	if err != nil {
		return nil, err
	}
	defer s.reader.Close()
	if err := s.open(ctx); err != nil {
		return nil, err
	}
	var last error // that the reader met, and may have waited out
	for len(s.ends) > 0 {
		fetches := s.reader.PollFetches(ctx)
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("%d partitions are not read to their ends: %w, after %w", len(s.ends), err, last)
		}
		fetches.EachRecord(s.record)
		fetches.EachError(func(_ string, p int32, err error) {
			last = err
			if _, reading := s.ends[p]; reading && (errors.Is(err, kerr.KafkaStorageError) || !kerr.IsRetriable(err)) {
				s.refuse(p, err)
			}
		})
	}
	return s.shelves, nil
}

// survey is one reading.
type survey struct {
	topic   string
	reader  *kgo.Client
	shelves []Shelf
	due     []map[int64]entry // by partition: the acknowledged records that were not read yet, by offset
	ends    map[int32]int64   // of the partitions that are being read
	ledger  *Ledger
}

// entry is a line of the books.
type entry struct{ client, n int }

func (l *Ledger) newSurvey(address string) (*survey, error) {
	s := &survey{topic: l.Topic, ledger: l, ends: map[int32]int64{}}
	from := map[int32]kgo.Offset{}
	for p := range l.Partitions {
		from[int32(p)] = kgo.NewOffset().At(0)
		s.shelves = append(s.shelves, Shelf{Partition: p})
		s.due = append(s.due, map[int64]entry{})
	}
	for _, c := range l.clients {
		for p, offsets := range c.books() {
			for n, offset := range offsets {
				if offset >= 0 {
					s.due[p][offset] = entry{c.number, n}
				}
			}
		}
	}
	for p := range s.due {
		s.shelves[p].Missing = len(s.due[p])
	}
	var err error
	s.reader, err = Connect(address,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.Topic: from}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // an offset that is gone is a finding, not a reason to go elsewhere
		kgo.KeepRetryableFetchErrors(),              // so is an error that a client would wait out
	)
	return s, err
}

// open asks where the partitions end. One that does not say is read until it refuses.
func (s *survey) open(ctx context.Context) error {
	listed, err := kadm.NewClient(s.reader).ListEndOffsets(ctx, s.topic)
	if err != nil {
		return fmt.Errorf("list ends: %w", err)
	}
	for p := range s.shelves {
		switch end, ok := listed.Lookup(s.topic, int32(p)); {
		case !ok:
			s.refuse(int32(p), errors.New("the topic has no such partition"))
		case errors.Is(end.Err, kerr.UnknownTopicOrPartition):
			s.refuse(int32(p), end.Err)
		case end.Err != nil:
			s.ends[int32(p)] = math.MaxInt64
		case end.Offset > 0:
			s.ends[int32(p)] = end.Offset
		}
	}
	return nil
}

func (s *survey) record(r *kgo.Record) {
	end, reading := s.ends[r.Partition]
	if !reading {
		return
	}
	if r.Offset >= end-1 {
		delete(s.ends, r.Partition)
	}
	shelf, due := &s.shelves[r.Partition], s.due[r.Partition]
	client, n, ours := s.ledger.name(r)
	want, acked := due[r.Offset]
	switch {
	case ours && acked && want == entry{client, n}:
		delete(due, r.Offset)
		shelf.Read++
		shelf.Missing--
	case shelf.Wrong != "" || ours && !acked: // what is not acknowledged may be there
	default:
		shelf.Wrong = fmt.Sprintf("partition %d offset %d holds %.40q", r.Partition, r.Offset, r.Value)
	}
}

// refuse ends the reading of a partition.
func (s *survey) refuse(p int32, err error) {
	delete(s.ends, p)
	s.shelves[p].Refused = err
}
