package shard

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// checkLoweredHighWatermark lets a follower commit a transaction at offset 1 and its marker at offset 2. The leader of
// an unclean election has the same log, but has yet to commit the marker.
func checkLoweredHighWatermark(t *testing.T) error {
	r := newHarness(t)
	r.boot()
	a := r.assignment(1)
	a.Leader, a.LeaderAddress, a.LeaderBrokerEpoch = 2, "two:1", 7
	a.Replicas, a.ISR = []event.NodeID{1, 2}, []event.NodeID{2}
	r.assignOnly(a)

	txn := &record.Builder{ProducerID: 7, Transactional: true}
	txn.Add(1, nil, nil)
	marker := record.NewMarker(event.Marker{Producer: event.Producer{ID: 7}, Commit: true}, 1)
	batches := [][]byte{batch(1, 50, -1, 0), txn.Build(), marker}
	for offset, b := range batches {
		record.Batch(b).Stamp(int64(offset), a.LeaderEpoch)
	}
	r.respondToFetch(event.ReplicaResponse{HighWatermark: 3, Records: batches})
	r.drainIO()

	a.LeaderEpoch, a.PartitionEpoch, a.Recovering = a.LeaderEpoch+1, a.PartitionEpoch+1, true
	r.assignOnly(a)
	p := r.s.partitions[a.TP]
	for _, want := range []struct{ hw, stable int64 }{{3, 3}, {2, 1}, {3, 3}} {
		r.respondToFetch(event.ReplicaResponse{HighWatermark: want.hw})
		r.drainIO()
		if hw := p.Replica().HighWatermark(); hw != want.hw || p.lastStable(hw) != want.stable {
			return fmt.Errorf("got high watermark %d and last stable offset %d, want %+v", hw, p.lastStable(hw), want)
		}
	}
	return nil
}

func TestLastStable_FollowsALoweredHighWatermark(t *testing.T) {
	if err := checkLoweredHighWatermark(t); err != nil {
		t.Error(err)
	}
}
