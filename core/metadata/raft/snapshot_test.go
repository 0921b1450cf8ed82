package raft

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// newDownloadingFollower returns a follower of node 2 in epoch 4 that has requested the first piece of snapshot id.
func newDownloadingFollower(t *testing.T, id event.SnapshotID, epochs ...int32) (*Raft, *memLog) {
	t.Helper()
	r, b := newTestRaft(3, HardState{Epoch: 4}, epochs...)
	receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	outputs := offerSnapshot(r, id)
	if got := sent(outputs); len(got) != 1 ||
		got[0] != (event.FetchSnapshot{CurrentLeaderEpoch: 4, Snapshot: id, MaxBytes: 2}) {
		t.Fatalf("offered snapshot %v: got %v, want a FetchSnapshot", id, outputs)
	}
	return r, b
}

func offerSnapshot(r *Raft, id event.SnapshotID) []Output {
	return receiveFrom(r, 2, event.QuorumFetchReply{
		RequestEpoch: 4, FetchOffset: r.log.End(), LastFetchedEpoch: r.lastEpoch(), Snapshot: id, HighWatermark: 99,
		Leader: event.Leader{Node: 2, Epoch: 4},
	})
}

func receivePiece(r *Raft, id event.SnapshotID, at, size int64, bytes string) []Output {
	return receiveFrom(r, 2, event.FetchSnapshotReply{
		RequestEpoch: 4, Snapshot: id, Position: at, Size: size, Bytes: []byte(bytes),
		Leader: event.Leader{Node: 2, Epoch: 4},
	})
}

// KIP-630, "Fetch": the leader offers its latest snapshot to a follower whose log ends or diverges before the log
// start offset, but not to one whose log ends exactly at the snapshot.
func TestKIP630_LeaderOffersSnapshot(t *testing.T) {
	r, b := newTestRaft(3, HardState{Epoch: 4}, 1, 2, 2, 4)
	b.compact(3, true)
	r.LogChanged(0)
	elect(t, r, b)
	if r.hw != 3 {
		t.Fatalf("got high watermark %d, want the snapshot end 3", r.hw)
	}
	for _, c := range []struct {
		last     int32
		end      int64
		snapshot bool
	}{{-1, 0, true}, {2, 2, true}, {2, 3, false}, {3, 3, true}, {1, 5, true}, {4, 4, false}, {3, 5, false}} {
		a := sent(fetchFrom(r, 2, c.last, c.end))[0].(event.QuorumFetchReply)
		if (a.Snapshot == event.SnapshotID{End: 3, Epoch: 2}) != c.snapshot || a.Snapshot.End > 0 && a.Diverging {
			t.Errorf("(%d, %d): %v, snapshot %v", c.last, c.end, a, a.Snapshot)
		}
	}
	if a := sent(fetchFrom(r, 3, 3, 5))[0].(event.QuorumFetchReply); !a.Diverging || a.DivergingEpoch != 2 ||
		a.DivergingEnd != 3 {
		t.Errorf("got %v, want divergence at the log start offset", a)
	}
}

// KIP-630, "FetchSnapshot": each piece is requested after the previous one is stored, and the complete snapshot
// replaces the log.
func TestKIP630_ASnapshotComesInPieces(t *testing.T) {
	snap := event.SnapshotID{End: 7, Epoch: 3}
	r, b := newDownloadingFollower(t, snap, 1, 1)
	if o := firstOutput(receivePiece(r, snap, 0, 3, "ab"), StorePiece); o == nil || o.Snapshot != snap ||
		o.Offset != 0 {
		t.Errorf("first piece: got %v, want StorePiece at byte 0", o)
	}
	if outputs := append(receivePiece(r, snap, 0, 3, "ab"), r.Tick(r.timers.At(retryTimer))...); firstOutput(outputs,
		StorePiece) != nil || len(sent(outputs)) > 0 {
		t.Errorf("got %v before the piece is stored, want no progress", outputs)
	}
	if got := sent(r.PieceStored(r.now, snap, 2)); len(got) != 1 || got[0].(event.FetchSnapshot).Position != 2 {
		t.Errorf("got %v, want FetchSnapshot at byte 2", got)
	}
	receivePiece(r, snap, 2, 3, "c")
	if o := firstOutput(r.PieceStored(r.now, snap, 3), Install); o == nil || o.Snapshot != snap {
		t.Error("the complete snapshot was not installed")
	}
	b.recs, b.snapshots = make([]rec, 7), snapshots{snap, snap}
	if outputs := r.LogChanged(r.now); r.hw != 7 || len(sent(outputs)) > 0 {
		t.Errorf("before the install is durable: got high watermark %d and %v, want 7 and no fetch", r.hw, outputs)
	}
	b.disk = b.recs
	if got := sent(r.LogChanged(r.now)); len(got) != 1 ||
		got[0] != (event.QuorumFetch{CurrentLeaderEpoch: 4, FetchOffset: 7, LastFetchedEpoch: 3, HighWatermark: 7}) {
		t.Errorf("got %v, want a fetch from offset 7", got)
	}
}

