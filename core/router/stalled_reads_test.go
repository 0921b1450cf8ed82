package router

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestFetch_RespondsWithoutAStalledRead(t *testing.T) {
	s := ready(t)
	id, shards := s.startFetch(500, 1, 1000, 1000)
	s.watched(2)
	s.state(shards[0], id, 0, event.CodeNone, 100)
	s.state(shards[1], id, 1, event.CodeNone, 100)
	s.advance(stalledReadInterval)
	if s.reply[id] != nil {
		t.Fatal("got a response while all reads were slow, want the fetch to wait")
	}
	s.data(shards[1], id, 1, 100)
	s.advance(stalledReadInterval)
	r, ok := s.reply[id].(*event.FetchReply)
	if !ok || r.Partitions[0].Code != event.CodeNone || r.Partitions[0].Bytes() != 0 || r.Partitions[1].Bytes() != 100 {
		t.Fatalf("got %+v, want only the 100 bytes of the second partition", r)
	}
	s.data(shards[0], id, 0, 100) // A late result is dropped.
}

func TestStalledReads_EndWhenTheLeadershipMoves(t *testing.T) {
	s := ready(t)
	fetch := s.request(&event.Fetch{ReplicaID: -1, MaxBytes: 1000, Partitions: []event.FetchPartition{
		{Name: "a", CurrentEpoch: -1, MaxBytes: 1000},
	}})
	s.state(shardOf(0), fetch, 0, event.CodeNone, 100)
	list := s.request(&event.ListOffsets{Partitions: []event.ListOffsetsPartition{{Name: "a", CurrentEpoch: -1}}})
	s.advance(stalledReadInterval)
	if s.reply[fetch] != nil || s.reply[list] != nil {
		t.Fatal("got a response from the leader, want it to wait for its disk")
	}
	e := s.im.Edit()
	change := &metadata.PartitionChangeRecord{Topic: topicA, Leader: metadata.NoLeader}
	if err := e.Apply(s.im.Offset()+1, s.im.Epoch(), change); err != nil {
		t.Fatal(err)
	}
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: e.Image()})
	s.advance(stalledReadInterval)
	if r, ok := s.reply[fetch].(*event.FetchReply); !ok || r.Partitions[0].Code != event.CodeNotLeaderOrFollower {
		t.Errorf("Fetch: got %+v, want NOT_LEADER_OR_FOLLOWER", r)
	}
	if r, ok := s.reply[list].(*event.ListOffsetsReply); !ok || r.Partitions[0].Code != event.CodeNotLeaderOrFollower {
		t.Errorf("ListOffsets: got %+v, want NOT_LEADER_OR_FOLLOWER", r)
	}
}
