package router

import (
	"maps"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// endRequests send a request whose result depends on the end of partition a-0, and return a reader of its error code.
var endRequests = map[string]func(s *fixture) (event.RequestID, func(event.Body) event.Code){
	"fetch": func(s *fixture) (event.RequestID, func(event.Body) event.Code) {
		id := s.request(&event.Fetch{ReplicaID: -1, MaxBytes: 1000, Partitions: []event.FetchPartition{
			{Name: "a", Offset: 100, CurrentEpoch: -1, MaxBytes: 1000},
		}})
		s.watched(1)
		s.state(shardOf(0), id, 0, event.CodeOffsetOutOfRange, 0)
		return id, func(b event.Body) event.Code { return b.(*event.FetchReply).Partitions[0].Code }
	},
	"latest offset": func(s *fixture) (event.RequestID, func(event.Body) event.Code) {
		id := s.request(&event.ListOffsets{
			Partitions: []event.ListOffsetsPartition{{Name: "a", CurrentEpoch: -1, Timestamp: event.TimestampLatest}},
		})
		m, e := take[*event.ShardListOffsets](s)
		s.from(e.To, id, &event.ShardListedOffsets{
			Index: m.Index, Results: []event.ListOffsetsPartitionReply{{Offset: 77}},
		})
		return id, func(b event.Body) event.Code { return b.(*event.ListOffsetsReply).Partitions[0].Code }
	},
	"unknown epoch": func(s *fixture) (event.RequestID, func(event.Body) event.Code) {
		id := s.request(&event.OffsetForLeaderEpoch{
			Partitions: []event.EpochPartition{{Name: "a", CurrentEpoch: -1, Epoch: 9}},
		})
		m, e := take[*event.ShardFindEpochEnds](s)
		s.from(e.To, id, &event.ShardFoundEpochEnds{Index: m.Index, Results: []event.EpochEnd{{End: -1}}})
		return id, func(b event.Body) event.Code { return b.(*event.OffsetForLeaderEpochReply).Partitions[0].Code }
	},
}

func TestConfirmation_DecidesWhatDependsOnTheEnd(t *testing.T) {
	const self = 1
	elections := map[string][]event.NodeID{
		"confirmed": nil, "reelected": {self}, "replaced": {2}, "replaced and back": {2, self}, "silent": nil,
	}
	for name, send := range endRequests {
		for _, outcome := range slices.Sorted(maps.Keys(elections)) {
			s := ready(t)
			s.withholdsConfirmations = true
			id, code := send(s)
			if s.reply[id] != nil {
				t.Fatalf("%s: the router responds before the image is confirmed", name)
			}
			im := s.im
			for _, leader := range elections[outcome] {
				im = controller.Draft(im, []metadata.Record{&metadata.PartitionChangeRecord{
					Topic: topicA, Leader: leader, ISR: []event.NodeID{leader},
					Recovering: metadata.RecoveringUnchanged,
				}})
			}
			if im != s.im {
				s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: im})
			}
			if outcome == "silent" {
				s.advance(event.MaxConfirmationTime)
			} else {
				s.from(event.MetadataManager, id, &event.ImageConfirmed{})
			}
			stillLeads := outcome == "confirmed" || outcome == "reelected"
			if got := code(s.reply[id]); (got == event.CodeNotLeaderOrFollower) == stillLeads {
				t.Errorf("%s, %s: got %s", name, outcome, got)
			}
		}
	}
}

func TestConfirmation_DecidesAGroupsOffsets(t *testing.T) {
	for _, want := range []event.Code{event.CodeNone, event.CodeNotCoordinator} {
		s := newFixture(t)
		s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: image(t, metadata.OffsetsTopic)})
		s.withholdsConfirmations = true
		id := s.request(&event.OffsetFetch{GroupID: event.GroupID("g"), All: true})
		_, e := take[*event.CoordinatorCall](s)
		s.from(e.To, id, &event.CoordinatorResult{Reply: &event.OffsetFetchReply{}})
		if want == event.CodeNone {
			s.from(event.MetadataManager, id, &event.ImageConfirmed{})
		}
		s.advance(event.MaxConfirmationTime)
		if got := s.reply[id].(*event.OffsetFetchReply).Code; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
