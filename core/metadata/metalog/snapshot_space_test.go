package metalog

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Starting a draft in a full journal would spend the reserve that checkpoints need. The piece must wait, and must not
// be dropped, because it is not requested again.
func TestLog_SnapshotPieceWaitsForJournalSpace(t *testing.T) {
	m := newMember(t)
	m.becomeLeader()
	id := event.SnapshotID{End: 1 << 20, Epoch: 1}
	m.do(func(out *event.Buf) {
		for m.store.AppendCapacity() > 0 {
			m.log.Append(batch(0, 0, "x"), out)
		}
		m.log.piece = event.FetchSnapshotReply{Size: 1000, Bytes: batch(id.End, id.Epoch, "x")}
		m.log.storePiece(id, 0, out)
		if m.log.draft != nil {
			t.Error("a draft was started without journal space")
		}
	})
	if d := m.log.draft; d == nil || d.id != id {
		t.Errorf("got draft %+v after space was freed, want one for %+v", d, id)
	}
}

// Between a new snapshot and the trim of the log, both slots are needed. A download must not replace either.
func TestLog_SnapshotPieceWaitsForFreeSlot(t *testing.T) {
	m := newMember(t)
	m.becomeLeader()
	download := event.SnapshotID{End: 1 << 20, Epoch: 1}
	for round := range 2 {
		m.do(func(out *event.Buf) { m.log.Append(batch(0, 0, "x"), out) })
		m.do(func(out *event.Buf) {
			m.log.BeginSnapshot(event.SnapshotID{End: m.log.End(), Epoch: m.log.part.Log().LastEpoch()}, out)
			m.log.EndSnapshot(out)
		})
		if m.log.base == m.log.latest.id {
			t.Fatal("the log is not waiting for its trim")
		}
		if round == 1 {
			m.log.piece = event.FetchSnapshotReply{Size: 1000, Bytes: batch(download.End, download.Epoch, "x")}
			m.do(func(out *event.Buf) { m.log.storePiece(download, 0, out) })
		}
		m.wait(100 * event.Millisecond)
	}
	if d := m.log.draft; d == nil || d.id != download {
		t.Errorf("got draft %+v after the trim, want one for %+v", d, download)
	}
	want := m.log.latest.id
	m.openLog()
	if m.log.Base() != want {
		t.Errorf("got snapshot %+v after a restart, want %+v", m.log.Base(), want)
	}
}

// A change of leader cancels a download, and the new leader may send its log instead. The rest of that download must
// not keep the member from writing snapshots, which trim the log and repair its damage.
func TestLog_SnapshotReplacesCanceledDownload(t *testing.T) {
	m := newMember(t)
	download := event.SnapshotID{End: 1 << 20, Epoch: 1}
	m.log.piece = event.FetchSnapshotReply{Size: 1000, Bytes: batch(download.End, download.Epoch, "x")}
	m.do(func(out *event.Buf) { m.log.storePiece(download, 0, out) })
	m.becomeLeader()

	id := event.SnapshotID{End: m.log.End(), Epoch: m.log.part.Log().LastEpoch()}
	m.do(func(out *event.Buf) {
		if !m.log.BeginSnapshot(id, out) {
			t.Fatalf("snapshot %+v cannot begin beside the canceled download of %+v", id, m.log.draft.id)
		}
		m.log.EndSnapshot(out)
	})
	if got := m.log.latest.id; got != id {
		t.Errorf("got the latest snapshot %+v, want %+v", got, id)
	}
}
