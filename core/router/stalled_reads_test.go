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

// A fetch that gave up its only read would never get records from a slow disk.
func TestStalledReads_EndOnlyForPartitionsStillInTheSession(t *testing.T) {
	for _, forgets := range []bool{false, true} {
		s := ready(t)
		s.router.cfg.MaxSessionEntries, s.router.cfg.Rand = 100, new(counter)
		idle, slow := partitionPerShard(t)
		parts := want(idle, slow)
		parts[0].Offset = 77 // This is the end of its log.
		id := s.request(&event.Fetch{ReplicaID: -1, MaxBytes: 1000, Partitions: parts, Session: fresh})
		idleWatch, _ := take[*event.ShardWatch](s)
		slowWatch, _ := take[*event.ShardWatch](s)
		idleIndex, slowIndex := idleWatch.Items[0].Index, slowWatch.Items[0].Index
		s.state(shardOf(idle), id, idleIndex, event.CodeNone, 0)
		s.state(shardOf(slow), id, slowIndex, event.CodeNone, 0)

		req := &event.Fetch{ReplicaID: -1, MaxBytes: 1000, Session: next(s.reply[id].(*event.FetchReply).Session, 1)}
		if forgets {
			req.Forgotten = []event.FetchForgotten{{Name: "a", Partitions: []int32{idle}}}
		}
		id = s.request(req)
		s.from(shardOf(idle), id, &event.ShardState{Watch: &event.ShardWatch{}})
		s.state(shardOf(slow), id, slowIndex, event.CodeNone, 100)
		s.advance(stalledReadInterval)
		if waits := s.reply[id] == nil; waits != forgets {
			t.Errorf("idle partition forgotten=%t: got waits=%t, want %t", forgets, waits, forgets)
		}
	}
}
