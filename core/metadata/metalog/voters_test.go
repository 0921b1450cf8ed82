package metalog

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/raft"
)

// addedAndRemoved returns a member that is not a bootstrap voter and has fetched, in one response, its addition at
// offset 0 and its removal at offset 1.
func addedAndRemoved(t *testing.T, highWatermark int64) *member {
	m := newMember(t)
	m.bootstrap = []event.Voter{voter(2), voter(3)}
	m.openLog()
	m.receiveRequest(packet(2, 0, event.BeginQuorumEpoch{LeaderEpoch: 3}))
	m.receiveResponse(packet(2, 0, event.QuorumFetchReply{
		RequestEpoch: 3, LastFetchedEpoch: -1, HighWatermark: highWatermark, Leader: event.Leader{Node: 2, Epoch: 3},
		Records: [][]byte{
			votersBatch(0, 3, 0, votersRecord{voters: []event.Voter{voter(1), voter(2), voter(3)}}),
			votersBatch(1, 3, 0, votersRecord{voters: m.bootstrap}),
		},
	}))
	return m
}

func TestLog_ElectableUntilRemovalCommits(t *testing.T) {
	for _, hw := range []int64{1, 2} {
		m := addedAndRemoved(t, hw)
		for _, after := range []string{"the fetch", "a restart"} {
			if role := m.log.raft.Role(); (role == raft.Observer) != (hw == 2) {
				t.Errorf("high watermark %d, after %s: unexpected role %v", hw, after, role)
			}
			m.openLog()
		}
	}
}

func TestLog_SnapshotReleasesOldVoterSets(t *testing.T) {
	m := addedAndRemoved(t, 2)
	m.do(func(out *event.Buf) {
		m.log.BeginSnapshot(event.SnapshotID{End: 2, Epoch: 3}, out)
		m.log.EndSnapshot(out)
	})
	m.wait(event.Second)
	if sets := m.log.part.Derived().(*controlState).sets; len(sets) != 1 {
		t.Errorf("got %d voter sets with snapshot %+v, want only the latest", len(sets), m.log.Base())
	}
}

// If the records that made this node a voter are truncated, Raft must return to the earlier voter set.
func TestLog_TruncationRevertsVoters(t *testing.T) {
	m := addedAndRemoved(t, 0)
	if m.log.raft.Role() == raft.Observer {
		t.Fatal("the node is an observer before the truncation")
	}
	m.receiveRequest(packet(2, 0, event.BeginQuorumEpoch{LeaderEpoch: 4}))
	m.receiveResponse(packet(2, 0, event.QuorumFetchReply{
		RequestEpoch: 4, FetchOffset: 2, LastFetchedEpoch: 3, Diverging: true, DivergingEpoch: -1,
		Leader: event.Leader{Node: 2, Epoch: 4},
	}))
	if end, role := m.log.End(), m.log.raft.Role(); end != 0 || role != raft.Observer {
		t.Errorf("got log end %d and role %v, want an empty log and an observer", end, role)
	}
}
