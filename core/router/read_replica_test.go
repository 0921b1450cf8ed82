package router

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// newRackFixture returns a router on broker 1 (rack r) with a topic whose partition n is led by leads[n]. Brokers 3
// and 4 are in rack b; broker 5 is in rack c.
func newRackFixture(t *testing.T, leads ...event.NodeID) *fixture {
	t.Helper()
	s := ready(t)
	e := s.im.Edit()
	at := s.im.Offset()
	apply := func(r metadata.Record) {
		t.Helper()
		at++
		if e.Apply(at, 1, r) != nil {
			t.Fatalf("cannot apply %+v", r)
		}
	}
	for n, rack := range map[event.NodeID]string{3: "b", 4: "b", 5: "c"} {
		apply(&metadata.RegisterBrokerRecord{
			Broker: n, Rack: rack, Endpoints: []event.Endpoint{{Host: "there", Port: 9092}},
		})
	}
	id := event.UUID{0xd}
	apply(&metadata.TopicRecord{Name: "near", ID: id})
	for p, leader := range leads {
		apply(&metadata.PartitionRecord{
			Partition: int32(p), Topic: id, Replicas: []event.NodeID{1, 3, 4, 5}, ISR: []event.NodeID{1, 3, 4},
			Leader: leader,
		})
	}
	s.im = e.Image()
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: s.im})
	return s
}

// KIP-392: a leader finds the in-sync replicas in the consumer's rack, and a follower serves only its own rack.
func TestFetch_FindsReplicasNearTheConsumer(t *testing.T) {
	for _, c := range []struct {
		name, rack string
		leader     event.NodeID
		near       bool
		nearer     []event.NodeID
		code       event.Code
	}{
		{"no rack", "", 1, false, nil, event.CodeNone},
		{"the leader's rack", "r", 1, true, nil, event.CodeNone}, // the shard may already be a follower
		{"another rack", "b", 1, false, []event.NodeID{3, 4}, event.CodeNone},
		{"rack of an out-of-sync replica", "c", 1, false, nil, event.CodeNone},
		{"a rack without brokers", "x", 1, false, nil, event.CodeNone},
		{"the follower's rack", "r", 3, true, nil, event.CodeNone},
		{"follower in another rack", "b", 3, false, nil, event.CodeNotLeaderOrFollower},
		{"follower without a consumer rack", "", 3, false, nil, event.CodeNotLeaderOrFollower},
	} {
		s := newRackFixture(t, c.leader)
		requestID := s.request(&event.Fetch{MaxWaitMs: 500, MinBytes: 1, MaxBytes: 100, Rack: c.rack,
			Partitions: []event.FetchPartition{
				{Name: "near", Offset: 10, CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 100},
			}})
		if c.code != event.CodeNone {
			if got := s.reply[requestID].(*event.FetchReply).Partitions[0]; got.Code != c.code ||
				got.Leader.Node != c.leader {
				t.Errorf("%s: %+v", c.name, got)
			}
			continue
		}
		m, _ := take[*event.ShardWatch](s)
		if got := m.Items[0]; got.AllowFollower != c.near || !slices.Equal(got.RackReplicas, c.nearer) {
			t.Errorf("%s: got AllowFollower %v, RackReplicas %v", c.name, got.AllowFollower, got.RackReplicas)
		}
	}
}

// A leader redirects a consumer immediately; a follower does so only after max_wait.
func TestFetch_RedirectsToPreferredReplica(t *testing.T) {
	for _, c := range []struct {
		name   string
		leader event.NodeID
		state  event.ShardFetchState
		waits  bool
		code   event.Code
	}{
		{"by the leader", 1, event.ShardFetchState{HighWatermark: 77, LastStable: 77, HasPreferred: true, Preferred: 3},
			false,
			event.CodeNone},
		{"by a follower", 3, event.ShardFetchState{HighWatermark: 77, LastStable: 77, HasPreferred: true, Preferred: 3},
			true,
			event.CodeNone},
		{"not yet committed at a follower", 3, event.ShardFetchState{HighWatermark: 5}, true,
			event.CodeOffsetNotAvailable},
		{"not yet committed at a leader", 1, event.ShardFetchState{HighWatermark: 5}, true, event.CodeNone},
	} {
		s := newRackFixture(t, c.leader)
		rack := map[event.NodeID]string{1: "b", 3: "r"}[c.leader]
		requestID := s.request(&event.Fetch{MaxWaitMs: 500, MinBytes: 1, MaxBytes: 100, Rack: rack,
			Partitions: []event.FetchPartition{
				{Name: "near", Offset: 10, CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 100},
			}})
		_, e := take[*event.ShardWatch](s)
		s.from(e.To, requestID,
			&event.ShardState{Watch: &event.ShardWatch{}, Items: []event.ShardFetchState{c.state}})
		if waits := s.reply[requestID] == nil; waits != c.waits {
			t.Errorf("%s: waits: %v", c.name, waits)
		}
		s.advance(event.Second)
		got := s.reply[requestID].(*event.FetchReply).Partitions[0]
		if got.Code != c.code || got.HasPreferred != c.state.HasPreferred || got.Preferred != c.state.Preferred {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}

// Without replica.selector.class, a leader of Apache Kafka 4.4.0 serves every consumer itself. A follower still serves
// one that another leader has sent.
func TestFetch_RedirectNeedsReplicaSelector(t *testing.T) {
	for leader, rack := range map[event.NodeID]string{1: "b", 3: "r"} {
		s := newRackFixture(t, leader)
		cfg := s.router.cfg
		cfg.Settings, _ = metadata.NewSettings(nil, 0) // the defaults are valid
		s.router = New(cfg)
		s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: s.im})
		at := s.router.locateForFetch(&event.FetchPartition{Name: "near"}, rack)
		if at.code != event.CodeNone || at.rackReplicas != nil {
			t.Errorf("leader %d: got %s and the read replicas %v, want neither", leader, at.code, at.rackReplicas)
		}
	}
}
