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
		if m.log.storePiece(id, 0, out); m.log.draft != nil {
			t.Error("a draft was started without journal space")
		}
	})
	if d := m.log.draft; d == nil || d.id != id {
		t.Errorf("got draft %+v after space was freed, want one for %+v", d, id)
	}
}
