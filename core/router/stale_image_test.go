package router

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// A request with a newer leader epoch than the image waits briefly instead of failing.
func TestStaleImage_WaitsForClientEpoch(t *testing.T) {
	newRequest := func(epoch int32) event.Body {
		return &event.OffsetForLeaderEpoch{Partitions: []event.EpochPartition{{Name: "elsewhere", CurrentEpoch: epoch}}}
	}
	elect := func(s *fixture) { // bumps the leader epoch
		e := s.im.Edit()
		if err := e.Apply(s.im.Offset()+1, 1, &metadata.PartitionChangeRecord{
			Topic: event.UUID{0xb}, ISR: []event.NodeID{1, 2}, Leader: 1, Recovering: metadata.RecoveringUnchanged,
		}); err != nil {
			t.Fatal(err)
		}
		s.im = e.Image()
		s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: s.im})
	}
	t.Run("image catches up", func(t *testing.T) {
		s := ready(t)
		s.request(newRequest(2))
		s.expectNoMessages()
		elect(s)
		s.expectNoMessages()
		elect(s)
		take[*event.ShardFindEpochEnds](s)
	})
	t.Run("wait expires", func(t *testing.T) {
		s := ready(t)
		requestID := s.request(newRequest(1))
		s.advance(s.router.NextDeadline() - s.now)
		if got := s.reply[requestID].(*event.OffsetForLeaderEpochReply).Partitions[0]; got.Code !=
			event.CodeNotLeaderOrFollower {
			t.Errorf("%+v", got)
		}
	})
	t.Run("client disconnects", func(t *testing.T) {
		s := ready(t)
		requestID := s.request(newRequest(1))
		s.step(event.Event{Kind: event.KindConnClosed, RequestID: requestID})
		elect(s)
		s.expectNoMessages()
	})
	t.Run("epoch is not newer", func(t *testing.T) {
		s := ready(t)
		for _, epoch := range []int32{-1, 0} {
			if s.reply[s.request(newRequest(epoch))] == nil {
				t.Errorf("epoch %d: got no immediate response", epoch)
			}
		}
	})
}

// A replaced leader misses markers. Its producers would abort and retry there for as long as it is cut off.
func TestStaleImage_SendsTransactionsElsewhere(t *testing.T) {
	codes := map[bool]event.Code{false: event.CodeInvalidTxnState, true: event.CodeNotLeaderOrFollower}
	for stale, want := range codes {
		s := ready(t)
		s.from(event.MetadataManager, event.RequestID{}, &event.ImageStale{Stale: stale})
		requestID := s.request(&event.Produce{
			Acks: -1, TimeoutMs: 30, Partitions: []event.ProducePartition{{Name: "a", Batch: []byte("x")}},
		})
		m, e := take[*event.ShardProduce](s)
		s.from(e.To, requestID, &event.ShardProduced{
			Items: m.Items, Results: []event.ProducePartitionReply{{Code: event.CodeInvalidTxnState}},
		})
		got := s.out.Effects()[0].Body.(*event.ProduceReply).Partitions[0]
		if closed := s.reply[requestID] == nil; got.Code != want || closed != stale {
			t.Errorf("stale=%t: got %+v and closed=%t, want error %s", stale, got, closed, want)
		}
	}
}

func TestStaleImage_DoesNotResetConsumers(t *testing.T) {
	if err := checkStaleImageKeepsPositions(t); err != nil {
		t.Error(err)
	}
}

// A replaced leader lacks the offsets that a consumer has read from its successor.
func checkStaleImageKeepsPositions(t *testing.T) error {
	for _, tc := range []struct {
		stale  bool
		offset int64 // The log starts at 7, and the high watermark is 77.
		want   event.Code
	}{
		{false, 100, event.CodeOffsetOutOfRange},
		{true, 100, event.CodeNotLeaderOrFollower},
		{true, 6, event.CodeOffsetOutOfRange},
	} {
		s := ready(t)
		s.from(event.MetadataManager, event.RequestID{}, &event.ImageStale{Stale: tc.stale})
		requestID := s.request(&event.Fetch{ReplicaID: -1, MaxBytes: 1000, Partitions: []event.FetchPartition{
			{Name: "a", Offset: tc.offset, CurrentEpoch: -1, MaxBytes: 1000},
		}})
		s.watched(1)
		s.state(shardOf(0), requestID, 0, event.CodeOffsetOutOfRange, 0)
		if got := s.reply[requestID].(*event.FetchReply).Partitions[0].Code; got != tc.want {
			return fmt.Errorf("stale=%t, offset %d: got %s, want %s", tc.stale, tc.offset, got, tc.want)
		}
	}
	return nil
}

