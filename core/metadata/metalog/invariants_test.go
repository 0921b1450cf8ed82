package metalog

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/raft"
)

func TestInvariants_AreChecked(t *testing.T) {
	m, out := newMember(t), &event.Buf{}
	l, id := m.log, event.SnapshotID{End: 1, Epoch: 1}
	violation.Expect(t, "ML-4", func() { l.Append(snapshotHeader(0, 0, 0), out) })
	m.becomeLeader()
	m.receiveRequest(packet(2, 1, event.QuorumFetch{CurrentLeaderEpoch: 1, FetchOffset: 1, LastFetchedEpoch: 1}))
	violation.Expect(t, "ML-5", func() { l.applyOutput(&raft.Output{Kind: raft.Append, Epoch: 2}, out) })
	violation.Expect(t, "ML-6", func() { l.applyOutput(&raft.Output{Kind: raft.Truncate}, out) })
	l.BeginSnapshot(id, out)
	l.EndSnapshot(out)
	violation.Expect(t, "ML-9", func() { l.EndSnapshot(out) })
	violation.Expect(t, "ML-8", func() { l.installSnapshot(id, out) })
	l.latest = l.draft.snapshot // It has not been flushed.
	violation.Expect(t, "ML-7", func() { l.trimToSnapshot(out) })
}
