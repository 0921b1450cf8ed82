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
	maxEpoch     = math.MaxInt16 - 1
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
	partitions map[partitionID]*sequenceList
	count      int // of sequences
	// epoch is the highest of any sequence. A new one starts above it, because a restored topic has a new ID, but may
	// know the producers of the original.
	epoch      int16
	created    time.Time
	pauseUntil time.Time
}

// partitionID identifies a partition by the ID of its topic, which can return from the trash under another name.
type partitionID struct {
	topic     [16]byte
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
func (s *sequencer) take(ctx context.Context, cl *kgo.Client, partition partitionID) *sequence {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		isFull := s.count == maxSequences || s.epoch == maxEpoch
		if s.partitions == nil || isFull && time.Since(s.created) > renewAfter {
			s.ids, s.partitions, s.count, s.created = nil, map[partitionID]*sequenceList{}, 0, time.Now()
			s.epoch, isFull = 0, false
		}
		list := s.partitions[partition]
		if list == nil {
			list = &sequenceList{}
		}
		switch last := len(list.idle) - 1; {
		case last >= 0:
			q := list.idle[last]
			list.idle = list.idle[:last]
			return q
		case isFull:
			return nil
		case list.count < len(s.ids):
			s.partitions[partition] = list
			s.count++
			list.count++
			s.epoch++
			return &sequence{list: list, id: s.ids[list.count-1], epoch: s.epoch}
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
	if q.epoch == maxEpoch {
		return
	}
	q.epoch, q.next = q.epoch+1, 0
	s.mu.Lock()
	defer s.mu.Unlock()
	s.epoch = max(s.epoch, q.epoch)
	q.list.idle = append(q.list.idle, q)
}