// A consumer validates its position before it fetches, and resets it if the leader does not know its epoch (KIP-320).
func TestStaleImage_DoesNotDenyEpochs(t *testing.T) {
	for _, tc := range []struct {
		stale bool
		end   int64
		want  event.Code
	}{
		{false, -1, event.CodeNone},
		{true, -1, event.CodeNotLeaderOrFollower},
		{true, 7, event.CodeNone},
	} {
		s := ready(t)
		s.from(event.MetadataManager, event.RequestID{}, &event.ImageStale{Stale: tc.stale})
		requestID := s.request(&event.OffsetForLeaderEpoch{
			Partitions: []event.EpochPartition{{Name: "a", CurrentEpoch: -1, Epoch: 9}},
		})
		m, e := take[*event.ShardFindEpochEnds](s)
		s.from(e.To, requestID, &event.ShardFoundEpochEnds{Index: m.Index, Results: []event.EpochEnd{{End: tc.end}}})
		if got := s.reply[requestID].(*event.OffsetForLeaderEpochReply).Partitions[0].Code; got != tc.want {
			t.Errorf("stale=%t, end %d: got %s, want %s", tc.stale, tc.end, got, tc.want)
		}
	}
}

// A replaced leader gets no more records, and its consumers get no error that would make them look for the new one.
func TestStaleImage_DisconnectsIdleConsumers(t *testing.T) {
	const wait = 600 * event.Millisecond
	for _, tc := range []struct {
		name     string
		staleFor event.Time // before the first fetch; -1 if the image is current
		pieces   []int      // sizes of the records in each response
		served   int        // of 100 fetches
	}{
		{"current image", -1, nil, 100},
		{"records arrive", 0, []int{10}, 100},
		{"no records", 0, nil, 2},
		{"no records during a long outage", 600 * event.Second, nil, int(maxStaleIdle / wait)},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := ready(t)
			s.from(event.MetadataManager, event.RequestID{}, &event.ImageStale{Stale: tc.staleFor >= 0})
			s.advance(max(tc.staleFor, 0))
			served := 0
			for ; served < 100; served++ {
				requestID, shards := s.startFetch(0, 0, 1000, 600)
				if effects := s.out.Effects(); len(effects) == 1 && effects[0].Op == event.OpCloseConn {
					break
				}
				s.watched(2)
				for i, shard := range shards {
					s.state(shard, requestID, i, event.CodeNone, 10)
				}
				for i, shard := range shards {
					take[*event.ShardRead](s)
					s.data(shard, requestID, i, tc.pieces...)
				}
				s.advance(wait)
			}
			if served != tc.served {
				t.Errorf("the router served %d fetches, want %d", served, tc.served)
			}
		})
	}
}

// Otherwise a consumer with a long fetch wait would stay for one more wait.
func TestStaleImage_CountsFetchThatWasWaiting(t *testing.T) {
	s := ready(t)
	requestID, shards := s.startFetch(5000, 1, 1000, 600)
	s.watched(2)
	for i, shard := range shards {
		s.state(shard, requestID, i, event.CodeNone, 0)
	}
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageStale{Stale: true})
	s.advance(5 * event.Second)
	if s.reply[requestID] == nil {
		t.Fatal("the waiting fetch got no response")
	}
	s.startFetch(5000, 1, 1000, 600)
	if effects := s.out.Effects(); len(effects) != 1 || effects[0].Op != event.OpCloseConn {
		t.Errorf("got the effects %v, want the connection closed", effects)
	}
}
