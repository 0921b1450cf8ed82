package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/peer"
)

// Whichever kind of connection comes first and takes all that it can, the others still get what they need.
func TestPeerLimits_KeepEachShare(t *testing.T) {
	const peers, shards = 150, 16
	for descriptors, replication := range map[int]int{20_000: 2 * peers * shards, 8000: 600} {
		kinds := []struct {
			name   string
			broker bool
			lane   peer.Lane
			least  int
		}{
			{"replication", true, peer.ReplicaLane(0), replication},
			{"client", false, 0, descriptors / 4},
			{"quorum", true, peer.ControlLane, 8 * peers},
		}
		for first := range kinds {
			cs := newClients(descriptors, 1, nil)
			cs.peers.descriptors = descriptors
			cs.peers.resize(peers, shards, peers*shards)
			total := cs.peers.dialed
			for i := range kinds {
				kind, admitted := kinds[(first+i)%len(kinds)], 0
				for ; admitted <= descriptors; admitted++ {
					if _, ok := cs.add(&connection{broker: kind.broker, lane: kind.lane}, func() {}); !ok {
						break
					}
				}
				total += admitted
				if admitted < kind.least || total > descriptors {
					t.Errorf("%s first: got %d %s connections and %d in all, want at least %d and at most %d",
						kinds[first].name, admitted, kind.name, total, kind.least, descriptors)
				}
			}
		}
	}
}

func TestPeerLimits_RejectionNamesTheCause(t *testing.T) {
	at := freeAddress(t)
	voters := fmt.Sprintf("controller.quorum.voters=1@%s,2@%s,3@%s", freeAddress(t), at, freeAddress(t))
	from, to := startTestNode(t, 1, freeAddress(t), nil), startTestNode(t, 2, at, replyEmpty, voters)
	to.clients.mu.Lock()
	to.clients.peers.descriptors = 40
	to.clients.mu.Unlock()
	from.send(2, at, 1, &event.ReplicaFetch{Node: 1, Session: 1})
	if ev := from.nextEvent(); ev.Body != nil {
		t.Fatalf("got %v, want a failed fetch", &ev)
	}
	from.send(2, at, 2, &event.BrokerHeartbeat{Broker: 1})
	if ev := from.nextEvent(); ev.Body == nil {
		t.Fatalf("got %v, want a response to the heartbeat", &ev)
	}
	for begun := time.Now(); ; time.Sleep(time.Millisecond) {
		got := fmt.Sprint(to.conditions.List())
		if strings.Contains(got, "replication connections") && strings.Contains(got, "ulimit -n allows 40") {
			return
		}
		if time.Since(begun) > 20*time.Second {
			t.Fatalf("got the conditions %s, want one that names replication and the open file limit", got)
		}
	}
}

// Three follower shards have 32 fetches each on one connection, and get the responses in the leader's order.
func TestPeers_ShardsShareReplicationLane(t *testing.T) {
	const fetches = 3 * 32
	at := freeAddress(t)
	var waiting []event.RequestID
	leader := startTestNode(t, 2, at, func(ev *event.Event, out *event.Buf) {
		waiting = append(waiting, ev.RequestID)
		for i := fetches - 1; i >= 0 && len(waiting) == fetches; i-- {
			out.Reply(waiting[i], &event.ReplicaFetched{})
		}
	})
	follower := startTestNode(t, 1, freeAddress(t), nil)
	for seq := range uint64(fetches) {
		follower.send(2, at, seq, &event.ReplicaFetch{Node: 1, Session: 1, From: uint8(seq % 3)})
	}
	for want := fetches - 1; want >= 0; want-- {
		if ev := follower.nextEvent(); ev.Body == nil || ev.RequestID.Seq != uint64(want) {
			t.Fatalf("got %v, want the response to request %d", &ev, want)
		}
	}
	if n := len(leader.clients.all()); n != 1 {
		t.Errorf("got %d connections, want 1", n)
	}
}
