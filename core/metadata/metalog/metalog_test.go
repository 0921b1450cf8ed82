package metalog

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/memdisk"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// member is a Log on an in-memory disk. The test acts as the other voters.
type member struct {
	t              *testing.T
	disk           *memdisk.Disk
	store          *store.Store
	log            *Log
	bootstrap      []event.Voter
	now            event.Time
	requestCounter uint64
	requests       []event.Packet // sent by the log
	responses      []event.Packet // sent by the log
}

func voter(n event.NodeID) event.Voter {
	return event.Voter{VoterID: event.VoterID{Node: n, Directory: event.UUID{byte(n)}}, Address: "h:1"}
}

func packet(from event.NodeID, seq uint64, m event.QuorumMessage) event.Packet {
	return event.Packet{
		Cluster: event.UUID{9}, From: voter(from).VoterID, To: voter(1).VoterID,
		RequestID: event.RequestID{Conn: event.ConnID(from), Seq: seq}, Message: m,
	}
}

func newMember(t *testing.T) *member {
	m := &member{t: t, disk: memdisk.New(), now: event.Second, bootstrap: []event.Voter{voter(1), voter(2), voter(3)}}
	m.store = store.New(store.Config{
		Machine: event.MetadataManager, Directory: voter(1).Directory, ChunkSize: 64 << 10, MaxChunks: 4,
		MaxFrame: 32 << 10, InFlight: 1, Writing: 1,
		Reserve: 16 << 10, SealAfter: event.Millisecond, WriteBehind: 4 << 10, CheckpointAge: event.Second,
		CheckpointAt: 50, TailBytes: 64 << 10,
		NewDerived: NewControlState, SegmentBytes: 1 << 20, IndexInterval: 1024, MaxReadBytes: 64 << 10,
		Alloc: func(n int) *event.Buffer { return event.NewBuffer(make([]byte, n), event.Machine{}) },
	})
	m.do(func(out *event.Buf) { m.store.Open(m.now, out) })
	m.openLog()
	return m
}

// openLog creates the Log from the store's contents.
func (m *member) openLog() {
	m.t.Helper()
	m.do(func(out *event.Buf) {
		var err error
		m.log, err = New(m.now, 0, Config{
			TP: event.TP{Topic: event.UUID{1}}, Cluster: event.UUID{9}, Self: voter(1).VoterID,
			BootstrapVoters: m.bootstrap, RegisteredAddress: func(event.NodeID) string { return "" },
			ElectionTimeout: event.Second, FetchTimeout: event.Second, Retry: 200 * event.Millisecond,
			Rand: rand.New(1), RequestCounter: &m.requestCounter, SnapshotPiece: 1000,
		}, m.store, out)
		if err != nil {
			m.t.Fatal(err)
		}
	})
}

// do runs a function and completes all disk I/O that results from it.
func (m *member) do(what func(out *event.Buf)) {
	m.t.Helper()
	todo := []func(*event.Buf){what}
	for len(todo) > 0 {
		var out event.Buf
		todo[0](&out)
		todo = todo[1:]
		if m.log != nil {
			m.log.Poll(m.now, 0, &out)
		}
		m.store.EndTurn(m.now, &out)
		for _, e := range out.Effects() {
			switch e.Op {
			case event.OpSendRequest:
				m.requests = append(m.requests, *e.Body.(*event.Packet))
			case event.OpReply:
				m.responses = append(m.responses, *e.Body.(*event.Packet))
			case event.OpRelease:
			default:
				done := m.disk.Do(&e)
				done.Now = m.now
				todo = append(todo, func(out *event.Buf) { m.store.OnIO(&done, out) })
			}
		}
	}
}

func (m *member) receiveRequest(p event.Packet) {
	m.do(func(out *event.Buf) { m.log.HandleRequest(m.now, p, out) })
}

func (m *member) receiveResponse(p event.Packet) {
	m.do(func(out *event.Buf) { m.log.HandleResponse(m.now, m.log.lastFetchID, p, out) })
}

func (m *member) wait(d event.Time) {
	m.now += d
	m.do(func(out *event.Buf) { m.store.OnTick(m.now, out) })
}

