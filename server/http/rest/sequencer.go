package rest

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxSequences bounds the entries that one broker's HTTP API holds, here and in the producer tables of the cluster.
	maxSequences = 16384
	// renewAfter is the age at which a full set of sequences is replaced, so that it follows a change of topics. The
	// leaders keep the old producers for producer.id.expiration.ms.
	renewAfter = 12 * time.Hour
	// producerIDTimeout limits the wait for a producer ID, and is also the pause after a failure to get one.
	producerIDTimeout = time.Second
)

// sequencer lends producer sequences to requests without a token, so that a leader recognizes a batch that is sent
// again. All partitions and callers share the same few producer IDs, and a partition sees only as many of them as it
// has had concurrent requests.
type sequencer struct {
	mu         sync.Mutex
	ids        []int64
	partitions map[partitionName]*sequenceList
	count      int // of sequences
	created    time.Time
	pauseUntil time.Time
}

// partitionName has no topic ID, because a topic that returns from the trash still knows its producers.
type partitionName struct {
	topic     string
	partition int32
}

// sequenceList has the sequences of one partition, which use the first count producer IDs.
type sequenceList struct {
	idle  []*sequence
	count int
}

// sequence is the state of one producer in one partition. It has at most one batch in flight.
type sequence struct {
	list  *sequenceList
	id    int64
	epoch int16
	next  int32
}

// take returns a sequence that the caller must release, or nil if none can be had now.
func (s *sequencer) take(ctx context.Context, cl *kgo.Client, name partitionName) *sequence {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if s.partitions == nil || s.count == maxSequences && time.Since(s.created) > renewAfter {
			s.ids, s.partitions, s.count, s.created = nil, map[partitionName]*sequenceList{}, 0, time.Now()
		}
		list := s.partitions[name]
		if list == nil {
			list = &sequenceList{}
		}
		switch last := len(list.idle) - 1; {
		case last >= 0:
			q := list.idle[last]
			list.idle = list.idle[:last]
			return q
		case s.count == maxSequences:
			return nil
		case list.count < len(s.ids):
			s.partitions[name] = list
			s.count++
			list.count++
			return &sequence{list: list, id: s.ids[list.count-1]}
		case time.Now().Before(s.pauseUntil):
			return nil
		}
		s.mu.Unlock()
		id := newProducerID(ctx, cl)
		s.mu.Lock()
		if id < 0 {
			if ctx.Err() == nil {
				s.pauseUntil = time.Now().Add(producerIDTimeout)
			}
			return nil
		}
		s.ids = append(s.ids, id)
	}
}

// newProducerID asks this broker for a producer ID. It returns -1 on failure.
func newProducerID(ctx context.Context, cl *kgo.Client) int64 {
	ctx, cancel := context.WithTimeout(ctx, producerIDTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, cl.SeedBrokers()[0])
	if err != nil || resp.ErrorCode != 0 {
		return -1
	}
	return resp.ProducerID
}

// release returns q, with which the given number of records were written.
func (s *sequencer) release(q *sequence, written int) {
	q.next = (q.next + int32(written)) & math.MaxInt32
	s.mu.Lock()
	defer s.mu.Unlock()
	q.list.idle = append(q.list.idle, q)
}

// restart returns q when the leader's next sequence number is unknown. With a new epoch, the next batch cannot be taken
// for a repetition of the last one.
func (s *sequencer) restart(q *sequence) {
	if q.epoch < math.MaxInt16-1 {
		q.epoch, q.next = q.epoch+1, 0
		s.release(q, 0)
	}
}