// A download restarts after a delay if the data is corrupt or the leader has replaced the snapshot.
func TestKIP630_DownloadRestarts(t *testing.T) {
	snap := event.SnapshotID{End: 7, Epoch: 3}
	r, _ := newDownloadingFollower(t, snap)
	receivePiece(r, snap, 0, 2, "ab")
	if got := sent(r.PieceStored(r.now, snap, 0)); len(got) > 0 {
		t.Errorf("got %v, want no immediate retry", got)
	}
	if got := sent(r.Tick(r.timers.At(retryTimer))); len(got) != 1 || got[0].(event.FetchSnapshot).Position != 0 {
		t.Errorf("corrupt snapshot: got %v, want FetchSnapshot at byte 0", got)
	}
	receiveFrom(r, 2, event.FetchSnapshotReply{
		ErrorCode: event.CodeSnapshotNotFound, RequestEpoch: 4, Snapshot: snap, Leader: event.Leader{Node: 2, Epoch: 4},
	})
	if got := sent(r.Tick(r.timers.At(retryTimer))); len(got) != 1 || got[0].(event.QuorumFetch).FetchOffset != 0 {
		t.Errorf("snapshot not found: got %v, want a fetch from offset 0", got)
	}
	newer := event.SnapshotID{End: 9, Epoch: 4}
	if got := sent(offerSnapshot(r, newer)); len(got) != 1 || got[0].(event.FetchSnapshot).Snapshot != newer {
		t.Errorf("got %v, want a request for the newer snapshot", got)
	}
	if outputs := receivePiece(r, snap, 0, 2, "ab"); firstOutput(outputs, StorePiece) != nil {
		t.Errorf("stored a piece of the old snapshot: %v", outputs)
	}
}

// A download may outlast the fetch timeout, because every piece counts as contact on both sides.
func TestKIP630_ASlowDownloadKeepsItsLeader(t *testing.T) {
	snap := event.SnapshotID{End: 7, Epoch: 3}
	r, _ := newDownloadingFollower(t, snap)
	for at := range int64(100) {
		r.Tick(r.now + r.cfg.FetchTimeout*2/3)
		receivePiece(r, snap, at, 100, "a")
		r.PieceStored(r.now, snap, at+1)
	}
	if r.role != Follower {
		t.Errorf("got role %v, want Follower", r.role)
	}

	l, _ := newEstablishedLeader(t, 3)
	for range 10 {
		l.Tick(l.now + l.cfg.FetchTimeout*2/3)
		receiveFrom(l, 2, event.FetchSnapshot{CurrentLeaderEpoch: 4, Snapshot: snap})
	}
	if l.role != Leader {
		t.Errorf("while serving a snapshot: got role %v, want Leader", l.role)
	}
}

// Installing a snapshot never discards committed records (E-7).
func TestKIP630_HaltsOnSnapshotBelowHighWatermark(t *testing.T) {
	r, b := newTestRaft(3, HardState{Epoch: 4}, 4, 4)
	receiveFrom(r, 2, event.BeginQuorumEpoch{LeaderEpoch: 4})
	receiveFrom(r, 2, event.QuorumFetchReply{
		RequestEpoch: 4, FetchOffset: 2, LastFetchedEpoch: 4, HighWatermark: 2, Leader: event.Leader{Node: 2, Epoch: 4},
	})
	if o := firstOutput(offerSnapshot(r, event.SnapshotID{End: 1, Epoch: 4}), Halt); o == nil || b.End() != 2 {
		t.Error("accepted a snapshot below the high watermark")
	}
}
