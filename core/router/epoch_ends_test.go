package router

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestEpochEnds_FanOut(t *testing.T) {
	s := ready(t)
	zero, one := partitionPerShard(t)
	requestID := s.request(&event.OffsetForLeaderEpoch{Partitions: []event.EpochPartition{
		{Name: "a", Partition: one, Epoch: 4}, {Name: "absent"}, {Name: "a", Partition: zero, Epoch: 2},
		{Name: "elsewhere"},
	}})
	for range 2 {
		m, e := take[*event.ShardFindEpochEnds](s)
		if len(m.Index) != 1 || len(m.Items) != 1 || e.To != shardOf(m.TP[0].Partition) {
			t.Fatalf("%+v", m)
		}
		s.from(e.To, requestID, &event.ShardFoundEpochEnds{
			Index: m.Index, Results: []event.EpochEnd{{Epoch: m.Items[0].Epoch, End: 7}},
		})
	}
	want := []event.EpochEnd{
		{Epoch: 4, End: 7}, {Code: event.CodeUnknownTopicOrPartition, Epoch: -1, End: -1}, {Epoch: 2, End: 7},
		{Code: event.CodeNotLeaderOrFollower, Epoch: -1, End: -1},
	}
	if got := s.reply[requestID].(*event.OffsetForLeaderEpochReply).Partitions; !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
}

// A follower serves ListOffsets only to the debugging replica ID.
func TestListOffsets_OfReplicas(t *testing.T) {
	s := ready(t)
	query := func(ofReplica bool, partition int32) event.RequestID {
		return s.request(&event.ListOffsets{
			DebugReplica: ofReplica,
			Partitions:   []event.ListOffsetsPartition{{Name: "elsewhere", Partition: partition}},
		})
	}
	if got := s.reply[query(false, 0)].(*event.ListOffsetsReply).Partitions[0]; got.Code !=
		event.CodeNotLeaderOrFollower {
		t.Errorf("%+v", got)
	}
	for partition := range int32(2) { // the second one has no leader
		requestID := query(true, partition)
		m, e := take[*event.ShardListOffsets](s)
		if !m.DebugReplica {
			t.Fatalf("%+v", m)
		}
		s.from(e.To, requestID, &event.ShardListedOffsets{
			Index: m.Index, Results: []event.ListOffsetsPartitionReply{{Offset: 9}},
		})
		if got := s.reply[requestID].(*event.ListOffsetsReply).Partitions[0]; got.Offset != 9 {
			t.Errorf("%+v", got)
		}
	}
}

// Divergence completes a fetch immediately and is repeated in each incremental response.
func TestFetch_DivergenceEndsWait(t *testing.T) {
	s := ready(t)
	query := func(session event.FetchSession) *event.FetchReply {
		requestID := s.request(&event.Fetch{MaxWaitMs: 500, MinBytes: 1, MaxBytes: 100, Session: session,
			Partitions: []event.FetchPartition{
				{Name: "a", Offset: 10, CurrentEpoch: -1, LastFetchedEpoch: 3, MaxBytes: 100},
			}})
		m, e := take[*event.ShardWatch](s)
		if m.Items[0].LastFetchedEpoch != 3 {
			t.Fatalf("%+v", m)
		}
		s.from(e.To, requestID, &event.ShardState{Watch: &event.ShardWatch{}, Items: []event.ShardFetchState{
			{
				Index:         m.Items[0].Index,
				HighWatermark: 77, LastStable: 77, LogStart: 7, Leader: event.UnknownLeader(), Diverging: true,
				DivergingEpoch: 2,
				DivergingEnd:   8,
			},
		}})
		take[*event.ShardUnwatch](s)
		return s.reply[requestID].(*event.FetchReply)
	}
	s.router.cfg.MaxSessionEntries, s.router.cfg.Rand = 10, new(counter)
	first := query(event.FetchSession{Step: event.SessionNew})
	again := query(event.FetchSession{Step: event.SessionNext, ID: first.Session, Epoch: 1})
	for _, r := range []*event.FetchReply{first, again} {
		if len(r.Partitions) != 1 || !r.Partitions[0].Diverging || r.Partitions[0].DivergingEpoch != 2 ||
			r.Partitions[0].DivergingEnd != 8 ||
			r.Partitions[0].Code != event.CodeNone || r.Session == 0 {
			t.Errorf("%+v", r)
		}
	}
}