// becomeLeader grants voter 2's votes until this member is elected.
func (m *member) becomeLeader() {
	m.t.Helper()
	for range 20 {
		m.wait(300 * event.Millisecond)
		for len(m.requests) > 0 {
			p := m.requests[0]
			m.requests = m.requests[1:]
			if v, ok := p.Message.(event.Vote); ok && p.To.Node == 2 {
				m.receiveResponse(packet(2, 0, event.VoteReply{
					ReplicaEpoch: v.ReplicaEpoch, PreVote: v.PreVote, VoteGranted: true,
					Leader: event.Leader{Node: event.NoNode, Epoch: v.ReplicaEpoch},
				}))
			}
		}
		if _, leads := m.log.Leads(); leads {
			return
		}
	}
	m.t.Fatal("the member was not elected")
}

// After a crash between storing a snapshot and resetting the log, recovery must reset it. Otherwise diverged local
// records below the snapshot's end would be treated as committed.
func TestLog_RecoveryInstallsStoredSnapshot(t *testing.T) {
	for _, tc := range []struct {
		name  string
		id    event.SnapshotID
		reset bool
	}{
		{"beyond the log", event.SnapshotID{End: 9, Epoch: 1}, true},
		{"of a diverged log", event.SnapshotID{End: 1, Epoch: 2}, true},
		{"of this log", event.SnapshotID{End: 1, Epoch: 1}, false},
	} {
		m := newMember(t)
		m.becomeLeader()
		end := m.log.End()
		m.do(func(out *event.Buf) {
			m.log.draft = m.log.newDraft(tc.id, out)
			rest := slices.Concat([]byte(snapshotHeader(0, 0, 0)), []byte(snapshotFooter(0, 0, 0)))
			for len(rest) > 0 {
				var b record.Batch
				b, rest, _ = record.Parse(rest)
				m.log.appendToDraft(b, out)
			}
		})
		m.openLog()
		if tc.reset {
			end = tc.id.End
		}
		if m.log.End() != end || m.log.HighWatermark() != tc.id.End || tc.reset && m.log.Base() != tc.id {
			t.Errorf("snapshot %s: unexpected base %+v, log end %d, high watermark %d",
				tc.name, m.log.Base(), m.log.End(), m.log.HighWatermark())
		}
	}
}

func batch(base int64, epoch int32, value string) record.Batch {
	w := record.NewBuilder()
	w.Add(1, nil, []byte(value))
	b := w.Build()
	b.Stamp(base, epoch)
	return b
}

// ML-2.
func TestLog_FetchLongPolls(t *testing.T) {
	m := newMember(t)
	m.becomeLeader()
	fetch := func(seq uint64, end, hw int64) {
		m.receiveRequest(packet(2, seq, event.QuorumFetch{
			CurrentLeaderEpoch: 1, FetchOffset: end, LastFetchedEpoch: min(int32(end), 1), HighWatermark: hw,
		}))
	}
	last := func() event.QuorumFetchReply { return m.responses[len(m.responses)-1].Message.(event.QuorumFetchReply) }
	m.receiveRequest(packet(2, 0, event.QuorumFetch{CurrentLeaderEpoch: 1, LastFetchedEpoch: -1, HighWatermark: -1}))
	if len(m.responses) != 1 || len(last().Records) == 0 {
		t.Fatalf("first fetch: got %v, want records", m.responses)
	}
	fetch(1, 1, 0) // commits the control batch
	if len(m.responses) != 2 || last().HighWatermark != 1 {
		t.Fatalf("got %v, want a response with high watermark 1", m.responses)
	}
	fetch(2, 1, 1)
	if len(m.responses) != 2 {
		t.Fatal("a fetch with nothing new was not held")
	}
	m.do(func(out *event.Buf) { m.log.Append(batch(0, 0, "x"), out) })
	if len(m.responses) != 3 || len(last().Records) == 0 || m.responses[2].RequestID.Seq != 2 {
		t.Fatalf("after an append: got %v, want records for the held fetch", m.responses)
	}
	fetch(3, 2, 1)
	if len(m.responses) != 4 || last().HighWatermark != 2 {
		t.Fatalf("got %v, want a response with high watermark 2", m.responses)
	}
	fetch(4, 2, 2)
	m.wait(150 * event.Millisecond)
	if len(m.responses) != 5 || len(last().Records) != 0 {
		t.Fatalf("after the maximum wait: got %v, want an empty response", m.responses)
	}
}

