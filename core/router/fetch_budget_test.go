package router

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func TestFetch_ChargesUpperBound(t *testing.T) {
	s := ready(t)
	id, m := s.startFetch(0, 1, 1000, 1000)
	s.watched(2)
	for i := range m {
		states := []event.ShardFetchState{{Index: i, Bytes: 1, Slack: 699}}
		s.from(m[i], id, &event.ShardState{Watch: &event.ShardWatch{}, Items: states})
	}
	for range m {
		r, _ := take[*event.ShardRead](s)
		if g, want := r.Items[0], []int64{1000, 300}; g.Bytes != want[g.Item.Index] {
			t.Errorf("item %d got %d bytes, want %d", g.Item.Index, g.Bytes, want[g.Item.Index])
		}
	}
}

func TestFetch_CutsJoinedBatchesAtBoundary(t *testing.T) {
	builder := record.NewBuilder()
	builder.Add(0, nil, make([]byte, 30))
	b := builder.Build()
	s := ready(t)
	id, m := s.startFetch(0, 1, 1000, 1000)
	s.watched(2)
	s.state(m[0], id, 0, 0, 100)
	s.state(m[1], id, 1, 0, 100)
	s.data(m[0], id, 0, 1000-3*len(b)+1)
	s.from(m[1], id, &event.ShardData{
		Index: []int{1}, Results: []event.FetchPartitionReply{{Records: [][]byte{slices.Repeat(b, 5)}}},
	})
	if got := s.reply[id].(*event.FetchReply).Partitions[1].Bytes(); got != 2*len(b) {
		t.Errorf("got %d bytes, want two batches of %d", got, len(b))
	}
}

func TestFetch_MergesRepeatedPartition(t *testing.T) {
	s := ready(t)
	id := s.request(&event.Fetch{Partitions: []event.FetchPartition{
		{Name: "a", Offset: 1}, {Name: "absent"}, {Name: "a", Offset: 2},
	}})
	if m, _ := take[*event.ShardWatch](s); len(m.Items) != 1 || m.Items[0].Offset != 2 {
		t.Fatalf("watched %+v, want only the last entry", m.Items)
	}
	s.state(shardOf(0), id, 0, 0, 0)
	if r := s.reply[id].(*event.FetchReply); len(r.Partitions) != 2 || len(r.Named) != 2 || r.Named[0].Name != "a" {
		t.Errorf("got %+v, want each partition once", r)
	}
}

func TestListOffsets_RejectsRepeatedPartition(t *testing.T) {
	s := ready(t)
	id := s.request(&event.ListOffsets{Partitions: []event.ListOffsetsPartition{
		{Name: "a"}, {Name: "absent"}, {Name: "a", Timestamp: 5},
	}})
	s.expectNoMessages()
	for i, p := range s.reply[id].(*event.ListOffsetsReply).Partitions {
		if (p.Code == event.CodeInvalidRequest) != (i != 1) {
			t.Errorf("item %d: got code %d", i, p.Code)
		}
	}
}

// A shard ends a read whose remote data is late. The fetch must still wait for its max_wait.
func TestFetch_WatchesAgainWhileRemoteDataLoads(t *testing.T) {
	s := ready(t)
	id, m := s.startFetch(2000, 1, 1000, 1000)
	giveUpRead := func() {
		s.state(m[0], id, 0, 0, 100)
		s.state(m[1], id, 1, 0, 0)
		s.sent = nil
		s.advance(500 * event.Millisecond)
		s.from(m[0], id, &event.ShardData{
			Index: []int{0}, Results: make([]event.FetchPartitionReply, 1), Loading: true,
		})
	}
	s.watched(2)
	for range 3 {
		giveUpRead()
		if s.reply[id] != nil {
			t.Fatalf("got response %+v before max_wait", s.reply[id])
		}
		s.watched(2)
	}
	giveUpRead()
	if s.reply[id] == nil {
		t.Error("got no response after max_wait")
	}
}
