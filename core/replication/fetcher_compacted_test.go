package replication

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// The sequence number of a mirror's filler is the source's leader epoch, which the next leader needs.
func TestShortenFiller_KeepsTheSequenceNumber(t *testing.T) {
	batches := []record.Batch{record.Filler(0, 18, 1)}
	batches[0].SetProducer(-1, -5)
	shortenFiller(batches, 7, &event.Buf{})
	if b := batches[0]; b.BaseOffset() != 7 || b.NextOffset() != 18 || b.BaseSequence() != -5 {
		t.Errorf("got [%d, %d) with sequence %d, want [7, 18) with -5",
			b.BaseOffset(), b.NextOffset(), b.BaseSequence())
	}
}

// A follower has copied a transaction's first batch from a log that is clean beyond its marker.
func TestFollowCompaction_RestartsIfTheMarkerMayBeGone(t *testing.T) {
	for _, next := range []struct {
		purged int64
		epoch  int32
		resets uint64
	}{{20, 0, 0}, {50, 0, 1}, {20, 1, 1}} {
		_, n, _ := newPair()
		resp := event.ReplicaResponse{Compaction: event.Compaction{Purged: 20, Clean: 100, Rewritten: 100}}
		n.step(func(out *event.Buf) { n.set.followCompaction(n.p, &resp, out) })
		txn := &record.Builder{ProducerID: 7, Transactional: true}
		txn.Add(0, nil, nil)
		n.append(txn.Build())
		n.completeIO()
		resp.Compaction.Purged, resp.LeaderEpoch = next.purged, next.epoch
		n.step(func(out *event.Buf) { n.set.followCompaction(n.p, &resp, out) })
		if got := n.set.Stats().CompactionResets; got != next.resets {
			t.Errorf("%+v: got %d resets, want %d", next, got, next.resets)
		}
	}
}
