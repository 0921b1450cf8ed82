package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// newRestartedHarness returns a restarted leader of the topics, each with 40 batches of size bytes, none in memory.
func newRestartedHarness(t *testing.T, topics ...int) (r *harness, size int64) {
	r = newHarness(t)
	r.cfg.TailBytes = 0
	r.boot()
	r.assign(true, topics...)
	b := batch(1, 500, -1, 0)
	for i := range uint64(40) {
		r.produce(1, i, -1, b, topics...)
		r.drainIO()
	}
	r.boot()
	r.assign(true, topics...)
	r.drainIO()
	r.take()
	return r, int64(len(b))
}

// fetchAsFollower adds broker 2 to the replicas of the topics, and sends its request for the records from offset 1.
func (r *harness) fetchAsFollower(maxBytes int32, topics ...int) {
	r.partitionEpoch++
	m := &event.ReplicaFetch{Node: 2, MaxBytes: maxBytes}
	for _, n := range topics {
		a := r.assignment(n)
		a.Replicas = []event.NodeID{1, 2}
		r.s.assignPartition(&a, &r.out)
		m.Partitions = append(m.Partitions, event.ReplicaState{TP: a.TP, LeaderEpoch: r.epoch, Offset: 1, Flushed: 1})
	}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: m})
}

// lastMessage completes all I/O and returns the last message sent.
func lastMessage[M event.Body](r *harness) M {
	r.drainIO()
	sent := r.take()
	return sent[len(sent)-1].Body.(M)
}

func TestWatch_MeasuresWhenBoundsDoNotDecide(t *testing.T) {
	r, size := newRestartedHarness(t, 1)
	for offset := int64(1); offset < 40; offset++ {
		want := (40 - offset) * size
		for _, minBytes := range []int64{1, want} {
			r.message(2, 0, &event.ShardWatch{MinBytes: minBytes, Items: []event.ShardFetchItem{
				{TP: partitionOf(1), CurrentEpoch: -1, LastFetchedEpoch: -1, Offset: offset, MaxBytes: 1 << 20},
			}})
			if minBytes == 1 && len(r.done) > 0 {
				t.Errorf("offset %d: a watch for one byte reads from disk", offset)
			}
			st := lastMessage[*event.ShardState](r).Items[0]
			if st.Bytes < minBytes || st.Bytes > want || st.Bytes+st.Slack < want {
				t.Errorf("offset %d, minimum %d: got %d+%d bytes of %d", offset, minBytes, st.Bytes, st.Slack, want)
			}
		}
	}
}

func TestReplicaFetch_StaysWithinBudgetAfterRestart(t *testing.T) {
	topics := []int{1, 2, 3, 4}
	r, size := newRestartedHarness(t, topics...)
	r.fetchAsFollower(5000, topics...)
	total := int64(0)
	for _, p := range lastMessage[*event.ReplicaFetched](r).Partitions {
		for _, piece := range p.Records {
			total += int64(len(piece))
		}
	}
	if want := 5000 / size * size; total != want {
		t.Errorf("got %d bytes, want %d", total, want)
	}
}

func TestListOffsets_BoundsBatchesInResponse(t *testing.T) {
	r, size := newRestartedHarness(t, 1, 2, 3, 4)
	r.s.cfg.Store.MaxReadBytes = size
	r.s.cfg.ResolveOffset = func(event.ListOffsetsPartitionReply, int64) event.ListOffsetsPartitionReply {
		return event.ListOffsetsPartitionReply{Timestamp: 1000}
	}
	m := &event.ShardListOffsets{}
	for i := range 4 {
		m.Index, m.TP = append(m.Index, i), append(m.TP, partitionOf(i+1))
		m.Items = append(m.Items, event.ListOffsetsPartition{CurrentEpoch: -1})
	}
	r.message(2, 0, m)
	held, resolved := 0, 0
	for _, p := range lastMessage[*event.ShardListedOffsets](r).Results {
		held += len(p.Batch)
		if p.Timestamp == 1000 {
			resolved++
		}
	}
	if int64(held) != size || resolved != 3 {
		t.Errorf("got %d bytes of batches and %d final results, want %d and 3", held, resolved, size)
	}
}

func TestListOffsets_EarliestOfEmptyLogHasLeaderEpoch(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	r.message(2, 0, &event.ShardListOffsets{
		Index: []int{0}, TP: []event.TP{partitionOf(1)},
		Items: []event.ListOffsetsPartition{{CurrentEpoch: -1, Timestamp: event.TimestampEarliest}},
	})
	if got := lastMessage[*event.ShardListedOffsets](r).Results[0].Epoch; got != r.epoch {
		t.Errorf("got leader epoch %d, want %d", got, r.epoch)
	}
}