// ML-3.
func TestLog_AppendsOnlyValidContiguousBatches(t *testing.T) {
	good := func() record.Batch { return batch(0, 2, "a") }
	corrupt := good()
	corrupt[len(corrupt)-1] ^= 1
	for name, c := range map[string]struct {
		records []byte
		end     int64
	}{
		"contiguous":       {slices.Concat(good(), batch(1, 3, "b")), 2},
		"offset gap":       {batch(1, 2, "a"), 0},
		"corrupt":          {corrupt, 0},
		"incomplete batch": {slices.Concat(good(), batch(1, 2, "b")[:40]), 1},
		"future epoch":     {slices.Concat(good(), batch(1, 4, "b")), 1},
		"decreasing epoch": {slices.Concat(good(), batch(1, 1, "b")), 1},
	} {
		m := newMember(t)
		m.receiveRequest(packet(2, 0, event.BeginQuorumEpoch{LeaderEpoch: 3}))
		m.receiveResponse(packet(2, 0, event.QuorumFetchReply{
			RequestEpoch: 3, LastFetchedEpoch: -1, HighWatermark: 2, Records: [][]byte{c.records},
			Leader: event.Leader{Node: 2, Epoch: 3},
		}))
		if m.log.End() != c.end || m.log.HighWatermark() != c.end {
			t.Errorf("%s: the log ends at %d, high watermark %d", name, m.log.End(), m.log.HighWatermark())
		}
	}
}

func TestLog_ParkedFetchIsNotNewContact(t *testing.T) {
	m := newMember(t)
	m.becomeLeader()
	m.receiveRequest(packet(2, 0,
		event.QuorumFetch{CurrentLeaderEpoch: 1, FetchOffset: 1, LastFetchedEpoch: 1, HighWatermark: 1}))
	if len(m.responses) != 0 {
		t.Fatal("the fetch was not parked")
	}
	m.now += 5 * event.Second // a pause, after which an observer's request precedes the overdue timer
	m.receiveRequest(packet(4, 0, event.QuorumFetch{CurrentLeaderEpoch: 1, LastFetchedEpoch: -1}))
	if _, leads := m.log.Leads(); leads {
		t.Error("still the leader five fetch timeouts after the last message from a voter")
	}
}

// A broker stops acknowledging acks=1 a fixed time after it was last current, so that time must not be late.
func TestLog_LeaderIsCurrentOnlyUntilItsLastContact(t *testing.T) {
	m := newMember(t)
	m.becomeLeader()
	m.wait(100 * event.Millisecond)
	m.receiveRequest(packet(2, 0,
		event.QuorumFetch{CurrentLeaderEpoch: 1, FetchOffset: 1, LastFetchedEpoch: 1, HighWatermark: 1}))
	contact := m.now
	m.now += 900 * event.Millisecond
	if got := m.log.CurrentAt(m.now, m.log.End()); got != contact {
		t.Errorf("got the time %d at %d, want that of the last fetch, %d", got, m.now, contact)
	}
}

// A later start may be able to read the snapshot, which is the only copy of the records before the log.
func TestLog_FailedRecoveryDeletesNoSnapshot(t *testing.T) {
	m := newMember(t)
	cfg, slot := m.log.cfg, m.log.slot(0)
	m.log = nil
	m.do(func(out *event.Buf) {
		m.store.Delete(cfg.TP, out)
		m.store.Create(cfg.TP, 10, out)
		m.store.Create(slot, 10, out)
	})
	m.do(func(out *event.Buf) {
		if _, err := New(m.now, 0, cfg, m.store, out); err == nil || m.store.Get(slot) == nil {
			t.Errorf("got error %v and snapshot %v, want an error and the snapshot", err, m.store.Get(slot))
		}
	})
}
