package router

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func permutations(n int) [][]int {
	if n == 0 {
		return [][]int{{}}
	}
	var all [][]int
	for _, shorter := range permutations(n - 1) {
		for at := range n {
			all = append(all, slices.Insert(slices.Clone(shorter), at, n-1))
		}
	}
	return all
}

const fanInShards = 4

// newFanInFixture returns a fixture with four shards, and the partitions of topic "a" in shuffled order.
func newFanInFixture(t *testing.T) (s *fixture, request []int32) {
	s = newFixtureWithShards(t, fanInShards)
	s.from(event.MetadataManager, event.RequestID{}, &event.ImageUpdate{Image: s.im})
	return s, []int32{5, 0, 3, 6, 1, 7, 2, 4}
}

func fanInShardOf(p int32) event.Machine {
	return event.Machine{
		Role: event.RoleShard, Index: metadata.HashShard(event.TP{Topic: topicA, Partition: p}, fanInShards),
	}
}

// takePerShard returns the message sent to each shard, in the given shard order.
func takePerShard[M event.Body](s *fixture, order []int) (out []M, from []event.Machine) {
	s.t.Helper()
	to := make([]event.Machine, fanInShards)
	messages := make([]M, fanInShards)
	for range fanInShards {
		m, e := take[M](s)
		messages[e.To.Index], to[e.To.Index] = m, e.To
	}
	s.expectNoMessages()
	for _, shard := range order {
		if to[shard].Role != event.RoleShard {
			s.t.Fatalf("shard %d received no message", shard)
		}
		out, from = append(out, messages[shard]), append(from, to[shard])
	}
	return out, from
}

// F-3: results are in request order regardless of the order in which shards respond.
func TestFanIn_ProduceInAnyShardOrder(t *testing.T) {
	for _, order := range permutations(fanInShards) {
		s, partitions := newFanInFixture(t)
		req := &event.Produce{Acks: -1, TimeoutMs: 100}
		for _, p := range partitions {
			req.Partitions = append(req.Partitions, event.ProducePartition{Name: "a", Partition: p})
		}
		requestID := s.request(req)
		messages, from := takePerShard[*event.ShardProduce](s, order)
		for i, m := range messages {
			if s.reply[requestID] != nil {
				t.Fatalf("order %v: got a response after %d of 4 shards", order, i)
			}
			result := &event.ShardProduced{Items: m.Items}
			for _, item := range m.Items {
				if fanInShardOf(item.TP.Partition) != from[i] || partitions[item.Index] != item.TP.Partition {
					t.Fatalf("item %+v was misrouted to %s", item, from[i])
				}
				result.Results = append(result.Results, event.ProducePartitionReply{
					BaseOffset: 100 + int64(item.TP.Partition),
				})
			}
			s.from(from[i], requestID, result)
		}
		for i, p := range s.reply[requestID].(*event.ProduceReply).Partitions {
			if p.BaseOffset != 100+int64(partitions[i]) {
				t.Errorf("order %v: result %d belongs to partition %d", order, i, p.BaseOffset-100)
			}
		}
	}
}

// F-2, F-3: the budget is divided in request order regardless of the order in which shards respond.
func TestFanIn_FetchInAnyShardOrder(t *testing.T) {
	want := "5:300w 0:300 3:200 6:0 1:0 7:0 2:0 4:0"
	for _, order := range permutations(fanInShards) {
		s, partitions := newFanInFixture(t)
		req := &event.Fetch{ReplicaID: -1, MaxWaitMs: 500, MinBytes: 1, MaxBytes: 800}
		for _, p := range partitions {
			req.Partitions = append(req.Partitions, event.FetchPartition{
				Name: "a", Partition: p, CurrentEpoch: -1, MaxBytes: 1000,
			})
		}
		requestID := s.request(req)
		watches, from := takePerShard[*event.ShardWatch](s, order)
		for i, m := range watches {
			state := &event.ShardState{Watch: m}
			for _, item := range m.Items {
				state.Items = append(state.Items, event.ShardFetchState{
					Index: item.Index, Bytes: 300, HighWatermark: int64(item.TP.Partition),
					Leader: event.UnknownLeader(),
				})
			}
			s.from(from[i], requestID, state)
			if i < fanInShards-1 {
				s.expectNoMessages()
			}
		}
		granted := make([]string, len(partitions))
		for i, p := range partitions {
			granted[i] = fmt.Sprintf("%d:0", p)
		}
		reads := map[uint8]*event.ShardRead{}
		for len(s.sent) > 0 {
			if _, unwatched := s.sent[0].Body.(*event.ShardUnwatch); unwatched {
				s.sent = s.sent[1:]
				continue
			}
			m, e := take[*event.ShardRead](s)
			reads[e.To.Index] = m
			for _, g := range m.Items {
				granted[g.Item.Index] = fmt.Sprintf("%d:%d", g.Item.TP.Partition, min(g.Bytes, 300))
				if g.Whole {
					granted[g.Item.Index] += "w"
				}
			}
		}
		if got := strings.Join(granted, " "); got != want {
			t.Fatalf("order %v grants %s, want %s", order, got, want)
		}
		for _, shard := range order {
			m := reads[uint8(shard)]
			if m == nil {
				continue
			}
			result := &event.ShardData{}
			for _, g := range m.Items {
				// Each shard reads more than it reported. The response must still fit the budget.
				n := min(350, int(g.Bytes))
				result.Index = append(result.Index, g.Item.Index)
				result.Results = append(result.Results, event.FetchPartitionReply{
					HighWatermark: int64(g.Item.TP.Partition), Records: [][]byte{make([]byte, n)},
				})
			}
			s.from(event.Machine{Role: event.RoleShard, Index: uint8(shard)}, requestID, result)
		}
		reply := s.reply[requestID].(*event.FetchReply)
		total := 0
		for i := range reply.Partitions {
			p := &reply.Partitions[i]
			if p.HighWatermark != int64(partitions[i]) {
				t.Errorf("order %v: result %d belongs to partition %d, want %d",
					order, i, p.HighWatermark, partitions[i])
			}
			total += p.Bytes()
		}
		if total > 800 || reply.Partitions[0].Bytes() != 350 || reply.Partitions[1].Bytes() != 350 ||
			reply.Partitions[2].Bytes() != 0 {
			t.Errorf("order %v: got %d bytes, want 350 from each of the first two partitions", order, total)
		}
	}
}
