package router

import (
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
